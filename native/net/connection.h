// Connection: the socket of one client, and the events that epoll watches for it. Linux only.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>

#include "net/epoll.h"
#include "net/sender.h"

namespace varve::net {

class Connection {
 public:
  // It has no socket, as after Close. Its events in epoll carry the number.
  explicit Connection(uint32_t number) : number_(number) {}
  // Takes ownership of `fd`, unless it is borrowed. False: epoll cannot watch it, errno says why, and
  // the caller keeps it.
  bool Open(Epoll* epoll, int fd, bool is_borrowed);
  void Close(Epoll* epoll);
  // From here on, epoll only watches for the client's hang-up.
  void Lend(Epoll* epoll);

  uint32_t number() const { return number_; }
  int fd() const { return fd_; }  // -1: none
  bool is_reading() const { return is_reading_; }
  bool is_lent() const { return is_lent_; }
  Sender& sender() { return sender_; }
  const Sender& sender() const { return sender_; }

  // As recv does, at most `size` bytes.
  ssize_t Read(char* to, size_t size);
  void SetReading(bool on);
  void SetKeepAlive(int seconds) const;
  // Makes the kernel keep short writes, so that they share a packet with the end that Finish sends.
  void Cork() const;
  // Makes epoll watch for the events that the connection needs: bytes to read, room to send, both
  // or none. Must be called after sending, Read and SetReading.
  void Watch(Epoll* epoll);

 private:
  const uint32_t number_;
  int fd_ = -1;
  bool is_borrowed_ = false;
  bool is_lent_ = false;
  bool is_reading_ = false;
  bool has_ended_ = false;  // the client has closed its sending side
  uint32_t watched_ = 0;    // the events that epoll watches for
  Sender sender_;
};

}  // namespace varve::net
