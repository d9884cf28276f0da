// EntryTree: inserting. entry_tree.h has the invariants.
#include <algorithm>
#include <cstring>
#include <new>

#include "core/memtable/entry_page.h"
#include "core/memtable/entry_tree.h"
#include "core/util/assertion.h"
#include "core/util/poison.h"
#include "core/util/prefetch.h"

namespace varve {
namespace {

// Pages are allocated in pieces: an eighth of the arena's block size, within these limits.
// With their alignment, eight of the largest pieces fill a block.
constexpr size_t kPieceBytesMin = 1 << 10, kPieceBytesMax = (32 << 10) - kCacheLineBytes;
// A new page only uses a longer `skip` if it gains this many bytes, because the entries have to be
// read to compute new prefixes.
constexpr uint32_t kSkipGainMin = 4;
// A guessed `skip` leaves out this many of the bytes shared so far, because later keys, such as
// growing numbers, may share fewer.
constexpr uint32_t kSkipMargin = 4;

uint32_t SharedStart(Slice a, Slice b) { return static_cast<uint32_t>(CommonStart(a, b).size()); }

// Whether `entry` belongs at this position of the page.
[[maybe_unused]] bool IsInOrder(const EntryTree::Page& page, int at,
                                const EntryTree::Entry& entry) {
  const int first = page.level > 0 ? 1 : 0;
  const auto compare = [&](int i) {
    return page.EntryAt(i)->CompareTo(entry.key(), entry.trailer);
  };
  return (at == first || compare(at - 1) <= 0) &&
         (at == page.LoadOrder().count() || compare(at) >= 0);
}

uint32_t GuessedSkip(const EntryTree::Entry* a, const EntryTree::Entry* b) {
  const uint32_t shared = SharedStart(a->key(), b->key());
  return shared < kSkipMargin ? 0 : shared - kSkipMargin;
}

}  // namespace

EntryTree::EntryTree(Arena* arena) : arena_(arena) {
  if (ReservePages())
    root_.store(NewPage(0, 0, false, nullptr, nullptr), std::memory_order_release);
}

// Reserves memory for a split of every level and for a new root, so that a split cannot fail
// halfway.
bool EntryTree::ReservePages() {
  const Page* const root = root_.load(std::memory_order_relaxed);
  const size_t pages = root == nullptr ? 1 : static_cast<size_t>(root->level) + 2;
  const size_t needed = pages * sizeof(InnerPage);
  if (pages_room_ >= needed) return true;
  const size_t usual = std::clamp(arena_->block_bytes() / 8, kPieceBytesMin, kPieceBytesMax);
  const size_t bytes = std::max(usual, needed);
  char* const piece = arena_->Allocate(bytes + kCacheLineBytes);
  if (piece == nullptr) return false;
  PoisonMemory(piece, bytes + kCacheLineBytes);
  pages_next_ = piece + (kCacheLineBytes - reinterpret_cast<uintptr_t>(piece) % kCacheLineBytes);
  pages_room_ = bytes;
  return true;
}

// REQUIRES: ReservePages has succeeded.
EntryTree::Page* EntryTree::NewPage(int level, uint32_t skip, bool skip_is_guess, const Entry* low,
                                    const Entry* base) {
  static_assert(sizeof(Page) == 4 * kCacheLineBytes && sizeof(InnerPage) <= 6 * kCacheLineBytes);
  char* const at = pages_next_;
  const size_t bytes = level > 0 ? 6 * kCacheLineBytes : 4 * kCacheLineBytes;
  VARVE_ASSERT(pages_room_ >= bytes && level < kLevelsMax);
  pages_next_ += bytes;
  pages_room_ -= bytes;
  UnpoisonMemory(at, level > 0 ? sizeof(InnerPage) : sizeof(Page));
  if (level > 0) return new (at) InnerPage(level, skip, skip_is_guess, low, base);
  return new (at) Page(level, skip, skip_is_guess, low);
}

const EntryTree::Entry* EntryTree::Entry::New(Arena* arena, Slice key, uint64_t trailer,
                                              Slice value_head, Slice value) {
  const size_t value_size = value_head.size() + value.size();
  char* const at = arena->Allocate(sizeof(Entry) + key.size() + value_size);
  if (at == nullptr) return nullptr;
  Entry* const entry = new (at) Entry;
  entry->trailer = trailer;
  entry->key_size = static_cast<uint32_t>(key.size());
  entry->value_size = static_cast<uint32_t>(value_size);
  char* to = at + sizeof(Entry);
  // The pointer of an empty slice may be null, which memcpy does not allow.
  for (const Slice part : {key, value_head, value}) {
    if (!part.empty()) std::memcpy(to, part.data(), part.size());
    to += part.size();
  }
  return entry;
}

bool EntryTree::Insert(const Entry* entry) {
  if (root_.load(std::memory_order_relaxed) == nullptr) return false;
  const Slice key = entry->key();
  const uint64_t trailer = entry->trailer;
  const Target target{key, trailer, Target::Side::kPlace};
  const bool is_near = IsInLastLeaf(target);
  if (!is_near) FindLeaf(target);
  VARVE_ASSERT(low_ == nullptr || low_->CompareTo(key, trailer) <= 0);
  VARVE_ASSERT(high_ == nullptr || high_->CompareTo(key, trailer) >= 0);
  Page* const leaf = path_[0].page;
  const SlotOrder order = leaf->LoadOrder();
  const int count = order.count();
  if (count == kSlots && !ReservePages()) return false;
  // Ascending keys go after the last entry. Comparing with it is cheap here, because it was used
  // just before.
  const bool is_last =
      is_near && count > 0 && leaf->EntryAt(count - 1)->CompareTo(key, trailer) < 0;
  Add(0, is_last ? count : Rank(leaf, order.word(), target), entry, nullptr);
  return true;
}

bool EntryTree::IsInLastLeaf(const Target& target) const {
  return in_run_ && path_valid_ &&
         (low_ == nullptr || low_->CompareTo(target.key, target.trailer) < 0) &&
         (high_ == nullptr || high_->CompareTo(target.key, target.trailer) > 0);
}

void EntryTree::FindLeaf(const Target& target) {
  Page* page = root_.load(std::memory_order_relaxed);
  while (page->level > 0) {
    const SlotOrder order = page->LoadOrder();
    const int at = Rank(page, order.word(), target) - 1;
    path_[page->level] = {page, at};
    page = page->ChildAt(order, at);
    page->Prefetch();
  }
  // The last leaf is only tried first if the previous two keys were near each other, because
  // reading its bounds takes time.
  in_run_ = page == path_[0].page || page == last_split_;
  path_[0] = {page, 0};
  path_valid_ = true;
  low_ = page->low;
  high_ = HighFence(0);
}

// The first entry after the key range of the path's page; nullptr if there is none.
const EntryTree::Entry* EntryTree::HighFence(int level) const {
  const int top = root_.load(std::memory_order_relaxed)->level;
  while (++level <= top) {
    const Step& step = path_[level];
    if (step.at + 1 < step.page->LoadOrder().count()) return step.page->EntryAt(step.at + 1);
  }
  return nullptr;
}

void EntryTree::Fill(Page* page, int at, uint64_t prefix, const Entry* entry, Page* child) {
  const SlotOrder order = page->LoadOrder();
  const int slot = order.at(order.count());
  page->prefixes[slot].store(prefix, std::memory_order_release);
  page->entries[slot].store(entry, std::memory_order_release);
  if (page->level > 0) {
    static_cast<InnerPage*>(page)->children[slot].store(child, std::memory_order_release);
  }
  page->order.store(order.WithInserted(at).word(), std::memory_order_release);
}

// Adds an entry to the path's page at this level. In an inner page it is the first entry of
// `child`.
void EntryTree::Add(int level, int at, const Entry* entry, Page* child) {
  Page* const page = path_[level].page;
  VARVE_ASSERT(IsInOrder(*page, at, *entry));
  if (page->LoadOrder().count() < kSlots) {
    Fill(page, at, page->PrefixOf(entry->key()), entry, child);
  } else {
    Split(level, at, entry, child);
  }
}

void EntryTree::Split(int level, int at, const Entry* entry, Page* child) {
  Page* const left = path_[level].page;
  // Ascending keys leave full pages behind instead of half-full ones.
  const int keep = at == kSlots ? kSlots : kSlots / 2;
  Page* const right = NewRight(level, keep, keep == kSlots ? entry : left->EntryAt(keep));
  if (at > keep || keep == kSlots) {
    Fill(right, at - keep, right->PrefixOf(entry->key()), entry, child);
  }
  AddAbove(level, right);
  RaiseChanges();
  // `next` is stored before `order`, as ReadLeaf expects.
  left->next.store(right, std::memory_order_release);
  left->order.store(left->LoadOrder().WithCount(keep).word(), std::memory_order_release);
  if (left->skip_is_guess.load(std::memory_order_relaxed) && left->low != nullptr &&
      SharedStart(left->low->key(), right->low->key()) >= left->skip) {
    left->skip_is_guess.store(false, std::memory_order_release);
  }
  RaiseChanges();
  if (at <= keep && keep < kSlots) Fill(left, at, left->PrefixOf(entry->key()), entry, child);
  path_valid_ = false;
  if (level == 0) last_split_ = right;
}

// Creates a page with the slots of the path's page from position `keep` on. Its key range begins
// with `low`.
EntryTree::Page* EntryTree::NewRight(int level, int keep, const Entry* low) {
  const Page* const left = path_[level].page;
  const bool skip_was_guess = left->skip_is_guess.load(std::memory_order_relaxed);
  const Entry* const high = HighFence(level);
  uint32_t skip = left->skip;
  if (high == nullptr) {
    skip = GuessedSkip(left->EntryAt(kSlots - 1), low);
  } else {
    const uint32_t shared = SharedStart(low->key(), high->key());
    if (skip_was_guess || shared >= skip + kSkipGainMin) skip = shared;
  }
  Page* const right = NewPage(level, skip, high == nullptr, low, low);
  const bool same_prefixes = !skip_was_guess && high != nullptr && skip == left->skip;
  const SlotOrder order = left->LoadOrder();
  for (int i = keep; i < kSlots; ++i) {
    const Entry* const entry = left->EntryAt(i);
    const uint64_t prefix = same_prefixes
                                ? left->prefixes[order.at(i)].load(std::memory_order_relaxed)
                                : right->PrefixOf(entry->key());
    Fill(right, i - keep, prefix, entry, level > 0 ? left->ChildAt(order, i) : nullptr);
  }
  right->next.store(left->next.load(std::memory_order_relaxed), std::memory_order_relaxed);
  return right;
}

// Makes `right` reachable from the next higher level, beside the path's page.
void EntryTree::AddAbove(int level, Page* right) {
  Page* const root = root_.load(std::memory_order_relaxed);
  if (level < root->level) {
    Add(level + 1, path_[level + 1].at + 1, right->low, right);
    return;
  }
  const uint32_t skip = GuessedSkip(path_[level].page->EntryAt(kSlots / 2 - 1), right->low);
  Page* const above = NewPage(level + 1, skip, true, nullptr, right->low);
  Fill(above, 0, 0, nullptr, root);
  Fill(above, 1, above->PrefixOf(right->low->key()), right->low, right);
  root_.store(above, std::memory_order_release);
}

// Stored with release, so that a reader that sees a later change also sees the new number.
void EntryTree::RaiseChanges() {
  changes_.store(changes_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
}

}  // namespace varve
