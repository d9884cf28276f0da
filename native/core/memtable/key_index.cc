// KeyIndex: allocation of the slots, and inserting.
#include "core/memtable/key_index.h"

#include <algorithm>
#include <bit>
#include <cstdint>

#include "core/util/assertion.h"
#include "core/util/hash.h"
#include "core/util/huge_pages.h"

namespace varve {
namespace {

constexpr size_t kBytesPerSlot = 64;
constexpr size_t kSlotsMin = 64;
// The keys of the second array are moved within one write, which takes about 0.1 ms.
constexpr size_t kSlotsOfFirstArrays[] = {512, 4096};
// If short entries follow the long ones, the keys of the third array are moved too. This limits that
// to a few milliseconds.
constexpr size_t kFittedSlotsMax = 128 << 10;
// The moved keys touch most pages of an array up to this size, but only a few of a larger one.
constexpr size_t kPopulatedSlotsMax = 1 << 20;
constexpr size_t kPrefetchedSlots = 16;

}  // namespace

KeyIndex::KeyIndex(size_t bytes_expected)
    : slots_max_(std::bit_ceil(std::max(bytes_expected / kBytesPerSlot, kSlotsMin))) {
  static_assert(std::atomic<uint64_t>::is_always_lock_free && sizeof(std::atomic<uint64_t>) == 8);
  if (!Grow()) complete_.store(false, std::memory_order_relaxed);
}

// The third array is at most half full if the memtable fills with entries like those so far.
size_t KeyIndex::NextCount() const {
  if (arrays_used_ < 2) return std::min(kSlotsOfFirstArrays[arrays_used_], slots_max_);
  if (arrays_used_ > 2) return slots_max_;
  const Slots& old = *current();
  uint64_t keys = 0, bytes = 0;
  for (size_t at = 0; at <= old.mask; ++at) {
    const EntryTree::Entry* const entry = EntryOf(old.at[at].load(std::memory_order_relaxed));
    if (entry == nullptr) continue;
    ++keys;
    bytes += sizeof(*entry) + entry->key_size + entry->value_size;
  }
  const uint64_t keys_expected =
      std::max(keys, uint64_t{slots_max_} * kBytesPerSlot * keys / bytes);
  const auto fitted = static_cast<size_t>(std::bit_ceil(2 * keys_expected));
  return fitted <= std::min(kFittedSlotsMax, slots_max_ / 4) ? fitted : slots_max_;
}

bool KeyIndex::Grow() {
  const Slots* const old = current();
  const size_t old_count = old == nullptr ? 0 : old->mask + 1;
  if (old_count == slots_max_ || !complete()) return false;
  const size_t count = NextCount();
  VARVE_ASSERT(std::has_single_bit(count) && count > old_count);
  Slots& next = arrays_[arrays_used_];
  next.at.reset(static_cast<std::atomic<uint64_t>*>(std::calloc(count, sizeof(uint64_t))));
  if (next.at == nullptr) return false;
  // A slot is read before it is written, which would cost each new page two faults.
  if (count <= kPopulatedSlotsMax) PopulatePages(next.at.get(), count * sizeof(uint64_t));
  next.mask = count - 1;
  for (size_t from = 0; from < old_count; ++from) {
    const uint64_t ahead =
        old->at[(from + kPrefetchedSlots) & old->mask].load(std::memory_order_relaxed);
    __builtin_prefetch(EntryOf(ahead));
    const uint64_t slot = old->at[from].load(std::memory_order_relaxed);
    if (slot == 0) continue;
    size_t at = Hash64(EntryOf(slot)->key()) & next.mask;
    while (next.at[at].load(std::memory_order_relaxed) != 0) at = (at + 1) & next.mask;
    next.at[at].store(slot, std::memory_order_relaxed);
  }
  room_ += (count - old_count) / 8 * 7;
  ++arrays_used_;
  current_.store(&next, std::memory_order_release);
  return true;
}

void KeyIndex::Put(uint64_t hash, const EntryTree::Entry* entry) {
  if (room_ == 0) Grow();
  const Slots* const slots = current();
  if (slots == nullptr) return;
  const auto pointer = static_cast<uint64_t>(reinterpret_cast<uintptr_t>(entry));
  if (pointer >> kTagShift != 0) {  // the pointer needs more than 48 bits: only the tree is used
    complete_.store(false, std::memory_order_release);
    return;
  }
  size_t at = hash & slots->mask;
  for (;; at = (at + 1) & slots->mask) {
    const uint64_t slot = slots->at[at].load(std::memory_order_relaxed);
    if (slot == 0) {
      if (room_ == 0) {
        complete_.store(false, std::memory_order_release);
        return;
      }
      --room_;
      break;
    }
    if ((slot ^ hash) >> kTagShift == 0 && EntryOf(slot)->key() == entry->key()) break;
  }
  slots->at[at].store(hash >> kTagShift << kTagShift | pointer, std::memory_order_release);
}

}  // namespace varve
