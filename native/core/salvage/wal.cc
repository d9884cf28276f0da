// Salvage of a damaged log: finds all readable records, reports the gaps and applies the rest.
#include "core/salvage/wal.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/file/reopenable.h"
#include "core/memtable/operations.h"
#include "core/wal/record_reader.h"
#include "core/wal/sealing.h"

namespace varve {
namespace {

constexpr size_t kSectorBytes = 4096;

struct Segment {
  const ReplaySegment* listed = nullptr;
  std::unique_ptr<File> file;
  uint64_t size = 0;
  SegmentHeader header;
  bool begun = false;     // its header is valid
  bool is_stale = false;  // the header is valid, but of an earlier use of the file
  bool is_in_log = true;  // false: the headers exclude it from the log
  uint64_t limit = 0;
};

struct Located {
  size_t segment = 0;
  uint64_t offset = 0, end = 0;
  RecordHeader header;
};

class WalSalvager {
 public:
  WalSalvager(const WalSalvage& request, JobProgress* progress, WalSalvageResult* result)
      : request_(request), progress_(progress), result_(result) {}

  Status Run() {
    for (const ReplaySegment& listed : request_.segments) VARVE_TRY(Open(listed));
    ExcludeReplacedParts();
    for (size_t at = 0; at < segments_.size(); ++at) {
      if (!segments_[at].is_in_log || segments_[at].is_stale) continue;
      VARVE_TRY(Scan(at));
    }
    FindGaps();
    return Apply();
  }

 private:
  Status Open(const ReplaySegment& listed) {
    Segment segment;
    segment.listed = &listed;
    Status status = request_.fs->Open(listed.path, OpenMode::kRead, &segment.file);
    if (!status.ok()) status = request_.fs->Open(listed.path, OpenMode::kRead, &segment.file);
    VARVE_TRY(status);
    VARVE_TRY(segment.file->Size(&segment.size));
    segment.limit = segment.size;
    std::string bytes(std::min<uint64_t>(kStoredHeaderBytesMax, segment.size), '\0');
    size_t read = 0;
    // A header that cannot be read counts as damaged.
    if (!segment.file->ReadAt(0, bytes.size(), bytes.data(), &read).ok() &&
        !segment.file->ReadAt(0, bytes.size(), bytes.data(), &read).ok()) {
      read = 0;
    }
    HeaderState state = HeaderState::kInvalid;
    VARVE_TRY(
        DecodeStoredHeader(*segment.file, Slice(bytes).substr(0, read), &segment.header, &state)
            .At(listed.path, 0));
    segment.begun = state == HeaderState::kValid;
    segment.is_stale = segment.begun && segment.header.identity.number < listed.number;
    segment.is_in_log = state != HeaderState::kBlank;
    if (request_.reopens_in != nullptr) {
      segment.file = std::make_unique<ReopenableFile>(request_.reopens_in, std::move(segment.file),
                                                      OpenMode::kRead);
    }
    segments_.push_back(std::move(segment));
    return Status::Ok();
  }

  // Each header names the previous segment and its end. Segments between the two are not part of
  // the log.
  void ExcludeReplacedParts() {
    for (size_t at = segments_.size(); at-- > 0;) {
      const Segment& segment = segments_[at];
      if (!segment.begun || segment.is_stale || !segment.is_in_log) continue;
      NoteSyncedIndex(segment.header.synced_index);
      const SegmentEnd& follows = segment.header.follows;
      for (size_t before = at; before-- > 0;) {
        if (segments_[before].listed->number != follows.number) continue;
        for (size_t between = before + 1; between < at; ++between) {
          segments_[between].is_in_log = false;
        }
        segments_[before].limit = std::min(segments_[before].limit, follows.end);
        break;
      }
    }
  }

  Status Scan(size_t at) {
    const Segment& segment = segments_[at];
    const uint64_t life = segment.begun ? segment.header.identity.life : 0;
    const uint64_t start = segment.begun ? StoredHeaderBytes(*segment.file, segment.header) : 0;
    return ScanLife(at, life, start);
  }

  // life 0: the life id of the first valid record is used.
  Status ScanLife(size_t at, uint64_t life, uint64_t offset) {
    const Segment& segment = segments_[at];
    size_t window = RecordReader::kWindowBytes;
    auto reader = std::make_unique<RecordReader>(segment.file.get(), life, segment.limit, window);
    uint64_t index_before = 0;
    while (offset < segment.limit) {
      if (progress_->cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
      RecordReader::Found found;
      const Status status = reader->FindFrom(offset, &found);
      if (status.code() == Code::kUnsupported || IsOutOfDescriptors(status.os_error())) {
        return status;
      }
      if (!status.ok()) {
        // The rest of the segment is read one sector at a time, and sectors that cannot be read are
        // skipped.
        offset = (window == kSectorBytes ? offset + kSectorBytes : offset);
        window = kSectorBytes;
        reader = std::make_unique<RecordReader>(segment.file.get(), life, segment.limit, window);
        continue;
      }
      if (!found.valid) return Status::Ok();
      if (life == 0) return ScanLife(at, found.header.life, found.offset);
      AddRecord(at, found, &index_before);
      offset = found.offset + found.bytes;
    }
    return Status::Ok();
  }

  void AddRecord(size_t at, const RecordReader::Found& found, uint64_t* index_before) {
    const RecordHeader& header = found.header;
    NoteSyncedIndex(header.synced_index);
    ends_with_sync_mark_ = header.kind == RecordKind::kSyncMark;
    if (!header.is_entry() || header.index == 0 || header.last_sequence() > kSequenceMax) return;
    // A record whose index is not above the previous one replaces that entry and all later ones.
    // The first record of a segment does so too, unless the segment's header cannot be read: then
    // the segment may contain copies that recovery made of entries in an earlier segment.
    const bool supersedes =
        header.index <= *index_before || (*index_before == 0 && segments_[at].begun);
    if (supersedes) log_.erase(log_.lower_bound(header.index), log_.end());
    *index_before = header.index;
    log_.insert_or_assign(header.index,
                          Located{at, found.offset, found.offset + found.bytes, header});
  }

  void NoteSyncedIndex(uint64_t synced_index) {
    synced_index_ = std::max(synced_index_, synced_index);
  }

  bool IsFlushed(const RecordHeader& header) const {
    if (request_.flushed.index != 0) return header.index <= request_.flushed.index;
    return header.count == 0 || header.last_sequence() <= request_.flushed.sequence;
  }

  bool IsBeforeFlushed(const LogPosition& position) const {
    if (request_.flushed.index != 0) return position.index < request_.flushed.index;
    return position.sequence < request_.flushed.sequence;
  }

  void ReportLoss(const std::string& file, uint64_t offset, Sequence first, Sequence last) {
    result_->lost.push_back({file, offset, first, last});
  }

  // Sets *start to the position before the first segment. Everything up to it was in tables when
  // the segment was begun. Returns false if the position is unknown.
  bool StartsAt(LogPosition* start) const {
    for (const Segment& segment : segments_) {
      if (!segment.is_in_log || segment.is_stale) continue;
      *start = segment.header.previous;
      return segment.begun;
    }
    return false;
  }

  // Goes through the recovered entries in order, and reports each place where entries are missing.
  void FindGaps() {
    NoteSyncedIndex(request_.synced_index);
    LogPosition before;
    bool is_known = StartsAt(&before);
    std::string file = segments_.empty() ? "" : segments_.front().listed->path;
    uint64_t offset = 0;
    // The entries between the tables and the beginning of the log are lost.
    if (is_known && before.sequence > request_.flushed.sequence) {
      is_complete_ = false;
      ReportLoss(file, 0, request_.flushed.sequence + 1, before.sequence);
    }
    for (auto entry = log_.begin(); entry != log_.end();) {
      const RecordHeader& header = entry->second.header;
      if (is_known && header.first_sequence <= before.sequence) {
        // This entry does not continue the log: it belongs to a part that was replaced.
        entry = log_.erase(entry);
        continue;
      }
      if (is_known && header.index == before.index + 1) {
        is_known = true;
      } else if (IsFlushed(header)) {
        is_complete_ = false;
      } else {
        NoteGap(file, offset, is_known ? before : LogPosition(), header);
      }
      before = header.position();
      is_known = true;
      file = segments_[entry->second.segment].listed->path;
      offset = entry->second.end;
      ++entry;
    }
    // A log that ends before the tables do has lost nothing that they lack. But its entries would
    // hide the later writes in the tables if they were applied again.
    if (IsBeforeFlushed(before)) is_complete_ = false;
    const uint64_t last = std::max(before.index, request_.flushed.index);
    const bool may_lack_more = !request_.is_end_known && !ends_with_sync_mark_;
    if ((synced_index_ > last || may_lack_more) && request_.last_index == ~uint64_t{0}) {
      ReportLoss(file, offset, std::max(before.sequence, request_.flushed.sequence) + 1, 0);
      is_complete_ = false;
    }
  }

  void NoteGap(const std::string& file, uint64_t offset, const LogPosition& before,
               const RecordHeader& after) {
    is_complete_ = false;
    const LogPosition& flushed = request_.flushed;
    if (flushed.index != 0 && after.index <= std::max(before.index, flushed.index) + 1) return;
    const Sequence first = std::max(before.sequence, flushed.sequence) + 1;
    if (first < after.first_sequence) ReportLoss(file, offset, first, after.first_sequence - 1);
  }

  Status Apply() {
    const bool applies_all = request_.from_start && is_complete_;
    result_->position = request_.flushed;
    std::unique_ptr<RecordReader> reader;
    size_t segment_read = segments_.size();
    for (const auto& [index, located] : log_) {
      if (progress_->cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
      if (index > request_.last_index) break;
      const bool is_new = !IsFlushed(located.header);
      if (is_new) result_->position = located.header.position();
      if (!is_new && !applies_all) continue;
      const Segment& segment = segments_[located.segment];
      if (located.segment != segment_read) {
        segment_read = located.segment;
        reader =
            std::make_unique<RecordReader>(segment.file.get(), located.header.life, segment.limit);
      }
      VARVE_TRY(ApplyRecord(reader.get(), segment, located));
    }
    if (request_.last_index == ~uint64_t{0}) {
      result_->position.index = std::max(result_->position.index, synced_index_);
    }
    return Status::Ok();
  }

  Status ApplyRecord(RecordReader* reader, const Segment& segment, const Located& located) {
    RecordReader::Found found;
    Status status = reader->At(located.offset, true, &found);
    if (!status.ok()) status = reader->At(located.offset, true, &found);
    VARVE_TRY(status);
    if (!found.valid) {
      return Status::Corruption("a record changed while it was read")
          .At(segment.listed->path, located.offset);
    }
    progress_->bytes_read.fetch_add(found.bytes, std::memory_order_relaxed);
    if (found.header.kind != RecordKind::kBatches) return Status::Ok();
    Status applied = ApplyBatches(found.payload(), found.header.first_sequence, found.header.count,
                                  request_.memtable.get());
    if (!applied.ok()) return applied.At(segment.listed->path, located.offset);
    ++result_->records;
    result_->operations += found.header.count;
    return Status::Ok();
  }

  const WalSalvage& request_;
  JobProgress* const progress_;
  WalSalvageResult* const result_;
  std::vector<Segment> segments_;
  std::map<uint64_t, Located> log_;  // by index
  uint64_t synced_index_ = 0;        // the highest one that any record or header states
  bool ends_with_sync_mark_ = false;
  bool is_complete_ = true;
};

}  // namespace

Status SalvageWal(const WalSalvage& request, JobProgress* progress, WalSalvageResult* result) {
  *result = WalSalvageResult();
  WalSalvager salvage(request, progress, result);
  return salvage.Run();
}

}  // namespace varve
