// TableProbes: looks up many keys in tables at once, so that their waits for memory overlap.
//
// Thread safety: one thread.
#pragma once

#include <array>

#include "core/table/reader.h"

namespace varve {

// A lookup reads a line of the filter, a part of the index, a slot of the cache, a block's hash index and
// an entry. Each access depends on the one before and may have to wait for memory. So all lookups
// take one step before any of them takes the next.
class TableProbes {
 public:
  static constexpr size_t kMax = 32;

  // Adds a lookup, whose arguments must live until Run returns. REQUIRES: fewer than kMax were
  // added since the last Run.
  void Add(const TableReader* table, const LookupKey* key, LookupResult* result, bool* blocked);
  // Calls Get for each lookup. Sets *blocked to whether the lookup needs more than `tier` allows.
  // Any other error ends the run.
  Status Run(ReadTier tier);

 private:
  struct Probe {
    const TableReader* table;
    const LookupKey* key;
    LookupResult* result;
    bool* blocked;
    PartReader::Match match;
    IndexPins pins;  // without a part, the lookup takes no further step before Finish
    TableIndex::Near group;
    uint32_t block;
    BlockPin pin;
  };

  void FindBlocks();
  void PinBlocks();
  static Status Finish(Probe* probe, ReadTier tier);

  std::array<Probe, kMax> probes_;
  size_t count_ = 0;
};

}  // namespace varve
