// Finds the tables that lie under the range tombstones of newer ones. It reads no block of entries.
#pragma once

#include <cstdint>
#include <map>

#include "core/compaction/garbage_sample.h"

namespace varve {

struct TableCoverage {
  // No reader can see an entry of the table, or depends on one of its own range tombstones.
  bool is_whole = false;
  // About this many bytes of its blocks are covered. The entries there may be newer than the tombstones.
  double bytes = 0;
};

// *covered receives the tables by their numbers. With very many covered ranges only some are measured,
// and stand for the others. `seed` chooses them.
Status FindCoveredTables(const View& view, const GarbageFacts& facts, uint64_t seed,
                         std::map<uint64_t, TableCoverage>* covered);

}  // namespace varve
