// ReadAhead: the bytes that I/O threads have received before the reactor's owner has polled. Linux only.
//
// It only reads bytes, at most once for each connection, and leaves all other events in epoll. It reads
// nothing while a connection has ended or failed, so no request overtakes the earlier end of another one.
//
// Thread safety: one thread at a time, except for Interrupt and reads().
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "core/util/status.h"
#include "net/connection.h"
#include "net/epoll.h"

namespace varve::net {

class ReadAhead {
 public:
  // It has at most Reactor::kReadMin bytes, which are valid until the next ReadReady.
  struct Read {
    uint32_t connection = 0;
    Slice bytes;
  };

  ReadAhead();

  // `connection_of` returns nullptr for the ids of epoll that are no connection.
  void ReadReady(Epoll* epoll, const std::function<const Connection*(uint32_t id)>& connection_of);
  // While this is on, ReadReady returns after its current read.
  void Interrupt(bool on) { is_interrupted_.store(on, std::memory_order_relaxed); }
  bool is_empty() const { return taken_ == reads_.size(); }
  // Returns the oldest read; one without bytes if there is none.
  Read Take();
  // Forgets the read of a connection that is being closed.
  void Drop(uint32_t connection);

  uint64_t reads() const { return count_.load(std::memory_order_relaxed); }

 private:
  bool MayRead() const;
  void ReadOne(const Connection& connection);

  const std::unique_ptr<char[]> buffer_;
  size_t used_ = 0;  // of buffer_
  std::vector<epoll_event> ready_;
  std::vector<Read> reads_;
  size_t taken_ = 0;  // of reads_
  // For each connection, 1 + the index of its read in reads_; 0 if it has none.
  std::vector<uint32_t> places_;
  std::atomic<bool> is_interrupted_{false};
  std::atomic<uint64_t> count_{0};
};

}  // namespace varve::net
