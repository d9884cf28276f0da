// Reactor: the connections of a server, driven by one pollable descriptor.
//
// When fd() is readable, the owner calls Poll. It reports every event since the last call, and puts
// the received bytes into one buffer, in the order of their kData events.
//
// 1. No call waits for a client. Bytes that a socket does not accept at once are kept here, and sent when the
//    socket is writable again.
// 2. One Poll reads each connection at most once, and starts with the connection that found the
//    buffer full the last time. So a client that sends without pause does not starve the others.
//    A close or reset behind the bytes is reported with them, or the result has is_full.
// 3. The number of a connection is reused only after Close. Each connection needs exactly one
//    Close, also after kGone.
// 4. Events that do not fit into one Poll are not lost: the next Poll reports them.
//
// A connection can be *lent* to another thread (docs/internals/io-threads.md). That thread receives and
// sends, and this reactor only reports the client's hang-up, in order with its other events.
//
// Thread safety: all calls come from one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "core/util/status.h"

namespace varve::net {

// Values are part of the contract with JavaScript (takeEvents in index.d.cts).
enum class EventKind : int32_t {
  kAccepted = 1,
  kData,     // detail: the number of bytes in the buffer
  kEnd,      // the client has closed its sending side
  kSent,     // the kernel has accepted all bytes that were kept for the connection
  kGone,     // detail: errno, or 0; the socket is closed, and no further event follows
  kRefused,  // detail: errno; a connection could not be accepted
  kHangUp  // the client of a lent connection has closed its sending side, or the socket has failed
};

struct Event {
  int32_t connection;
  int32_t kind;
  int32_t detail;
};

class Reactor {
 public:
  // Poll reads at most kReadMax bytes from a connection. A buffer with less than kReadMin bytes of
  // room counts as full.
  static constexpr size_t kReadMin = size_t{16} << 10;
  static constexpr size_t kReadMax = size_t{64} << 10;

  // kUnsupported: the system has no epoll.
  static Status Open(std::unique_ptr<Reactor>* result);
  Reactor() = default;
  virtual ~Reactor() = default;
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  virtual int fd() const = 0;

  // `address` is numeric, or the absolute path of a Unix socket. Port 0: the system chooses one.
  virtual Status Listen(const std::string& address, uint16_t port, int backlog) = 0;
  virtual void StopListening() = 0;
  // "address port" of the listening socket; "" when there is none.
  virtual std::string ListenAddress() const = 0;

  struct PollResult {
    size_t events = 0;
    size_t bytes = 0;
    bool is_full = false;  // more may be waiting, which belongs to the same turn of the owner
  };
  virtual PollResult Poll(char* buffer, size_t size, Event* events, size_t events_max) = 0;

  // The bytes of a part begin where those of the previous one end.
  struct Part {
    uint32_t connection;
    uint32_t end;
  };
  // Writes to many connections, and replaces each `end` by the result of Write. It skips those that are
  // not open.
  virtual void WriteParts(const char* bytes, Part* parts, size_t count) = 0;

  // Makes a connection of a socket that another reactor has lent, and never closes its descriptor.
  virtual Status Borrow(int fd, uint32_t* connection) = 0;

  // True from kAccepted or Borrow until Close.
  virtual bool IsOpen(uint32_t connection) const = 0;
  // The following calls REQUIRE IsOpen(connection). After kGone they have no effect.

  // Returns how many bytes are kept because the kernel has refused them. 0: there are none, or the
  // connection has failed, which the next Poll reports.
  virtual size_t Write(uint32_t connection, const char* bytes, size_t size) = 0;
  virtual size_t PendingBytes(uint32_t connection) const = 0;
  virtual void SetReading(uint32_t connection, bool on) = 0;
  // Probes a client that is silent for `seconds`; kGone follows if it stays silent. 0: no probes.
  virtual void SetKeepAlive(uint32_t connection, int seconds) = 0;
  // Makes the kernel keep short writes, so that they share a packet with the end that Finish sends.
  virtual void Cork(uint32_t connection) = 0;
  // Closes the sending side once all bytes are sent. Returns what Write does.
  virtual size_t Finish(uint32_t connection) = 0;
  // Returns the descriptor, which stays open until Close. -1: the connection has failed, or still has
  // bytes to send, and is not lent.
  virtual int Lend(uint32_t connection) = 0;
  virtual void Close(uint32_t connection) = 0;
  // "address port address port" of the client and of this side; "" after kGone.
  virtual std::string Addresses(uint32_t connection) const = 0;
};

// Whether the reactor with this fd() has events. Any thread may ask.
bool HasEvents(int reactor_fd);
// A further descriptor of a socket, which the caller has to close.
Status Duplicate(int fd, int* copy);

}  // namespace varve::net
