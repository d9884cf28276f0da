// Distances compared with their definitions, and the scan for neighbours compared with a model.
#include <cmath>
#include <cstring>
#include <limits>

#include "core/vector/nearest.h"
#include "read_support.h"

namespace varve::vector_test {
namespace {

using Floats = std::vector<float>;
using Ranked = std::vector<std::pair<float, std::string>>;

constexpr Metric kMetrics[] = {Metric::kCosine, Metric::kL2, Metric::kInnerProduct};
constexpr float kInfinity = std::numeric_limits<float>::infinity();

std::string BytesOf(const Floats& floats) {
  return std::string(reinterpret_cast<const char*>(floats.data()), floats.size() * sizeof(float));
}

Floats RandomFloats(SeededRandom* random, size_t count, uint64_t steps) {
  Floats floats(count);
  for (float& one : floats) {
    one = static_cast<float>(random->Below(steps)) / static_cast<float>(steps) - 0.5f;
  }
  return floats;
}

float Distance(Metric metric, const Floats& a, const Floats& b) {
  return QueryVector(metric, BytesOf(a)).DistanceTo(BytesOf(b));
}

double ByDefinition(Metric metric, const Floats& a, const Floats& b) {
  double ab = 0, aa = 0, bb = 0;
  for (size_t i = 0; i < a.size(); ++i) {
    ab += double{a[i]} * b[i];
    aa += double{a[i]} * a[i];
    bb += double{b[i]} * b[i];
  }
  if (metric == Metric::kL2) return aa - 2 * ab + bb;
  return 1 - (metric == Metric::kCosine ? ab / std::sqrt(aa * bb) : ab);
}

TEST(Distance, IsTheSameWithAllInstructionsLengthsAndAlignments) {
  SeededRandom random(1);
  for (size_t count = 1; count < 2000; count += count < 70 ? 1 : 157) {
    const Floats a = RandomFloats(&random, count, 999983), b = RandomFloats(&random, count, 999983);
    const std::string shifted = std::string(count % 7, 'x') + BytesOf(b);
    for (const Metric metric : kMetrics) {
      const float found =
          QueryVector(metric, BytesOf(a)).DistanceTo(Slice(shifted).substr(count % 7));
      const QueryVector portable(metric, BytesOf(a), Instructions::kPortable);
      EXPECT_EQ(found, portable.DistanceTo(BytesOf(b))) << count;
      EXPECT_NEAR(found, ByDefinition(metric, a, b), 1e-6 * (1 + std::abs(found))) << count;
    }
    EXPECT_EQ(Distance(Metric::kCosine, a, a), 0);
    EXPECT_EQ(Distance(Metric::kL2, a, a), 0);
  }
}

TEST(Distance, OfZeroHugeAndTinyVectors) {
  EXPECT_EQ(Distance(Metric::kCosine, {0, 0}, {1, 2}), 1);
  EXPECT_EQ(Distance(Metric::kCosine, {1, 2}, {0, 0}), 1);
  EXPECT_EQ(Distance(Metric::kCosine, Floats(32, 3e38f), Floats(32, -1e-44f)), 2);
  EXPECT_EQ(Distance(Metric::kL2, {3e38f}, {-3e38f}), kInfinity);
  EXPECT_EQ(Distance(Metric::kInnerProduct, {3e38f}, {3e38f}), -kInfinity);
}

TEST(Distance, IsNanForWhatIsNoVector) {
  for (const Metric metric : kMetrics) {
    EXPECT_TRUE(std::isnan(Distance(metric, {1, 2}, {1})));
    EXPECT_TRUE(std::isnan(Distance(metric, {1, 2}, {1, 2, 3})));
    EXPECT_TRUE(std::isnan(Distance(metric, Floats(16, 0), Floats(16, std::nanf("")))));
  }
}

// Opens a new scan for each call, as the TypeScript code does.
Ranked FindAll(const std::shared_ptr<const View>& view, ScanOptions options,
               const QueryVector& query, double distance_max, NearestLimits limits, int* calls) {
  Ranked all;
  options.end = "\xff";
  for (*calls = 1;; ++*calls) {
    Scan scan(view, options);
    Neighbours found;
    const Status status = FindNeighbours(&scan, query, distance_max, limits, {}, &found);
    EXPECT_TRUE(status.ok()) << status.ToString();
    Ranked part;
    for (size_t i = 0; i < found.distances.size(); ++i) {
      const uint32_t start = found.spans[2 * i], end = found.spans[2 * i + 1];
      part.emplace_back(found.distances[i], found.keys.substr(start, end - start));
    }
    EXPECT_TRUE(std::is_sorted(part.begin(), part.end()));
    all.insert(all.end(), part.begin(), part.end());
    if (found.done || !status.ok()) break;
    options.start = KeyAfter(found.last_key);
  }
  std::sort(all.begin(), all.end());
  return all;
}

TEST(Nearest, FindsTheVisibleVectorsWithinADistance) {
  for (uint64_t seed = 0; seed < 6; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    Writes writes = RandomWrites(&random, 2000, 999, seed % 2 == 0);
    // There are many ties, and a tenth of the values remain text.
    for (Write& write : writes) {
      if (write.kind != Kind::kRangeTombstone && !write.value.empty() && random.Below(10) != 0) {
        write.value = BytesOf(RandomFloats(&random, 3, 4));
      }
    }
    ViewMaker maker(seed);
    const auto view = maker.Make(writes, 1, 2, 2);
    const QueryVector query(kMetrics[seed % 3], BytesOf({0.25, -0.5, 0.25}));
    ScanOptions options;
    options.sequence = 1900;
    options.now_ms = 50;
    for (const float distance_max : {1.0f, kInfinity}) {
      Ranked expected;
      for (const auto& [key, value] : ModelAt(writes, options.sequence, options.now_ms)) {
        const float distance = query.DistanceTo(value);
        if (distance <= distance_max) expected.emplace_back(distance, key);
      }
      std::sort(expected.begin(), expected.end());
      int calls = 0;
      EXPECT_FALSE(expected.empty());
      EXPECT_EQ(FindAll(view, options, query, distance_max, {.entries = 1}, &calls), expected);
    }
  }
}

TEST(Nearest, EndsAtEachLimitAndWhenCancelled) {
  Writes writes;
  for (uint64_t i = 1; i <= 600; ++i) writes.push_back({i, Kind::kPut, KeyOf(i), BytesOf({1}), 0});
  writes[300].key.append(20000, 'k');
  ViewMaker maker(1);
  const auto view = maker.Make(writes, 0, 0, 0);
  const QueryVector query(Metric::kL2, BytesOf({2}));
  const NearestLimits each[] = {{.entries = 1}, {.values_bytes = 1}, {.keys_bytes = 1}};
  for (const NearestLimits& limits : each) {
    int calls = 0;
    EXPECT_EQ(FindAll(view, {}, query, 1, limits, &calls).size(), 600u);
    EXPECT_GE(calls, 3);
  }
  Scan scan(view, {});
  JobProgress progress;
  progress.cancelled = true;
  Neighbours found;
  EXPECT_EQ(FindNeighbours(&scan, query, 1, {}, progress, &found).code(), Code::kAborted);
}

}  // namespace
}  // namespace varve::vector_test
