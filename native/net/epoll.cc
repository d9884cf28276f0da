// Epoll: calls epoll_ctl and epoll_wait.
#if defined(__linux__)

#include "net/epoll.h"

#include <unistd.h>

namespace varve::net {

namespace {

bool Control(int fd, int operation, int socket, uint32_t events, uint32_t id) {
  epoll_event watched{};
  watched.events = events;
  watched.data.u32 = id;
  return epoll_ctl(fd, operation, socket, &watched) == 0;
}

}  // namespace

Epoll::~Epoll() { close(fd_); }

bool Epoll::Add(int socket, uint32_t events, uint32_t id) {
  return Control(fd_, EPOLL_CTL_ADD, socket, events, id);
}

bool Epoll::Change(int socket, uint32_t events, uint32_t id) {
  return Control(fd_, EPOLL_CTL_MOD, socket, events, id);
}

void Epoll::Remove(int socket) { epoll_ctl(fd_, EPOLL_CTL_DEL, socket, nullptr); }

void Epoll::RemoveAndClose(int socket) {
  // Closing alone is not enough: a child process between fork and exec holds a copy of the
  // descriptor, and epoll would report the socket until that copy is closed.
  Remove(socket);
  close(socket);
}

int Epoll::Poll(epoll_event* events, int events_max) {
  return epoll_wait(fd_, events, events_max, 0);
}

}  // namespace varve::net

#endif
