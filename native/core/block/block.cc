// Block: point lookups, by the hash index or by binary search over the restarts.
#include "core/block/block.h"

#include <cstring>

#include "core/block/entry.h"
#include "core/util/assertion.h"
#include "core/util/prefetch.h"

namespace varve {
namespace {

// An outline is address << 16 | size in units << 4 | entries. A count that does not fit is 0.
constexpr size_t kOutlineUnit = 16, kOutlineUnitsMax = 4095, kOutlineEntriesMax = 15;

}  // namespace

bool FindRestart(const Block& block, Slice key, uint64_t trailer, uint32_t* restart) {
  VARVE_ASSERT(block.restarts() > 0);
  const char* const begin = block.contents().data();
  const char* const end = begin + block.entries_end();
  uint32_t low = 0;
  uint32_t high = block.restarts() - 1;
  while (low < high) {
    const uint32_t middle = high - (high - low) / 2;
    const uint32_t offset = block.restart_offset(middle);
    BlockEntry entry;
    if (offset >= block.entries_end() || DecodeEntry(begin + offset, end, &entry) == nullptr ||
        entry.shared != 0) {
      return false;
    }
    if (CompareEntries(Slice(entry.suffix, entry.unshared), entry.trailer, key, trailer) < 0) {
      low = middle;
    } else {
      high = middle - 1;
    }
  }
  *restart = low;
  return true;
}

Status Block::Parse(BlockMemory contents, size_t size, Block* block) {
  if (size < kBlockFooterBytes || size > UINT32_MAX) {
    return Status::Corruption("a block has an impossible size");
  }
  const char* const footer = contents.get() + size - kBlockFooterBytes;
  const uint32_t restarts = DecodeFixed32(footer);
  const uint32_t tags = DecodeFixed16(footer + 4);
  const uint32_t interval = DecodeFixed16(footer + 6);
  const uint64_t tail = uint64_t{restarts} * 4 + tags + kBlockFooterBytes;
  if (tail > size) {
    return Status::Corruption("a block's footer is damaged");
  }
  const auto entries_end = static_cast<uint32_t>(size - tail);
  if ((restarts == 0) != (entries_end == 0) ||
      (restarts != 0 && DecodeFixed32(contents.get() + entries_end) != 0)) {
    return Status::Corruption("a block's restarts are damaged");
  }
  if (tags != 0 && (interval == 0 || restarts != (tags + interval - 1) / interval)) {
    return Status::Corruption("a block's hash index is damaged");
  }
  block->contents_ = std::move(contents);
  block->size_ = size;
  block->entries_end_ = entries_end;
  block->restarts_ = restarts;
  block->tag_count_ = tags;
  block->tags_ = footer - tags;
  block->interval_ = interval;
  return Status::Ok();
}

uint32_t Block::restart_offset(uint32_t index) const {
  VARVE_ASSERT(index < restarts_);
  return DecodeFixed32(contents_.get() + entries_end_ + size_t{index} * 4);
}

Block::Found Block::Get(Slice key, uint64_t hash, uint64_t seek_trailer, uint64_t* trailer,
                        Slice* value) const {
  if (restarts_ == 0) return Found::kNextBlock;
  if (tag_count_ == 0) {
    uint32_t restart = 0;
    if (!FindRestart(*this, key, seek_trailer, &restart)) return Found::kDamaged;
    return Scan(restart, entries_end_, key, seek_trailer, trailer, value);
  }
  const Found found = GetTagged(key, hash, seek_trailer, trailer, value);
  if (found != Found::kNextBlock) return found;
  // The block does not contain the key. The last interval shows whether the block contains
  // a greater key.
  return Scan(restarts_ - 1, entries_end_, key, seek_trailer, trailer, value);
}

Block::Found Block::GetTagged(Slice key, uint64_t hash, uint64_t seek_trailer, uint64_t* trailer,
                              Slice* value) const {
  // Intervals without the key's tag do not contain the key. If an interval with the tag contains a
  // greater entry instead, the key is not in the block at all.
  for (uint32_t from = 0; from < tag_count_;) {
    const void* const hit = std::memchr(tags_ + from, TagOf(hash), tag_count_ - from);
    if (hit == nullptr) break;
    const auto entry = static_cast<uint32_t>(static_cast<const char*>(hit) - tags_);
    PrefetchUpTo(entry);
    const uint32_t restart = entry / interval_;
    const uint32_t interval_end =
        restart + 1 < restarts_ ? restart_offset(restart + 1) : entries_end_;
    const Found found = Scan(restart, interval_end, key, seek_trailer, trailer, value);
    if (found != Found::kNextBlock) return found;
    from = (restart + 1) * interval_;
  }
  return Found::kNextBlock;
}

uint64_t Block::Outline() const {
  const size_t units = size_ / kOutlineUnit;
  return uint64_t{reinterpret_cast<uintptr_t>(contents_.get())} << 16 |
         (units <= kOutlineUnitsMax ? units : 0) << 4 |
         (tag_count_ <= kOutlineEntriesMax ? tag_count_ : 0);
}

void Block::Prefetch(uint64_t outline) {
  const auto start = static_cast<uintptr_t>(outline >> 16);
  const size_t size = (outline >> 4 & kOutlineUnitsMax) * kOutlineUnit;
  const size_t entries = outline & kOutlineEntriesMax;
  PrefetchAddress(start);
  PrefetchAddress(start + size);
  PrefetchAddress(start + size - kCacheLineBytes);
  if (entries == 0) PrefetchAddress(start + size - 2 * kCacheLineBytes);
  for (size_t i = 1; i < entries; ++i) PrefetchAddress(start + size / entries * i);
}

void Block::PrefetchEntry(uint64_t hash) const {
  if (tag_count_ == 0) return;
  const void* const hit = std::memchr(tags_, TagOf(hash), tag_count_);
  if (hit != nullptr) PrefetchUpTo(static_cast<uint32_t>(static_cast<const char*>(hit) - tags_));
}

// A lookup reads the entries from the restart to `entry`, and learns only from each one where the next
// begins. Their places are estimated here, so that the waits for memory overlap.
void Block::PrefetchUpTo(uint32_t entry) const {
  constexpr size_t kShortEntryBytes = 160, kEntryBytesMax = 1024;
  const size_t average = entries_end_ / tag_count_;
  const size_t start = restart_offset(entry / interval_);
  const size_t own = std::min(size_, start + entry % interval_ * average);
  const size_t step = average <= kShortEntryBytes ? kCacheLineBytes : average;
  const auto first = reinterpret_cast<uintptr_t>(contents_.get());
  for (size_t at = start; at < own; at += step) PrefetchAddress(first + at);
  PrefetchBytes(contents_.get() + own, std::min(average, kEntryBytesMax) + kCacheLineBytes / 2);
}

Block::Found Block::Scan(uint32_t restart, uint32_t interval_end, Slice key, uint64_t seek_trailer,
                         uint64_t* trailer, Slice* value) const {
  const uint32_t offset = restart_offset(restart);
  if (offset >= entries_end_) return Found::kDamaged;
  const char* from = contents_.get() + offset;
  const char* const end = contents_.get() + entries_end_;
  const char* const interval_stop = contents_.get() + std::min(interval_end, entries_end_);
  TargetComparison order(key, seek_trailer);
  BlockEntry entry;
  while (from < end) {
    // The tag belongs to another key.
    if (from >= interval_stop && !order.same_key()) return Found::kNextBlock;
    from = DecodeEntry(from, end, &entry);
    if (from == nullptr || !order.Follows(entry)) return Found::kDamaged;
    if (order.Compare(entry) < 0) continue;
    if (!order.same_key()) return Found::kAbsent;
    *trailer = entry.trailer;
    *value = entry.value;
    return Found::kFound;
  }
  return Found::kNextBlock;
}

}  // namespace varve
