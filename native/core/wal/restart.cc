// Wal::Restart: continues a replayed log. Entries that are not known to be on disk are copied and
// synced before any of them is acknowledged. The entries of short segments are copied with them.
#include <algorithm>

#include "core/util/assertion.h"
#include "core/wal/record_reader.h"
#include "core/wal/wal.h"

namespace varve {

Status Wal::EndOfEntry(uint64_t index, SegmentEnd* end) const {
  *end = SegmentEnd();
  if (!index_.Holds(index)) return Status::Ok();  // no earlier segment is needed
  const PlacedEntry placed = Locate(index, index).front();
  RecordReader reader(&placed.segment->file(), placed.segment->header().identity.life,
                      placed.segment->bytes(), 4096);
  RecordReader::Found found;
  VARVE_TRY(reader.At(placed.offset, false, &found));
  if (!found.valid) {
    return Status::Corruption(found.reason).At(placed.segment->path(), placed.offset);
  }
  end->number = placed.segment->number();
  end->end = placed.offset + found.bytes;
  end->synced_bytes = std::min(end->end, placed.segment->synced_bytes_.load());
  return Status::Ok();
}

// Truncates the log after entry `index`, and returns the entries that followed it.
Status Wal::RemoveTail(uint64_t index, std::vector<PlacedEntry>* tail,
                       std::vector<std::string>* replaced) {
  LogPosition last;
  VARVE_TRY(PositionAt(index, &last));
  VARVE_TRY(EndOfEntry(index, &end_));
  while (index + tail->size() < position_.index) {
    std::vector<PlacedEntry> more = Locate(index + tail->size() + 1, position_.index);
    tail->insert(tail->end(), more.begin(), more.end());
  }
  const bool held = index_.Holds(index);
  const uint32_t slot = held ? index_.Locate(index).slot : 0;
  const auto after = held ? segments_.upper_bound(slot) : segments_.begin();
  replaced->clear();
  std::lock_guard<std::mutex> lock(mutex_);
  for (auto segment = after; segment != segments_.end(); ++segment) {
    replaced->push_back(segment->second->path());
  }
  segments_.erase(after, segments_.end());
  TruncateTo(last);
  synced_index_.store(index, std::memory_order_release);
  return Status::Ok();
}

Status Wal::CopyEntries(const std::vector<PlacedEntry>& entries) {
  std::shared_ptr<WalSegment> source;
  std::unique_ptr<RecordReader> reader;
  std::string frame;
  for (const PlacedEntry& one : entries) {
    if (one.segment != source) {
      source = one.segment;
      reader = std::make_unique<RecordReader>(&source->file(), source->header().identity.life,
                                              source->bytes());
    }
    RecordReader::Found found;
    VARVE_TRY(reader->At(one.offset, true, &found));
    if (!found.valid || found.header.index != position_.index + 1) {
      return Status::Corruption("an entry changed while it was copied")
          .At(source->path(), one.offset);
    }
    const RecordHeader& header = found.header;
    frame.assign(found.record);
    VARVE_TRY(Append({header.kind, header.term, header.time_ms, header.count, header.index,
                      header.first_sequence},
                     frame.data(), header.payload_bytes));
  }
  return Status::Ok();
}

uint64_t Wal::LastBeforeShortSegments(const SegmentMerging& merging) const {
  uint64_t last = position_.index, bytes = 0;
  bool is_next_short = true;
  for (auto at = segments_.rbegin(); at != segments_.rend(); ++at) {
    bytes += at->second->bytes();
    if (bytes > merging.bytes_max) break;
    const bool is_short = at->second->bytes() < merging.short_bytes;
    if (is_short && is_next_short) {
      last = at->first == 0 ? index_.base().index : index_.LastInSlot(at->first - 1);
    }
    is_next_short = is_short;
  }
  return last;
}

// Chooses the last entry that is not copied, and forgets the entries up to it if none is needed.
Status Wal::LastKeptInPlace(uint64_t durable, const SegmentMerging& merging, uint64_t* index) {
  *index = merging.copies_all ? index_.base().index : durable;
  if (merging.copies_all) return Status::Ok();
  if (const uint64_t before = LastBeforeShortSegments(merging); before < durable) {
    // Only the header of a segment that follows the last entry can state skipped sequences.
    VARVE_TRY(
        Visit(position_.index, position_.index, 4096, [&](const RecordHeader& last, Slice, bool*) {
          if (last.last_sequence() == position_.sequence) *index = before;
          return Status::Ok();
        }));
  }
  const uint64_t droppable = std::min(merging.droppable_index, durable);
  if (droppable < *index || !index_.Holds(droppable)) return Status::Ok();
  LogPosition base;
  VARVE_TRY(PositionAt(droppable, &base));
  *index = droppable;
  std::lock_guard<std::mutex> lock(mutex_);
  index_.DropThrough(base);
  return Status::Ok();
}

Status Wal::Restart(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity,
                    uint64_t flushed_index, std::vector<std::string>* replaced,
                    const SegmentMerging& merging) {
  if (active_ != nullptr) return Status::InvalidArgument("a wal restarts once, after replay");
  VARVE_TRY(CheckNewSegment(*segment, identity));
  const LogPosition last = position_;
  const uint64_t durable =
      std::clamp(std::max(synced_index(), flushed_index), index_.base().index, last.index);
  std::vector<PlacedEntry> tail;
  uint64_t kept = 0;
  VARVE_TRY(LastKeptInPlace(durable, merging, &kept));
  VARVE_TRY(RemoveTail(kept, &tail, replaced));
  restarted_ = true;
  segment->SetHeader(NewSegmentHeader(identity));
  Activate(segment);
  VARVE_TRY(CopyEntries(tail));
  if (!tail.empty()) VARVE_TRY(SyncSegment(segment.get()));
  VARVE_TRY(WriteHeader(segment.get()));
  VARVE_TRY(SyncSegment(segment.get()));
  segment->synced_bytes_.store(segment->bytes(), std::memory_order_release);
  {
    std::lock_guard<std::mutex> lock(mutex_);
    synced_index_.store(last.index, std::memory_order_release);
    position_.sequence = std::max(position_.sequence, last.sequence);
  }
  if (kept == durable) return Status::Ok();
  // The replaced records stated that these entries were on disk, and the copies do not.
  const Status marked = MarkSynced();
  return marked.code() == Code::kNoSpace ? Status::Ok() : marked;
}

void Wal::TrimReplayed(FileSystem* fs) {
  VARVE_ASSERT(restarted_ && active_ != nullptr);
  for (const auto& [slot, segment] : segments_) {
    uint64_t size = 0;
    if (!segment->read_only_ || !segment->file().Size(&size).ok()) continue;
    std::unique_ptr<File> file;
    if (size > segment->bytes() && fs->Open(segment->path(), OpenMode::kReadWrite, &file).ok()) {
      (void)file->Truncate(segment->bytes());
    }
  }
}

}  // namespace varve
