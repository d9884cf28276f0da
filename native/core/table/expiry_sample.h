// ExpirySample: estimates when the bytes of a table expire, whatever the distribution of the times.
// It samples the expiring entries in proportion to their size, with the values that they refer to.
//
// Thread safety: one thread at a time. The same entries always give the same result.
#pragma once

#include <cstdint>
#include <vector>

#include "core/table/format.h"

namespace varve {

class ExpirySample {
 public:
  static constexpr uint64_t kParts = 8;

  // REQUIRES: the entry is well formed (entry.h), and has an expiry.
  void Add(Slice key, Kind kind, Slice value);
  // The times at which one, two, ... of kParts equal parts of the table have expired. Parts that
  // never expire are left out. `properties` count all entries of the table.
  std::vector<uint64_t> PartsMs(const TableProperties& properties) const;

 private:
  uint64_t NextRandom();
  void Halve();

  std::vector<uint64_t> times_ms_;
  uint64_t bytes_ = 0;       // of all added entries
  uint64_t next_byte_ = 0;   // the entry that has this byte is sampled next
  uint64_t step_bytes_ = 8;  // the mean distance between two samples
  uint64_t random_ = 0;
};

}  // namespace varve
