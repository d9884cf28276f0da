// MemoryFileSystem: a simulated disk in memory that can lose power and fail on demand, for tests
// and simulation. The same calls with the same seed give the same bytes.
//
// Thread safety: any thread; one mutex protects everything.
#pragma once

#include <functional>
#include <map>
#include <mutex>

#include "core/file/file.h"
#include "testing/memory_page_cache.h"

namespace varve {

struct FaultPlan {
  // Number of the failing call, counted from 1 since the plan was set; 0: none.
  uint64_t at_call = 0;
  bool forever = false;      // all counted calls after it fail too
  int os_error = 5;          // EIO, ENOSPC, …
  bool short_write = false;  // a failing write still writes half of its bytes
  // A bit mask of the operations that are counted: 1 open/create, 2 read, 4 write, 8 sync, 16
  // allocate/truncate, 32 rename/link/unlink/mkdir, 64 directory sync, 128 stat/list/lock.
  uint32_t operations = ~0u;
  // A bad sector: each read that includes this byte of this file fails.
  std::string bad_file = {};
  uint64_t bad_offset = 0;
};

// Each file has two images: the current one, which reads see, and the synced one, which survives a
// crash. Directories also have two: a create, rename, link or unlink is durable only after
// SyncDirectory of its parent. A crash keeps or loses a rename as a whole, and other changes of
// names independently. The size that Allocate sets is durable after Sync or SyncData. After a
// failed sync of a file, its data counts as clean: later syncs skip the data until it is written
// again.
//
// The fault plan makes the n-th counted call fail, once or from then on. Hints (StartWriteback,
// StartRead), Dump, Overwrite, Digest and calls on handles that Crash or Kill has closed are
// not counted.
//
// Paths are absolute: "/a//b/", "/a/./b" and "a/b" are the same, and ".." has no special meaning.
// The root directory always exists. As on a real disk, a file's directory must exist.
class MemoryFileSystem final : public FileSystem {
 public:
  struct Impl;  // in memory_disk_impl.h; open files and locks share it

  MemoryFileSystem();
  MemoryFileSystem(std::shared_ptr<Impl> impl, uint64_t generation);  // a held directory
  ~MemoryFileSystem() override;

  // All paths are absolute and directories keep their names, so a held directory is simply another
  // handle of the disk. Crash and Kill close it, so that the code of a dead process, which continues
  // running in a test, cannot change the disk.
  Status MakeAbsolute(const std::string& path, std::string* absolute) override;
  Status Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) override;
  Status Open(const std::string& path, OpenMode mode, std::unique_ptr<File>* file) override;
  Status Stat(const std::string& path, FileStat* stat) override;
  Status List(const std::string& directory, std::vector<std::string>* names) override;
  Status MakeDirectory(const std::string& path) override;
  Status Rename(const std::string& from, const std::string& to) override;
  Status LinkTo(const std::string& from, FileSystem* of, const std::string& to) override;
  Status Unlink(const std::string& path) override;
  Status RemoveDirectory(const std::string& path) override;
  Status SyncDirectory(const std::string& path) override;
  Status Lock(const std::string& path, bool exclusive, Slice owner,
              std::unique_ptr<FileLock>* lock) override;
  Status Space(const std::string& path, DiskSpace* space) override;
  const void* backend() const override { return impl_.get(); }

  // Simulates a power loss: open files fail with kIoError, and locks are gone. Each file keeps its
  // synced image and, as `seed` decides, none, some or all of the 512-byte sectors written since
  // the sync. A sector is old or new, never mixed; parts that were never written read as zeros. The
  // seed also decides which unsynced directory entries are kept. With seed 0 everything unsynced is
  // lost.
  void Crash(uint64_t seed);
  // Simulates the death of the process: handles are closed and locks released, but no byte is lost.
  void Kill();

  void SetFaults(const FaultPlan& plan);
  uint64_t calls() const;            // counted since SetFaults, or since creation
  void SetCapacity(uint64_t bytes);  // kNoSpace beyond it; 0: no limit
  void SetCold(bool cold);           // true: ReadAtNoWait of every file returns kWouldBlock
  // Empties the page cache of the files that exist. Until the first call it has everything.
  void DropPageCache(ReadStarts starts);
  uint64_t waits() const;  // the number of successive waits for the disk so far
  DiskReads reads() const;

  // For damage tests: Dump reads the current image, Overwrite changes both images.
  Status Dump(const std::string& path, std::string* contents) const;
  Status Overwrite(const std::string& path, Slice contents);
  // A hash of all names and contents: equal digests mean equal disks.
  uint64_t Digest() const;

 private:
  // REQUIRES, for both: the mutex is held.
  Status CheckOpen(const std::string& path) const;
  Status Begin(uint32_t operation, const char* what, const std::string& path) const;

  const std::shared_ptr<Impl> impl_;
  const uint64_t generation_ = 0;  // 0: the disk itself, which is never closed
};

}  // namespace varve
