// Arena: an allocator that frees all of its memory at once, when it is destroyed. Until then every
// pointer it returned stays valid.
//
// Under AddressSanitizer only the requested bytes are accessible, and a red zone follows each
// allocation. Red zones do not count as reserved, so a memtable is full after the same write in
// every build.
//
// Thread safety: Allocate by one thread at a time; bytes_reserved() by any thread.
#pragma once

#include <atomic>
#include <cstddef>

#include "core/util/poison.h"

namespace varve {

class Arena {
 public:
  explicit Arena(size_t block_bytes = 256 << 10);
  ~Arena();
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

  // Returns memory aligned to 8 bytes, or nullptr when the system has none left. A request that is
  // larger than a quarter of a block and does not fit into the current block gets its own block.
  char* Allocate(size_t size) {
    char* const result = AllocateAligned((size + 7) & ~size_t{7});
    if (kHasAddressSanitizer && result != nullptr) UnpoisonMemory(result, size);
    return result;
  }

  size_t block_bytes() const { return block_bytes_; }
  size_t bytes_reserved() const { return bytes_reserved_.load(std::memory_order_relaxed); }

 private:
  static constexpr size_t kRedZoneBytes = kHasAddressSanitizer ? 8 : 0;

  char* AllocateAligned(size_t size) {
    if (size - 1 < remaining_) {  // false for 0, which AllocateSlow handles
      char* result = next_;
      next_ += size + kRedZoneBytes;
      remaining_ -= size;
      return result;
    }
    return AllocateSlow(size);
  }
  char* AllocateSlow(size_t size);
  char* NewBlock(size_t size);

  const size_t block_bytes_;
  char* next_ = nullptr;
  size_t remaining_ = 0;
  char* newest_block_ = nullptr;  // each block begins with a pointer to the previous one
  std::atomic<size_t> bytes_reserved_{0};
};

}  // namespace varve
