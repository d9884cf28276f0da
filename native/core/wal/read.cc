// Wal: reading of entries, for replication and for memtables.
#include <algorithm>

#include "core/util/assertion.h"
#include "core/wal/record_reader.h"
#include "core/wal/wal.h"

namespace varve {

namespace {

constexpr uint64_t kLocatedAtOnce = 512;
constexpr size_t kSmallWindowBytes = 4096;

size_t WindowFor(uint64_t bytes_max) {
  return static_cast<size_t>(
      std::clamp<uint64_t>(bytes_max, kSmallWindowBytes, RecordReader::kWindowBytes));
}

}  // namespace

std::vector<Wal::PlacedEntry> Wal::Locate(uint64_t from, uint64_t to) const {
  std::vector<PlacedEntry> placed;
  std::lock_guard<std::mutex> lock(mutex_);
  for (uint64_t index = from; index <= to && index - from < kLocatedAtOnce; ++index) {
    if (!index_.Holds(index)) break;
    const EntryLocation location = index_.Locate(index);
    VARVE_ASSERT(segments_.contains(location.slot));
    placed.push_back({segments_.find(location.slot)->second, location.offset});
  }
  return placed;
}

Status Wal::Visit(uint64_t from, uint64_t to, size_t window_bytes,
                  const EntryVisitor& visitor) const {
  std::shared_ptr<WalSegment> segment;
  std::unique_ptr<RecordReader> reader;
  while (from <= to) {
    const std::vector<PlacedEntry> placed = Locate(from, to);
    if (placed.empty()) {
      uint64_t term = 0;
      VARVE_TRY(Term(from, &term));
      return Status(Code::kNotFound, "the wal holds no entry " + std::to_string(from));
    }
    for (const PlacedEntry& one : placed) {
      if (reader == nullptr || one.segment != segment || one.offset >= reader->limit()) {
        segment = one.segment;
        reader = std::make_unique<RecordReader>(&segment->file(), segment->header().identity.life,
                                                segment->bytes(), window_bytes);
      }
      RecordReader::Found found;
      VARVE_TRY(reader->At(one.offset, true, &found));
      if (!found.valid || found.header.index != from) {
        return Status::Corruption(found.valid
                                      ? "the wal has another entry at the position of this one"
                                      : found.reason)
            .At(segment->path(), one.offset);
      }
      bool go_on = true;
      VARVE_TRY(visitor(found.header, found.record, &go_on));
      if (!go_on) return Status::Ok();
      ++from;
    }
  }
  return Status::Ok();
}

Status Wal::Read(uint64_t from, uint64_t bytes_max, std::string* records) const {
  records->clear();
  return Visit(from, std::max(from, last_index()), WindowFor(bytes_max),
               [&](const RecordHeader&, Slice record, bool* go_on) {
                 *go_on = records->empty() || records->size() + record.size() <= bytes_max;
                 if (*go_on) records->append(record);
                 return Status::Ok();
               });
}

Status Wal::Apply(uint64_t from, uint64_t to, uint64_t bytes_max, Memtable* memtable,
                  LogPosition* applied) const {
  uint64_t bytes = 0;
  return Visit(from, to, WindowFor(bytes_max),
               [&](const RecordHeader& header, Slice record, bool* go_on) {
                 bytes += record.size();
                 *go_on = bytes < bytes_max;
                 if (header.kind == RecordKind::kBatches) {
                   VARVE_TRY(ApplyBatches(record.substr(kRecordHeaderBytes, header.payload_bytes),
                                          header.first_sequence, header.count, memtable));
                 }
                 *applied = header.position();
                 return Status::Ok();
               });
}

Status Wal::PositionAt(uint64_t index, LogPosition* position) const {
  if (index == position_.index) {
    *position = position_;
    return Status::Ok();
  }
  if (index == index_.base().index) {
    *position = index_.base();
    return Status::Ok();
  }
  return Visit(index, index, kSmallWindowBytes,
               [position](const RecordHeader& header, Slice, bool*) {
                 *position = header.position();
                 return Status::Ok();
               });
}

}  // namespace varve
