// Jobs that pack records of the log for an archive, apply packed records, and hash uploads.
#include <vector>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/jobs.h"
#include "binding/log_state.h"
#include "core/archive/md5.h"
#include "core/archive/packed_records.h"

namespace varve::binding {

namespace {

napi_value MakeLogPosition(napi_env env, const LogPosition& position) {
  ObjectBuilder object(env);
  object.Number("index", position.index);
  object.Number("term", position.term);
  object.Number("sequence", position.sequence);
  object.Number("timeMs", position.time_ms);
  return object.value();
}

struct PackWork {
  std::shared_ptr<Engine> engine;
  std::shared_ptr<Wal> wal;
  PackRequest request;
  PackedRecords packed;

  Status Run(JobProgress*) { return PackRecords(*wal, request, &packed); }
  napi_value Result(Environment* environment) {
    const napi_env env = environment->env();
    ObjectBuilder object(env);
    object.Set("bytes", MakeBuffer(env, std::move(packed.bytes), packed.size));
    object.Number("bodyCrc", uint64_t{packed.body_crc});
    object.Number("contentsCrc", uint64_t{packed.contents_crc});
    object.Number("contentsBytes", packed.contents_bytes);
    object.Number("firstTimeMs", packed.first_time_ms);
    object.Set("last", MakeLogPosition(env, packed.last));
    return object.value();
  }
};

napi_value PackRecordsJob(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  PackWork work;
  work.engine = arguments.Share<Engine>(0, "engine");
  work.request.first_index = arguments.Integer(1, "firstIndex");
  work.request.last_index = arguments.Integer(2, "lastIndex");
  work.request.bytes_max = arguments.Integer(3, "bytesMax", 64 << 20);
  work.request.room_bytes = arguments.Integer(4, "roomBytes", 1 << 20);
  if (arguments.failed() || !RequireWal(env, work.engine.get())) return nullptr;
  work.wal = work.engine->wal();
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(&arguments.environment(), executor, Lane::kRead, std::move(work));
}

struct UnpackWork {
  std::shared_ptr<void> body_reference;
  std::shared_ptr<Memtable> memtable;
  UnpackRequest request;
  UnpackedRecords unpacked;
  bool wants_contents = false;
  std::unique_ptr<char[]> contents;
  size_t contents_bytes = 0;

  Status Run(JobProgress*) {
    std::string collected;
    UnpackRequest collecting = request;
    if (wants_contents) collecting.contents = &collected;
    VARVE_TRY(UnpackRecords(collecting, &unpacked));
    // A Buffer takes this memory over, so the event loop copies nothing.
    contents = std::make_unique_for_overwrite<char[]>(collected.size());
    contents_bytes = collected.copy(contents.get(), collected.size());
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    ObjectBuilder object(environment->env());
    object.Set("last", MakeLogPosition(environment->env(), unpacked.last));
    object.Boolean("isAtLimit", unpacked.is_at_limit);
    if (contents_bytes > 0) {
      object.Set("contents", MakeBuffer(environment->env(), std::move(contents), contents_bytes));
    }
    return object.value();
  }
};

napi_value UnpackRecordsJob(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const auto executor = arguments.Share<ExecutorHandle>(0, "executor");
  if (arguments.failed()) return nullptr;
  UnpackWork work;
  ObjectReader request(&arguments.environment(), arguments[2], "request");
  work.request.after = ReadPosition(&request);
  work.request.body_crc = static_cast<uint32_t>(request.Integer("bodyCrc", UINT32_MAX));
  work.request.sequence_max = request.Integer("sequenceMax");
  work.request.time_ms_max = request.Integer("timeMsMax");
  if (request.Has("memtable")) work.memtable = request.Share<Memtable>("memtable");
  work.wants_contents = request.Has("wantsContents") && request.Boolean("wantsContents");
  if (request.failed()) return nullptr;
  work.request.memtable = work.memtable.get();
  // The body is borrowed last, because a getter of the request could detach it.
  work.request.body = arguments.Bytes(1, "body");
  if (arguments.failed()) return nullptr;
  work.body_reference = HoldForJob(env, arguments[1]);
  if (!work.body_reference) return nullptr;
  return StartJob(&arguments.environment(), executor->executor, Lane::kWrite, std::move(work));
}

struct Md5Work {
  std::vector<std::shared_ptr<void>> references;
  std::vector<Slice> pieces;
  std::string digest;

  Status Run(JobProgress*) {
    digest = Md5(pieces);
    return Status::Ok();
  }
  napi_value Result(Environment* environment) { return MakeBuffer(environment->env(), digest); }
};

napi_value Md5Job(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto executor = arguments.Share<ExecutorHandle>(0, "executor");
  std::vector<napi_value> values;
  if (arguments.failed() || !ToElements(env, arguments[1], "pieces", &values)) return nullptr;
  Md5Work work;
  for (const napi_value value : values) {
    char* data = nullptr;
    size_t size = 0;
    if (!ToBytes(env, value, "pieces", &data, &size)) return nullptr;
    if (!work.references.emplace_back(HoldForJob(env, value))) return nullptr;
    work.pieces.emplace_back(data, size);
  }
  return StartJob(&arguments.environment(), executor->executor, Lane::kRead, std::move(work));
}

constexpr Export kArchiveExports[] = {
    {"md5", Md5Job}, {"packRecords", PackRecordsJob}, {"unpackRecords", UnpackRecordsJob}};

}  // namespace

Exports ArchiveExports() { return kArchiveExports; }

}  // namespace varve::binding
