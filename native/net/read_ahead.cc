// ReadAhead: one buffer, which is filled from its start whenever the owner has emptied it.
#if defined(__linux__)

#include "net/read_ahead.h"

#include <sys/socket.h>

#include <algorithm>
#include <span>
#include <utility>

#include "net/reactor.h"

namespace varve::net {

namespace {

// The owner has to take all of it in one turn, and then still have time to poll.
constexpr size_t kAheadBytesMax = size_t{256} << 10;
constexpr size_t kAheadReadsMax = 1024;

}  // namespace

ReadAhead::ReadAhead() : buffer_(new char[kAheadBytesMax]), ready_(kAheadReadsMax) {}

void ReadAhead::ReadReady(Epoll* epoll,
                          const std::function<const Connection*(uint32_t id)>& connection_of) {
  if (is_empty()) {
    reads_.clear();
    taken_ = used_ = 0;
  }
  // Once the owner has begun to take the reads, it has to come to an end.
  if (taken_ > 0 || !MayRead()) return;
  const int count = epoll->Poll(ready_.data(), static_cast<int>(ready_.size()));
  const std::span ready(ready_.data(), static_cast<size_t>(std::max(count, 0)));
  const auto has_ended = [](const epoll_event& event) {
    return (event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
  };
  if (std::any_of(ready.begin(), ready.end(), has_ended)) return;
  const size_t before = reads_.size();
  for (const epoll_event& event : ready) {
    if (!MayRead()) break;
    const Connection* const connection = connection_of(event.data.u32);
    if (connection != nullptr && event.events == EPOLLIN) ReadOne(*connection);
  }
  count_.fetch_add(reads_.size() - before, std::memory_order_relaxed);
}

bool ReadAhead::MayRead() const {
  return reads_.size() < kAheadReadsMax && kAheadBytesMax - used_ >= Reactor::kReadMin &&
         !is_interrupted_.load(std::memory_order_relaxed);
}

void ReadAhead::ReadOne(const Connection& connection) {
  const uint32_t number = connection.number();
  if (places_.size() <= number) places_.resize(number + size_t{1});
  if (places_[number] != 0 || !connection.is_reading()) return;
  char* const bytes = buffer_.get() + used_;
  const ssize_t count = recv(connection.fd(), bytes, Reactor::kReadMin, 0);
  if (count <= 0) return;
  const auto size = static_cast<size_t>(count);
  reads_.push_back({number, Slice(bytes, size)});
  places_[number] = static_cast<uint32_t>(reads_.size());
  used_ += size;
}

ReadAhead::Read ReadAhead::Take() {
  while (!is_empty()) {
    const Read read = reads_[taken_++];
    if (read.bytes.empty()) continue;
    places_[read.connection] = 0;
    return read;
  }
  return {};
}

void ReadAhead::Drop(uint32_t connection) {
  if (connection >= places_.size() || places_[connection] == 0) return;
  reads_[std::exchange(places_[connection], 0) - 1].bytes = {};
}

}  // namespace varve::net

#endif
