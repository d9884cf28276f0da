// TableCursor: moves from block to block, and reads ahead.
#include "core/table/cursor.h"

#include <algorithm>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

// After this many consecutive blocks a scan is long, and its blocks may not displace others in the
// cache.
constexpr int kShortScanBlocks = 16;
// A caller may stop long before its limit, so a scan begins with no more than this.
constexpr uint64_t kFirstReachBytes = 64 << 10;
// A larger block is read alone, directly to its final place, which saves a copy.
constexpr size_t kLongBlockBytes = 64 << 10;

}  // namespace

std::unique_ptr<Cursor> TableReader::NewCursor(const CursorOptions& options) {
  return std::make_unique<TableCursor>(shared_from_this(), options);
}

TableCursor::TableCursor(std::shared_ptr<TableReader> table,
                         const TableReader::CursorOptions& options)
    : table_(std::move(table)), options_(options), further_(options.reverse) {}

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
  // A cursor that would have blocked seeks again, and may come to the block before its last one.
  const int64_t step = (int64_t{block} - last_block_) * (options_.reverse ? -1 : 1);
  const int before = consecutive_blocks_;
  if (last_block_ != kNoBlock && step >= -1 && step <= 1) {
    consecutive_blocks_ = std::max(0, before + static_cast<int>(step));
  } else {
    consecutive_blocks_ = 0;
    taken_before_ = options_.demand->taken;
  }
  walker_.Detach();
  pin_.Release();
  block_ = block;
  Status status = Load(block);
  if (!status.ok()) {
    block_ = kNoBlock;
    consecutive_blocks_ = before;
    Fail(std::move(status));
    return false;
  }
  last_block_ = block;
  walker_.Attach(pin_.get());
  return true;
}

double TableCursor::BlocksPerEntry() const {
  return blocks() / static_cast<double>(std::max<uint64_t>(table_->properties_.entries, 1));
}

// The share of the scan's entries that this table probably provides.
double TableCursor::Share() const {
  const uint64_t most = options_.demand->run_entries_max;
  if (options_.run_entries >= most) return 1;
  return static_cast<double>(options_.run_entries) / static_cast<double>(most);
}

// How many blocks the reader probably still needs, with the current one.
uint32_t TableCursor::BlocksWanted() const {
  if (options_.reads_all) return blocks();
  const auto left = static_cast<double>(options_.demand->Left());
  const auto taken = static_cast<double>(options_.demand->taken - taken_before_);
  const double passed = consecutive_blocks_ - 1;  // the scan may have begun at the end of the first
  // The table may have more of these keys than its share.
  const double rate =
      std::clamp(passed / (taken + 1), Share() * BlocksPerEntry(), BlocksPerEntry());
  // Blocks that the taken entries do not explain had deleted ones, and as many may follow.
  const double unexplained = passed - 2 * taken * BlocksPerEntry();
  // A block is included if the chance that it is needed is a quarter.
  const double further = std::max(left * rate + 0.75, unexplained);
  return 1 + static_cast<uint32_t>(std::min<double>(further, blocks() - 1));
}

// How far the cursor may read at once: twice as far as the scan has come.
uint64_t TableCursor::ReachBytes() const {
  if (options_.reads_all) return ReadAhead::kDistanceMax;
  const auto taken = static_cast<double>(options_.demand->taken_since_seek());
  const double passed = std::max<double>(consecutive_blocks_, taken * Share() * BlocksPerEntry());
  const double bytes = 2 * passed * static_cast<double>(table_->properties_.data_bytes) / blocks();
  return static_cast<uint64_t>(
      std::clamp<double>(bytes, kFirstReachBytes, ReadAhead::kDistanceMax));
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
  return pin_ ? Status::Ok() : LoadMissing(block);
}

Status TableCursor::LoadMissing(uint32_t block) {
  if (ExceedsNoWaitLimit(block)) {
    table_->counters_->would_block.fetch_add(1, std::memory_order_relaxed);
    return Status::WouldBlock();
  }
  if (IsAhead(block)) return AdoptAhead(block);
  Plan plan{block, block + 1, 0};
  if (options_.readahead_bytes != 0 && options_.tier != ReadTier::kCacheOnly) {
    VARVE_TRY(MakePlan(block, &plan));
  }
  const bool is_alone = plan.end - plan.first == 1;
  Status status =
      is_alone ? table_->FetchBlock(part(), block, options_.tier, Fill(), &pin_) : ReadBlocks(plan);
  is_cold_ = is_cold_ || options_.tier == ReadTier::kMayBlock || status.IsWouldBlock();
  if (!status.ok()) return status;
  if (is_cold_ && plan.further_bytes > 0) StartFurther(plan);
  return is_alone ? Status::Ok() : AdoptAhead(block);
}

Status TableCursor::AdoptAhead(uint32_t block) {
  VARVE_ASSERT(IsAhead(block));
  const uint64_t offset = part().block_offset(block);
  const Slice bytes(ahead_.data() + (offset - ahead_offset_), part().block_bytes(block));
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

bool TableCursor::Extend(const IndexPart& in, uint32_t blocks_max, uint64_t bytes_max,
                         Plan* plan) const {
  const ScanDemand& demand = *options_.demand;
  const auto fits = [&](uint32_t first, uint32_t end) {
    return end - first <= blocks_max && OffsetOf(end) - OffsetOf(first) <= bytes_max;
  };
  if (options_.reverse) {
    for (; in.Has(plan->first - 1); --plan->first) {
      if (demand.start && in.separator_key(plan->first - 1) < Slice(*demand.start)) return false;
      if (!fits(plan->first - 1, plan->end)) break;
    }
    return true;
  }
  for (;; ++plan->end) {
    const uint32_t last = plan->end - 1;
    if (demand.end && in.Has(last) && in.separator_key(last) >= Slice(*demand.end)) return false;
    if (!in.Has(plan->end) || !fits(plan->first, plan->end + 1)) return true;
  }
}

size_t TableCursor::LimitBuffer() {
  if (options_.reads_all) return options_.readahead_bytes;  // a compaction has a limit of its own
  const size_t share = ahead_.ShareBytes();
  if (ahead_.capacity() > share) {
    ahead_.Free();
    ahead_first_ = ahead_end_ = 0;
  }
  return std::min(share, options_.readahead_bytes);
}

Status TableCursor::MakePlan(uint32_t block, Plan* plan) {
  const uint32_t wanted = BlocksWanted();
  if (wanted == 1) return Status::Ok();
  const uint64_t reach = ReachBytes();
  const bool is_long = part().block_bytes(block) >= kLongBlockBytes;
  const uint64_t bytes_max = is_long ? 0 : std::min<uint64_t>(reach, LimitBuffer());
  if (!Extend(part(), wanted, bytes_max, plan)) return Status::Ok();
  const bool is_at_edge =
      options_.reverse ? plan->first == part().first() : plan->end == part().end();
  if (is_at_edge && plan->end - plan->first < wanted) {
    VARVE_TRY(PinNextPart());
    if (next_pins_.part && !Extend(*next_pins_.part, wanted, bytes_max, plan)) return Status::Ok();
  }
  const uint64_t block_bytes = table_->properties_.data_bytes / blocks();
  plan->further_bytes = std::min(reach, (wanted - (plan->end - plan->first)) * block_bytes);
  return Status::Ok();
}

Status TableCursor::ReadBlocks(const Plan& plan) {
  const uint64_t offset = OffsetOf(plan.first);
  const auto size = static_cast<size_t>(OffsetOf(plan.end) - offset);
  ahead_first_ = ahead_end_ = 0;
  ahead_.Reserve(size);
  VARVE_TRY(table_->ReadRange(offset, size, options_.tier, ahead_.data(), plan.end - plan.first));
  ahead_first_ = plan.first;
  ahead_end_ = plan.end;
  ahead_offset_ = offset;
  return Status::Ok();
}

uint64_t TableCursor::BoundOffset() const {
  const std::string* const key = options_.reverse ? options_.demand->start : options_.demand->end;
  if (key == nullptr) return options_.reverse ? kTableHeaderBytes : table_->layout_.data_end();
  const uint32_t beyond = options_.reverse ? 0 : 1;
  const uint32_t number = pins_.summary->PartFor(*key, kTrailerFirst);
  if (number != part().number()) return pins_.summary->index().block_offset(number + beyond);
  const uint32_t block = part().Find(part().Approach(*key), *key, kTrailerFirst);
  return part().block_offset(std::min(block + beyond, part().end()));
}

void TableCursor::StartFurther(const Plan& plan) {
  const uint64_t bound = BoundOffset();
  if (options_.reverse) {
    const uint64_t end = OffsetOf(plan.first);
    further_.Cover(*table_->file_, std::max(bound, end - std::min(end, plan.further_bytes)), end);
  } else {
    const uint64_t start = OffsetOf(plan.end);
    further_.Cover(*table_->file_, start, std::min(bound, start + plan.further_bytes));
  }
  if (plan.further_bytes < ReadAhead::kRequestBytes) return;
  // The next plan may need the part after the next one. Before the first part this wraps around.
  const uint32_t number = options_.reverse ? part().number() - 2 : part().number() + 2;
  const uint32_t group = number / PartReader::kGroupParts;
  if (number < pins_.summary->parts() && std::exchange(started_group_, group) != group) {
    table_->parts_.StartGroup(*pins_.summary, number);
  }
}

}  // namespace varve
