// ScanDemand: what a scan still needs. Its cursors derive from it how many blocks to read at once.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

namespace varve {

struct ScanDemand {
  static constexpr uint64_t kFirstGuessEntries = 8;

  uint64_t taken_since_seek() const { return taken - taken_at_seek; }
  // How many entries the scan will probably still take. Without a limit, the guess grows with it.
  uint64_t Left() const {
    if (limit != 0 && taken <= limit) return limit - taken;
    return std::max(kFirstGuessEntries, 2 * taken_since_seek());
  }

  uint64_t limit = 0;  // 0: unknown
  uint64_t taken = 0, taken_at_seek = 0;
  // The entries of the largest run that has keys at the start of the scan. A run of a tenth of this
  // size probably provides a tenth of the entries. 0: unknown.
  uint64_t run_entries_max = 0;
  const std::string* start = nullptr;  // inclusive; null: none
  const std::string* end = nullptr;    // exclusive; null: none
};

inline constexpr ScanDemand kUnknownDemand;

}  // namespace varve
