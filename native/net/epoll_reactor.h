// EpollReactor: the Reactor of Linux. It gives connections their numbers, and converts epoll's
// events to the events of reactor.h.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "net/connection.h"
#include "net/epoll.h"
#include "net/listener.h"
#include "net/reactor.h"

namespace varve::net {

class EpollReactor final : public Reactor {
 public:
  explicit EpollReactor(int epoll);  // owns the descriptor
  ~EpollReactor() override;

  int fd() const override { return epoll_.fd(); }
  Status Listen(const std::string& address, uint16_t port, int backlog) override;
  void StopListening() override { listener_.Stop(); }
  std::string ListenAddress() const override { return listener_.Address(); }
  PollResult Poll(char* buffer, size_t size, Event* events, size_t events_max) override;
  void WriteParts(const char* bytes, Part* parts, size_t count) override;
  Status Borrow(int fd, uint32_t* connection) override;

  bool IsOpen(uint32_t connection) const override {
    return connection < slots_.size() && slots_[connection].is_used;
  }
  size_t Write(uint32_t connection, const char* bytes, size_t size) override;
  size_t PendingBytes(uint32_t connection) const override;
  void SetReading(uint32_t connection, bool on) override;
  void SetKeepAlive(uint32_t connection, int seconds) override;
  void Cork(uint32_t connection) override;
  size_t Finish(uint32_t connection) override;
  int Lend(uint32_t connection) override;
  void Close(uint32_t connection) override;
  std::string Addresses(uint32_t connection) const override;

 private:
  struct Slot {
    explicit Slot(uint32_t number) : connection(number) {}
    Connection connection;
    bool is_used = false;  // from kAccepted until Close
  };
  struct Output;

  void PollSockets(Output* output);
  bool AcceptSome(Output* output);
  bool Add(int fd, bool is_borrowed, uint32_t* number);
  void Handle(uint32_t number, uint32_t events, Output* output);
  bool Read(uint32_t number, Output* output);
  size_t WatchRefused(Connection* connection);

  Epoll epoll_;
  Listener listener_;
  uint32_t unread_;  // the first connection that found the buffer full in the last Poll
  std::vector<uint32_t> free_slots_;
  std::deque<Slot> slots_;
};

}  // namespace varve::net
