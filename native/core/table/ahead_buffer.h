// AheadBuffer: the memory for the blocks that a cursor reads in one request.
//
// A program may keep any number of scans open, each with a cursor for every level. So the buffers
// of a process divide kSharedBytes among them. A cursor that rests keeps the share that it had,
// which adds at most half of kSharedBytes for each doubling of their number. That ends when a share
// is too small for two blocks, because a single block needs no buffer.
//
// Thread safety: one thread at a time for each buffer.
#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <memory>

namespace varve {

class AheadBuffer {
 public:
  static constexpr size_t kSharedBytes = 8 << 20;

  AheadBuffer() = default;
  AheadBuffer(const AheadBuffer&) = delete;
  AheadBuffer& operator=(const AheadBuffer&) = delete;
  ~AheadBuffer() { Free(); }

  char* data() const { return bytes_.get(); }
  size_t capacity() const { return capacity_; }
  // It is a power of two, so that it seldom changes between two attempts at a read.
  size_t ShareBytes() const {
    return kSharedBytes /
           std::bit_ceil(holders_.load(std::memory_order_relaxed) + (bytes_ ? 0 : 1));
  }
  // The contents may be lost.
  void Reserve(size_t size) {
    if (size <= capacity_) return;
    if (!bytes_) holders_.fetch_add(1, std::memory_order_relaxed);
    bytes_ = std::make_unique_for_overwrite<char[]>(size);
    capacity_ = size;
  }
  void Free() {
    if (bytes_) holders_.fetch_sub(1, std::memory_order_relaxed);
    bytes_.reset();
    capacity_ = 0;
  }

 private:
  static inline std::atomic<size_t> holders_{0};  // the buffers that have memory

  std::unique_ptr<char[]> bytes_;
  size_t capacity_ = 0;
};

}  // namespace varve
