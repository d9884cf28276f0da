// The C++ types behind the handles that JavaScript holds.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "binding/handles.h"
#include "core/encryption/encrypted_file_system.h"
#include "core/engine.h"
#include "core/file/file.h"
#include "core/load/sorter.h"
#include "core/memtable/memtable.h"
#include "core/read/scan.h"
#include "core/table/reader.h"
#include "core/util/executor.h"
#include "core/wal/tail.h"
#include "core/wal/wal.h"
#include "testing/memory_disk.h"
#include "testing/stepped_executor.h"

namespace varve {
class DescriptorPool;
}

namespace varve::binding {

struct DiskHandle {
  std::shared_ptr<FileSystem> fs;
  MemoryFileSystem* memory = nullptr;        // the same object, if it is a memory file system
  EncryptedFileSystem* encrypted = nullptr;  // the same object, if it is encrypted
  std::shared_ptr<DescriptorPool> pool;      // keeps the limit of a memory file system
};

struct ExecutorHandle {
  std::shared_ptr<Executor> executor;
  SteppedExecutor* stepped = nullptr;  // the same object, if it is a stepped executor
};

struct TableHandle {
  std::shared_ptr<TableReader> reader;
  std::shared_ptr<Engine> engine;
  std::weak_ptr<const void> offset_task;  // lives while a task loads a part for tableOffset
};

// The scan of a user's iterator. `busy` is true while a job uses the scan.
struct ScanHandle {
  ScanHandle(std::shared_ptr<Engine> owner, std::string space_prefix, ScanOptions options)
      : engine(std::move(owner)),
        prefix(std::move(space_prefix)),
        scan(engine->view(), std::move(options)) {
    engine->scans().fetch_add(1, std::memory_order_relaxed);
  }
  ~ScanHandle() { engine->scans().fetch_sub(1, std::memory_order_relaxed); }

  const std::shared_ptr<Engine> engine;
  const std::string prefix;
  Scan scan;
  bool busy = false;
};

// An append-only file, such as the manifest. Lane `disk` runs one task at a time, so appends keep
// their order.
struct AppendFile {
  std::unique_ptr<File> file;
  uint64_t end = 0;
  Status failed;  // the first failure; all later appends return it
};

#define VARVE_HANDLE(Type, Kind, Name)                           \
  template <>                                                    \
  struct HandleTraits<Type> {                                    \
    static constexpr HandleKind kKind = HandleKind::Kind;        \
    static constexpr const char* kRule = "must be a live " Name; \
  }
VARVE_HANDLE(DiskHandle, kFileSystem, "FileSystem handle");
VARVE_HANDLE(ExecutorHandle, kExecutor, "Executor handle");
VARVE_HANDLE(BlockCache, kCache, "Cache handle");
VARVE_HANDLE(Engine, kEngine, "Engine handle");
VARVE_HANDLE(Memtable, kMemtable, "Memtable handle");
VARVE_HANDLE(Sorter, kSorter, "Sorter handle");
VARVE_HANDLE(TableHandle, kTable, "Table handle");
VARVE_HANDLE(WalSegment, kSegment, "Segment handle");
VARVE_HANDLE(ScanHandle, kScan, "Scan handle");
VARVE_HANDLE(AppendFile, kAppendFile, "AppendFile handle");
VARVE_HANDLE(FileLock, kLock, "Lock handle");
VARVE_HANDLE(File, kPositionFile, "PositionFile handle");
VARVE_HANDLE(SegmentTail, kTail, "Tail handle");
#undef VARVE_HANDLE

}  // namespace varve::binding
