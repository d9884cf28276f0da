// RunFlush: writes memtables to a table. jobs.h describes the job.
#include <algorithm>
#include <optional>

#include "core/compaction/jobs.h"
#include "core/compaction/merge_job.h"
#include "core/entry/merging.h"

namespace varve {
namespace {

// Returns the last key of the space with rising keys (see RestOutput), if another space follows it.
std::optional<std::string> LastRisingKey(Cursor* cursor, uint64_t bytes_min) {
  // A key begins with the id of its space, as a varint. The system space has the id 0.
  cursor->Seek("\x01", kTrailerFirst);
  if (!cursor->valid()) return std::nullopt;
  std::string last(cursor->key());
  const size_t id_bytes =
      std::ranges::find_if(last, [](uint8_t byte) { return byte < 128; }) - last.begin() + 1;
  const std::string space = last.substr(0, id_bytes);
  uint64_t bytes = 0;
  for (Sequence sequence = 0; cursor->valid(); cursor->Next()) {
    if (!cursor->key().starts_with(space))
      return bytes < bytes_min ? std::nullopt : std::optional(last);
    if (cursor->sequence() < sequence) break;
    sequence = cursor->sequence();
    bytes += cursor->key().size() + cursor->value().size();
    last.assign(cursor->key());
  }
  return std::nullopt;
}

}  // namespace

Status RunFlush(const FlushJob& job, JobProgress* progress, JobResult* result) {
  MergeInput input;
  std::vector<std::unique_ptr<Cursor>> cursors;
  for (const std::shared_ptr<Memtable>& memtable : job.memtables) {
    cursors.push_back(memtable->NewCursor());
    memtable->ranges().CollectSpans(&input.ranges);
    input.entries += memtable->entries();
  }
  input.cursor = NewMergingCursor(std::move(cursors), false);
  input.separated = job.values;
  const std::vector<OutputFile> files{job.output, job.rest.file};
  std::vector<std::string> cuts;
  if (job.rest.bytes_min != 0 && job.values.bytes_min == 0) {
    if (auto last = LastRisingKey(input.cursor.get(), job.rest.bytes_min)) cuts.push_back(*last);
  }
  JobOutputOptions options;
  options.cut_after = &cuts;
  options.cut_bytes_min = 0;
  options.fs = job.fs;
  options.files = &files;
  options.table = job.table;
  return RunMerge(std::move(input), job.facts, options, progress, result);
}

}  // namespace varve
