// The calls with which a process follows the files of another one. They block, because a
// synchronous read has to see the latest writes.
#include <cstring>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "core/util/coding.h"
#include "core/util/crc32c.h"

namespace varve::binding {

namespace {

constexpr size_t kPositionFacts = 3;
constexpr size_t kPositionBytes = kPositionFacts * sizeof(double);

napi_value ListNow(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const std::string path = arguments.Text(1, "path");
  if (arguments.failed()) return nullptr;
  std::vector<std::string> names;
  const Status status = disk->fs->List(path, &names);
  return status.ok() ? MakeTextArray(env, names) : Throw(env, status);
}

napi_value ReadFileNow(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const std::string path = arguments.Text(1, "path");
  const uint64_t bytes_max = arguments.Integer(2, "bytesMax");
  if (arguments.failed()) return nullptr;
  std::string bytes;
  const Status status = ReadWholeFile(disk->fs.get(), path, bytes_max, &bytes);
  return status.ok() ? MakeBuffer(env, bytes) : Throw(env, status);
}

napi_value OpenPositionFile(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const std::string path = arguments.Text(1, "path");
  const bool writes = arguments.Boolean(2, "writes");
  if (arguments.failed()) return nullptr;
  std::unique_ptr<File> file;
  Status status = disk->fs->Open(path, writes ? OpenMode::kReadWrite : OpenMode::kRead, &file);
  if (writes && status.IsNotFound()) {
    status = disk->fs->Open(path, OpenMode::kCreateExclusive, &file);
  }
  if (!status.ok()) return Throw(env, status);
  return GiveHandle(&arguments.environment(), std::shared_ptr<File>(std::move(file)));
}

napi_value WritePositionFile(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  File* file = arguments.Handle<File>(0, "file");
  const double* facts = arguments.Facts(1, kPositionFacts);
  if (arguments.failed()) return nullptr;
  char bytes[kPositionBytes + 4];
  std::memcpy(bytes, facts, kPositionBytes);
  EncodeFixed32(bytes + kPositionBytes, crc32c::Value(bytes, kPositionBytes));
  const Status status = file->WriteAt(0, Slice(bytes, sizeof bytes));
  return status.ok() ? nullptr : Throw(env, status);
}

napi_value ReadPositionFile(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const File* file = arguments.Handle<File>(0, "file");
  double* facts = arguments.Facts(1, kPositionFacts);
  if (arguments.failed()) return nullptr;
  char bytes[kPositionBytes + 4];
  size_t read = 0;
  const Status status = file->ReadAt(0, sizeof bytes, bytes, &read);
  if (!status.ok()) return Throw(env, status);
  const bool is_valid = read == sizeof bytes && DecodeFixed32(bytes + kPositionBytes) ==
                                                    crc32c::Value(bytes, kPositionBytes);
  if (is_valid) std::memcpy(facts, bytes, kPositionBytes);
  return MakeInteger(env, is_valid ? 1 : 0);
}

napi_value OpenTail(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  ReplaySegment listed;
  listed.path = arguments.Text(1, "path");
  listed.number = arguments.Integer(2, "number");
  const uint64_t index = arguments.Integer(3, "index");
  if (arguments.failed()) return nullptr;
  std::unique_ptr<SegmentTail> tail;
  const Status status = SegmentTail::Open(disk->fs.get(), listed, index, &tail);
  if (!status.ok()) return Throw(env, status);
  if (!tail) return nullptr;
  return GiveHandle(&arguments.environment(), std::shared_ptr<SegmentTail>(std::move(tail)));
}

napi_value ApplyTail(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  SegmentTail* tail = arguments.Handle<SegmentTail>(1, "tail");
  const uint64_t index = arguments.Integer(2, "index");
  const uint64_t bytes_max = arguments.Integer(3, "bytesMax");
  double* facts = arguments.Facts(4, 2);
  if (arguments.failed()) return nullptr;
  if (!engine->view()) return ThrowInvalid(env, "engine", "must have a view");
  SegmentTail::Progress progress;
  const Status status = tail->Apply(index, bytes_max, engine->view()->memtable(), &progress);
  if (progress.last.index != 0) {
    engine->Follow(nullptr, progress.last.sequence);
    facts[0] = static_cast<double>(progress.last.index);
    facts[1] = static_cast<double>(progress.last.time_ms);
  }
  if (!status.ok()) return Throw(env, status);
  return MakeInteger(env, (progress.writes_system_space ? 1 : 0) | (progress.has_ended ? 2 : 0) |
                              (progress.is_before_long ? 4 : 0));
}

struct LongRecordWork {
  std::shared_ptr<Engine> engine;
  std::shared_ptr<SegmentTail> tail;

  Status Run(JobProgress*) {
    tail->ApplyLong();
    return Status::Ok();
  }
  napi_value Result(Environment* environment) { return Undefined(environment); }
};

napi_value ApplyLongRecordJob(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto engine = arguments.Share<Engine>(0, "engine");
  const auto tail = arguments.Share<SegmentTail>(1, "tail");
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), engine->executor(), Lane::kWrite,
                  LongRecordWork{engine, tail});
}

constexpr Export kMirrorExports[] = {
    {"listNow", ListNow},
    {"readFileNow", ReadFileNow},
    {"openPositionFile", OpenPositionFile},
    {"writePositionFile", WritePositionFile},
    {"readPositionFile", ReadPositionFile},
    {"openTail", OpenTail},
    {"applyTail", ApplyTail},
    {"applyLongRecordJob", ApplyLongRecordJob},
};

}  // namespace

Exports MirrorExports() { return kMirrorExports; }

}  // namespace varve::binding
