// ScanSources: opens a cursor for every source and merges them.
#include "core/read/scan_sources.h"

#include <algorithm>

#include "core/entry/merging.h"
#include "core/util/assertion.h"

namespace varve {
namespace {

constexpr size_t kScanReadaheadBytes = 256 << 10;

bool Overlaps(const TableProperties& table, const ScanOptions& options) {
  return !EndsBefore(table, options.start) && Slice(table.key_first) < Slice(options.end);
}

// The tables of a sorted level that overlap the bounds.
TableRun Between(const View::Tables& tables, const ScanOptions& options) {
  const auto first = std::partition_point(tables.begin(), tables.end(), [&](const auto& table) {
    return EndsBefore(table->properties(), options.start);
  });
  const auto end = std::partition_point(first, tables.end(), [&](const auto& table) {
    return Slice(table->properties().key_first) < Slice(options.end);
  });
  return {first, end};
}

}  // namespace

void ScanSources::Open(const ScanOptions& options) {
  VARVE_ASSERT(!opened());
  sequence_last_ = view_->memtable()->sequence_last();
  AddMemtable(*view_->memtable(), options);
  for (const auto& memtable : view_->frozen()) AddMemtable(*memtable, options);
  demand_.limit = options.limit;
  demand_.run_entries_max = 0;
  demand_.start = &options.start;
  demand_.end = &options.end;
  last_seek_ = {};
  for (size_t level = 0; level < view_->levels().size(); ++level) {
    const View::Tables& tables = view_->levels()[level];
    if (level > 0) {
      if (!tables.empty()) AddTables(Between(tables, options), level, options);
      continue;
    }
    for (const auto& table : tables) {
      if (Overlaps(table->properties(), options)) AddTables({&table, 1}, 0, options);
    }
  }
  std::vector<Covering::Part> all;
  for (size_t i = 0; i < run_ends_.size(); ++i) all.push_back({RunAt(i), 0});
  covering_.emplace(std::move(all), options.sequence);
  std::vector<std::unique_ptr<Cursor>> children;
  for (size_t i = 0; i < sources_.size(); ++i) {
    std::unique_ptr<Cursor>& child = children.emplace_back(std::move(sources_[i].cursor));
    std::vector<Covering::Part> parts = PartsOver(i);
    if (parts.empty()) continue;
    Covering covering(std::move(parts), options.sequence);
    child = NewSkippingCursor(std::move(child), std::move(covering), options.reverse);
  }
  sources_.clear();
  cursor_ = NewMergingCursor(std::move(children), options.reverse);
}

void ScanSources::Reset(std::shared_ptr<const View> view) {
  cursor_.reset();
  covering_.reset();
  lists_.clear();
  run_ends_.clear();
  view_ = std::move(view);
}

void ScanSources::Reopen(const ScanOptions& options) {
  Reset(view_);
  Open(options);
}

// Returns the range tombstones that may cover entries of the source: all tombstones of newer
// sources, and the tombstones of this source that are newer than all of its entries.
std::vector<Covering::Part> ScanSources::PartsOver(size_t source) const {
  const size_t own = source == 0 ? 0 : sources_[source - 1].runs_end;
  const Sequence floor = sources_[source].sequence_last;
  std::vector<Covering::Part> parts;
  for (size_t i = 0; i < own; ++i) parts.push_back({RunAt(i), 0});
  for (size_t i = own; i < sources_[source].runs_end; ++i) {
    const RangeRun run = RunAt(i);
    const bool above = std::any_of(run.begin(), run.end(), [floor](const auto* list) {
      return list->sequence_last() > floor;
    });
    if (above) parts.push_back({run, floor});
  }
  return parts;
}

RangeRun ScanSources::RunAt(size_t run) const {
  const size_t start = run == 0 ? 0 : run_ends_[run - 1];
  return RangeRun(lists_.data() + start, lists_.data() + run_ends_[run]);
}

void ScanSources::AddMemtable(const Memtable& memtable, const ScanOptions& options) {
  // Entries that are added later have sequences that the scan may not see, so it does not matter
  // whether a tombstone covers them.
  const Sequence sequence_last = memtable.sequence_last();
  // The lists of a memtable overlap, so each is a run of its own.
  const size_t before = lists_.size();
  memtable.ranges().CollectLists(options.sequence, &lists_);
  for (size_t end = before + 1; end <= lists_.size(); ++end) run_ends_.push_back(end);
  sources_.push_back({memtable.NewCursor(), sequence_last, run_ends_.size()});
}

void ScanSources::AddTables(TableRun tables, size_t level, const ScanOptions& options) {
  if (tables.empty()) return;
  Source source;
  const size_t before = lists_.size();
  // A level may have thousands of tables, and `sequence_last` matters only beside its own ranges.
  for (const auto& table : view_->HasRanges(level) ? tables : TableRun()) {
    source.sequence_last = std::max(source.sequence_last, table->properties().sequence_last);
    if (!table->range_tombstones().empty()) lists_.push_back(&table->range_tombstones());
  }
  if (lists_.size() > before) run_ends_.push_back(lists_.size());
  source.runs_end = run_ends_.size();
  TableReader::CursorOptions cursor_options;
  cursor_options.reverse = options.reverse;
  cursor_options.fill_cache = options.fill_cache;
  cursor_options.readahead_bytes = kScanReadaheadBytes;
  cursor_options.demand = &demand_;
  const TableReader& first = *(options.reverse ? tables.back() : tables.front());
  const TableProperties& nearest = first.properties();
  const bool begins_inside =
      options.reverse ? nearest.key_last >= options.end : nearest.key_first <= options.start;
  if (last_seek_.table != nullptr) last_seek_.table->AddReadWork(last_seek_.work);
  // If the scan begins before the table, a merge of that table only makes it open the next one. The
  // seek is saved when all of the run is merged, so one table gets its share of the work.
  last_seek_ = {&first, TableReader::kBlockWork / (begins_inside ? 1 : tables.size())};
  cursor_options.run_entries = nearest.entries * (level == 0 ? 1 : view_->levels()[level].size());
  if (cursor_options.run_entries > demand_.run_entries_max && begins_inside) {
    demand_.run_entries_max = cursor_options.run_entries;
  }
  source.cursor = tables.size() == 1 ? tables.front()->NewCursor(cursor_options)
                                     : NewLevelCursor(tables, cursor_options);
  sources_.push_back(std::move(source));
}

}  // namespace varve
