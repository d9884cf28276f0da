// ScanSources: all sources of a view between a scan's bounds, as one cursor and one Covering.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/entry/covering.h"
#include "core/read/scan.h"
#include "core/table/level_cursor.h"
#include "core/util/assertion.h"

namespace varve {

// The sources are ordered from new to old. So a range tombstone of one source covers everything
// that later sources contain in its range.
class ScanSources {
 public:
  explicit ScanSources(std::shared_ptr<const View> view) : view_(std::move(view)) {}

  bool opened() const { return cursor_ != nullptr; }
  void Open(const ScanOptions& options);  // `options` must outlive the sources
  // Closes the sources and continues with another view.
  void Reset(std::shared_ptr<const View> view);
  // Opens the sources again, so that they include entries that were written to the memtable since.
  void Reopen(const ScanOptions& options);
  const View& view() const { return *view_; }
  const std::shared_ptr<const View>& shared_view() const { return view_; }
  ScanDemand& demand() { return demand_; }
  const ScanDemand& demand() const { return demand_; }
  // The memtable's last sequence when the sources were opened.
  Sequence sequence_last() const { return sequence_last_; }

  // REQUIRES: opened.
  Cursor* cursor() const {
    VARVE_ASSERT(opened());
    return cursor_.get();
  }
  Covering* covering() {
    VARVE_ASSERT(opened());
    return &*covering_;
  }

 private:
  struct Source {
    std::unique_ptr<Cursor> cursor;
    Sequence sequence_last = 0;  // no entry of the source is newer
    size_t runs_end = 0;         // the runs of this source and of all newer ones are [0, runs_end)
  };

  void AddMemtable(const Memtable& memtable, const ScanOptions& options);
  void AddTables(TableRun tables, size_t level, const ScanOptions& options);
  RangeRun RunAt(size_t run) const;
  std::vector<Covering::Part> PartsOver(size_t source) const;

  std::shared_ptr<const View> view_;
  ScanDemand demand_;
  Sequence sequence_last_ = 0;
  std::vector<Source> sources_;  // from new to old; only used by Open
  // Where the scan begins in the oldest run so far. It costs read work if a further run follows.
  struct {
    const TableReader* table = nullptr;
    uint64_t work = 0;
  } last_seek_;
  // The range tombstones in the order of their sources, and the end of each run in lists_.
  std::vector<const RangeTombstones*> lists_;
  std::vector<size_t> run_ends_;
  std::optional<Covering> covering_;
  std::unique_ptr<Cursor> cursor_;  // reads view_, demand_ and lists_
};

}  // namespace varve
