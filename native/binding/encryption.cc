// Encrypted file systems, sealed messages, and the blocking calls of temporary files.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "binding/random.h"
#include "core/encryption/paged_file.h"

namespace varve::binding {

namespace {

// Returns null after an error.
template <size_t kCount>
std::shared_ptr<const Cipher> CipherOf(napi_env env, Arguments<kCount>* arguments, size_t index) {
  const Slice key = arguments->Bytes(index, "key");
  if (arguments->failed()) return nullptr;
  if (key.size() == aegis::kKeyBytes) return std::make_shared<Cipher>(key.data(), SystemSalts());
  ThrowInvalid(env, "key", "must have 32 bytes");
  return nullptr;
}

napi_value EncryptedFiles(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  if (arguments.failed()) return nullptr;
  if (disk->encrypted) return ThrowInvalid(env, "fs", "must not be encrypted");
  auto encrypted = std::make_shared<EncryptedFileSystem>(disk->fs);
  auto handle = std::make_shared<DiskHandle>();
  handle->encrypted = encrypted.get();
  handle->fs = std::move(encrypted);
  return GiveHandle(&arguments.environment(), std::move(handle));
}

napi_value SetFileKey(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const Slice line = arguments.Bytes(2, "keyLine");
  auto cipher = CipherOf(env, &arguments, 1);
  if (!cipher) return nullptr;
  if (!disk->encrypted) return ThrowInvalid(env, "fs", "must be encrypted");
  disk->encrypted->SetKey({std::move(cipher), std::string(line)});
  return nullptr;
}

napi_value PagedBytes(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const uint64_t size = arguments.Integer(0, "plainBytes");
  return arguments.failed() ? nullptr : MakeNumber(env, StoredSizeOfPages(size));
}

template <bool kSeals>
struct MessageWork {
  std::shared_ptr<const Cipher> cipher;
  std::string associated;
  Slice input;
  std::shared_ptr<void> input_reference;
  std::unique_ptr<char[]> output;  // null if the input is not authentic
  size_t size = 0;

  // Reads the arguments (key, associated, input), which begin at `first`.
  template <size_t kCount>
  bool Read(napi_env env, Arguments<kCount>* arguments, size_t first) {
    associated = arguments->Bytes(first + 1, "associated");
    input = arguments->Bytes(first + 2, kSeals ? "plain" : "sealed");
    cipher = CipherOf(env, arguments, first);
    return cipher != nullptr;
  }
  Status Run(JobProgress*) {
    if (!kSeals && input.size() < kSealBytes) return Status::Ok();
    size = kSeals ? input.size() + kSealBytes : input.size() - kSealBytes;
    output = std::make_unique_for_overwrite<char[]>(size);
    if (kSeals) return cipher->Seal({}, associated, input, output.get());
    if (!cipher->Unseal({}, associated, input, output.get())) output.reset();
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    if (!output) return Undefined(environment);
    return MakeBuffer(environment->env(), std::move(output), size);
  }
};

template <bool kSeals>
napi_value MessageNow(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  MessageWork<kSeals> work;
  if (!work.Read(env, &arguments, 0)) return nullptr;
  const Status status = work.Run(nullptr);
  return status.ok() ? work.Result(&arguments.environment()) : Throw(env, status);
}

template <bool kSeals>
napi_value MessageJob(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  const auto executor = arguments.Share<ExecutorHandle>(0, "executor");
  MessageWork<kSeals> work;
  if (!work.Read(env, &arguments, 1)) return nullptr;
  work.input_reference = HoldForJob(env, arguments[3]);
  if (!work.input_reference) return nullptr;
  return StartJob(&arguments.environment(), executor->executor, Lane::kRead, std::move(work));
}

napi_value IsCipherAccelerated(napi_env env, napi_callback_info) {
  napi_value result = nullptr;
  napi_get_boolean(env, aegis::IsAccelerated(), &result);
  return result;
}

napi_value NonceCounts(napi_env env, napi_callback_info) {
  const NonceLedger::Counts counts = AuditNonces();
  ObjectBuilder result(env);
  result.Number("sealed", counts.sealed);
  result.Number("repeated", counts.repeated);
  return result.value();
}

napi_value OpenFileNow(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const std::string path = arguments.Text(1, "path");
  const bool creates = arguments.Boolean(2, "creates");
  if (arguments.failed()) return nullptr;
  std::unique_ptr<File> file;
  const Status status =
      disk->fs->Open(path, creates ? OpenMode::kCreateExclusive : OpenMode::kRead, &file);
  if (!status.ok()) return Throw(env, status);
  return GiveHandle(&arguments.environment(), std::shared_ptr<File>(std::move(file)));
}

napi_value FileSizeNow(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const File* file = arguments.Handle<File>(0, "file");
  if (arguments.failed()) return nullptr;
  uint64_t size = 0;
  const Status status = file->Size(&size);
  return status.ok() ? MakeNumber(env, size) : Throw(env, status);
}

napi_value ReadAtNow(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const File* file = arguments.Handle<File>(0, "file");
  const uint64_t offset = arguments.Integer(1, "offset");
  size_t size = 0, read = 0;
  char* const to = arguments.Bytes(2, "target", &size);
  if (arguments.failed()) return nullptr;
  const Status status = size == 0 ? Status::Ok() : file->ReadAt(offset, size, to, &read);
  return status.ok() ? MakeNumber(env, uint64_t{read}) : Throw(env, status);
}

napi_value WriteAtNow(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  File* file = arguments.Handle<File>(0, "file");
  const uint64_t offset = arguments.Integer(1, "offset");
  const Slice bytes = arguments.Bytes(2, "bytes");
  if (arguments.failed()) return nullptr;
  uint64_t size = 0;
  Status status = file->Size(&size);
  if (status.ok() && offset > size) return ThrowInvalid(env, "offset", "must be within the file");
  if (status.ok()) status = file->WriteAt(offset, bytes);
  return status.ok() ? nullptr : Throw(env, status);
}

constexpr Export kEncryptionExports[] = {
    {"encryptedFileSystem", EncryptedFiles},
    {"setFileKey", SetFileKey},
    {"pagedBytes", PagedBytes},
    {"seal", MessageNow<true>},
    {"unseal", MessageNow<false>},
    {"sealJob", MessageJob<true>},
    {"unsealJob", MessageJob<false>},
    {"isCipherAccelerated", IsCipherAccelerated},
    {"auditNonces", NonceCounts},
    {"openFileNow", OpenFileNow},
    {"fileSizeNow", FileSizeNow},
    {"readAtNow", ReadAtNow},
    {"writeAtNow", WriteAtNow},
};

}  // namespace

Exports EncryptionExports() { return kEncryptionExports; }

}  // namespace varve::binding
