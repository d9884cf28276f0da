// SeededRandom: pseudo-random numbers that depend only on the seed, for simulation. The core uses
// no other random numbers.
#pragma once

#include <cstdint>

#include "core/util/assertion.h"

namespace varve {

class SeededRandom {
 public:
  explicit SeededRandom(uint64_t seed) : state_(seed) {}

  // SplitMix64 (Steele, Lea, Flood 2014), which works with any seed, small ones included.
  uint64_t Next() {
    uint64_t value = state_ += 0x9e3779b97f4a7c15;
    value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
    value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
    return value ^ (value >> 31);
  }
  // A number in [0, bound). REQUIRES: bound > 0.
  uint64_t Below(uint64_t bound) {
    VARVE_ASSERT(bound > 0);
    return Next() % bound;
  }
  bool Coin() { return (Next() >> 63) != 0; }

 private:
  uint64_t state_;
};

}  // namespace varve
