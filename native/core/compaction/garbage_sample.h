// Estimates how much of the tables and value files is garbage, from a sample of their blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "core/read/view.h"

namespace varve {

// *share receives the share of the bytes, from 0 to 1, that belong to entries which a reader at
// `sequence` and `now_ms` does not see: tombstones, and entries that are overwritten, deleted or
// expired. The memtables hide entries, but their own are not counted. No large value is read.
Status SampleGarbage(const View& view, Sequence sequence, uint64_t now_ms,
                     const std::atomic<bool>& cancelled, double* share);

struct SampledMerge {
  std::vector<uint64_t> tables;  // their numbers
  uint64_t expired_ms = 0;
  bool keeps_tombstones = false;
};

struct MergeGarbage {
  // For each of the tables, the bytes of its file. Only sums over many samples are accurate.
  std::vector<double> table_bytes;
  // Two estimates of the large values. The first, without compression, is from the references, and
  // misses a few among many entries. The second is from the value files, and misses a small share.
  double referred_bytes = 0, value_bytes = 0;
};

// Estimates what a merge of some tables of the view would drop. Nothing else hides their entries.
Status SampleMerge(const View& view, Sequence sequence, const SampledMerge& merge,
                   const std::atomic<bool>& cancelled, MergeGarbage* garbage);

// ExpirySample::PartsMs for all entries of a memtable.
std::vector<uint64_t> SampleExpiries(const Memtable& memtable);

}  // namespace varve
