// The sorter of a bulk load. merges.cc has the job that turns its partitions into tables.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"

namespace varve::binding {

namespace {

napi_value CreateSorter(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  std::string path = arguments.Text(1, "path");
  if (arguments.failed()) return nullptr;
  return GiveHandle(&arguments.environment(),
                    std::make_shared<Sorter>(engine->shared_fs(), std::move(path)));
}

struct SortRunWork {
  std::shared_ptr<Sorter> sorter;
  Slice payload;
  std::shared_ptr<void> reference;  // keeps the payload alive
  Sorter::Sizes sizes;

  Status Run(JobProgress* progress) { return sorter->AddRun(payload, progress, &sizes); }
  napi_value Result(Environment* environment) {
    ObjectBuilder object(environment->env());
    object.Number("blocks", sizes.blocks);
    object.Number("entries", sizes.entries);
    object.Number("memoryBytes", sizes.memory_bytes);
    object.Number("valueBytesMax", sizes.value_bytes_max);
    return object.value();
  }
};

napi_value SortRun(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  SortRunWork work;
  work.sorter = arguments.Share<Sorter>(1, "sorter");
  work.payload = arguments.Bytes(2, "payload");
  if (arguments.failed()) return nullptr;
  napi_ref reference = nullptr;
  if (napi_create_reference(env, arguments[2], 1, &reference) != napi_ok) return nullptr;
  work.reference.reset(reference, [env](napi_ref ended) { napi_delete_reference(env, ended); });
  return StartJob(&arguments.environment(), engine->executor(), Lane::kFlush, std::move(work));
}

struct DivideWork {
  std::shared_ptr<Sorter> sorter;
  uint64_t partition_bytes = 0, partitions = 0;

  Status Run(JobProgress*) {
    partitions = sorter->Divide(partition_bytes);
    return Status::Ok();
  }
  napi_value Result(Environment* environment) { return MakeNumber(environment->env(), partitions); }
};

napi_value DivideRuns(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  DivideWork work;
  work.sorter = arguments.Share<Sorter>(1, "sorter");
  work.partition_bytes = arguments.Integer(2, "partitionBytes");
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), engine->executor(), Lane::kRead, std::move(work));
}

struct RunBlockWork {
  std::shared_ptr<Sorter> sorter;
  size_t block = 0;
  std::string payload;

  Status Run(JobProgress*) { return sorter->ReadBlock(block, &payload); }
  napi_value Result(Environment* environment) { return MakeBuffer(environment->env(), payload); }
};

napi_value ReadRunBlock(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  RunBlockWork work;
  work.sorter = arguments.Share<Sorter>(1, "sorter");
  work.block = arguments.Integer(2, "block", UINT32_MAX);
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), engine->executor(), Lane::kRead, std::move(work));
}

constexpr Export kSorterExports[] = {{"createSorter", CreateSorter},
                                     {"sortRun", SortRun},
                                     {"divideRuns", DivideRuns},
                                     {"readRunBlock", ReadRunBlock}};

}  // namespace

Exports SorterExports() { return kSorterExports; }

}  // namespace varve::binding
