// Internals of the POSIX file system. Code outside of posix*.cc and the direct writes of the
// log uses SystemFileSystem().
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "core/file/file.h"
#include "core/file/guard.h"

namespace varve::posix {

// Repeats a system call while a signal interrupts it.
template <typename Call>
auto Uninterrupted(const Call& call) -> decltype(call()) {
  for (;;) {
    const auto result = call();
    if (result != -1 || errno != EINTR) return result;
  }
}

using FileKey = std::pair<uint64_t, uint64_t>;  // device, inode

inline FileKey KeyOf(const struct stat& stat) {
  return {static_cast<uint64_t>(stat.st_dev), static_cast<uint64_t>(stat.st_ino)};
}

// A directory that is kept open by its descriptor. Names in it are found even after the directory
// was renamed. Thread safety: any thread.
class Directory {
 public:
  Directory(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  ~Directory();
  Directory(const Directory&) = delete;
  Directory& operator=(const Directory&) = delete;

  int descriptor() const { return descriptor_; }
  // The name of `path` relative to this directory: "." for the directory itself, "" for a path
  // outside of it.
  std::string NameOf(const std::string& path) const;
  bool IsRemoved() const;

  ChangeGuard& guard() { return guard_; }
  const ChangeGuard& guard() const { return guard_; }

 private:
  const int descriptor_;
  const std::string path_;
  ChangeGuard guard_;
};

// Where a path leads: a name relative to a held directory, or to the process's working directory
// (nullptr).
struct Place {
  std::shared_ptr<const Directory> directory;
  std::string name;

  int at() const { return directory ? directory->descriptor() : AT_FDCWD; }
  // Whether it is the held directory itself, which needs no further descriptor.
  bool is_held() const { return directory && name == "."; }
};

// Finds the device and inode of the file at `place`. Returns 0 or an errno.
int FindFile(const Place& place, FileKey* key);

// openat. While the process has no descriptor left, it closes files of the pool and tries again.
int OpenDescriptor(int at, const char* name, int flags, mode_t mode = 0);

// Opens a file, and returns its descriptor, or -1 with errno set. The accounts that share a held
// directory must be able to open each other's files. So root gives a new file to the owner of the
// directory, and a group-writable setgid directory gets group-writable files if the umask allows.
int OpenAt(const Place& place, int flags);

Status MakeAbsolute(const std::string& path, std::string* absolute);
Status OpenDirectory(const Place& place, const std::string& path, int* descriptor);
Status HoldDirectory(const Place& place, const std::string& path,
                     std::shared_ptr<Directory>* directory);

// fsync, or the platform's call that really syncs. Returns 0, or -1 with errno set.
int SyncDescriptor(int descriptor);

// Whether this errno means that the system does not support or allow the call, because of an old
// kernel, the file system, a container's system-call filter or a limit. The caller can then use
// another call for the same work. False for errors of the disk, and on systems where the code uses
// no optional calls.
bool IsRefusal(int error);

// Opens another descriptor of an open file, for writes past the page cache. Returns -1 where such
// writes are not known to reach the disk, and for a file with fewer blocks than its size needs,
// because a sync could then find the disk full. `why` receives the reason; it may be null.
int OpenForDirectWrites(int descriptor, std::string* why);
// REQUIRES: write.descriptor is from OpenForDirectWrites. kUnsupported: the caller has to write
// another way.
Status WriteDirect(const DirectWrite& write, const std::string& path);

// In the functions below `path` only appears in messages.
Status OpenFile(const Place& place, const std::string& path, OpenMode mode,
                std::unique_ptr<File>* file);
Status LockFile(const Place& place, const std::string& path, bool exclusive, Slice owner,
                std::shared_ptr<FileLock>* lock);
// The processes that hold a lock on this open file, such as "process 12 on db1"; "" if the
// system does not report them.
std::string LockHolders(int descriptor, const std::string& path);
Status Space(const Place& place, const std::string& path, DiskSpace* space);

}  // namespace varve::posix
