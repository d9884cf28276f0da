// RunLoad: merges the runs of one partition of a sorter into a table.
#pragma once

#include <memory>

#include "core/compaction/jobs.h"
#include "core/load/sorter.h"

namespace varve {

struct LoadJob {
  FileSystem* fs = nullptr;
  std::shared_ptr<Sorter> sorter;
  size_t partition = 0;
  Sequence sequence = 0;  // of all entries
  OutputFile output;
  TableOptions table;
  MergeFacts facts;
  ValueOutput values;
};
// Writes the same files as RunFlush. Of the operations on a key, that of the latest run is kept.
Status RunLoad(const LoadJob& job, JobProgress* progress, JobResult* result);

}  // namespace varve
