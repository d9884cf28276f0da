// File systems, and the jobs on lane `disk` that work on whole files, directories and locks.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "core/file/sync_method.h"

namespace varve::binding {

namespace {

napi_value PosixFiles(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  auto handle = std::make_shared<DiskHandle>();
  handle->fs = std::shared_ptr<FileSystem>(SystemFileSystem(), [](FileSystem*) {});
  return GiveHandle(&arguments.environment(), std::move(handle));
}

napi_value MemoryFiles(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  auto memory = std::make_shared<MemoryFileSystem>();
  auto handle = std::make_shared<DiskHandle>();
  handle->memory = memory.get();
  handle->fs = std::move(memory);
  return GiveHandle(&arguments.environment(), std::move(handle));
}

// Base of the jobs that work on one path.
struct DiskWork {
  std::shared_ptr<FileSystem> fs;
  std::string path;
  napi_value Result(Environment* environment) { return Undefined(environment); }
};

// Starts a job with the arguments (executor, fs, path, …). `more` reads the arguments after `path`.
template <class Work, size_t kCount, class More>
napi_value StartDiskJob(napi_env env, napi_callback_info info, More more, Lane lane = Lane::kDisk) {
  Arguments<kCount> arguments(env, info);
  const auto executor = arguments.template Share<ExecutorHandle>(0, "executor");
  const auto disk = arguments.template Share<DiskHandle>(1, "fs");
  Work work;
  work.path = arguments.Text(2, "path");
  more(&arguments, &work);
  if (arguments.failed()) return nullptr;
  work.fs = disk->fs;
  return StartJob(&arguments.environment(), executor->executor, lane, std::move(work));
}

struct ReadFileWork : DiskWork {
  uint64_t bytes_max = 0;
  std::string contents;
  Status Run(JobProgress*) { return ReadWholeFile(fs.get(), path, bytes_max, &contents); }
  napi_value Result(Environment* environment) { return MakeBuffer(environment->env(), contents); }
};
napi_value ReadFile(napi_env env, napi_callback_info info) {
  return StartDiskJob<ReadFileWork, 4>(env, info, [](auto* arguments, ReadFileWork* work) {
    work->bytes_max = arguments->Integer(3, "bytesMax");
  });
}

struct ReadRangeWork : ReadFileWork {
  uint64_t offset = 0;
  bool is_probe = false;
  Status Run(JobProgress*) {
    std::unique_ptr<File> file;
    VARVE_TRY(fs->Open(path, OpenMode::kRead, &file));
    if (is_probe) file->DropCached(offset, bytes_max);
    contents.resize(bytes_max);
    size_t read = 0;
    VARVE_TRY(file->ReadAt(offset, contents.size(), contents.data(), &read));
    contents.resize(read);
    return Status::Ok();
  }
};
template <bool kIsProbe>
napi_value ReadRange(napi_env env, napi_callback_info info) {
  const auto more = [](auto* arguments, ReadRangeWork* work) {
    work->offset = arguments->Integer(3, "offset");
    work->bytes_max = arguments->Integer(4, "bytesMax", 1 << 30);
    work->is_probe = kIsProbe;
  };
  // A disk may try a bad sector for seconds, in which the manifest must not wait.
  return StartDiskJob<ReadRangeWork, 5>(env, info, more, kIsProbe ? Lane::kRead : Lane::kDisk);
}

struct WriteFileWork : DiskWork {
  std::string contents;
  Status Run(JobProgress*) { return WriteWholeFile(fs.get(), path, contents); }
};
napi_value WriteFile(napi_env env, napi_callback_info info) {
  return StartDiskJob<WriteFileWork, 4>(env, info, [](auto* arguments, WriteFileWork* work) {
    work->contents = arguments->Bytes(3, "bytes");
  });
}

// Jobs that call one method of FileSystem with one path.
template <Status (FileSystem::*kCall)(const std::string&)>
struct PathWork : DiskWork {
  Status Run(JobProgress*) { return (fs.get()->*kCall)(path); }
};
template <Status (FileSystem::*kCall)(const std::string&)>
napi_value OnePath(napi_env env, napi_callback_info info) {
  return StartDiskJob<PathWork<kCall>, 3>(env, info, [](auto*, auto*) {});
}

struct RenameWork : DiskWork {
  std::string to;
  Status Run(JobProgress*) { return fs->Rename(path, to); }
};
napi_value Rename(napi_env env, napi_callback_info info) {
  return StartDiskJob<RenameWork, 4>(
      env, info, [](auto* arguments, auto* work) { work->to = arguments->Text(3, "to"); });
}

struct LinkWork : DiskWork {
  std::shared_ptr<FileSystem> target;
  std::string to;
  Status Run(JobProgress*) { return fs->LinkTo(path, target->stored(), to); }
};
napi_value Link(napi_env env, napi_callback_info info) {
  return StartDiskJob<LinkWork, 5>(env, info, [](auto* arguments, LinkWork* work) {
    const auto target = arguments->template Share<DiskHandle>(3, "target");
    work->to = arguments->Text(4, "to");
    if (!arguments->failed()) work->target = target->fs;
  });
}

napi_value MakeAbsolute(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto disk = arguments.Share<DiskHandle>(0, "fs");
  const std::string path = arguments.Text(1, "path");
  if (arguments.failed()) return nullptr;
  std::string absolute;
  const Status status = disk->fs->MakeAbsolute(path, &absolute);
  return status.ok() ? MakeText(env, absolute) : Throw(env, status);
}

struct HoldWork : DiskWork {
  bool is_memory = false;
  std::shared_ptr<FileSystem> held;
  Status Run(JobProgress*) { return fs->Hold(path, &held); }
  napi_value Result(Environment* environment) {
    auto handle = std::make_shared<DiskHandle>();
    if (is_memory) handle->memory = static_cast<MemoryFileSystem*>(held.get());
    handle->fs = std::move(held);
    return GiveHandle(environment, std::move(handle));
  }
};
napi_value HoldDirectory(napi_env env, napi_callback_info info) {
  return StartDiskJob<HoldWork, 3>(env, info, [](auto* arguments, HoldWork* work) {
    const auto disk = arguments->template Share<DiskHandle>(1, "fs");
    work->is_memory = !arguments->failed() && disk->memory != nullptr;
  });
}

struct ListWork : DiskWork {
  std::vector<std::string> names;
  Status Run(JobProgress*) { return fs->List(path, &names); }
  napi_value Result(Environment* environment) { return MakeTextArray(environment->env(), names); }
};
napi_value List(napi_env env, napi_callback_info info) {
  return StartDiskJob<ListWork, 3>(env, info, [](auto*, auto*) {});
}

struct StatWork : DiskWork {
  FileStat found;
  Status Run(JobProgress*) { return fs->Stat(path, &found); }
  napi_value Result(Environment* environment) {
    ObjectBuilder stat(environment->env());
    stat.Number("size", found.size);
    stat.Number("allocatedBytes", found.allocated_bytes);
    stat.Number("links", found.links);
    stat.Number("modifiedMs", static_cast<double>(found.modified_ms));
    stat.Number("device", found.device);
    stat.Number("inode", found.inode);
    stat.Boolean("isDirectory", found.is_directory);
    return stat.value();
  }
};
napi_value Stat(napi_env env, napi_callback_info info) {
  return StartDiskJob<StatWork, 3>(env, info, [](auto*, auto*) {});
}

struct SpaceWork : DiskWork {
  DiskSpace found;
  Status Run(JobProgress*) { return fs->Space(path, &found); }
  napi_value Result(Environment* environment) {
    ObjectBuilder space(environment->env());
    space.Number("freeBytes", found.free_bytes);
    space.Number("totalBytes", found.total_bytes);
    return space.value();
  }
};
napi_value SpaceJob(napi_env env, napi_callback_info info) {
  return StartDiskJob<SpaceWork, 3>(env, info, [](auto*, auto*) {});
}
napi_value SpaceNow(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  SpaceWork work;
  work.path = arguments.Text(1, "path");
  if (arguments.failed()) return nullptr;
  work.fs = disk->fs;
  const Status status = work.Run(nullptr);
  return status.ok() ? work.Result(&arguments.environment()) : Throw(env, status);
}

struct SyncMethodWork : DiskWork {
  SyncMethod method;
  Status Run(JobProgress*) { return FindSyncMethod(path, &method); }
  napi_value Result(Environment* environment) {
    ObjectBuilder found(environment->env());
    found.Boolean("isDirect", method.is_direct);
    found.Text("reason", method.reason);
    return found.value();
  }
};
napi_value SyncMethodOf(napi_env env, napi_callback_info info) {
  return StartDiskJob<SyncMethodWork, 3>(env, info, [](auto*, auto*) {});
}

struct LockWork : DiskWork {
  bool exclusive = false;
  std::string owner;
  std::unique_ptr<FileLock> lock;
  Status Run(JobProgress*) { return fs->Lock(path, exclusive, owner, &lock); }
  napi_value Result(Environment* environment) {
    return GiveHandle(environment, std::shared_ptr<FileLock>(std::move(lock)));
  }
};
napi_value Lock(napi_env env, napi_callback_info info) {
  return StartDiskJob<LockWork, 5>(env, info, [](auto* arguments, LockWork* work) {
    work->exclusive = arguments->Boolean(3, "exclusive");
    work->owner = arguments->Text(4, "owner");
  });
}

struct RenewLockWork {
  std::shared_ptr<FileLock> lock;
  Status Run(JobProgress*) { return lock->Renew(); }
  napi_value Result(Environment* environment) { return Undefined(environment); }
};
napi_value RenewLock(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto executor = arguments.Share<ExecutorHandle>(0, "executor");
  RenewLockWork work;
  work.lock = arguments.Share<FileLock>(1, "lock");
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), executor->executor, Lane::kDisk, std::move(work));
}

constexpr Export kDiskExports[] = {
    {"posixFileSystem", PosixFiles},
    {"memoryFileSystem", MemoryFiles},
    {"readFile", ReadFile},
    {"readRange", ReadRange<false>},
    {"probeRange", ReadRange<true>},
    {"writeFile", WriteFile},
    {"rename", Rename},
    {"link", Link},
    {"unlink", OnePath<&FileSystem::Unlink>},
    {"makeDirectory", OnePath<&FileSystem::MakeDirectory>},
    {"removeDirectory", OnePath<&FileSystem::RemoveDirectory>},
    {"syncDirectory", OnePath<&FileSystem::SyncDirectory>},
    {"list", List},
    {"stat", Stat},
    {"diskSpace", SpaceJob},
    {"diskSpaceNow", SpaceNow},
    {"syncMethod", SyncMethodOf},
    {"lock", Lock},
    {"renewLock", RenewLock},
    {"makeAbsolute", MakeAbsolute},
    {"holdDirectory", HoldDirectory},
};

}  // namespace

Exports DiskExports() { return kDiskExports; }

}  // namespace varve::binding
