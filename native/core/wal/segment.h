// WalSegment: one file of the log. Create or Recycle prepares it ahead of time, Wal::Rotate begins
// it, records are appended until the next segment begins, and Wal::DropBefore drops it.
//
// Thread safety: bytes() and path() by any thread; everything else belongs to the Wal that owns it.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "core/util/assertion.h"
#include "core/wal/file.h"
#include "core/wal/format.h"

namespace varve {

class WalSegment {
  struct Key {};  // only static functions of this class construct segments

 public:
  WalSegment(Key, std::unique_ptr<File> file, uint64_t reserved, uint64_t recycled = 0)
      : file_(std::make_unique<WalFile>(std::move(file), reserved, recycled)) {}
  // Creates the file, which must not exist, reserves `reserve_bytes` and syncs it. The caller has
  // to sync the directory before it rotates to the segment.
  static Status Create(FileSystem* fs, const std::string& path, uint64_t reserve_bytes,
                       std::shared_ptr<WalSegment>* segment);
  // Opens an old segment, which already has its new name, for another use and grows it to
  // `reserve_bytes`. Its old bytes stay until they are overwritten.
  static Status Recycle(FileSystem* fs, const std::string& path, uint64_t reserve_bytes,
                        std::shared_ptr<WalSegment>* segment);
  // A begun segment for replay. Its records end at `end`, and `synced_bytes` of it are on disk.
  static std::shared_ptr<WalSegment> Replayed(std::unique_ptr<File> file, SegmentHeader header,
                                              uint64_t end, uint64_t synced_bytes,
                                              uint64_t max_synced_index);

  // See WalFile::MakeElastic. REQUIRES: the segment has not begun.
  void MakeElastic(std::shared_ptr<FileSystem> fs, uint64_t reserved_max) {
    VARVE_ASSERT(!begun());
    file_->MakeElastic(std::move(fs), reserved_max);
  }

  uint64_t bytes() const { return end_.load(std::memory_order_relaxed); }  // header and records
  bool begun() const { return bytes() != 0; }
  // REQUIRES: begun()
  const SegmentHeader& header() const {
    VARVE_ASSERT(begun());
    return header_;
  }
  uint64_t number() const { return header_.identity.number; }
  const std::string& path() const { return file_->path(); }
  const File& file() const { return *file_; }

 private:
  friend class Wal;
  // Leaves room for the header, so that records can be written before it.
  void SetHeader(SegmentHeader header);
  Status WriteHeader();

  const std::unique_ptr<WalFile> file_;
  SegmentHeader header_;
  std::atomic<uint64_t> end_{0};
  std::atomic<uint64_t> synced_bytes_{0};  // certainly on disk
  // End of the last record that is not a sync mark; protected by Wal's mutex.
  uint64_t requires_sync_below_ = 0;
  // The highest synced index that its records state; of the appending thread.
  uint64_t max_synced_index_ = 0;
  // An earlier process wrote it. The page cache may show data that never reached the disk, so the
  // segment is never appended to or synced. Wal::Resume replaces it by one that is not read-only.
  bool read_only_ = false;
};

}  // namespace varve
