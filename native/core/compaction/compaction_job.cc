// RunCompaction: merges runs of tables into new tables. jobs.h describes the job.
#include <algorithm>

#include "core/compaction/jobs.h"
#include "core/compaction/merge_job.h"
#include "core/entry/merging.h"
#include "core/table/level_cursor.h"

namespace varve {
namespace {

constexpr size_t kCompactionReadaheadBytes = 256 << 10;
// For all runs together. After a restore from an archive, level 0 can have hundreds of tables.
constexpr size_t kCompactionBuffersBytes = 12 << 20;

}  // namespace

Status RunCompaction(const CompactionJob& job, JobProgress* progress, JobResult* result) {
  TableReader::CursorOptions reading;
  reading.tier = ReadTier::kMayBlock;
  reading.fill_cache = false;
  reading.readahead_bytes =
      std::min(kCompactionReadaheadBytes, kCompactionBuffersBytes / (job.runs.size() + 1));
  reading.reads_all = true;
  MergeInput input;
  std::vector<std::unique_ptr<Cursor>> cursors;
  for (const auto& run : job.runs) {
    cursors.push_back(NewLevelCursor(run, reading));
    for (const std::shared_ptr<TableReader>& table : run) {
      table->range_tombstones().AppendTo(&input.ranges);
      input.entries += table->properties().entries;
    }
  }
  input.cursor = NewMergingCursor(std::move(cursors), false);
  input.values = &job.values;
  input.inlines_values = job.inlines_values;
  JobOutputOptions options;
  options.fs = job.fs;
  options.files = &job.outputs;
  options.table = job.table;
  options.bytes_max = job.output_bytes_max;
  options.entries_max = job.output_entries_max;
  options.cut_after = &job.cut_after;
  options.cut_bytes_min = job.cut_bytes_min;
  return RunMerge(std::move(input), job.facts, options, progress, result);
}

}  // namespace varve
