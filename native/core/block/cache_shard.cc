// BlockCache::Shard: eviction by S3-FIFO.
#include "core/block/cache_shard.h"

#include <algorithm>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

constexpr uint8_t kHitsMax = 3;
// A block with at least this many hits moves from the small queue to the main queue.
constexpr uint8_t kHitsToStay = 2;
// The small queue has a tenth of the capacity.
constexpr size_t kSmallQueueDivisor = 10;
// The number of ghosts is the capacity divided by this size. It is half the size of most blocks, so
// that there is room for twice as many ghosts as blocks, because their sets do not fill evenly.
constexpr size_t kTypicalBlockBytes = 2048;
constexpr size_t kGhostSetsMin = 64;
constexpr size_t kGhostSetsMax = 1 << 18;

size_t ChargeOf(const CachedBlock& block) { return block.block.size() + sizeof(CachedBlock); }

}  // namespace

void GhostRing::Resize(size_t capacity_bytes) {
  const size_t wanted = capacity_bytes / kTypicalBlockBytes / kWays;
  size_t sets = kGhostSetsMin;
  while (sets < wanted && sets < kGhostSetsMax) sets *= 2;
  clock_ = 0;
  sets_wanted_ = sets;
  sets_ = std::vector<Set>();
}

void GhostRing::Add(uint64_t fingerprint) {
  // Allocated at the first eviction, so that a cache that never evicts needs no memory for ghosts.
  if (sets_.empty()) sets_.resize(sets_wanted_);
  if (++clock_ == 0) clock_ = 1;
  Set& set = sets_[SetOf(fingerprint)];
  set.ways[set.oldest] = {static_cast<uint32_t>(fingerprint >> 32), clock_};
  set.oldest = (set.oldest + 1) % kWays;
}

bool GhostRing::Contains(uint64_t fingerprint, uint64_t age_limit) const {
  if (sets_.empty()) return false;
  const auto tag = static_cast<uint32_t>(fingerprint >> 32);
  for (const Ghost& ghost : sets_[SetOf(fingerprint)].ways) {
    if (ghost.time != 0 && ghost.tag == tag && clock_ - ghost.time < age_limit) return true;
  }
  return false;
}

void BlockQueue::PushBack(CachedBlock* block) {
  block->previous = back_;
  block->next = nullptr;
  (back_ == nullptr ? front_ : back_->next) = block;
  back_ = block;
  bytes_ += ChargeOf(*block);
  ++blocks_;
}

void BlockQueue::Remove(CachedBlock* block) {
  VARVE_ASSERT(blocks_ > 0 && bytes_ >= ChargeOf(*block));
  VARVE_ASSERT(block->previous != nullptr || block == front_);
  (block->previous == nullptr ? front_ : block->previous->next) = block->next;
  (block->next == nullptr ? back_ : block->next->previous) = block->previous;
  bytes_ -= ChargeOf(*block);
  --blocks_;
}

BlockCache::Shard::RemovedBlocks::~RemovedBlocks() {
  while (first_ != nullptr) {
    CachedBlock* const next = first_->next;
    BlockPin(first_).Release();
    first_ = next;
  }
}

void BlockCache::Shard::RemovedBlocks::Add(CachedBlock* block) {
  block->next = first_;
  first_ = block;
}

BlockPin BlockCache::Shard::Find(CacheSlot* slot) {
  const std::lock_guard lock(mutex_);
  CachedBlock* const block = slot->block.load(std::memory_order_relaxed);
  if (block == nullptr) {
    ++misses_;
    return BlockPin();
  }
  ++hits_;
  VARVE_ASSERT(block->slot == slot && block->references.load(std::memory_order_relaxed) > 0);
  if (block->hits < kHitsMax) ++block->hits;
  block->references.fetch_add(1, std::memory_order_relaxed);
  return BlockPin(block);
}

BlockPin BlockCache::Shard::Insert(CacheSlot* slot, uint64_t fingerprint, BlockPin fresh,
                                   CachedBlock* block, CacheFill fill) {
  VARVE_ASSERT(fresh.get() == &block->block &&
               block->references.load(std::memory_order_relaxed) == 1);
  RemovedBlocks removed;
  const std::lock_guard lock(mutex_);
  if (CachedBlock* const faster = slot->block.load(std::memory_order_relaxed); faster != nullptr) {
    faster->references.fetch_add(1, std::memory_order_relaxed);
    return BlockPin(faster);
  }
  const size_t charge = ChargeOf(*block);
  if (fill == CacheFill::kNever || charge > capacity_) return fresh;
  if (fill == CacheFill::kIfRoom && charge > capacity_ - used()) return fresh;
  block->in_main = ghosts_.Contains(fingerprint, small_.blocks() + main_.blocks());
  Shrink(capacity_ - charge, &removed);
  block->slot = slot;
  block->fingerprint = fingerprint;
  block->references.fetch_add(1, std::memory_order_relaxed);
  slot->outline.store(block->block.Outline(), std::memory_order_relaxed);
  slot->block.store(block, std::memory_order_relaxed);
  (block->in_main ? main_ : small_).PushBack(block);
  VARVE_ASSERT(used() <= capacity_);
  return fresh;
}

void BlockCache::Shard::Drop(CacheSlot* first, CacheSlot* end, size_t step) {
  RemovedBlocks removed;
  const std::lock_guard lock(mutex_);
  for (; first < end; first += std::min<size_t>(step, static_cast<size_t>(end - first))) {
    CachedBlock* const block = first->block.exchange(nullptr, std::memory_order_relaxed);
    if (block == nullptr) continue;
    (block->in_main ? main_ : small_).Remove(block);
    removed.Add(block);
  }
}

void BlockCache::Shard::SetCapacity(size_t bytes) {
  RemovedBlocks removed;
  const std::lock_guard lock(mutex_);
  capacity_ = bytes;
  Shrink(bytes, &removed);
  ghosts_.Resize(bytes);
}

void BlockCache::Shard::AddTo(CacheStats* stats) const {
  const std::lock_guard lock(mutex_);
  stats->used_bytes += used();
  stats->blocks += small_.blocks() + main_.blocks();
  stats->hits += hits_;
  stats->misses += misses_;
  stats->evictions += evictions_;
}

// Each iteration evicts a block, moves one to the main queue, or takes one hit from a block there.
void BlockCache::Shard::Shrink(size_t limit, RemovedBlocks* removed) {
  VARVE_ASSERT(IsHeld(mutex_));
  while (used() > limit) {
    if (main_.blocks() == 0 || small_.bytes() > capacity_ / kSmallQueueDivisor) {
      ShrinkSmall(removed);
    } else {
      ShrinkMain(removed);
    }
  }
}

void BlockCache::Shard::ShrinkSmall(RemovedBlocks* removed) {
  CachedBlock* const block = small_.front();
  small_.Remove(block);
  if (block->hits >= kHitsToStay) {
    block->hits = 0;
    block->in_main = true;
    main_.PushBack(block);
    return;
  }
  ghosts_.Add(block->fingerprint);
  Evict(block, removed);
}

void BlockCache::Shard::ShrinkMain(RemovedBlocks* removed) {
  CachedBlock* const block = main_.front();
  main_.Remove(block);
  if (block->hits != 0) {
    --block->hits;
    main_.PushBack(block);
    return;
  }
  Evict(block, removed);
}

void BlockCache::Shard::Evict(CachedBlock* block, RemovedBlocks* removed) {
  VARVE_ASSERT(block->slot->block.load(std::memory_order_relaxed) == block);
  block->slot->block.store(nullptr, std::memory_order_relaxed);
  ++evictions_;
  removed->Add(block);
}

}  // namespace varve
