// Epoll: an epoll descriptor and the sockets that it watches, level-triggered. Linux only.
#pragma once

#include <sys/epoll.h>

#include <cstdint>

namespace varve::net {

class Epoll {
 public:
  explicit Epoll(int fd) : fd_(fd) {}  // owns the descriptor
  ~Epoll();
  Epoll(const Epoll&) = delete;
  Epoll& operator=(const Epoll&) = delete;

  int fd() const { return fd_; }

  // Events of the socket carry `id` in data.u32. False: errno says why.
  bool Add(int socket, uint32_t events, uint32_t id);
  bool Change(int socket, uint32_t events, uint32_t id);
  void Remove(int socket);
  void RemoveAndClose(int socket);
  // Returns the number of events that are ready, without waiting.
  int Poll(epoll_event* events, int events_max);

 private:
  const int fd_;
};

}  // namespace varve::net
