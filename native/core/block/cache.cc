// BlockCache: the slots of tables, and the division of the capacity among parts and shards.
#include "core/block/cache.h"

#include <algorithm>
#include <utility>

#include "core/block/cache_shard.h"
#include "core/util/assertion.h"
#include "core/util/prefetch.h"

namespace varve {
namespace {

// The shards' share changes in steps, because each change locks all of them.
constexpr size_t kReserveSteps = 256;
constexpr size_t kReserveStepBytesMax = 256 << 10;
// A part is evicted for blocks only if it was not used during this many misses for each cached part.
constexpr uint32_t kDisplacementsPerVisit = 32;

// The last step of SplitMix64: every bit of the input affects every bit of the output.
uint64_t Mix(uint64_t value) {
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}

uint64_t FingerprintOf(uint64_t table_hash, uint32_t block) { return Mix(table_hash + block); }

// Not inlined, so that the release of an empty pin is.
[[gnu::noinline]] void Unreference(CachedBlock* block) {
  VARVE_ASSERT(block->references.load(std::memory_order_relaxed) > 0);
  if (block->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  const BlockMemory memory(reinterpret_cast<char*>(block));
  std::destroy_at(block);
}

}  // namespace

BlockPin& BlockPin::operator=(BlockPin&& other) noexcept {
  if (this != &other) {
    Release();
    block_ = std::exchange(other.block_, nullptr);
  }
  return *this;
}

void BlockPin::Release() {
  if (block_ != nullptr) Unreference(std::exchange(block_, nullptr));
}

const Block* BlockPin::get() const { return block_ == nullptr ? nullptr : &block_->block; }

BlockSlots::BlockSlots(BlockCache* cache, uint64_t table_number, uint32_t blocks, uint32_t first)
    : cache_(cache), table_hash_(Mix(table_number + 1)), first_(first), blocks_(blocks) {
  if (cache_ != nullptr) slots_ = CachedVector<CacheSlot>(blocks);
}

BlockSlots::~BlockSlots() {
  if (cache_ == nullptr) return;
  // Neighbouring blocks are in neighbouring shards. So each shard is locked once, to remove all its
  // blocks.
  const uint32_t step = cache_->shard_count_;
  CacheSlot* const end = slots_.data() + blocks_;
  for (uint32_t i = 0; i < std::min(step, blocks_); ++i) {
    cache_->ShardOf(table_hash_, first_ + i)->Drop(slots_.data() + i, end, step);
  }
}

BlockPin BlockSlots::Find(uint32_t block) {
  if (cache_ == nullptr) return BlockPin();
  return cache_->ShardOf(table_hash_, block)->Find(&SlotOf(block));
}

bool BlockSlots::Has(uint32_t block) const {
  return cache_ != nullptr && SlotOf(block).block.load(std::memory_order_relaxed) != nullptr;
}

void BlockSlots::PrefetchSlots(uint32_t first, uint32_t count) const {
  if (cache_ != nullptr) PrefetchBytes(slots_.data() + (first - first_), count * sizeof(CacheSlot));
}

bool BlockSlots::PrefetchBlock(uint32_t block) const {
  if (cache_ == nullptr) return false;
  const auto* cached =
      reinterpret_cast<const char*>(SlotOf(block).block.load(std::memory_order_relaxed));
  if (cached == nullptr) return false;
  // The block may have been freed, so only its address is used.
  __builtin_prefetch(cached, 1);
  __builtin_prefetch(cached + sizeof(CachedBlock) - 1, 1);
  Block::Prefetch(SlotOf(block).outline.load(std::memory_order_relaxed));
  return true;
}

BlockPin BlockSlots::Insert(uint32_t block, Block contents, CacheFill fill) {
  char* const memory = AllocateBlock(sizeof(CachedBlock), LifeOf(fill)).release();
  CachedBlock* const cached = std::construct_at(reinterpret_cast<CachedBlock*>(memory));
  cached->block = std::move(contents);
  cached->references.store(1, std::memory_order_relaxed);
  BlockPin pin(cached);
  if (cache_ == nullptr) return pin;
  bool has_displaced = false;
  pin = cache_->ShardOf(table_hash_, block)
            ->Insert(&SlotOf(block), FingerprintOf(table_hash_, block), std::move(pin), cached,
                     fill, &has_displaced);
  if (has_displaced) cache_->AgeParts();
  return pin;
}

BlockCache::BlockCache(size_t capacity_bytes, int shards)
    : capacity_(0),
      shard_count_(static_cast<uint32_t>(std::max(shards, 1))),
      shards_(std::make_unique<Shard[]>(shard_count_)) {
  SetCapacity(capacity_bytes);
}

BlockCache::~BlockCache() { VARVE_ASSERT(Stats().used_bytes == 0); }

BlockCache::Shard* BlockCache::ShardOf(uint64_t table_hash, uint32_t block) const {
  // table_hash + block is not used: it could overflow, and then neighbouring blocks would not be in
  // neighbouring shards, as ~BlockSlots requires.
  return &shards_[((table_hash >> 32) + block) % shard_count_];
}

void BlockCache::SetCapacity(size_t bytes, size_t block_bytes_max) {
  PartQueue::Removed removed;
  const std::lock_guard lock(mutex_);
  const size_t block_bytes = std::min(bytes, block_bytes_max);
  capacity_.store(bytes, std::memory_order_relaxed);
  block_bytes_max_.store(block_bytes, std::memory_order_relaxed);
  parts_.Shrink(PartBytesMax(), &removed);
  DivideCapacity(true);
  for (uint32_t i = 0; i < shard_count_; ++i) shards_[i].ResizeGhosts(block_bytes / shard_count_);
}

size_t BlockCache::PartBytesMax() const {
  return capacity_.load(std::memory_order_relaxed) / 8 * 7;
}

bool BlockCache::IsShortOfParts() const {
  return part_bytes_.load(std::memory_order_relaxed) >= PartBytesMax() / 8 * 7;
}

void BlockCache::DivideCapacity(bool has_changed) {
  const size_t capacity = capacity_.load(std::memory_order_relaxed), used = parts_.bytes();
  const size_t step = std::clamp<size_t>(capacity / kReserveSteps, 1, kReserveStepBytesMax);
  if (has_changed || used > reserved_bytes_ || used + 2 * step < reserved_bytes_) {
    reserved_bytes_ = (used + step - 1) / step * step;
    const size_t left = std::min<size_t>(capacity - std::min(capacity, reserved_bytes_),
                                         block_bytes_max_.load(std::memory_order_relaxed));
    for (uint32_t i = 0; i < shard_count_; ++i) shards_[i].SetCapacity(left / shard_count_);
  }
  part_bytes_.store(used, std::memory_order_relaxed);
}

bool BlockCache::InsertPart(PartSlot* slot, PartSlot* parent, CacheFill fill,
                            std::unique_ptr<CachedPart>* part) {
  if (fill == CacheFill::kNever) return false;
  const size_t charge = (*part)->charge();
  PartQueue::Removed removed;
  const std::lock_guard lock(mutex_);
  if (slot->part.load(std::memory_order_relaxed) != nullptr) {
    slot->state.fetch_add(1, std::memory_order_relaxed);
    return true;
  }
  const size_t limit = PartBytesMax();
  if (charge > limit) return false;
  if (fill == CacheFill::kIfRoom &&
      (parts_.bytes() + charge > limit || Stats().used_bytes + charge > capacity_)) {
    return false;
  }
  const bool fits = parts_.Shrink(limit - charge, &removed);
  if (fits) parts_.Add(slot, parent, std::move(*part));
  DivideCapacity(false);
  return fits;
}

void BlockCache::AgeParts() {
  if (displacements_.fetch_add(1, std::memory_order_relaxed) % kDisplacementsPerVisit != 0) return;
  if (part_bytes_ + block_bytes_max_ <= capacity_) return;  // the blocks would gain nothing
  PartQueue::Removed removed;
  const std::lock_guard lock(mutex_);
  parts_.Age(&removed);
  DivideCapacity(false);
}

void BlockCache::DropParts(PartSlot* first, size_t count) {
  PartQueue::Removed removed;
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < count; ++i) {
    parts_.Remove(first + i, &removed);
    VARVE_ASSERT(first[i].state.load(std::memory_order_relaxed) == 0);
  }
  DivideCapacity(false);
}

CacheStats BlockCache::Stats() const {
  CacheStats stats;
  stats.used_bytes = stats.part_bytes = part_bytes_.load(std::memory_order_relaxed);
  stats.capacity_bytes = std::min<uint64_t>(capacity_, block_bytes_max_ + stats.part_bytes);
  for (uint32_t i = 0; i < shard_count_; ++i) shards_[i].AddTo(&stats);
  return stats;
}

}  // namespace varve
