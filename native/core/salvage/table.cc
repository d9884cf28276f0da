// Salvage of a table: copies intact blocks, and lists the key ranges of the lost ones.
#include "core/salvage/table.h"

#include <algorithm>
#include <utility>

#include "core/salvage/table_parts.h"
#include "core/table/entry.h"

namespace varve {
namespace {

class TableSalvager {
 public:
  TableSalvager(const TableSalvage& request, JobProgress* progress, TableSalvageResult* result)
      : request_(request), progress_(progress), result_(result) {}
  ~TableSalvager() {
    writer_.reset();
    if (created_) (void)request_.fs->Unlink(request_.output.path);
  }

  Status Run() {
    std::unique_ptr<File> file;
    VARVE_TRY(request_.fs->Open(request_.path, OpenMode::kRead, &file));
    file->TolerateDamage();
    TableParts parts(file.get(), request_.id, &progress_->cancelled);
    VARVE_TRY(parts.Locate());
    for (const TableParts::Part& part : parts.parts()) {
      if (progress_->cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
      VARVE_TRY(SalvagePart(parts, part));
      progress_->bytes_read.fetch_add(part.bytes, std::memory_order_relaxed);
    }
    CompleteReport(parts);
    SalvageRanges(parts);
    VARVE_TRY(Finish());
    created_ = false;
    return Status::Ok();
  }

 private:
  Status SalvagePart(const TableParts& parts, const TableParts::Part& part) {
    Block block;
    if (part.is_lost || !parts.Read(part, &block) || !IsInOrder(block)) {
      AddLoss(part);
      return Status::Ok();
    }
    ++result_->blocks;
    BlockWalker walker;
    walker.Attach(&block);
    for (walker.SeekToFirst(); walker.valid(); walker.Next()) {
      bool is_lost = false;
      VARVE_TRY(HasLostValue(walker, &is_lost));
      if (is_lost) {
        const std::string key(walker.key());
        AddLoss({part.offset, 0, true, true, true, key, key});
        continue;
      }
      if (in_loss_) EndLoss(walker.key());
      VARVE_TRY(SalvageEntry(walker));
    }
    return Status::Ok();
  }

  Status HasLostValue(const BlockWalker& entry, bool* is_lost) const {
    if (!request_.values || !IsReference(TrailerKind(entry.trailer()))) return Status::Ok();
    ValueFiles::Place place;
    VARVE_TRY(request_.values->Locate(entry.key(), TrailerSequence(entry.trailer()),
                                      ReadTier::kMayBlock, &place));
    *is_lost = place.file == nullptr;
    return Status::Ok();
  }

  // Checks the whole block before any entry is taken from it.
  bool IsInOrder(const Block& block) const {
    BlockWalker walker;
    walker.Attach(&block);
    std::string key = last_key_;
    uint64_t trailer = last_trailer_;
    bool has_key = result_->entries > 0;
    for (walker.SeekToFirst(); walker.valid(); walker.Next()) {
      const Kind kind = TrailerKind(walker.trailer());
      if (!IsTableKind(kind) || !IsWellFormed(kind, walker.value())) return false;
      if (has_key && CompareEntries(key, trailer, walker.key(), walker.trailer()) >= 0) {
        return false;
      }
      key.assign(walker.key());
      trailer = walker.trailer();
      has_key = true;
    }
    return !walker.damaged() && has_key;
  }

  void AddLoss(const TableParts::Part& part) {
    if (!in_loss_) {
      LostSpan span;
      span.offset = part.offset;
      span.has_first = part.has_first || result_->entries > 0;
      span.first = part.has_first ? part.first : last_key_;
      result_->lost.push_back(std::move(span));
      in_loss_ = true;
    }
    LostSpan& span = result_->lost.back();
    span.bytes += part.bytes;
    span.has_last = part.has_last;
    span.last = part.last;
  }

  // Ends a lost range. If the index has given its upper bound, that one is kept, because it is
  // closer than `next_key`.
  void EndLoss(Slice next_key) {
    LostSpan& span = result_->lost.back();
    if (!span.has_last) {
      span.has_last = true;
      span.last.assign(next_key);
    }
    in_loss_ = false;
  }

  // Completes the report. Bounds that are known neither from a block nor from the index are taken
  // from the properties.
  void CompleteReport(const TableParts& parts) {
    in_loss_ = false;
    if (!parts.has_properties()) return;
    result_->has_entries_lost = parts.properties().entries >= result_->entries;
    if (result_->has_entries_lost) {
      result_->entries_lost = parts.properties().entries - result_->entries;
    }
    for (LostSpan& span : result_->lost) {
      if (!span.has_first) span.first = parts.properties().key_first;
      if (!span.has_last) span.last = parts.properties().key_last;
      span.has_first = span.has_last = true;
    }
  }

  Status SalvageEntry(const BlockWalker& entry) {
    last_key_.assign(entry.key());
    last_trailer_ = entry.trailer();
    ++result_->entries;
    result_->sequence_last = std::max(result_->sequence_last, TrailerSequence(entry.trailer()));
    progress_->entries_read.fetch_add(1, std::memory_order_relaxed);
    if (!request_.writes) return Status::Ok();
    VARVE_TRY(Open());
    return writer_->Add(entry.key(), entry.trailer(), entry.value());
  }

  void SalvageRanges(const TableParts& parts) {
    std::vector<RangeSpan> spans;
    parts.ranges().AppendTo(&spans);
    ranges_ = RangeTombstones::Fragmented(spans);
    result_->range_tombstones += spans.size();
    result_->sequence_last = std::max(result_->sequence_last, ranges_.sequence_last());
    if (!parts.ranges_lost()) return;
    LostSpan span;
    span.is_ranges = true;
    span.has_first = span.has_last = parts.has_properties();
    span.first = parts.properties().key_first;
    span.last = parts.properties().key_last;
    result_->lost.push_back(std::move(span));
  }

  Status Open() {
    if (writer_) return Status::Ok();
    std::unique_ptr<File> file;
    Status opened = request_.fs->Open(request_.output.path, OpenMode::kCreateExclusive, &file);
    created_ = opened.code() != Code::kExists;
    VARVE_TRY(opened);
    writer_ = std::make_unique<TableWriter>(request_.table, std::move(file), request_.output.id);
    return Status::Ok();
  }

  Status Finish() {
    if (!request_.writes) return Status::Ok();
    if (!ranges_.empty()) {
      VARVE_TRY(Open());
      writer_->SetRangeTombstones(std::move(ranges_));
    }
    if (!writer_) return Status::Ok();
    VARVE_TRY(writer_->Finish());
    result_->properties = writer_->properties();
    result_->has_output = true;
    writer_.reset();
    std::shared_ptr<TableReader> table;
    VARVE_TRY(TableReader::Open(request_.fs, request_.output.path, 0, request_.output.id, nullptr,
                                nullptr, &table));
    std::atomic<uint64_t> bytes_done{0};
    return table->Verify(&progress_->cancelled, &bytes_done);
  }

  const TableSalvage& request_;
  JobProgress* const progress_;
  TableSalvageResult* const result_;
  std::unique_ptr<TableWriter> writer_;
  bool created_ = false;
  RangeTombstones ranges_;
  bool in_loss_ = false;
  std::string last_key_;
  uint64_t last_trailer_ = 0;
};

}  // namespace

Status SalvageTable(const TableSalvage& request, JobProgress* progress,
                    TableSalvageResult* result) {
  *result = TableSalvageResult();
  TableSalvager salvage(request, progress, result);
  return salvage.Run();
}

}  // namespace varve
