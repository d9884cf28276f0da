// Covering: finds the range tombstones of several sources that cover a key.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "core/entry/cursor.h"
#include "core/entry/range_tombstones.h"
#include "core/util/assertion.h"

namespace varve {

// One or more lists in key order. They do not overlap, and none is empty: the lists of the tables
// in one level, or a single list.
using RangeRun = std::span<const RangeTombstones* const>;

class Covering {
 public:
  struct Part {
    RangeRun run;
    Sequence floor = 0;  // tombstones up to this sequence are ignored
  };

  // Only tombstones in `parts` up to the sequence `visible` count. The lists must outlive this
  // object.
  Covering(std::vector<Part> parts, Sequence visible)
      : parts_(std::move(parts)), visible_(visible) {}

  // The newest sequence of a tombstone that covers `key`; 0 if there is none. A key near the
  // previous one costs two comparisons, however many lists there are.
  Sequence At(Slice key) {
    if (parts_.empty()) return 0;
    if (!located_ || key < start_ || (has_end_ && key >= end_)) Locate(key);
    return newest_;
  }
  // The range around the last key in which the result is the same. REQUIRES: the result was > 0.
  Slice start() const {
    VARVE_ASSERT(newest_ > 0);
    return start_;
  }
  Slice end() const {
    VARVE_ASSERT(newest_ > 0);
    return end_;
  }

 private:
  void Locate(Slice key);
  void Narrow(const Part& part, Slice key);
  void EndAt(Slice end);

  const std::vector<Part> parts_;
  const Sequence visible_;
  bool located_ = false;
  bool has_end_ = false;
  Slice start_, end_;  // they point into the fragments
  Sequence newest_ = 0;
};

// A cursor over `child` that skips ranges in which `covering` finds a tombstone. Each move passes
// only a limited number of entries, so the cursor may still return some that are covered. REQUIRES:
// all entries of `child` in these ranges are older than the tombstone.
std::unique_ptr<Cursor> NewSkippingCursor(std::unique_ptr<Cursor> child, Covering covering,
                                          bool reverse);

}  // namespace varve
