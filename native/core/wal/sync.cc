// Wal: syncs, through the page cache or by direct writes past it.
#include "core/util/assertion.h"
#include "core/wal/wal.h"

namespace varve {

namespace {

// Longer records go to the page cache, which is cheaper than copying them.
constexpr uint64_t kHeldRecordBytesMax = uint64_t{256} << 10;

}  // namespace

Status Wal::ChooseHolding(uint64_t record_bytes) {
  if (!holds_writes_.load(std::memory_order_relaxed)) return Status::Ok();
  WalFile* file = active_->file_.get();
  if (record_bytes > kHeldRecordBytesMax) {
    // Held writes cannot be released during a direct write, so this record is held as well.
    const Status status = file->ReleaseWrites();
    return status.IsWouldBlock() ? Status::Ok() : status;
  }
  if (active_->synced_bytes_.load(std::memory_order_acquire) == active_->bytes()) {
    file->HoldWrites(active_->bytes());
  }
  return Status::Ok();
}

Status Wal::ReleaseWrites() {
  holds_writes_.store(false, std::memory_order_relaxed);
  std::vector<std::shared_ptr<WalSegment>> segments;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [slot, segment] : segments_) {
      const bool is_needed = segment == active_ || segment->bytes() > segment->synced_bytes_.load();
      if (!segment->read_only_ && is_needed) segments.push_back(segment);
    }
  }
  for (const auto& segment : segments) {
    Status status = segment->file_->ReleaseWrites();
    if (status.IsWouldBlock() || status.code() == Code::kNoSpace) return status;
    if (!status.ok()) return Poison(std::move(status.InFile(segment->path())));
  }
  return Status::Ok();
}

Status Wal::FailedSync(Status cause, const WalSegment& segment) {
  if (cause.code() == Code::kNoSpace) {
    cause = Status(Code::kIoError, "no space from a sync: " + cause.message());
  }
  return Poison(std::move(cause.InFile(segment.path())));
}

Status Wal::SyncSegment(WalSegment* segment) {
  Status status = segment->file_->SyncData();
  // Synced data is lost if the file was removed or renamed, because replay does not find it.
  if (status.ok()) status = segment->file_->CheckName();
  if (status.ok()) return status;
  if (status.code() == Code::kNoSpace) return status.InFile(segment->path());
  return FailedSync(std::move(status), *segment);
}

std::vector<Wal::DirtySegment> Wal::BeginSync() {
  VARVE_ASSERT(IsHeld(mutex_));
  std::vector<DirtySegment> dirty;
  for (const auto& [slot, segment] : segments_) {
    if (segment->read_only_ || segment->bytes() == segment->synced_bytes_.load()) continue;
    dirty.push_back({segment, segment->bytes()});
  }
  sync_target_ = position_.index;
  return dirty;
}

void Wal::EndSync() {
  std::lock_guard<std::mutex> lock(mutex_);
  VARVE_ASSERT(sync_target_ <= position_.index);
  syncs_.fetch_add(1, std::memory_order_relaxed);
  if (sync_target_ > synced_index_.load(std::memory_order_relaxed)) {
    synced_index_.store(sync_target_, std::memory_order_release);
  }
}

Status Wal::Sync() {
  const std::lock_guard<std::mutex> only_sync(sync_mutex_);
  std::vector<DirtySegment> dirty;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (!poison_.ok()) return poison_;
    dirty = BeginSync();
  }
  if (dirty.empty()) return Status::Ok();
  for (const DirtySegment& one : dirty) {
    VARVE_TRY(SyncSegment(one.segment.get()));
    one.segment->synced_bytes_.store(one.end, std::memory_order_release);
  }
  EndSync();
  return Status::Ok();
}

bool Wal::BeginDirectSync(uint64_t bytes_max, DirectWrite* write) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (!poison_.ok()) return false;
  std::vector<DirtySegment> dirty = BeginSync();
  if (dirty.size() != 1 || !dirty.front().segment->file_->BeginDirect(bytes_max, write)) {
    return false;
  }
  direct_sync_ = std::move(dirty.front());
  return true;
}

Status Wal::EndDirectSync(Status written) {
  VARVE_ASSERT(direct_sync_.segment != nullptr);
  const DirtySegment done = std::move(direct_sync_);
  done.segment->file_->EndDirect(written.ok());
  if (written.code() == Code::kUnsupported) return written;
  if (written.ok()) written = done.segment->file_->CheckName();
  if (!written.ok()) return FailedSync(std::move(written), *done.segment);
  done.segment->synced_bytes_.store(done.end, std::memory_order_release);
  EndSync();
  return Status::Ok();
}

bool Wal::needs_sync() const {
  std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& [slot, segment] : segments_) {
    if (!segment->read_only_ && segment->requires_sync_below_ > segment->synced_bytes_.load())
      return true;
  }
  return false;
}

}  // namespace varve
