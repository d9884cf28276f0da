// The pages of an EntryTree: slots with entries, and the order of these slots.
#pragma once

#include <atomic>
#include <cstdint>

#include "core/memtable/entry_tree.h"
#include "core/util/assertion.h"

namespace varve {

// The order of a page's slots, packed into one word. The low four bits are the number of used
// slots. Then each position has four bits with the number of its slot. Used slots come first, in
// key order; free ones follow.
class SlotOrder {
 public:
  static constexpr uint64_t kEmpty = 0x0dcba98765432100;  // slot i at position i, none used

  explicit SlotOrder(uint64_t word) : word_(word) {}
  uint64_t word() const { return word_; }
  int count() const { return static_cast<int>(word_ & 15); }
  int at(int position) const { return static_cast<int>(word_ >> (4 + 4 * position) & 15); }

  // Uses the first free slot for a new entry at `position`. REQUIRES: there is a free slot.
  SlotOrder WithInserted(int position) const {
    VARVE_ASSERT(count() < EntryTree::kSlots && position >= 0 && position <= count());
    const uint64_t slots = word_ >> 4;
    const uint64_t free = at(count());
    const uint64_t before = slots & Below(position);
    const uint64_t moved = (slots & Below(count()) & ~Below(position)) << 4;
    const uint64_t after = slots & ~Below(count() + 1);
    const uint64_t changed = before | free << (4 * position) | moved | after;
    return SlotOrder(changed << 4 | static_cast<uint64_t>(count() + 1));
  }
  SlotOrder WithCount(int count) const {
    return SlotOrder((word_ & ~uint64_t{15}) | static_cast<uint64_t>(count));
  }

 private:
  static uint64_t Below(int position) { return (uint64_t{1} << (4 * position)) - 1; }
  uint64_t word_;
};

struct EntryTree::Page {
  Page(int page_level, uint32_t page_skip, bool page_skip_is_guess, const Entry* page_low)
      : low(page_low),
        skip(page_skip),
        level(static_cast<uint8_t>(page_level)),
        skip_is_guess(page_skip_is_guess) {}

  std::atomic<uint64_t> order{SlotOrder::kEmpty};
  std::atomic<Page*> next{nullptr};  // of a leaf: the next leaf
  const Entry* const low;            // first entry of the page's key range; nullptr: no lower bound
  const uint32_t skip;
  const uint8_t level;  // 0: leaf
  // False: all keys in the page's range share their first `skip` bytes. True: this is only likely,
  // so every key is checked.
  std::atomic<bool> skip_is_guess;
  std::atomic<uint64_t> prefixes[kSlots];
  std::atomic<const Entry*> entries[kSlots];

  inline uint64_t PrefixOf(Slice key) const;
  inline uint64_t CheckedPrefixOf(Slice key) const;
  SlotOrder LoadOrder() const { return SlotOrder(order.load(std::memory_order_acquire)); }
  const Entry* EntryAt(int position) const {
    VARVE_ASSERT(position >= 0 && position < LoadOrder().count());
    return entries[LoadOrder().at(position)].load(std::memory_order_acquire);
  }
  inline Page* ChildAt(SlotOrder in, int position) const;
  void Prefetch() const {
    const char* const first = reinterpret_cast<const char*>(this);
    for (size_t at = 0; at < sizeof(Page); at += 64) __builtin_prefetch(first + at);
  }
};

struct EntryTree::InnerPage : EntryTree::Page {
  InnerPage(int level, uint32_t skip, bool skip_is_guess, const Entry* low, const Entry* base)
      : Page(level, skip, skip_is_guess, low), base(base) {}
  std::atomic<Page*> children[kSlots];
  const Entry* const base;  // `skip` counts the first bytes of this entry's key; leaves use `low`
};

inline EntryTree::Page* EntryTree::Page::ChildAt(SlotOrder in, int position) const {
  VARVE_ASSERT(level > 0 && position >= 0 && position < in.count());
  const auto* inner = static_cast<const InnerPage*>(this);
  return inner->children[in.at(position)].load(std::memory_order_acquire);
}

inline uint64_t EntryTree::Page::PrefixOf(Slice key) const {
  if (skip_is_guess.load(std::memory_order_acquire)) return CheckedPrefixOf(key);
  // During a split a reader may reach a wrong page, and pass a key from outside of the page's
  // range.
  key.remove_prefix(key.size() < skip ? key.size() : skip);
  return KeyPrefix(key, Slice());
}

inline uint64_t EntryTree::Page::CheckedPrefixOf(Slice key) const {
  const Entry* base = level > 0 ? static_cast<const InnerPage*>(this)->base : low;
  return KeyPrefix(key, base->key().substr(0, skip));
}

}  // namespace varve
