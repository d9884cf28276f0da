// EpollReactor: the Reactor of Linux. It gives connections their numbers, and converts epoll's
// events to the events of reactor.h.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "net/connection.h"
#include "net/epoll.h"
#include "net/io_threads.h"
#include "net/listener.h"
#include "net/reactor.h"
#include "net/read_ahead.h"

namespace varve::net {

class EpollReactor final : public Reactor {
 public:
  EpollReactor(int epoll, Threads threads);  // owns the descriptor
  ~EpollReactor() override;

  int fd() const override { return epoll_.fd(); }
  Status Listen(const std::string& address, uint16_t port, int backlog) override;
  void StopListening() override { listener_.Stop(); }
  std::string ListenAddress() const override { return listener_.Address(); }
  PollResult Poll(char* buffer, size_t size, Event* events, size_t events_max) override;
  bool WriteParts(const char* bytes, Part* parts, size_t count) override;
  ThreadCounts thread_counts() const override;

  bool IsOpen(uint32_t connection) const override {
    return connection < slots_.size() && slots_[connection].is_used;
  }
  size_t Write(uint32_t connection, const char* bytes, size_t size) override;
  size_t PendingBytes(uint32_t connection) const override;
  void SetReading(uint32_t connection, bool on) override;
  void SetKeepAlive(uint32_t connection, int seconds) override;
  void Cork(uint32_t connection) override;
  size_t Finish(uint32_t connection) override;
  void Close(uint32_t connection) override;
  std::string Addresses(uint32_t connection) const override;

 private:
  struct Slot {
    explicit Slot(uint32_t number) : connection(number) {}
    Connection connection;
    bool is_used = false;  // from kAccepted until Close
  };
  struct Output;

  std::unique_lock<std::mutex> LockInput();
  bool TakeFromThreads(Output* output);
  void PollSockets(Output* output);
  bool AcceptSome(Output* output);
  bool Add(int fd, uint32_t* number);
  void Handle(uint32_t number, uint32_t events, Output* output);
  bool Read(uint32_t number, Output* output);
  size_t WatchRefused(Connection* connection);
  bool StartThreads();
  // These run on the I/O threads.
  void NoteFull(uint32_t number);
  bool ReadSocketsAhead();
  void Wake();

  Epoll epoll_;
  Listener listener_;
  uint32_t unread_;  // the first connection that found the buffer full in the last Poll
  std::vector<uint32_t> free_slots_;

  // A thread holds it while it reads ahead. The owner holds it to poll, and to open or close a socket.
  std::mutex input_mutex_;
  std::deque<Slot> slots_;      // their addresses never change
  std::vector<uint32_t> full_;  // the connections for which kFull is due
  std::unique_ptr<ReadAhead> ahead_;
  bool is_woken_ = false;     // whether wake_ is readable
  bool is_poll_due_ = false;  // no thread reads ahead until the owner has polled the sockets

  size_t threads_to_start_;
  const size_t parts_min_;
  int wake_ =
      -1;  // an eventfd in epoll_, which is readable while the threads have something for Poll
  std::vector<IoThreads::Work> queued_;  // only used by WriteParts
  std::unique_ptr<IoThreads> threads_;
};

}  // namespace varve::net
