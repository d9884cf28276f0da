// Distances of vectors: of one pair, and of the values of a scan in a job.
#include <cmath>
#include <optional>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/scan_job.h"
#include "core/vector/nearest.h"

namespace varve::binding {

namespace {

constexpr size_t kVectorBytesMax = 1 << 20;
// Without a bound for the distance, all entries of a part are sorted and returned. Such a part is
// short, so that the caller soon has a bound.
constexpr uint64_t kUnboundedEntriesMax = 1024;

// Reads a metric and a vector from argument `first` on. Empty: an exception is pending.
template <size_t kCount>
std::optional<QueryVector> QueryArguments(napi_env env, Arguments<kCount>* arguments,
                                          size_t first) {
  const auto metric = static_cast<Metric>(
      arguments->Integer(first, "metric", static_cast<uint64_t>(Metric::kInnerProduct)));
  const Slice bytes = arguments->Bytes(first + 1, "vector");
  if (arguments->failed()) return std::nullopt;
  if (bytes.empty() || bytes.size() % sizeof(float) != 0 || bytes.size() > kVectorBytesMax) {
    ThrowInvalid(env, "vector", "must have from 1 to 262144 floats");
    return std::nullopt;
  }
  return QueryVector(metric, bytes);
}

napi_value VectorDistance(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const Slice stored = arguments.Bytes(2, "stored");
  const std::optional<QueryVector> query = QueryArguments(env, &arguments, 0);
  return query ? MakeNumber(env, double{query->DistanceTo(stored)}) : nullptr;
}

struct NearestWork {
  std::shared_ptr<ScanHandle> scan;
  QueryVector query;
  double distance_max;
  Neighbours found;

  Status Run(JobProgress* progress) {
    NearestLimits limits;
    if (std::isinf(distance_max)) limits.entries = kUnboundedEntriesMax;
    Status status = FindNeighbours(&scan->scan, query, distance_max, limits, *progress, &found);
    CountVisits(*scan->engine, found.visits);
    return status;
  }

  napi_value Result(Environment* environment) {
    const napi_env env = environment->env();
    ObjectBuilder result(env);
    result.Bytes("distances", Slice(reinterpret_cast<const char*>(found.distances.data()),
                                    found.distances.size() * sizeof(float)));
    result.Set("spans", MakeUint32Array(env, found.spans.data(), found.spans.size()));
    result.Bytes("keys", found.keys);
    result.Number("entries", found.entries);
    if (!found.done) result.Bytes("lastKey", found.last_key);
    return result.value();
  }
};

napi_value StartNearest(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  if (!ScanArgument(env, &arguments)) return nullptr;
  auto scan = arguments.Share<ScanHandle>(0, "scan");
  const double distance_max = arguments.Number(3, "distanceMax");
  std::optional<QueryVector> query = QueryArguments(env, &arguments, 1);
  if (!query) return nullptr;
  return StartScanJob(&arguments.environment(),
                      NearestWork{std::move(scan), std::move(*query), distance_max, {}});
}

constexpr Export kVectorExports[] = {{"vectorDistance", VectorDistance},
                                     {"scanNearestJob", StartNearest}};

}  // namespace

Exports VectorExports() { return kVectorExports; }

}  // namespace varve::binding
