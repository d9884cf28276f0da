// WalSegment: creates, recycles and begins segment files.
#include "core/wal/segment.h"

#include <algorithm>

#include "core/util/assertion.h"
#include "core/wal/sealing.h"

namespace varve {

Status WalSegment::Create(FileSystem* fs, const std::string& path, uint64_t reserve_bytes,
                          std::shared_ptr<WalSegment>* segment) {
  std::unique_ptr<File> file;
  VARVE_TRY(fs->Open(path, OpenMode::kCreateExclusive, &file));
  if (reserve_bytes > 0) VARVE_TRY(file->Allocate(reserve_bytes));
  VARVE_TRY(file->Sync());
  *segment = std::make_shared<WalSegment>(Key{}, std::move(file), reserve_bytes);
  return Status::Ok();
}

Status WalSegment::Recycle(FileSystem* fs, const std::string& path, uint64_t reserve_bytes,
                           std::shared_ptr<WalSegment>* segment) {
  std::unique_ptr<File> file;
  VARVE_TRY(fs->Open(path, OpenMode::kReadWrite, &file));
  uint64_t size = 0;
  VARVE_TRY(file->Size(&size));
  if (size < reserve_bytes) {
    VARVE_TRY(file->Allocate(reserve_bytes));
    VARVE_TRY(file->Sync());
  }
  *segment =
      std::make_shared<WalSegment>(Key{}, std::move(file), std::max(size, reserve_bytes), size);
  return Status::Ok();
}

std::shared_ptr<WalSegment> WalSegment::Replayed(std::unique_ptr<File> file, SegmentHeader header,
                                                 uint64_t end, uint64_t synced_bytes,
                                                 uint64_t max_synced_index) {
  auto segment = std::make_shared<WalSegment>(Key{}, std::move(file), end);
  segment->header_ = std::move(header);
  segment->end_.store(end, std::memory_order_relaxed);
  segment->synced_bytes_.store(synced_bytes, std::memory_order_relaxed);
  segment->max_synced_index_ = max_synced_index;
  segment->read_only_ = true;
  return segment;
}

void WalSegment::SetHeader(SegmentHeader header) {
  VARVE_ASSERT(!begun());
  header_ = std::move(header);
  max_synced_index_ = header_.synced_index;
  requires_sync_below_ = StoredHeaderBytes(*file_, header_);
  end_.store(requires_sync_below_, std::memory_order_relaxed);
}

Status WalSegment::WriteHeader() { return WriteSegmentHeader(file_.get(), header_); }

}  // namespace varve
