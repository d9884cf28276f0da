// PartQueue: eviction by CLOCK.
#include "core/block/part.h"

#include "core/util/assertion.h"

namespace varve {
namespace {

// After this many steps without an eviction, chances are ignored. A whole round of a large cache would
// take too long for JavaScript's thread.
constexpr size_t kPartsSparedMax = 256;

}  // namespace

void PartQueue::Link(CachedPart* part) {
  part->previous_ = back_;
  part->next_ = nullptr;
  (back_ == nullptr ? front_ : back_->next_) = part;
  back_ = part;
}

void PartQueue::Unlink(CachedPart* part) {
  (part->previous_ == nullptr ? front_ : part->previous_->next_) = part->next_;
  (part->next_ == nullptr ? back_ : part->next_->previous_) = part->previous_;
}

void PartQueue::Add(PartSlot* slot, PartSlot* parent, std::unique_ptr<CachedPart> part) {
  VARVE_ASSERT(slot->part.load(std::memory_order_relaxed) == nullptr);
  if (parent != nullptr) parent->state.fetch_add(1, std::memory_order_relaxed);
  part->slot_ = slot;
  part->parent_ = parent;
  bytes_ += part->charge();
  ++parts_;
  CachedPart* const owned = part.release();
  Link(owned);
  slot->chances.store(0, std::memory_order_relaxed);
  slot->part.store(owned, std::memory_order_relaxed);
  // An addition, because a reader that is just finding the slot empty has counted itself.
  slot->state.fetch_add(PartSlot::kFilled + 1, std::memory_order_release);
}

bool PartQueue::Remove(PartSlot* slot, Removed* removed) {
  uint32_t unpinned = PartSlot::kFilled;
  if (!slot->state.compare_exchange_strong(unpinned, 0, std::memory_order_acquire)) return false;
  CachedPart* const part = slot->part.exchange(nullptr, std::memory_order_relaxed);
  if (part->parent_ != nullptr) part->parent_->state.fetch_sub(1, std::memory_order_release);
  Unlink(part);
  bytes_ -= part->charge();
  --parts_;
  removed->emplace_back(part);
  return true;
}

bool PartQueue::Visit(bool is_urgent, Removed* removed) {
  CachedPart* const part = front_;
  PartSlot* const slot = part->slot_;
  const uint8_t chances = slot->chances.load(std::memory_order_relaxed);
  if ((is_urgent || (chances == 0 && !part->is_costly_)) && Remove(slot, removed)) return true;
  if (chances > 0) {
    slot->chances.store(static_cast<uint8_t>(chances - 1), std::memory_order_relaxed);
  }
  Unlink(part);
  Link(part);
  return false;
}

bool PartQueue::Shrink(size_t limit, Removed* removed) {
  for (size_t spared = 0; bytes_ > limit;) {
    if (spared > kPartsSparedMax + parts_) return false;
    spared = Visit(spared >= kPartsSparedMax, removed) ? 0 : spared + 1;
  }
  return true;
}

void PartQueue::Age(Removed* removed) {
  if (front_ != nullptr) Visit(false, removed);
}

}  // namespace varve
