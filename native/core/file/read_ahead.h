// ReadAhead: keeps reads under way in front of a reader that moves through a file in one direction.
// It replaces the system's read-ahead for a file that has none (File::AdviseRandom).
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>

#include "core/file/file.h"

namespace varve {

class ReadAhead {
 public:
  // Cloud disks count a request of up to this size as one operation.
  static constexpr uint64_t kRequestBytes = 256 << 10;
  // The largest distance that readers use.
  static constexpr uint64_t kDistanceMax = 4 * kRequestBytes;

  explicit ReadAhead(bool reverse = false) : reverse_(reverse) {}

  // The reader will need [start, end) next. Starts the rest of this range once that is half of it
  // or a whole request, so that the requests are large.
  void Cover(const File& file, uint64_t start, uint64_t end);
  // For a reader that does not know how far it will go, and needs [start, end) now. Covers twice
  // the bytes that it has passed without a jump, but at most `distance_max`.
  void Follow(const File& file, uint64_t start, uint64_t end, uint64_t distance_max);

 private:
  bool reverse_;
  uint64_t covered_start_ = 0, covered_end_ = 0;
  // Follow: where the last range has ended, and the bytes since the last jump.
  uint64_t place_ = 0, passed_bytes_ = 0;
};

}  // namespace varve
