// BlockCache: decompressed blocks, and parts of indexes and filters (part.h), shared by all tables of
// one or several open databases.
//
// Thread safety: any thread. A BlockPin keeps its block readable after the cache has evicted it and
// after the table is gone.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>

#include "core/block/block.h"
#include "core/block/part.h"

namespace varve {

class BlockCache;

// Whether a block that was just read is cached.
enum class CacheFill : uint8_t {
  kNever,   // the block is only pinned: compactions
  kIfRoom,  // cached if no other block has to be evicted: long scans
  kAlways,
};

inline BlockLife LifeOf(CacheFill fill) {
  return fill == CacheFill::kNever ? BlockLife::kShort : BlockLife::kCached;
}

struct CachedBlock;

struct CacheSlot {
  std::atomic<CachedBlock*> block{nullptr};
  std::atomic<uint64_t> outline{0};  // Block::Outline of the block that was cached last
};

struct CachedBlock {
  Block block;
  std::atomic<uint32_t> references{0};
  // Protected by the shard's mutex while the cache has a reference.
  uint8_t hits = 0;
  bool in_main = false;
  CachedBlock* previous = nullptr;
  CachedBlock* next = nullptr;
  CacheSlot* slot = nullptr;
  uint64_t fingerprint = 0;
};

// A counted reference to a block.
class BlockPin {
 public:
  BlockPin() = default;
  explicit BlockPin(CachedBlock* adopted) : block_(adopted) {}  // takes over one reference
  BlockPin(BlockPin&& other) noexcept : block_(other.block_) { other.block_ = nullptr; }
  BlockPin& operator=(BlockPin&& other) noexcept;
  BlockPin(const BlockPin&) = delete;
  BlockPin& operator=(const BlockPin&) = delete;
  ~BlockPin() { Release(); }
  void Release();
  const Block* get() const;
  explicit operator bool() const { return block_ != nullptr; }

 private:
  CachedBlock* block_ = nullptr;
};

// The cached blocks of a table from the number `first` on. The destructor removes them from the
// cache. REQUIRES: the cache outlives the slots, or is null, and then nothing is cached; all block
// numbers are in [first, first + blocks).
class BlockSlots {
 public:
  BlockSlots(BlockCache* cache, uint64_t table_number, uint32_t blocks, uint32_t first = 0);
  BlockSlots(const BlockSlots&) = delete;
  BlockSlots& operator=(const BlockSlots&) = delete;
  ~BlockSlots();
  // The cached block, pinned and counted as a hit; empty after a miss.
  BlockPin Find(uint32_t block);
  // Whether the block is cached. It counts neither a hit nor a miss.
  bool Has(uint32_t block) const;
  // Starts loading the slots of these blocks, which Find reads first.
  void PrefetchSlots(uint32_t first, uint32_t count) const;
  // Starts loading the cached block. Returns false if there is none.
  bool PrefetchBlock(uint32_t block) const;
  // Passes a block that was just read to the cache and pins it. If another thread has cached this
  // block in the meantime, the cached copy is returned instead.
  BlockPin Insert(uint32_t block, Block contents, CacheFill fill);

 private:
  CacheSlot& SlotOf(uint32_t block) const {
    VARVE_ASSERT(block - first_ < blocks_);
    return slots_[block - first_];
  }

  BlockCache* cache_;
  uint64_t table_hash_;
  uint32_t first_, blocks_;
  // The cache holds one reference to each block in a slot. Slots are only written and dereferenced
  // under the mutex of the block's shard.
  mutable CachedVector<CacheSlot> slots_;
};

struct CacheStats {
  uint64_t capacity_bytes = 0;  // without the room that only parts may take and do not
  uint64_t used_bytes = 0, blocks = 0, hits = 0, misses = 0, evictions = 0;
  uint64_t part_bytes = 0;  // used_bytes includes them; the counts are those of blocks only
};

// There is no hash table: each part of an index has an array with one slot per block, and the cache
// decides which blocks stay. The blocks are divided into shards by table and block number
// (cache_shard.h). Parts take up to 7/8 of the capacity, and the shards get what they leave.
class BlockCache {
 public:
  explicit BlockCache(size_t capacity_bytes, int shards = 16);
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;
  ~BlockCache();
  // Evicts at once if necessary, except for pinned parts. All shards have an equal share, and a
  // block that is larger than this share is not cached. The room beyond `block_bytes_max` is only
  // for parts.
  void SetCapacity(size_t bytes, size_t block_bytes_max = SIZE_MAX);
  CacheStats Stats() const;

  // Offers a part that was just read. Returns true if the slot is filled, with this part or by
  // another thread; the slot has then counted a pin for the caller. Otherwise *part is unchanged.
  // `parent`: see PartQueue::Add.
  bool InsertPart(PartSlot* slot, PartSlot* parent, CacheFill fill,
                  std::unique_ptr<CachedPart>* part);
  // Empties the slots. REQUIRES: none is pinned.
  void DropParts(PartSlot* first, size_t count);
  // Whether parts have nearly all the room that they may take.
  bool IsShortOfParts() const;

 private:
  friend class BlockSlots;
  class Shard;

  Shard* ShardOf(uint64_t table_hash, uint32_t block) const;
  size_t PartBytesMax() const;
  // Called when a block has displaced others. So the room of unused parts slowly returns to blocks.
  void AgeParts();
  // Gives the shards what the parts leave. REQUIRES: mutex_ is held.
  void DivideCapacity(bool has_changed);

  std::mutex mutex_;  // for changes of the capacity and the parts; it is locked before a shard's
  std::atomic<uint64_t> capacity_;
  std::atomic<uint64_t> block_bytes_max_{0};  // at most capacity_
  PartQueue parts_;
  std::atomic<uint64_t> part_bytes_{0};  // of parts_
  std::atomic<uint32_t> displacements_{0};
  size_t reserved_bytes_ = 0;  // taken from the shards
  const uint32_t shard_count_;
  const std::unique_ptr<Shard[]> shards_;
};

}  // namespace varve
