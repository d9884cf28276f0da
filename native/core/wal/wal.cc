// Wal: its state, and the segments that it begins.
#include "core/wal/wal.h"

#include <algorithm>

#include "core/wal/sealing.h"

namespace varve {

Wal::Wal(LogState state)
    : position_(state.position),
      hard_state_(state.hard_state),
      index_(std::move(state.index)),
      end_(state.end),
      restarted_(state.segments.empty()) {
  uint32_t slot = 0;
  for (auto& segment : state.segments) segments_.emplace(slot++, std::move(segment));
  last_index_.store(position_.index, std::memory_order_relaxed);
  synced_index_.store(state.synced_index, std::memory_order_relaxed);
}

Wal::~Wal() = default;

Status Wal::Poison(Status cause) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (poison_.ok()) poison_ = std::move(cause);
  poisoned_.store(true, std::memory_order_release);
  return poison_;
}

SegmentHeader Wal::NewSegmentHeader(const SegmentIdentity& identity) const {
  SegmentHeader header;
  header.identity = identity;
  header.previous = position_;
  header.synced_index = std::min(synced_index(), position_.index);
  header.hard_state = hard_state_;
  header.follows = end_;
  if (active_ != nullptr) {
    header.follows = {active_->number(), active_->bytes(), active_->synced_bytes_.load()};
  }
  header.membership = index_.membership();
  return header;
}

Status Wal::CheckNewSegment(const WalSegment& segment, const SegmentIdentity& identity) const {
  if (poisoned_.load(std::memory_order_acquire)) return poison();
  const uint64_t before = segments_.empty() ? end_.number : segments_.rbegin()->second->number();
  if (identity.life != 0 && identity.number > before && !segment.begun()) return Status::Ok();
  return Status::InvalidArgument("a segment begins once, with a life and a number above " +
                                 std::to_string(before));
}

Status Wal::WriteHeader(WalSegment* segment) {
  Status status = segment->WriteHeader();
  if (status.ok()) return status;
  status.At(segment->path(), 0);
  return status.code() == Code::kNoSpace ? status : Poison(std::move(status));
}

void Wal::Activate(std::shared_ptr<WalSegment> segment) {
  std::lock_guard<std::mutex> lock(mutex_);
  slot_ = segments_.empty() ? 0 : segments_.rbegin()->first + 1;
  segments_.emplace(slot_, segment);
  active_ = std::move(segment);
  sealed_ = Status::Ok();
  last_is_sync_mark_ = false;
}

Status Wal::Rotate(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity) {
  if (!restarted_) return Status::InvalidArgument("a replayed wal has not been continued");
  VARVE_TRY(CheckNewSegment(*segment, identity));
  segment->SetHeader(NewSegmentHeader(identity));
  VARVE_TRY(WriteHeader(segment.get()));
  Activate(std::move(segment));
  RetireOldSegments();
  return Status::Ok();
}

void Wal::RetireOldSegments() {
  // The latest entries are still to be applied or replicated, which must not need a free descriptor.
  constexpr uint32_t kKeptOpen = 3;
  for (const auto& [slot, segment] : segments_) {
    if (slot + kKeptOpen > slot_) break;
    if (segment->bytes() == segment->synced_bytes_.load()) segment->file_->Retire();
  }
}

LogPosition Wal::position() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return position_;
}

HardState Wal::hard_state() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return hard_state_;
}

std::string Wal::membership(uint64_t* index) const {
  std::lock_guard<std::mutex> lock(mutex_);
  *index = index_.membership_index();
  return index_.membership();
}

uint64_t Wal::first_index() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return index_.base().index + 1;
}

Status Wal::Term(uint64_t index, uint64_t* term) const {
  std::lock_guard<std::mutex> lock(mutex_);
  return index_.Term(index, term);
}

Status Wal::poison() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return poison_;
}

Status Wal::sealed() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return sealed_;
}

uint64_t Wal::segment_bytes() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return segments_.empty() ? 0 : segments_.rbegin()->second->bytes();
}

uint64_t Wal::reserved_bytes() const {
  std::lock_guard<std::mutex> lock(mutex_);
  if (segments_.empty()) return 0;
  const WalSegment& last = *segments_.rbegin()->second;
  return std::max(last.bytes(), last.file_->reserved());
}

uint64_t Wal::used_bytes() const {
  std::lock_guard<std::mutex> lock(mutex_);
  uint64_t bytes = 0;
  for (const auto& [slot, segment] : segments_) bytes += segment->bytes();
  return bytes;
}

Status Wal::Trim(uint64_t spare_bytes) {
  if (poisoned_.load(std::memory_order_acquire)) return poison();
  if (active_ == nullptr || active_->file_->holds_writes()) return Status::Ok();
  const uint64_t size = active_->bytes() + spare_bytes;
  if (active_->file_->reserved() <= size) return Status::Ok();
  // A process that has taken the directory may have recycled the file under another name.
  VARVE_TRY(active_->file_->CheckName());
  return active_->file_->Truncate(size);
}

bool Wal::CloseFiles() {
  std::lock_guard<std::mutex> lock(mutex_);
  bool are_all_closed = true;
  for (const auto& [slot, segment] : segments_) {
    if (segment->read_only_) continue;
    are_all_closed &= segment->bytes() == segment->synced_bytes_.load() &&
                      segment->file_->Close(StartOfSegment(segment->file(), segment->header()));
  }
  are_files_closed_ = true;
  return are_all_closed;
}

}  // namespace varve
