// BlockWalker: iteration over a block, forward entry by entry, backward by whole intervals.
#include "core/block/block.h"
#include "core/block/entry.h"
#include "core/util/assertion.h"

namespace varve {

void BlockWalker::Attach(const Block* block) {
  block_ = block;
  Reset();
}

void BlockWalker::Detach() { Attach(nullptr); }

bool BlockWalker::Reset() {
  valid_ = damaged_ = false;
  position_ = kNoPosition;
  positions_.clear();
  offset_ = next_ = 0;
  key_.clear();
  value_ = Slice();
  return block_ != nullptr && block_->restarts() != 0;
}

void BlockWalker::Fail() {
  valid_ = false;
  damaged_ = true;
  position_ = kNoPosition;
  positions_.clear();
}

void BlockWalker::SeekToFirst() {
  if (Reset()) Next();
}

void BlockWalker::Next() {
  VARVE_ASSERT(block_ != nullptr && !damaged_);
  valid_ = false;
  position_ = kNoPosition;
  if (next_ >= block_->entries_end()) return;
  const char* const begin = block_->contents().data();
  BlockEntry entry;
  const char* const end = DecodeEntry(begin + next_, begin + block_->entries_end(), &entry);
  if (end == nullptr || entry.shared > key_.size()) return Fail();
  offset_ = next_;
  next_ = static_cast<uint32_t>(end - begin);
  key_.resize(entry.shared);
  key_.append(entry.suffix, entry.unshared);
  trailer_ = entry.trailer;
  value_ = entry.value;
  valid_ = true;
}

void BlockWalker::Seek(Slice key, uint64_t trailer) {
  if (!Reset()) return;
  uint32_t restart = 0;
  if (!FindRestart(*block_, key, trailer, &restart)) return Fail();
  const char* const begin = block_->contents().data();
  const char* const end = begin + block_->entries_end();
  next_ = block_->restart_offset(restart);
  if (next_ >= block_->entries_end()) return Fail();
  TargetComparison order(key, trailer);
  BlockEntry entry;
  while (next_ < block_->entries_end()) {
    const char* const after = DecodeEntry(begin + next_, end, &entry);
    if (after == nullptr || !order.Follows(entry)) return Fail();
    key_.resize(entry.shared);
    key_.append(entry.suffix, entry.unshared);
    offset_ = next_;
    next_ = static_cast<uint32_t>(after - begin);
    if (order.Compare(entry) < 0) continue;
    trailer_ = entry.trailer;
    value_ = entry.value;
    valid_ = true;
    return;
  }
}

uint32_t BlockWalker::IntervalEnd(uint32_t restart) const {
  return restart + 1 == block_->restarts() ? block_->entries_end()
                                           : block_->restart_offset(restart + 1);
}

// Returns false if the block is damaged. Otherwise there is at least one position.
bool BlockWalker::LoadInterval(uint32_t restart) {
  positions_.clear();
  interval_ = restart;
  const char* const begin = block_->contents().data();
  uint32_t offset = block_->restart_offset(restart);
  const uint32_t end = IntervalEnd(restart);
  if (offset >= end || end > block_->entries_end()) return false;
  uint32_t size = 0;
  while (offset < end) {
    BlockEntry entry;
    const char* const after = DecodeEntry(begin + offset, begin + end, &entry);
    if (after == nullptr || entry.shared > size) return false;
    size = entry.shared + entry.unshared;
    const auto next = static_cast<uint32_t>(after - begin);
    const auto suffix = static_cast<uint32_t>(entry.suffix - begin);
    positions_.push_back({offset, next, entry.shared, entry.unshared, suffix});
    offset = next;
  }
  return true;
}

// Moves to an entry of the loaded interval. The first `kept` bytes of key_ are already right. The
// others come from the entry's own suffix and, as far as they are shared, from earlier ones.
void BlockWalker::MoveTo(uint32_t position, size_t kept) {
  const char* const begin = block_->contents().data();
  const Position& current = positions_[position];
  size_t missing_end = size_t{current.shared} + current.unshared;
  key_.resize(missing_end);
  for (uint32_t i = position; missing_end > kept; --i) {
    const Position& from = positions_[i];
    if (from.shared >= missing_end) continue;
    const size_t start = std::max<size_t>(from.shared, kept);
    std::memcpy(key_.data() + start, begin + from.suffix + (start - from.shared),
                missing_end - start);
    missing_end = start;
  }
  const char* const trailer = begin + current.suffix + current.unshared;
  trailer_ = DecodeFixed64(trailer);
  const char* const value = trailer + kEntryTrailerBytes;
  value_ = Slice(value, static_cast<size_t>(begin + current.end - value));
  offset_ = current.offset;
  next_ = current.end;
  position_ = position;
  valid_ = true;
}

void BlockWalker::SeekToLast() {
  if (!Reset()) return;
  if (!LoadInterval(block_->restarts() - 1)) return Fail();
  MoveTo(static_cast<uint32_t>(positions_.size()) - 1, 0);
}

void BlockWalker::SeekBefore(Slice key) {
  if (!Reset()) return;
  uint32_t restart = 0;
  if (!FindRestart(*block_, key, kTrailerFirst, &restart) || !LoadInterval(restart)) return Fail();
  const char* const begin = block_->contents().data();
  TargetComparison order(key, kTrailerFirst);
  uint32_t below = 0;
  for (; below < positions_.size(); ++below) {
    const Position& position = positions_[below];
    BlockEntry entry;
    DecodeEntry(begin + position.offset, begin + position.end, &entry);
    if (order.Compare(entry) >= 0) break;
  }
  if (below != 0) MoveTo(below - 1, 0);
}

// Needed for a change of direction: a forward iteration has no positions.
bool BlockWalker::LoadCurrentInterval() {
  uint32_t low = 0;
  uint32_t high = block_->restarts() - 1;
  while (low < high) {
    const uint32_t middle = high - (high - low) / 2;
    if (block_->restart_offset(middle) <= offset_) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  if (!LoadInterval(low)) return false;
  const auto at = std::lower_bound(
      positions_.begin(), positions_.end(), offset_,
      [](const Position& position, uint32_t offset) { return position.offset < offset; });
  if (at == positions_.end() || at->offset != offset_) return false;
  position_ = static_cast<uint32_t>(at - positions_.begin());
  return true;
}

void BlockWalker::Prev() {
  VARVE_ASSERT(valid_);
  if (position_ == kNoPosition && !LoadCurrentInterval()) return Fail();
  valid_ = false;
  if (position_ != 0) return MoveTo(position_ - 1, positions_[position_].shared);
  if (interval_ == 0) return;
  if (!LoadInterval(interval_ - 1)) return Fail();
  MoveTo(static_cast<uint32_t>(positions_.size()) - 1, 0);
}

}  // namespace varve
