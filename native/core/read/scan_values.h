// ScanValues: reads the large values that the entries of a scan refer to. When one needs the disk,
// a second walk finds the references that follow, and their values are read together with it.
//
// Thread safety: one thread at a time.
#pragma once

#include "core/read/scan_walk.h"

namespace varve {

class ScanValues {
 public:
  explicit ScanValues(bool reverse) : ahead_(reverse) {}

  // Reads the value of the walk's entry, which has `size` bytes. *pin keeps *value readable.
  Status Read(const ScanWalk& walk, size_t size, ReadTier tier, BlockPin* pin, Slice* value);
  // The walk has moved to another place.
  void Forget() {
    fetched_ = 0;
    ahead_.Clear();
  }

 private:
  uint64_t read_ = 0;
  size_t fetched_ = 0;       // how many of the next values the page cache should have
  bool is_cold_ = false;     // a value has needed the disk
  bool has_missed_ = false;  // one has needed it since the last were fetched
  ValueFiles::Ahead ahead_;
};

}  // namespace varve
