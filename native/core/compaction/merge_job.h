// RunMerge: the common part of flush and compaction. It reads entries from one cursor, applies the
// merge rules to them, and writes the remaining ones to tables.
#pragma once

#include "core/compaction/job_outputs.h"
#include "core/compaction/merge_rules.h"
#include "core/entry/cursor.h"

namespace varve {

struct MergeInput {
  std::unique_ptr<Cursor> cursor;
  std::vector<RangeSpan> ranges;       // of all inputs, which own the keys
  uint64_t entries = 0;                // number of entries that the inputs report
  bool knows_entries = true;           // false: the caller checks that number
  ValueOutput separated;               // of a flush
  const ValueFiles* values = nullptr;  // of a compaction
  bool inlines_values = false;
  Surroundings* surroundings = nullptr;  // may be nullptr
};

// RunMerge sets options.ranges. After a failure there are no output files and *result is empty.
Status RunMerge(MergeInput input, const MergeFacts& facts, JobOutputOptions options,
                JobProgress* progress, JobResult* result);

}  // namespace varve
