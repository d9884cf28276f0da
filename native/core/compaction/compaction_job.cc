// RunCompaction: merges runs of tables into new tables. jobs.h describes the job.
#include <algorithm>
#include <optional>

#include "core/compaction/jobs.h"
#include "core/compaction/merge_job.h"
#include "core/entry/merging.h"
#include "core/table/level_cursor.h"

namespace varve {
namespace {

constexpr size_t kCompactionReadaheadBytes = 256 << 10;
// For all runs together. After a restore from an archive, level 0 can have hundreds of tables.
constexpr size_t kCompactionBuffersBytes = 12 << 20;

// The index of the oldest run that has one of these tables.
size_t OldestRunWith(const std::vector<TableRun>& runs, const TableNumbers& tables) {
  const auto is_one = [&](const auto& table) { return tables.contains(table->number()); };
  size_t at = runs.size();
  while (at > 0 && !std::ranges::any_of(runs[at - 1], is_one)) --at;
  return at - 1;
}

}  // namespace

Status RunCompaction(const CompactionJob& job, JobProgress* progress, JobResult* result) {
  TableReader::CursorOptions reading;
  reading.tier = ReadTier::kMayBlock;
  reading.fill_cache = false;
  reading.readahead_bytes =
      std::min(kCompactionReadaheadBytes, kCompactionBuffersBytes / (job.runs.size() + 1));
  reading.reads_all = true;
  MergeInput input;
  TableNumbers unread;  // by the surroundings
  std::vector<std::unique_ptr<Cursor>> cursors;
  for (const auto& run : job.runs) {
    cursors.push_back(NewLevelCursor(run, reading));
    for (const std::shared_ptr<TableReader>& table : run) {
      table->range_tombstones().AppendTo(&input.ranges);
      input.entries += table->properties().entries;
      unread.insert(table->number());
    }
  }
  input.cursor = NewMergingCursor(std::move(cursors), false);
  input.values = &job.values;
  input.inlines_values = job.inlines_values;
  std::optional<Surroundings> surroundings;
  if (job.surroundings) {
    const std::vector<TableRun> runs = SortedRunsOf(*job.surroundings);
    const size_t own = OldestRunWith(runs, unread);
    if (own >= runs.size()) return Status::InvalidArgument("the view has no input of the job");
    unread.insert(job.damaged.begin(), job.damaged.end());
    input.surroundings = &surroundings.emplace(runs, own, &unread);
  }
  JobOutputOptions options;
  options.fs = job.fs;
  options.files = &job.outputs;
  options.table = job.table;
  options.bytes_max = job.output_bytes_max;
  options.entries_max = job.output_entries_max;
  options.cut_after = &job.cut_after;
  options.cut_bytes_min = job.cut_bytes_min;
  options.cuts_always = job.cuts_always;
  return RunMerge(std::move(input), job.facts, options, progress, result);
}

}  // namespace varve
