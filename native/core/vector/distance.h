// Distances between vectors of 32-bit floats, as Redis defines them.
//
// Every processor gives the same bits, so the members of a cluster agree on the order of a result.
// All implementations add in the same order, and in doubles. The product of two floats is exact in a
// double, so it does not matter whether a multiplication is fused with its addition.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "core/entry/format.h"

namespace varve {

enum class Metric : uint8_t {
  kCosine = 0,        // 1 minus the cosine; 1 if a vector is zero
  kL2 = 1,            // the square of the Euclidean distance
  kInnerProduct = 2,  // 1 minus the inner product
};

enum class Instructions : uint8_t { kFastest, kPortable };

struct VectorSums {
  double products = 0;  // with the query; for kL2, the squares of the differences
  double squares = 0;   // of the stored components, only for kCosine
};

// Vectors are given as little-endian bytes, with any alignment.
class QueryVector {
 public:
  // REQUIRES: the size is a positive multiple of 4.
  QueryVector(Metric metric, Slice bytes, Instructions instructions = Instructions::kFastest);

  // NaN if `stored` has another size, or contains a NaN.
  float DistanceTo(Slice stored) const;

 private:
  template <Metric kMetric>
  VectorSums SumsOf(const char* stored) const;

  const Metric metric_;
  const bool uses_simd_;
  std::vector<float> floats_;
  std::vector<double> doubles_;
  double squares_ = 0;
};

}  // namespace varve
