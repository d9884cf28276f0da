// Finds the entries of a scan whose values are vectors near a given one.
//
// A call reads a bounded part of the scan, and returns all of its entries within a distance. It does
// not cut them to a number, because only the caller can tell which of them belong to a result. The
// caller lowers the distance as its result fills, so most calls return few entries.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/read/scan.h"
#include "core/util/job_progress.h"
#include "core/vector/distance.h"

namespace varve {

struct Neighbours {
  // In the order of their distances, and for equal distances in that of the scan.
  std::vector<float> distances;
  std::vector<uint32_t> spans;  // two for each: the start and the end of its key in `keys`
  std::string keys;

  uint64_t entries = 0;  // how many were compared
  uint64_t visits = 0;   // as for a ScanPage
  bool done = false;     // the scan has ended
  std::string last_key;  // unless it has: the last key that was compared
};

// A call ends soon after it has reached one of these.
struct NearestLimits {
  uint64_t entries = 8192;
  uint64_t values_bytes = 8 << 20;
  size_t keys_bytes = 1 << 20;  // of the result
};

// May wait for the disk. Leaves out values whose distance is NaN. REQUIRES: *found is empty.
Status FindNeighbours(Scan* scan, const QueryVector& query, double distance_max,
                      const NearestLimits& limits, const JobProgress& progress, Neighbours* found);

}  // namespace varve
