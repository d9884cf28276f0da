// FindNeighbours: compares the values of a scan where they lie, and copies only keys.
#include "core/vector/nearest.h"

#include <algorithm>

#include "core/util/assertion.h"

namespace varve {
namespace {

struct Neighbour {
  float distance;
  uint32_t key_start, key_end;
};

// A page of a scan with distances in place of values.
struct DistancePage {
  static constexpr size_t kEntriesMax = 256, kValuesBytes = 1 << 20;

  Status Fill(Scan* scan, const QueryVector& query) {
    const auto take = [this, &query](Slice value) {
      distances[page.entries] = query.DistanceTo(value);
    };
    ValueSink sink{0, SIZE_MAX, kValuesBytes, take};
    keys.resize(std::max(keys.size(), page.next_key_bytes));
    page.keys = keys.data();
    page.keys_capacity = keys.size();
    page.values_capacity = 1;  // asks for values, all of which go to the sink
    page.sizes = sizes;
    page.entries_max = kEntriesMax;
    page.sink = &sink;
    Status status = scan->Fill(ReadTier::kMayBlock, &page);
    page.sink = nullptr;
    return status;
  }

  ScanPage page;
  std::vector<char> keys = std::vector<char>(16 << 10);
  uint32_t sizes[2 * kEntriesMax] = {};
  float distances[kEntriesMax] = {};
};

void SortInto(std::vector<Neighbour>* within, Neighbours* found) {
  std::stable_sort(within->begin(), within->end(),
                   [](const Neighbour& a, const Neighbour& b) { return a.distance < b.distance; });
  for (const Neighbour& neighbour : *within) {
    found->distances.push_back(neighbour.distance);
    found->spans.push_back(neighbour.key_start);
    found->spans.push_back(neighbour.key_end);
  }
}

}  // namespace

Status FindNeighbours(Scan* scan, const QueryVector& query, double distance_max,
                      const NearestLimits& limits, const JobProgress& progress, Neighbours* found) {
  VARVE_ASSERT(found->entries == 0 && found->distances.empty() && !found->done);
  DistancePage read;
  std::vector<Neighbour> within;
  uint64_t values_bytes = 0;
  while (!found->done && found->entries < limits.entries && values_bytes < limits.values_bytes &&
         found->keys.size() < limits.keys_bytes) {
    if (progress.cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
    VARVE_TRY(read.Fill(scan, query));
    Slice key(read.keys.data(), 0);
    for (size_t i = 0; i < read.page.entries; ++i) {
      key = Slice(key.data() + key.size(), read.sizes[2 * i] % kHeadMark);
      values_bytes += read.sizes[2 * i + 1];
      if (read.distances[i] <= distance_max) {
        const auto start = static_cast<uint32_t>(found->keys.size());
        found->keys.append(key);
        within.push_back({read.distances[i], start, static_cast<uint32_t>(found->keys.size())});
      }
    }
    if (read.page.entries > 0) found->last_key.assign(key);
    found->entries += read.page.entries;
    found->visits += read.page.visits;
    found->done = read.page.done;
  }
  SortInto(&within, found);
  return Status::Ok();
}

}  // namespace varve
