// Connection: sends, receives, and keeps the bytes that the kernel does not accept yet.
#if defined(__linux__)

#include "net/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

namespace varve::net {

namespace {

constexpr uint32_t kReadEvents = EPOLLIN | EPOLLRDHUP;

// A larger output buffer is freed once it is empty; a smaller one is reused.
constexpr size_t kOutputKeptMax = size_t{16} << 10;
constexpr int kProbes = 3;

}  // namespace

bool IsTemporary(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

bool Connection::Open(Epoll* epoll, int fd, uint32_t id) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (!epoll->Add(fd, kReadEvents, id)) return false;
  *this = Connection();
  fd_ = fd;
  is_reading_ = true;
  watched_ = kReadEvents;
  return true;
}

// As in Redis, the probes are spread over the same time again.
void Connection::SetKeepAlive(int seconds) const {
  const int on = seconds > 0 ? 1 : 0;
  if (on != 0) {
    const int interval = std::max(1, seconds / kProbes);
    setsockopt(fd_, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    setsockopt(fd_, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
    setsockopt(fd_, IPPROTO_TCP, TCP_KEEPCNT, &kProbes, sizeof kProbes);
  }
  setsockopt(fd_, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

void Connection::Close(Epoll* epoll) {
  if (fd_ >= 0) epoll->RemoveAndClose(fd_);
  *this = Connection();
}

size_t Connection::Write(const char* bytes, size_t size) {
  size_t done = 0;
  while (output_.empty() && done < size) {
    const ssize_t count = send(fd_, bytes + done, size - done, MSG_NOSIGNAL);
    if (count < 0) {
      if (IsTemporary(errno)) break;
      Fail();
      return 0;
    }
    done += static_cast<size_t>(count);
  }
  if (done == size) return 0;
  if (sent_ > 0) {
    output_.erase(0, sent_);
    sent_ = 0;
  }
  output_.append(bytes + done, size - done);
  return output_.size();
}

bool Connection::Flush() {
  if (pending_bytes() == 0) return false;
  while (sent_ < output_.size()) {
    const ssize_t count = send(fd_, output_.data() + sent_, output_.size() - sent_, MSG_NOSIGNAL);
    if (count < 0) {
      if (!IsTemporary(errno)) Fail();
      return false;
    }
    sent_ += static_cast<size_t>(count);
  }
  ClearOutput();
  if (is_finishing_) shutdown(fd_, SHUT_WR);
  return true;
}

ssize_t Connection::Read(char* to, size_t size) {
  const ssize_t count = recv(fd_, to, size, 0);
  if (count == 0) {
    is_reading_ = false;
    has_ended_ = true;
  }
  return count;
}

void Connection::SetReading(bool on) {
  if (!has_ended_) is_reading_ = on;
}

void Connection::Cork() const {
  const int on = 1;
  setsockopt(fd_, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
}

void Connection::Finish() {
  if (is_finishing_) return;
  is_finishing_ = true;
  if (output_.empty()) shutdown(fd_, SHUT_WR);
}

void Connection::Watch(Epoll* epoll, uint32_t id) {
  const uint32_t needed = NeededEvents();
  if (needed == watched_) return;
  watched_ = needed;
  epoll->Change(fd_, needed, id);
}

uint32_t Connection::NeededEvents() const {
  const uint32_t reading = is_reading_ ? kReadEvents : 0;
  return pending_bytes() > 0 ? reading | EPOLLOUT : reading;
}

void Connection::Fail() {
  shutdown(fd_, SHUT_RDWR);
  output_ = std::string();
  sent_ = 0;
}

void Connection::ClearOutput() {
  sent_ = 0;
  if (output_.capacity() > kOutputKeptMax) {
    output_ = std::string();
  } else {
    output_.clear();
  }
}

}  // namespace varve::net

#endif
