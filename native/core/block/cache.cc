// BlockCache: the slots of tables, and the division into shards.
#include "core/block/cache.h"

#include <algorithm>
#include <utility>

#include "core/block/cache_shard.h"
#include "core/util/assertion.h"
#include "core/util/prefetch.h"

namespace varve {
namespace {

// The last step of SplitMix64: every bit of the input affects every bit of the output.
uint64_t Mix(uint64_t value) {
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}

uint64_t FingerprintOf(uint64_t table_hash, uint32_t block) { return Mix(table_hash + block); }

}  // namespace

BlockPin& BlockPin::operator=(BlockPin&& other) noexcept {
  if (this != &other) {
    Release();
    block_ = std::exchange(other.block_, nullptr);
  }
  return *this;
}

void BlockPin::Release() {
  CachedBlock* const block = std::exchange(block_, nullptr);
  VARVE_ASSERT(block == nullptr || block->references.load(std::memory_order_relaxed) > 0);
  if (block == nullptr || block->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  const BlockMemory memory(reinterpret_cast<char*>(block));
  std::destroy_at(block);
}

const Block* BlockPin::get() const { return block_ == nullptr ? nullptr : &block_->block; }

BlockSlots::BlockSlots(BlockCache* cache, uint64_t table_number, uint32_t blocks)
    : cache_(cache), table_hash_(Mix(table_number + 1)), blocks_(blocks) {
  if (cache_ != nullptr) slots_ = std::make_unique<CacheSlot[]>(blocks);
}

BlockSlots::~BlockSlots() {
  if (cache_ == nullptr) return;
  // Neighbouring blocks are in neighbouring shards. So each shard is locked once, to remove all its
  // blocks.
  const uint32_t step = cache_->shard_count_;
  CacheSlot* const end = slots_.get() + blocks_;
  for (uint32_t i = 0; i < std::min(step, blocks_); ++i) {
    cache_->ShardOf(table_hash_, i)->Drop(slots_.get() + i, end, step);
  }
}

BlockPin BlockSlots::Find(uint32_t block) {
  VARVE_ASSERT(block < blocks_);
  if (cache_ == nullptr) return BlockPin();
  return cache_->ShardOf(table_hash_, block)->Find(&slots_[block]);
}

bool BlockSlots::Has(uint32_t block) const {
  VARVE_ASSERT(block < blocks_);
  return cache_ != nullptr && slots_[block].block.load(std::memory_order_relaxed) != nullptr;
}

void BlockSlots::PrefetchSlots(uint32_t first, uint32_t count) const {
  if (cache_ != nullptr) PrefetchBytes(slots_.get() + first, count * sizeof(CacheSlot));
}

bool BlockSlots::PrefetchBlock(uint32_t block) const {
  VARVE_ASSERT(block < blocks_);
  if (cache_ == nullptr) return false;
  const auto* cached =
      reinterpret_cast<const char*>(slots_[block].block.load(std::memory_order_relaxed));
  if (cached == nullptr) return false;
  // The block may have been freed, so only its address is used.
  __builtin_prefetch(cached, 1);
  __builtin_prefetch(cached + sizeof(CachedBlock) - 1, 1);
  Block::Prefetch(slots_[block].outline.load(std::memory_order_relaxed));
  return true;
}

BlockPin BlockSlots::Insert(uint32_t block, Block contents, CacheFill fill) {
  VARVE_ASSERT(block < blocks_);
  char* const memory = AllocateBlock(sizeof(CachedBlock), LifeOf(fill)).release();
  CachedBlock* const cached = std::construct_at(reinterpret_cast<CachedBlock*>(memory));
  cached->block = std::move(contents);
  cached->references.store(1, std::memory_order_relaxed);
  BlockPin pin(cached);
  if (cache_ == nullptr) return pin;
  return cache_->ShardOf(table_hash_, block)
      ->Insert(&slots_[block], FingerprintOf(table_hash_, block), std::move(pin), cached, fill);
}

BlockCache::BlockCache(size_t capacity_bytes, int shards)
    : capacity_(0),
      shard_count_(static_cast<uint32_t>(std::max(shards, 1))),
      shards_(std::make_unique<Shard[]>(shard_count_)) {
  SetCapacity(capacity_bytes);
}

BlockCache::~BlockCache() { VARVE_ASSERT(Stats().blocks == 0); }

BlockCache::Shard* BlockCache::ShardOf(uint64_t table_hash, uint32_t block) const {
  // table_hash + block is not used: it could overflow, and then neighbouring blocks would not be in
  // neighbouring shards, as ~BlockSlots requires.
  return &shards_[((table_hash >> 32) + block) % shard_count_];
}

void BlockCache::SetCapacity(size_t bytes) {
  const std::lock_guard lock(capacity_mutex_);
  capacity_.store(bytes, std::memory_order_relaxed);
  for (uint32_t i = 0; i < shard_count_; ++i) shards_[i].SetCapacity(bytes / shard_count_);
}

CacheStats BlockCache::Stats() const {
  CacheStats stats;
  stats.capacity_bytes = capacity_.load(std::memory_order_relaxed);
  for (uint32_t i = 0; i < shard_count_; ++i) shards_[i].AddTo(&stats);
  return stats;
}

}  // namespace varve
