// Segments of the write-ahead log: creates, activates, resumes, trims, drops and describes them.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "binding/segment_identity.h"
#include "core/wal/replay.h"

namespace varve::binding {

bool ToLife(napi_env env, napi_value value, const char* what, uint64_t* life) {
  char* data = nullptr;
  size_t size = 0;
  if (!ToBytes(env, value, what, &data, &size)) return false;
  *life = size == 8 ? DecodeFixed64(data) : 0;
  if (*life == 0) ThrowInvalid(env, what, "must be 8 bytes, not all zero");
  return *life != 0;
}

namespace {

constexpr uint64_t kReserveBytesMax = uint64_t{1} << 31;

struct PrepareSegmentWork {
  using Prepare = Status (*)(FileSystem*, const std::string&, uint64_t,
                             std::shared_ptr<WalSegment>*);
  std::shared_ptr<Engine> engine;
  std::string path;
  uint64_t reserve_bytes = 0, reserve_bytes_max = 0;
  Prepare prepare = nullptr;
  std::shared_ptr<WalSegment> segment;

  Status Run(JobProgress*) {
    VARVE_TRY(prepare(engine->fs(), path, reserve_bytes, &segment));
    segment->MakeElastic(engine->shared_fs(), reserve_bytes_max);
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    return GiveHandle(environment, std::move(segment));
  }
};

template <PrepareSegmentWork::Prepare kPrepare>
napi_value PrepareSegment(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  PrepareSegmentWork work;
  work.engine = arguments.Share<Engine>(0, "engine");
  work.path = arguments.Text(1, "path");
  work.reserve_bytes = arguments.Integer(2, "reserveBytes", kReserveBytesMax);
  if (!arguments.IsUndefined(3)) {
    work.reserve_bytes_max = arguments.Integer(3, "reserveBytesMax", kReserveBytesMax);
  }
  work.prepare = kPrepare;
  if (arguments.failed()) return nullptr;
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(&arguments.environment(), executor, Lane::kDisk, std::move(work));
}

napi_value ActivateSegment(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  auto segment = arguments.Share<WalSegment>(1, "segment");
  SegmentIdentity identity;
  identity.number = arguments.Integer(2, "number");
  identity.id = arguments.Id(3, "id");
  if (arguments.failed() || !ToLife(env, arguments[4], "life", &identity.life)) return nullptr;
  if (segment->begun()) return ThrowInvalid(env, "segment", "must not have begun");
  const Status status = engine->Rotate(std::move(segment), identity);
  return status.ok() ? nullptr : Throw(env, status);
}

napi_value ResumeWal(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  const uint64_t reserve_bytes_max = arguments.Integer(1, "reserveBytesMax", kReserveBytesMax);
  if (arguments.failed()) return nullptr;
  const Status status = engine->ResumeWal(reserve_bytes_max);
  return status.ok() ? nullptr : Throw(env, status);
}

napi_value SegmentBytes(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  WalSegment* segment = arguments.Handle<WalSegment>(0, "segment");
  return arguments.failed() ? nullptr : MakeNumber(env, segment->bytes());
}

napi_value DropSegments(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  const uint64_t index = arguments.Integer(1, "index");
  if (arguments.failed()) return nullptr;
  std::vector<std::string> paths;
  const Status status = engine->DropSegments(index, &paths);
  return status.ok() ? MakeTextArray(env, paths) : Throw(env, status);
}

napi_value WalSizes(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  const Wal* wal = engine->wal().get();
  ObjectBuilder sizes(env);
  sizes.Number("usedBytes", wal ? wal->used_bytes() : 0);
  sizes.Number("activeUsedBytes", wal ? wal->segment_bytes() : 0);
  sizes.Number("activeBytes", wal ? wal->reserved_bytes() : 0);
  return sizes.value();
}

struct TrimWalWork {
  std::shared_ptr<Engine> engine;
  uint64_t spare_bytes;
  Status Run(JobProgress*) { return engine->TrimWal(spare_bytes); }
  napi_value Result(Environment* environment) { return Undefined(environment); }
};

napi_value TrimWal(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto engine = arguments.Share<Engine>(0, "engine");
  const uint64_t spare_bytes = arguments.Integer(1, "spareBytes", kReserveBytesMax);
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), engine->executor(), Lane::kDisk,
                  TrimWalWork{engine, spare_bytes});
}

napi_value CloseWalFiles(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  napi_value are_closed = nullptr;
  napi_get_boolean(env, engine->CloseWalFiles(), &are_closed);
  return are_closed;
}

struct DescribeWork {
  std::shared_ptr<FileSystem> fs;
  std::string path;
  std::string text;

  Status Run(JobProgress*) {
    return DescribeSegment(fs.get(), path,
                           [this](const std::string& line) { text.append(line).push_back('\n'); });
  }
  napi_value Result(Environment* environment) { return MakeText(environment->env(), text); }
};

napi_value Describe(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  ExecutorHandle* executor = arguments.Handle<ExecutorHandle>(0, "executor");
  DiskHandle* disk = arguments.Handle<DiskHandle>(1, "fs");
  DescribeWork work;
  work.path = arguments.Text(2, "path");
  if (arguments.failed()) return nullptr;
  work.fs = disk->fs;
  return StartJob(&arguments.environment(), executor->executor, Lane::kDisk, std::move(work));
}

constexpr Export kSegmentExports[] = {
    {"createSegment", PrepareSegment<&WalSegment::Create>},
    {"recycleSegment", PrepareSegment<&WalSegment::Recycle>},
    {"activateSegment", ActivateSegment},
    {"resumeWal", ResumeWal},
    {"segmentBytes", SegmentBytes},
    {"dropSegments", DropSegments},
    {"walSizes", WalSizes},
    {"trimWal", TrimWal},
    {"closeWalFiles", CloseWalFiles},
    {"describeSegment", Describe},
};

}  // namespace

Exports SegmentExports() { return kSegmentExports; }

}  // namespace varve::binding
