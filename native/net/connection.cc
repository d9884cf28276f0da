// Connection: sets the options of a socket, and receives.
#if defined(__linux__)

#include "net/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>

namespace varve::net {

namespace {

constexpr uint32_t kReadEvents = EPOLLIN | EPOLLRDHUP;
constexpr int kProbes = 3;

}  // namespace

bool Connection::Open(Epoll* epoll, int fd, bool is_borrowed) {
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (!epoll->Add(fd, kReadEvents, number_)) return false;
  fd_ = fd;
  is_borrowed_ = is_borrowed;
  is_lent_ = has_ended_ = false;
  SetReading(true);
  watched_ = kReadEvents;
  sender_.Open(fd);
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
  if (fd_ < 0) return;
  sender_.Close();
  if (is_borrowed_) {
    epoll->Remove(fd_);
  } else {
    epoll->RemoveAndClose(fd_);
  }
  fd_ = -1;
  SetReading(false);
}

void Connection::Lend(Epoll* epoll) {
  SetReading(false);
  is_lent_ = true;
  epoll->Change(fd_, EPOLLRDHUP, number_);
}

ssize_t Connection::Read(char* to, size_t size) {
  const ssize_t count = recv(fd_, to, size, 0);
  if (count == 0) {
    SetReading(false);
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

void Connection::Watch(Epoll* epoll) {
  const uint32_t reading = is_reading() ? kReadEvents : 0;
  const uint32_t needed = sender_.refused_bytes() > 0 ? reading | EPOLLOUT : reading;
  if (needed == watched_ || is_lent_) return;
  watched_ = needed;
  epoll->Change(fd_, needed, number_);
}

}  // namespace varve::net

#endif
