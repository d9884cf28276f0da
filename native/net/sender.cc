// Sender: sends, and keeps the bytes that the kernel does not accept yet.
#if defined(__linux__)

#include "net/sender.h"

#include <sys/socket.h>

#include <cerrno>

namespace varve::net {

namespace {

// A larger buffer is freed once it is empty; a smaller one is reused.
constexpr size_t kRefusedKeptMax = size_t{16} << 10;

}  // namespace

bool IsTemporary(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

void Sender::Open(int fd) {
  fd_ = fd;
  is_finishing_ = false;
}

void Sender::Close() {
  sent_ = 0;
  std::string().swap(refused_);
  fd_ = -1;
}

void Sender::Send(const char* bytes, size_t size) {
  size_t done = 0;
  while (refused_.empty() && done < size) {
    const ssize_t count = send(fd_, bytes + done, size - done, MSG_NOSIGNAL);
    if (count < 0) {
      if (IsTemporary(errno)) break;
      Fail();
      return;
    }
    done += static_cast<size_t>(count);
  }
  if (done == size) return;
  refused_.erase(0, sent_);
  sent_ = 0;
  refused_.append(bytes + done, size - done);
}

bool Sender::SendRefused() {
  if (refused_.empty()) return false;
  while (sent_ < refused_.size()) {
    const ssize_t count = send(fd_, refused_.data() + sent_, refused_.size() - sent_, MSG_NOSIGNAL);
    if (count < 0) {
      if (!IsTemporary(errno)) Fail();
      return false;
    }
    sent_ += static_cast<size_t>(count);
  }
  ClearRefused();
  if (is_finishing_) shutdown(fd_, SHUT_WR);
  return true;
}

void Sender::Finish() {
  if (is_finishing_) return;
  is_finishing_ = true;
  if (refused_.empty()) shutdown(fd_, SHUT_WR);
}

void Sender::Fail() {
  shutdown(fd_, SHUT_RDWR);
  ClearRefused();
}

void Sender::ClearRefused() {
  sent_ = 0;
  if (refused_.capacity() > kRefusedKeptMax) std::string().swap(refused_);
  refused_.clear();
}

}  // namespace varve::net

#endif
