// Opens tables, reports their sizes, samples their garbage and verifies them.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "core/compaction/garbage_sample.h"
#include "core/file/reopenable.h"

namespace varve::binding {

namespace {

// The values of `Pooling` in index.d.cts.
enum Pooling : uint64_t { kStaysOpen, kPooled, kPooledAsMinor };

struct OpenTableWork {
  std::shared_ptr<Engine> engine;
  std::string path;
  uint64_t number = 0;
  FileId id{};
  uint64_t pooling = kStaysOpen;
  std::shared_ptr<TableReader> reader;

  Status Run(JobProgress* progress) {
    std::unique_ptr<File> file;
    VARVE_TRY(engine->fs()->Open(path, OpenMode::kRead, &file));
    if (pooling != kStaysOpen) {
      const FileRank rank = pooling == kPooled ? FileRank::kMajor : FileRank::kMinor;
      file = std::make_unique<ReopenableFile>(engine->shared_fs(), std::move(file), OpenMode::kRead,
                                              rank);
    }
    VARVE_TRY(TableReader::Open(std::move(file), number, id, engine->cache(), engine->counters(),
                                &reader));
    reader->set_preloader(engine->preloader());
    // Once there were gets, a table that a job opens is a new one, which the next gets need.
    if (progress != nullptr && engine->counters()->filter_checks > 0) reader->parts().Warm();
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    ObjectBuilder opened(environment->env());
    auto handle = std::make_shared<TableHandle>();
    handle->reader = reader;
    handle->engine = engine;
    opened.Set("table", GiveHandle(environment, std::move(handle)));
    opened.Number("pinnedBytes", uint64_t{reader->pinned_bytes()});
    opened.Set("properties", MakeProperties(environment->env(), reader->properties()));
    reader.reset();
    return opened.value();
  }
};

template <bool kBlocks>
napi_value OpenTable(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  OpenTableWork work;
  work.engine = arguments.Share<Engine>(0, "engine");
  work.path = arguments.Text(1, "path");
  work.number = arguments.Integer(2, "number");
  work.id = arguments.Id(3, "id");
  if (!arguments.IsUndefined(4)) work.pooling = arguments.Integer(4, "pooling", kPooledAsMinor);
  if (arguments.failed()) return nullptr;
  if (kBlocks) {
    const Status status = work.Run(nullptr);
    return status.ok() ? work.Result(&arguments.environment()) : Throw(env, status);
  }
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(&arguments.environment(), executor, Lane::kDisk, std::move(work));
}

napi_value LimitOpenFiles(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const uint64_t limit = arguments.Integer(1, "limit", INT32_MAX);
  if (arguments.failed()) return nullptr;
  disk->pool = DescriptorPool::Of(*disk->fs);
  disk->pool->SetLimit(limit);
  return nullptr;
}

napi_value TableUses(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  if (arguments.failed()) return nullptr;
  return MakeNumber(env, static_cast<double>(table->reader.use_count() - 1));
}

// One task at a time for each table. While it is queued, it does not keep the file from being removed.
void LoadOffsetLater(TableHandle* table, Slice key) {
  if (!table->offset_task.expired()) return;
  const auto copy = std::make_shared<const std::string>(key);
  table->offset_task = copy;
  table->engine->executor()->Submit(Lane::kRead, [weak = std::weak_ptr(table->reader), copy] {
    uint64_t offset;
    if (const auto reader = weak.lock()) {
      static_cast<void>(reader->ApproximateOffset(*copy, ReadTier::kMayBlock, &offset));
    }
  });
}

// An estimate does not fail: damage is reported by the read that needs the part.
napi_value TableOffset(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  const Slice key = arguments.Bytes(1, "key");
  const bool waits = !arguments.IsUndefined(2) && arguments.Boolean(2, "waits");
  if (arguments.failed()) return nullptr;
  const ReadTier tier = waits ? ReadTier::kMayBlock : ReadTier::kNoWait;
  uint64_t offset = 0;
  if (table->reader->ApproximateOffset(key, tier, &offset).IsWouldBlock()) {
    LoadOffsetLater(table, key);
  }
  return MakeNumber(env, offset);
}

struct VerifyTableWork {
  std::shared_ptr<TableReader> reader;
  Status Run(JobProgress* progress) {
    return reader->Verify(&progress->cancelled, &progress->bytes_read);
  }
  napi_value Result(Environment* environment) { return Undefined(environment); }
};

napi_value VerifyTable(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), table->engine->executor(), Lane::kCompact,
                  VerifyTableWork{table->reader});
}

struct SampleGarbageWork {
  std::shared_ptr<const View> view;
  Sequence sequence = 0;
  uint64_t now_ms = 0;
  double share = 0;

  Status Run(JobProgress* progress) {
    return SampleGarbage(*view, sequence, now_ms, progress->cancelled, &share);
  }
  napi_value Result(Environment* environment) { return MakeNumber(environment->env(), share); }
};

napi_value SampleGarbageJob(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  const uint64_t now_ms = arguments.Integer(1, "nowMs");
  if (arguments.failed()) return nullptr;
  if (!engine->view()) return Throw(env, Status::InvalidArgument("the engine has no view yet"));
  return StartJob(&arguments.environment(), engine->executor(), Lane::kRead,
                  SampleGarbageWork{engine->view(), engine->visible_sequence(), now_ms});
}

constexpr Export kTableExports[] = {
    {"sampleGarbage", SampleGarbageJob}, {"openTable", OpenTable<false>},
    {"openTableNow", OpenTable<true>},   {"tableUses", TableUses},
    {"tableOffset", TableOffset},        {"verifyTable", VerifyTable},
    {"limitOpenFiles", LimitOpenFiles},
};

}  // namespace

Exports TableExports() { return kTableExports; }

}  // namespace varve::binding
