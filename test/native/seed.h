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

// The number of seeds that a slow test tries: all, or a quarter with `native-tests.mjs --short`.
inline uint64_t SeedCount(uint64_t all) { return std::getenv("VARVE_SHORT") ? all / 4 : all; }

}  // namespace varve
