// Sender: sends, and keeps the bytes that the kernel does not accept yet.
#if defined(__linux__)

#include "net/sender.h"

#include <sys/socket.h>

#include <cerrno>

namespace varve::net {

namespace {

// A larger buffer is freed once it is empty; a smaller one is reused. Most connections have had a
// queue, but few have had refused bytes.
constexpr size_t kQueueKeptMax = 512;
constexpr size_t kRefusedKeptMax = size_t{16} << 10;

void ClearBuffer(std::string* buffer, size_t kept_max) {
  if (buffer->capacity() > kept_max) std::string().swap(*buffer);
  buffer->clear();
}

}  // namespace

bool IsTemporary(int error) { return error == EAGAIN || error == EWOULDBLOCK || error == EINTR; }

void Sender::Open(int fd) {
  const std::lock_guard lock(socket_mutex_);
  fd_ = fd;
  is_finishing_ = false;
}

void Sender::Close() {
  const std::lock_guard lock(socket_mutex_);
  OfferQueued();
  ClearRefused();
  std::string().swap(refused_);
  fd_ = -1;
}

void Sender::Queue(const char* bytes, size_t size) {
  const std::lock_guard lock(queue_mutex_);
  queued_.append(bytes, size);
  queued_bytes_.fetch_add(size, std::memory_order_relaxed);
}

bool Sender::SendQueued() {
  const std::lock_guard lock(socket_mutex_);
  const bool had_room = refused_.empty();
  OfferQueued();
  return had_room && !refused_.empty();
}

void Sender::Send(const char* bytes, size_t size) {
  const std::lock_guard lock(socket_mutex_);
  OfferQueued();
  Offer(bytes, size);
}

bool Sender::SendRefused() {
  const std::lock_guard lock(socket_mutex_);
  if (refused_.empty()) return false;
  while (sent_ < refused_.size()) {
    const ssize_t count = send(fd_, refused_.data() + sent_, refused_.size() - sent_, MSG_NOSIGNAL);
    if (count < 0) {
      if (!IsTemporary(errno)) Fail();
      return false;
    }
    sent_ += static_cast<size_t>(count);
    refused_bytes_.store(refused_.size() - sent_, std::memory_order_relaxed);
  }
  ClearRefused();
  if (is_finishing_) shutdown(fd_, SHUT_WR);
  return true;
}

void Sender::Finish() {
  const std::lock_guard lock(socket_mutex_);
  if (is_finishing_) return;
  is_finishing_ = true;
  OfferQueued();
  if (refused_.empty()) shutdown(fd_, SHUT_WR);
}

void Sender::OfferQueued() {
  if (queued_bytes_.load(std::memory_order_relaxed) == 0) return;
  std::string taken;
  {
    const std::lock_guard lock(queue_mutex_);
    taken.swap(queued_);
  }
  Offer(taken.data(), taken.size());
  const std::lock_guard lock(queue_mutex_);
  queued_bytes_.fetch_sub(taken.size(), std::memory_order_release);
  ClearBuffer(&taken, kQueueKeptMax);
  if (queued_.empty()) queued_.swap(taken);
}

void Sender::Offer(const char* bytes, size_t size) {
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
  refused_bytes_.store(refused_.size(), std::memory_order_relaxed);
}

void Sender::Fail() {
  shutdown(fd_, SHUT_RDWR);
  ClearRefused();
}

void Sender::ClearRefused() {
  sent_ = 0;
  ClearBuffer(&refused_, kRefusedKeptMax);
  refused_bytes_.store(0, std::memory_order_relaxed);
}

}  // namespace varve::net

#endif
