// The seeds of random tests.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace varve {

// A fixed seed, or VARVE_SEED, which `npm run test:long` draws anew.
inline uint32_t TestSeed() {
  const char* given = std::getenv("VARVE_SEED");
  return given ? static_cast<uint32_t>(std::strtoull(given, nullptr, 10)) : 1;
}

// Whether the tests run with `native-tests.mjs --short`.
inline bool IsShortRun() { return std::getenv("VARVE_SHORT") != nullptr; }

// The number of seeds that a slow test tries: all, or a quarter in a short run.
inline uint64_t SeedCount(uint64_t all) { return IsShortRun() ? all / 4 : all; }

}  // namespace varve
