// BlockCache::Shard: one part of the block cache, with its own mutex and queues.
//
// Thread safety: any thread. Evicted blocks are freed after the mutex is released.
#pragma once

#include <array>
#include <mutex>
#include <vector>

#include "core/block/cache.h"

namespace varve {

// Fingerprints of blocks that the small queue has evicted. A new one replaces the oldest of its
// set. They are divided into sets, so that a search reads only one set.
class GhostRing {
 public:
  void Resize(size_t capacity_bytes);  // removes all fingerprints
  void Add(uint64_t fingerprint);
  bool Contains(uint64_t fingerprint, uint64_t age_limit) const;

 private:
  static constexpr size_t kWays = 4;
  struct Ghost {
    uint32_t tag = 0, time = 0;  // time 0: empty
  };
  struct Set {
    std::array<Ghost, kWays> ways;
    uint32_t oldest = 0;
  };

  size_t SetOf(uint64_t fingerprint) const { return fingerprint & (sets_.size() - 1); }

  size_t sets_wanted_ = 0;  // a power of two
  std::vector<Set> sets_;   // empty until something is added
  uint32_t clock_ = 0;
};

// A doubly linked list through the blocks themselves.
class BlockQueue {
 public:
  void PushBack(CachedBlock* block);
  void Remove(CachedBlock* block);
  CachedBlock* front() const { return front_; }
  size_t bytes() const { return bytes_; }
  size_t blocks() const { return blocks_; }

 private:
  CachedBlock* front_ = nullptr;
  CachedBlock* back_ = nullptr;
  size_t bytes_ = 0;
  size_t blocks_ = 0;
};

// Blocks are evicted by the S3-FIFO algorithm (Yang et al. 2023). New blocks enter a small queue, a
// tenth of the capacity. A block that was hit there more than once moves to the main queue. Any
// other block is evicted and leaves its fingerprint; if it is read again soon, it enters the main
// queue directly. The main queue counts hits and evicts blocks without any. So a scan only
// displaces blocks in the small queue, and frequently used blocks stay.
class alignas(64) BlockCache::Shard {
 public:
  void SetCapacity(size_t bytes);
  void ResizeGhosts(size_t capacity_bytes);
  void AddTo(CacheStats* stats) const;
  BlockPin Find(CacheSlot* slot);
  // `fresh` has the only reference to `block`. The result takes it over.
  BlockPin Insert(CacheSlot* slot, uint64_t fingerprint, BlockPin fresh, CachedBlock* block,
                  CacheFill fill, bool* has_displaced);
  // Removes the blocks of every `step`th slot in [first, end).
  void Drop(CacheSlot* first, CacheSlot* end, size_t step);

 private:
  // Blocks that were removed, linked by `next`. The destructor releases the cache's references to
  // them, after the mutex is released.
  class RemovedBlocks {
   public:
    ~RemovedBlocks();
    void Add(CachedBlock* block);

   private:
    CachedBlock* first_ = nullptr;
  };

  size_t used() const { return small_.bytes() + main_.bytes(); }
  void Shrink(size_t limit, RemovedBlocks* removed);
  void ShrinkSmall(RemovedBlocks* removed);
  void ShrinkMain(RemovedBlocks* removed);
  void Evict(CachedBlock* block, RemovedBlocks* removed);

  mutable std::mutex mutex_;
  size_t capacity_ = 0;
  BlockQueue small_, main_;
  GhostRing ghosts_;
  uint64_t hits_ = 0, misses_ = 0, evictions_ = 0;
};

}  // namespace varve
