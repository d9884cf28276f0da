// EpollReactor: handles the events of epoll, within the room that the caller of Poll provides.
#if defined(__linux__)

#include "net/epoll_reactor.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "net/addresses.h"

namespace varve::net {

namespace {

constexpr uint32_t kListener = UINT32_MAX;
constexpr uint32_t kNone = UINT32_MAX - 1;
constexpr uint32_t kWake = UINT32_MAX - 2;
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

Status Reactor::Open(Threads threads, std::unique_ptr<Reactor>* result) {
  const int epoll = epoll_create1(EPOLL_CLOEXEC);
  if (epoll < 0) return Status::FromErrno(errno, "epoll_create1", "");
  *result = std::make_unique<EpollReactor>(epoll, threads);
  return Status::Ok();
}

EpollReactor::EpollReactor(int epoll, Threads threads)
    : epoll_(epoll),
      listener_(&epoll_, kListener),
      unread_(kNone),
      threads_to_start_(threads.count),
      parts_min_(threads.parts_min) {}

EpollReactor::~EpollReactor() {
  threads_.reset();
  for (Slot& slot : slots_) slot.connection.Close(&epoll_);
  if (wake_ >= 0) epoll_.RemoveAndClose(wake_);
}

Status EpollReactor::Listen(const std::string& address, uint16_t port, int backlog) {
  return listener_.Listen(address, port, backlog);
}

Reactor::PollResult EpollReactor::Poll(char* buffer, size_t size, Event* events,
                                       size_t events_max) {
  Output output{buffer, size, events, events_max, {}};
  listener_.ResumeIfPossible();
  const auto lock = LockInput();
  if (!is_woken_ || TakeFromThreads(&output)) PollSockets(&output);
  return output.result;
}

std::unique_lock<std::mutex> EpollReactor::LockInput() {
  if (ahead_ != nullptr) ahead_->Interrupt(true);
  std::unique_lock lock(input_mutex_);
  if (ahead_ != nullptr) ahead_->Interrupt(false);
  return lock;
}

// True: the caller has to poll the sockets too.
bool EpollReactor::TakeFromThreads(Output* output) {
  for (; !full_.empty() && output->HasRoomFor(1); full_.pop_back()) {
    Connection& connection = slots_[full_.back()].connection;
    if (connection.sender().refused_bytes() == 0) continue;
    connection.Watch(&epoll_);
    output->Add(connection.number(), EventKind::kFull, 0);
  }
  const size_t events_before = output->result.events;
  while (output->HasRoomFor(1) && output->HasRoomToRead()) {
    const ReadAhead::Read read = ahead_->Take();
    if (read.bytes.empty()) break;
    std::memcpy(output->buffer + output->result.bytes, read.bytes.data(), read.bytes.size());
    output->result.bytes += read.bytes.size();
    output->Add(read.connection, EventKind::kData, static_cast<int32_t>(read.bytes.size()));
  }
  const bool has_taken = output->result.events > events_before;
  if (!full_.empty() || !ahead_->is_empty()) {
    output->result.is_full = true;
    return false;
  }
  eventfd_t count = 0;
  eventfd_read(wake_, &count);
  is_woken_ = false;
  // A client may have left since the reads, which the owner has to learn in the same turn. The sockets
  // are polled by the next call, so that this one reports each connection at most once.
  is_poll_due_ = output->result.is_full = has_taken;
  return !has_taken;
}

void EpollReactor::PollSockets(Output* output) {
  is_poll_due_ = false;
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
    if (fd >= 0 && Add(fd, &number)) {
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
bool EpollReactor::Add(int fd, uint32_t* number) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back(free_slots_.back());
  }
  *number = free_slots_.back();
  Slot& slot = slots_[*number];
  if (!slot.connection.Open(&epoll_, fd)) return false;
  slot.is_used = true;
  free_slots_.pop_back();
  return true;
}

size_t EpollReactor::Write(uint32_t number, const char* bytes, size_t size) {
  Connection& connection = slots_[number].connection;
  if (connection.fd() < 0) return 0;
  connection.sender().Send(bytes, size);
  return WatchRefused(&connection);
}

// The result of Write. A thread may refuse further bytes at any time, but it then reports kFull.
size_t EpollReactor::WatchRefused(Connection* connection) {
  const size_t refused = connection->sender().refused_bytes();
  if (refused > 0) connection->Watch(&epoll_);
  return refused;
}

bool EpollReactor::WriteParts(const char* bytes, Part* parts, size_t count) {
  const size_t size = count == 0 ? 0 : parts[count - 1].end;
  const bool is_for_threads = count >= parts_min_ && StartThreads() && threads_->HasRoomFor(size);
  size_t start = 0;
  for (size_t i = 0; i < count; ++i) {
    const auto [number, end] = parts[i];
    const size_t part_start = std::exchange(start, end);
    parts[i].end = 0;
    if (!IsOpen(number) || slots_[number].connection.fd() < 0) continue;
    Connection& connection = slots_[number].connection;
    if (is_for_threads && connection.sender().refused_bytes() == 0) {
      connection.sender().Queue(bytes + part_start, end - part_start);
      queued_.push_back({&connection, end - part_start});
    } else {
      const size_t refused = Write(number, bytes + part_start, end - part_start);
      parts[i].end = static_cast<uint32_t>(std::min<size_t>(refused, UINT32_MAX));
    }
  }
  if (queued_.empty()) return false;
  threads_->Send(queued_);
  queued_.clear();
  return true;
}

// False: there are no threads. If the system refuses them, the owner does all the work from then on.
bool EpollReactor::StartThreads() {
  if (threads_to_start_ == 0) return threads_ != nullptr;
  const size_t count = std::exchange(threads_to_start_, 0);
  wake_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wake_ < 0 || !epoll_.Add(wake_, EPOLLIN, kWake)) return false;
  ahead_ = std::make_unique<ReadAhead>();
  threads_ = IoThreads::Start(count, {[this](uint32_t number) { NoteFull(number); },
                                      [this] { return ReadSocketsAhead(); }});
  return threads_ != nullptr;
}

void EpollReactor::NoteFull(uint32_t number) {
  const std::lock_guard lock(input_mutex_);
  full_.push_back(number);
  Wake();
}

bool EpollReactor::ReadSocketsAhead() {
  const std::unique_lock lock(input_mutex_, std::try_to_lock);
  if (!lock.owns_lock() || is_poll_due_) return false;
  const uint64_t before = ahead_->reads();
  const auto connection_of = [this](uint32_t id) {
    return id < slots_.size() ? &slots_[id].connection : nullptr;
  };
  ahead_->ReadReady(&epoll_, connection_of);
  if (!ahead_->is_empty()) Wake();
  return ahead_->reads() > before;
}

// REQUIRES: input_mutex_ is held.
void EpollReactor::Wake() {
  if (!std::exchange(is_woken_, true)) eventfd_write(wake_, 1);
}

Reactor::ThreadCounts EpollReactor::thread_counts() const {
  ThreadCounts counts = threads_ == nullptr ? ThreadCounts() : threads_->counts();
  counts.reads = ahead_ == nullptr ? 0 : ahead_->reads();
  return counts;
}

size_t EpollReactor::PendingBytes(uint32_t number) const {
  return slots_[number].connection.sender().unsent_bytes();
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
  const auto lock = LockInput();
  Slot& slot = slots_[number];
  if (ahead_ != nullptr) ahead_->Drop(number);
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
