// TableCursor: moves from block to block, and reads ahead.
#include "core/table/cursor.h"

#include <algorithm>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

// After this many consecutive blocks the cursor begins to read ahead.
constexpr int kBlocksBeforeReadahead = 2;
// After this many consecutive blocks a scan is long, and its blocks may not displace others in the
// cache.
constexpr int kShortScanBlocks = 16;
constexpr size_t kWindowBytesMin = 32 << 10;
constexpr size_t kLongBlockBytes = 64 << 10;

}  // namespace

std::unique_ptr<Cursor> TableReader::NewCursor(const CursorOptions& options) {
  return std::make_unique<TableCursor>(shared_from_this(), options);
}

TableCursor::TableCursor(std::shared_ptr<TableReader> table,
                         const TableReader::CursorOptions& options)
    : table_(std::move(table)), options_(options) {}

void TableCursor::SeekToFirst() {
  status_ = Status::Ok();
  if (blocks() == 0) return Clear();
  if (!EnterBlock(0)) return;
  walker_.SeekToFirst();
  FindForward();
}

void TableCursor::SeekToLast() {
  status_ = Status::Ok();
  if (blocks() == 0) return Clear();
  if (!EnterBlock(blocks() - 1)) return;
  walker_.SeekToLast();
  FindBackward();
}

void TableCursor::Seek(Slice key, uint64_t trailer) {
  status_ = Status::Ok();
  uint32_t block;
  if (!FindBlock(key, trailer, &block)) return;
  if (block == blocks()) return Clear();
  if (!EnterBlock(block)) return;
  walker_.Seek(key, trailer);
  FindForward();
}

void TableCursor::SeekBefore(Slice key) {
  status_ = Status::Ok();
  uint32_t block;
  if (!FindBlock(key, kTrailerFirst, &block)) return;
  if (block == blocks()) return SeekToLast();
  if (!EnterBlock(block)) return;
  walker_.SeekBefore(key);
  FindBackward();
}

void TableCursor::Next() {
  VARVE_ASSERT(valid_);
  walker_.Next();
  FindForward();
}

void TableCursor::Prev() {
  VARVE_ASSERT(valid_);
  walker_.Prev();
  FindBackward();
}

void TableCursor::FindForward() {
  while (!CopyEntry()) {
    if (!status_.ok()) return;
    if (block_ + 1 >= blocks()) return Clear();
    if (!EnterBlock(block_ + 1)) return;
    walker_.SeekToFirst();
  }
}

void TableCursor::FindBackward() {
  while (!CopyEntry()) {
    if (!status_.ok()) return;
    if (block_ == 0) return Clear();
    if (!EnterBlock(block_ - 1)) return;
    walker_.SeekToLast();
  }
}

// Copies the walker's entry. Returns false at the end of the block, or if the block is damaged.
bool TableCursor::CopyEntry() {
  if (!walker_.valid()) {
    if (walker_.damaged()) Fail(table_->DamagedBlock(part().block_offset(block_)));
    return false;
  }
  valid_ = true;
  key_ = walker_.key();
  trailer_ = walker_.trailer();
  value_ = walker_.value();
  return true;
}

void TableCursor::Clear() {
  valid_ = false;
  walker_.Detach();
  pin_.Release();
  block_ = kNoBlock;
}

inline bool TableCursor::FindBlock(Slice key, uint64_t trailer, uint32_t* block) {
  const CacheFill fill = options_.fill_cache ? CacheFill::kAlways : CacheFill::kNever;
  Status status = table_->parts_.Seek(key, trailer, options_.tier, fill, &pins_, block);
  if (status.ok()) return true;
  // The part of the current block may be gone.
  Clear();
  Fail(std::move(status));
  return false;
}

bool TableCursor::EnterBlock(uint32_t block) {
  if (block == block_ && pin_) return true;
  if (last_block_ == kNoBlock || block != (options_.reverse ? last_block_ - 1 : last_block_ + 1)) {
    if (block != last_block_) consecutive_blocks_ = 0;
  } else {
    consecutive_blocks_ += 1;
  }
  walker_.Detach();
  pin_.Release();
  block_ = block;
  Status status = Load(block);
  if (!status.ok()) {
    block_ = kNoBlock;
    Fail(std::move(status));
    return false;
  }
  last_block_ = block;
  walker_.Attach(pin_.get());
  return true;
}

// A large block is not read ahead: it is read directly to its final place, which saves a copy.
bool TableCursor::ReadsAhead(uint32_t block) const {
  if (options_.readahead_bytes == 0 || consecutive_blocks_ < kBlocksBeforeReadahead) return false;
  if (part().block_bytes(block) >= kLongBlockBytes) return false;
  return options_.tier == ReadTier::kMayBlock ||
         (options_.tier == ReadTier::kNoWait && !readahead_blocked_);
}

// How many blocks the reader probably still needs, with the current one. A scan that has gone far
// beyond the estimate is passing deleted entries, and its end is unknown.
uint32_t TableCursor::BlocksWanted() const {
  const uint64_t entries = table_->properties_.entries;
  if (options_.entries_wanted == 0 || options_.entries_wanted >= entries) return UINT32_MAX;
  const auto left =
      static_cast<int64_t>(options_.entries_wanted * blocks() / entries) - consecutive_blocks_;
  return left < -kShortScanBlocks ? UINT32_MAX : static_cast<uint32_t>(std::max<int64_t>(left, 1));
}

CacheFill TableCursor::Fill() const {
  if (!options_.fill_cache) return CacheFill::kNever;
  return consecutive_blocks_ < kShortScanBlocks ? CacheFill::kAlways : CacheFill::kIfRoom;
}

// Subtracts the size of the block from the bytes that the cursor may still read with kNoWait.
// Returns true, and subtracts nothing, if the block is larger.
bool TableCursor::ExceedsNoWaitLimit(uint32_t block) {
  if (options_.tier != ReadTier::kNoWait) return false;
  const size_t size = part().block_bytes(block);
  if (size > no_wait_bytes_left_) return true;
  no_wait_bytes_left_ -= size;
  return false;
}

Status TableCursor::Load(uint32_t block) {
  if (next_pins_.part && next_pins_.part->Has(block)) {
    std::swap(pins_, next_pins_);
    next_pins_.part.Release();
  }
  VARVE_TRY(table_->parts_.Enter(block, options_.tier, Fill(), &pins_));
  // Before the first block the subtraction wraps around.
  const uint32_t next = options_.reverse ? block - 1 : block + 1;
  if (part().Has(next)) part().slots().PrefetchBlock(next);
  pin_ = part().slots().Find(block);
  if (pin_) return Status::Ok();
  if (ExceedsNoWaitLimit(block)) {
    table_->counters_->would_block.fetch_add(1, std::memory_order_relaxed);
    return Status::WouldBlock();
  }
  if (IsAhead(block) || ReadsAhead(block)) {
    Status status = LoadAhead(block);
    // Some of the larger range is not in the page cache, but this block may be.
    if (!status.IsWouldBlock()) return status;
  }
  return table_->FetchBlock(part(), block, options_.tier, Fill(), &pin_);
}

Status TableCursor::LoadAhead(uint32_t block) {
  if (!IsAhead(block)) VARVE_TRY(ReadAhead(block));
  VARVE_ASSERT(IsAhead(block));
  const uint64_t offset = part().block_offset(block);
  const Slice bytes(ahead_.get() + (offset - ahead_offset_), part().block_bytes(block));
  Block parsed;
  VARVE_TRY(table_->AdoptBlock(offset, bytes, nullptr, options_.tier, Fill(), &parsed));
  pin_ = part().slots().Insert(block, std::move(parsed), Fill());
  table_->CountMiss(block, Fill());
  return Status::Ok();
}

Status TableCursor::PinNextPart() {
  if (options_.reverse ? part().first() == 0 : part().end() == blocks()) return Status::Ok();
  const uint32_t block = options_.reverse ? part().first() - 1 : part().end();
  const Status status = table_->parts_.Enter(block, options_.tier, Fill(), &next_pins_);
  // The scan may end before that part, so damage counts only when the cursor enters it.
  return status.IsWouldBlock() || status.IsCorruption() ? Status::Ok() : status;
}

uint64_t TableCursor::OffsetOf(uint32_t block) const {
  const bool is_here = block >= part().first() && block <= part().end();
  return (is_here ? part() : *next_pins_.part).block_offset(block);
}

Status TableCursor::ReadAhead(uint32_t block) {
  // The range continues where the last one ended, or one block before: a cursor that would have
  // blocked enters the same block again.
  const uint32_t next = options_.reverse ? ahead_first_ : ahead_end_;
  const bool goes_on = block == next || block + 1 == next;
  window_ =
      std::clamp(goes_on ? window_ * 2 : 0, std::min(kWindowBytesMin, options_.readahead_bytes),
                 options_.readahead_bytes);
  uint32_t first = block, end = block + 1;
  const auto bytes = [this](uint32_t from, uint32_t to) {
    return static_cast<size_t>(OffsetOf(to) - OffsetOf(from));
  };
  const uint32_t most = BlocksWanted();
  const auto grow = [&](const IndexPart& in) {
    const auto fits = [&](uint32_t from, uint32_t to) {
      return to - from <= most && bytes(from, to) <= window_;
    };
    while (options_.reverse && in.Has(first - 1) && fits(first - 1, end)) --first;
    while (!options_.reverse && in.Has(end) && fits(first, end + 1)) ++end;
  };
  grow(part());
  if (end - first < most && (options_.reverse ? first == part().first() : end == part().end())) {
    VARVE_TRY(PinNextPart());
    if (next_pins_.part) grow(*next_pins_.part);
  }
  const uint64_t offset = OffsetOf(first);
  const size_t size = bytes(first, end);
  if (size > ahead_capacity_) {
    ahead_first_ = ahead_end_ = 0;
    ahead_ = std::make_unique_for_overwrite<char[]>(size);
    ahead_capacity_ = size;
  }
  const bool waits = options_.tier == ReadTier::kMayBlock;
  Status status = table_->ReadRange(offset, size, options_.tier, ahead_.get());
  if (!status.ok()) {
    // The end of the last range is kept, so that the next attempt continues from there.
    ahead_first_ = ahead_end_ = options_.reverse ? block + 1 : block;
    readahead_blocked_ = true;
    return status;
  }
  std::atomic<uint64_t>& counter =
      waits ? table_->counters_->blocks_from_disk : table_->counters_->blocks_from_page_cache;
  counter.fetch_add(end - first, std::memory_order_relaxed);
  ahead_first_ = first;
  ahead_end_ = end;
  ahead_offset_ = offset;
  has_waited_ = has_waited_ || waits;
  readahead_blocked_ = false;
  if (has_waited_) AdviseNext(offset, offset + size);
  return Status::Ok();
}

// Asks the system to start reading the next range.
void TableCursor::AdviseNext(uint64_t start, uint64_t end) const {
  const uint64_t size = std::min(window_ * 2, options_.readahead_bytes);
  if (!options_.reverse && ahead_end_ < blocks()) {
    table_->file_->StartRead(end, std::min(size, table_->layout_.data_end() - end));
  } else if (options_.reverse && ahead_first_ > 0) {
    const uint64_t length = std::min(size, start - kTableHeaderBytes);
    table_->file_->StartRead(start - length, length);
  }
}

}  // namespace varve
