// EpollReactor: handles the events of epoll, within the room that the caller of Poll provides.
#if defined(__linux__)

#include "net/epoll_reactor.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "net/addresses.h"

namespace varve::net {

namespace {

constexpr uint32_t kListener = UINT32_MAX;
constexpr uint32_t kNone = UINT32_MAX - 1;
constexpr int kEpollEventsMax = 512;
constexpr size_t kAcceptsMax = 64;
// Handling one epoll event reports at most this many events: kSent and two of kData, kEnd and kGone.
constexpr size_t kEventsPerConnection = 3;

}  // namespace

// Where Poll puts events and received bytes.
struct EpollReactor::Output {
  char* buffer;
  size_t size;
  Event* events;
  size_t events_max;
  PollResult result;

  bool HasRoomToRead() const { return size - result.bytes >= kReadMin; }
  bool HasRoomFor(size_t count) const { return result.events + count <= events_max; }
  void Add(uint32_t connection, EventKind kind, int32_t detail) {
    events[result.events++] = {static_cast<int32_t>(connection), static_cast<int32_t>(kind),
                               detail};
  }
};

Status Reactor::Open(std::unique_ptr<Reactor>* result) {
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  if (epoll < 0) return Status::FromErrno(errno, "epoll_create1", "");
  *result = std::make_unique<EpollReactor>(epoll);
  return Status::Ok();
}

bool HasEvents(int reactor_fd) {
  pollfd watched{reactor_fd, POLLIN, 0};
  return poll(&watched, 1, 0) != 0;
}

Status Duplicate(int fd, int* copy) {
  *copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  return *copy < 0 ? Status::FromErrno(errno, "fcntl", "") : Status::Ok();
}

EpollReactor::EpollReactor(int epoll)
    : epoll_(epoll), listener_(&epoll_, kListener), unread_(kNone) {}

EpollReactor::~EpollReactor() {
  for (Slot& slot : slots_) slot.connection.Close(&epoll_);
}

Status EpollReactor::Listen(const std::string& address, uint16_t port, int backlog) {
  return listener_.Listen(address, port, backlog);
}

Reactor::PollResult EpollReactor::Poll(char* buffer, size_t size, Event* events,
                                       size_t events_max) {
  Output output{buffer, size, events, events_max, {}};
  listener_.ResumeIfPossible();
  PollSockets(&output);
  return output.result;
}

void EpollReactor::PollSockets(Output* output) {
  epoll_event ready[kEpollEventsMax];
  const int count = epoll_.Poll(ready, kEpollEventsMax);
  if (count <= 0) return;
  output->result.is_full = count == kEpollEventsMax;
  // epoll may report the same connections in the same order each time. So this loop starts with the
  // connection that found the buffer full in the last call.
  int first = 0;
  for (int i = 0; i < count && unread_ != kNone; ++i) {
    if (ready[i].data.u32 == unread_) first = i;
  }
  unread_ = kNone;
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = ready[(first + i) % count];
    if (!output->HasRoomFor(kEventsPerConnection)) {
      output->result.is_full = true;
      break;
    }
    if (event.data.u32 != kListener) {
      Handle(event.data.u32, event.events, output);
    } else if (AcceptSome(output)) {
      output->result.is_full = true;
    }
  }
}

void EpollReactor::Handle(uint32_t number, uint32_t events, Output* output) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0) return;
  if (connection.is_lent()) {
    epoll_.Remove(connection.fd());
    output->Add(number, EventKind::kHangUp, 0);
    return;
  }
  if ((events & EPOLLOUT) != 0 && connection.sender().SendRefused())
    output->Add(number, EventKind::kSent, 0);
  const bool has_failed = (events & (EPOLLHUP | EPOLLERR)) != 0;
  if (connection.is_reading() && (has_failed || (events & EPOLLIN) != 0)) {
    const size_t before = output->result.bytes;
    if (!Read(number, output)) return;
    const size_t count = output->result.bytes - before;
    if (count > 0 && (has_failed || (events & EPOLLRDHUP) != 0)) {
      // The end comes with the last bytes, so that no later request overtakes their writes, and no
      // pop is made for a client that has left. A Unix socket reports a plain close with EPOLLHUP,
      // which the next poll turns into kGone.
      if (count == kReadMax) output->result.is_full = true;
      if (count == kReadMax || Read(number, output)) connection.Watch(&epoll_);
      return;
    }
  }
  // While the connection is reading, Read reports the error, after the last received bytes.
  if (has_failed && !connection.is_reading()) {
    int error = 0;
    socklen_t length = sizeof error;
    getsockopt(connection.fd(), SOL_SOCKET, SO_ERROR, &error, &length);
    connection.Close(&epoll_);
    output->Add(number, EventKind::kGone, error);
    return;
  }
  connection.Watch(&epoll_);
}

// False: the connection has failed and is closed.
bool EpollReactor::Read(uint32_t number, Output* output) {
  if (!output->HasRoomToRead()) {
    output->result.is_full = true;
    if (unread_ == kNone) unread_ = number;
    return true;
  }
  Connection& connection = slots_[number].connection;
  const size_t size = std::min(output->size - output->result.bytes, kReadMax);
  const ssize_t count = connection.Read(output->buffer + output->result.bytes, size);
  if (count > 0) {
    output->result.bytes += static_cast<size_t>(count);
    output->Add(number, EventKind::kData, static_cast<int32_t>(count));
    return true;
  }
  if (count == 0) {
    output->Add(number, EventKind::kEnd, 0);
    return true;
  }
  const int error = errno;
  if (IsTemporary(error)) return true;
  connection.Close(&epoll_);
  output->Add(number, EventKind::kGone, error);
  return false;
}

// True: more clients may be waiting.
bool EpollReactor::AcceptSome(Output* output) {
  for (size_t i = 0; i < kAcceptsMax; ++i) {
    if (!output->HasRoomFor(1)) return true;
    uint32_t number = 0;
    const int fd = listener_.Accept();
    if (fd >= 0 && Add(fd, false, &number)) {
      output->Add(number, EventKind::kAccepted, 0);
      // Its client may already have written and closed, before another one's request of this poll.
      output->result.is_full = true;
      continue;
    }
    const int error = errno;
    if (fd >= 0) close(fd);
    if (error == ECONNABORTED || error == EINTR) continue;
    if (IsTemporary(error)) return false;
    output->Add(kNone, EventKind::kRefused, error);
    if (error != EMFILE && error != ENFILE) continue;
    listener_.RejectWaiting();
    return false;
  }
  return true;
}

// False: errno says why epoll does not watch the socket.
bool EpollReactor::Add(int fd, bool is_borrowed, uint32_t* number) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back(free_slots_.back());
  }
  *number = free_slots_.back();
  Slot& slot = slots_[*number];
  if (!slot.connection.Open(&epoll_, fd, is_borrowed)) return false;
  slot.is_used = true;
  free_slots_.pop_back();
  return true;
}

Status EpollReactor::Borrow(int fd, uint32_t* number) {
  return Add(fd, true, number) ? Status::Ok() : Status::FromErrno(errno, "epoll_ctl", "");
}

int EpollReactor::Lend(uint32_t number) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0 || connection.sender().refused_bytes() > 0) return -1;
  connection.Lend(&epoll_);
  return connection.fd();
}

size_t EpollReactor::Write(uint32_t number, const char* bytes, size_t size) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0) return 0;
  connection.sender().Send(bytes, size);
  return WatchRefused(&connection);
}

// The result of Write.
size_t EpollReactor::WatchRefused(Connection* connection) {
  const size_t refused = connection->sender().refused_bytes();
  if (refused > 0) connection->Watch(&epoll_);
  return refused;
}

void EpollReactor::WriteParts(const char* bytes, Part* parts, size_t count) {
  size_t start = 0;
  for (size_t i = 0; i < count; ++i) {
    const auto [number, end] = parts[i];
    const size_t part_start = std::exchange(start, end);
    const size_t refused = IsOpen(number) ? Write(number, bytes + part_start, end - part_start) : 0;
    parts[i].end = static_cast<uint32_t>(std::min<size_t>(refused, UINT32_MAX));
  }
}

size_t EpollReactor::PendingBytes(uint32_t number) const {
  return slots_[number].connection.sender().refused_bytes();
}

void EpollReactor::SetReading(uint32_t number, bool on) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0) return;
  connection.SetReading(on);
  connection.Watch(&epoll_);
}

void EpollReactor::SetKeepAlive(uint32_t number, int seconds) {
  const Connection& connection = slots_[number].connection;
  if (connection.fd() >= 0) connection.SetKeepAlive(seconds);
}

void EpollReactor::Cork(uint32_t number) {
  const Connection& connection = slots_[number].connection;
  if (connection.fd() >= 0) connection.Cork();
}

size_t EpollReactor::Finish(uint32_t number) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0) return 0;
  connection.sender().Finish();
  return WatchRefused(&connection);
}

void EpollReactor::Close(uint32_t number) {
  Slot& slot = slots_[number];
  slot.connection.Close(&epoll_);
  slot.is_used = false;
  free_slots_.push_back(number);
}

std::string EpollReactor::Addresses(uint32_t number) const {
  const int fd = slots_[number].connection.fd();
  return fd < 0 ? "" : PeerAddress(fd) + " " + LocalAddress(fd);
}

}  // namespace varve::net

#endif
