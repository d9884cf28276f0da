// Wal::Resume: continues a log that an earlier process has closed, in its last segment.
#include "core/wal/wal.h"

namespace varve {

bool Wal::CanResume(FileSystem* fs) const {
  if (segments_.empty() || synced_index() < position_.index) return false;
  const std::string& path = segments_.rbegin()->second->path();
  FileStat stat;
  std::unique_ptr<File> file;
  // An append would also change a copy of the directory that consists of links, or its original.
  return fs->Stat(path, &stat).ok() && stat.links == 1 && !stat.is_symbolic_link &&
         fs->Open(path, OpenMode::kReadWrite, &file).ok();
}

Status Wal::Resume(const std::shared_ptr<FileSystem>& fs, uint64_t reserved_max) {
  if (restarted_) return Status::InvalidArgument("a wal resumes once, after replay");
  const auto& [slot, closed] = *segments_.rbegin();
  const uint64_t end = closed->bytes();
  std::unique_ptr<File> file;
  uint64_t size = 0;
  VARVE_TRY(fs->Open(closed->path(), OpenMode::kReadWrite, &file));
  VARVE_TRY(file->Size(&size));
  if (size != end) {
    return Status(Code::kNotFound, "the wal segment was replaced").InFile(closed->path());
  }
  // Space behind the records shows that the log is open. The rest of the block costs nothing.
  constexpr uint64_t kBlock = DirectWrite::kBlockBytes;
  const uint64_t block_end = (end / kBlock + 1) * kBlock;
  if (file->Allocate(block_end).ok()) size = block_end;

  auto segment = std::make_shared<WalSegment>(WalSegment::Key{}, std::move(file), size);
  segment->MakeElastic(fs, reserved_max);
  segment->header_ = closed->header_;
  segment->end_.store(end, std::memory_order_relaxed);
  segment->synced_bytes_.store(closed->synced_bytes_.load(), std::memory_order_relaxed);
  segment->max_synced_index_ = closed->max_synced_index_;

  const std::lock_guard<std::mutex> lock(mutex_);
  slot_ = slot;
  segments_[slot_] = active_ = std::move(segment);
  restarted_ = last_is_sync_mark_ = true;
  return Status::Ok();
}

}  // namespace varve
