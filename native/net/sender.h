// Sender: the sending side of a socket. Linux only.
//
// It keeps the bytes that the kernel has refused, until the socket has room. A failed send shuts the
// socket down and drops them; epoll then reports the failure.
#pragma once

#include <cstddef>
#include <string>

namespace varve::net {

// Whether the call can succeed later: the socket is not ready, or a signal came.
bool IsTemporary(int error);

class Sender {
 public:
  void Open(int fd);
  // Drops the refused bytes.
  void Close();

  void Send(const char* bytes, size_t size);
  // True: there were refused bytes, and the kernel has accepted all of them.
  bool SendRefused();
  // Closes the sending side once all bytes are sent.
  void Finish();

  size_t refused_bytes() const { return refused_.size() - sent_; }

 private:
  void Fail();
  void ClearRefused();

  int fd_ = -1;
  bool is_finishing_ = false;
  std::string refused_;
  size_t sent_ = 0;  // of refused_
};

}  // namespace varve::net
