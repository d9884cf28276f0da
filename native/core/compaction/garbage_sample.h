// Estimates the garbage of tables from a sample of their blocks. Garbage is what a merge of one table
// with its surroundings would drop (jobs.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <vector>

#include "core/compaction/surroundings.h"
#include "core/read/view.h"

namespace varve {

// What decides which entries are garbage.
struct GarbageFacts {
  std::vector<Sequence> snapshots;  // the live ones, in ascending order
  uint64_t expired_ms = 0;
  TableNumbers damaged;         // these tables are not read
  bool with_memtables = false;  // whether entries that the memtables hide count too
};

// All sizes are scaled from the sample to the bytes that it stands for.
struct TableGarbage {
  double sampled_bytes = 0;      // the part of the table's blocks that the sample stands for
  double table_bytes = 0;        // the garbage in that part
  double overwritten_bytes = 0;  // the part of `table_bytes` that newer puts hide
  double dense_entries = 0;  // deleted or expired entries in long rows, which scans have to pass
  // Two estimates of the large values. The first, without compression, is from the references, and
  // misses a few among many entries. The second is from the value files, and misses a small share.
  double referred_bytes = 0, value_bytes = 0;
  // Entries that the sampled tombstones of other tables hide. The table itself need not be sampled.
  double hidden_entries = 0;
};

// Samples about `blocks` blocks of the `tables`, or of all tables if the set is empty, and as many of
// their value files. *garbage receives the tables about which something was found, by their numbers.
// No large value is read.
Status SampleGarbage(const View& view, const GarbageFacts& facts, const TableNumbers& tables,
                     uint64_t blocks, const std::atomic<bool>& cancelled,
                     std::map<uint64_t, TableGarbage>* garbage);

// ExpirySample::PartsMs for all entries of a memtable.
std::vector<uint64_t> SampleExpiries(const Memtable& memtable);

}  // namespace varve
