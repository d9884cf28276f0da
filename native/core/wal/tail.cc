// SegmentTail: reads and applies the next records of a segment.
#include "core/wal/tail.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/memtable/operations.h"
#include "core/util/assertion.h"
#include "core/wal/record_reader.h"

namespace varve {

Status SegmentTail::Open(FileSystem* fs, const ReplaySegment& listed, uint64_t index,
                         std::unique_ptr<SegmentTail>* tail) {
  ListedSegment segment;
  const Status status = OpenListedSegment(fs, listed, &segment);
  if (!status.ok()) return status.IsNotFound() ? Status::Ok() : status;
  if (segment.begun && segment.header.previous.index <= index) {
    *tail = std::make_unique<SegmentTail>(std::move(segment), index);
  }
  return Status::Ok();
}

SegmentTail::SegmentTail(ListedSegment&& segment, uint64_t index)
    : file_(std::move(segment.file)),
      life_(segment.header.identity.life),
      offset_(StoredHeaderBytes(*file_, segment.header)),
      passed_index_(segment.header.previous.index),
      applied_index_(index) {}

Status SegmentTail::Apply(uint64_t index, uint64_t bytes_max,
                          const std::shared_ptr<Memtable>& memtable, Progress* progress) {
  const std::lock_guard lock(mutex_);
  FinishLong();
  if (long_.status) {
    *progress = long_.progress;
    return *std::exchange(long_, LongRecord()).status;
  }
  VARVE_TRY(ApplyRecords(index, bytes_max, memtable.get(), progress));
  if (progress->is_before_long) long_.memtable = memtable;
  return Status::Ok();
}

void SegmentTail::ApplyLong() {
  const std::lock_guard lock(mutex_);
  FinishLong();
}

void SegmentTail::FinishLong() {
  VARVE_ASSERT(IsHeld(mutex_));
  if (!long_.memtable || long_.status) return;
  long_.status = ApplyRecords(applied_index_ + 1, 1, long_.memtable.get(), &long_.progress);
}

Status SegmentTail::ApplyRecords(uint64_t index, uint64_t bytes_max, Memtable* memtable,
                                 Progress* progress) {
  VARVE_ASSERT(IsHeld(mutex_));
  constexpr uint64_t kBytesPerEntry = 1 << 10, kWindowEntriesMax = 64, kShortBytesMax = 1 << 20;
  uint64_t size = 0;
  VARVE_TRY(file_->Size(&size));
  const uint64_t entries = std::min(index - passed_index_, kWindowEntriesMax);
  RecordReader reader(file_.get(), life_, size, static_cast<size_t>(entries * kBytesPerEntry));
  for (const uint64_t start = offset_; applied_index_ < index && offset_ - start < bytes_max;) {
    progress->is_before_long = !long_.memtable && reader.StatedBytesAt(offset_) > kShortBytesMax;
    if (progress->is_before_long) break;
    RecordReader::Found found;
    VARVE_TRY(reader.At(offset_, true, &found));
    const RecordHeader& header = found.header;
    progress->has_ended = !found.valid || header.index != passed_index_ + header.is_entry();
    if (progress->has_ended) break;
    if (header.index > applied_index_) {
      if (header.kind == RecordKind::kBatches) {
        VARVE_TRY(ApplyBatches(found.payload(), header.first_sequence, header.count, memtable));
        if (WritesSystemSpace(found.payload())) progress->writes_system_space = true;
      }
      applied_index_ = header.index;
      progress->last = header.position();
    }
    passed_index_ = header.index;
    offset_ += found.bytes;
  }
  return Status::Ok();
}

}  // namespace varve
