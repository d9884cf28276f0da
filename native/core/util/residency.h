// Asks the system whether mapped pages are in memory. That neither touches them nor starts a read.
#pragma once

#include <cstdint>

namespace varve {

enum class Residency : uint8_t {
  kCached,
  kMissing,  // also while a page is being read
  kUnknown,  // the system does not tell
};

// kMissing if any page of the range is. Only Linux tells.
Residency ResidencyOf(const void* data, uint64_t size);

}  // namespace varve
