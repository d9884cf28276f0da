// The free space of a file system, and the free descriptors of the process.
#include <dirent.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/mount.h>
#endif

#include <algorithm>
#include <cerrno>

#include "core/file/posix.h"
#include "core/file/reopenable.h"

namespace varve::posix {

namespace {

struct Blocks {
  uint64_t bytes = 0;  // of each one
  uint64_t available = 0;
  uint64_t all = 0;
};

// Returns -1 and sets errno after a failure.
int CountBlocks(int descriptor, Blocks* blocks) {
#ifdef __APPLE__
  // The counts of statvfs have only 32 bits here.
  struct statfs system;
  if (fstatfs(descriptor, &system) == -1) return -1;
  *blocks = {system.f_bsize, system.f_bavail, system.f_blocks};
#else
  // f_bsize is the preferred size of a transfer: 256 blocks in a shared folder of Docker Desktop.
  struct statvfs system;
  if (fstatvfs(descriptor, &system) == -1) return -1;
  *blocks = {system.f_frsize != 0 ? system.f_frsize : system.f_bsize, system.f_bavail,
             system.f_blocks};
#endif
  return 0;
}

}  // namespace

Status Space(const Place& place, const std::string& path, DiskSpace* space) {
  const int descriptor = place.is_held()
                             ? place.at()
                             : OpenDescriptor(place.at(), place.name.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor == -1) return Status::FromErrno(errno, "cannot open", path);
  Blocks blocks;
  const int result = Uninterrupted([&] { return CountBlocks(descriptor, &blocks); });
  const int error = errno;
  if (!place.is_held()) close(descriptor);
  if (result == -1) return Status::FromErrno(error, "cannot stat the file system", path);
  // A full disk has blocks, none of them free. A file system that reports no blocks at all has no
  // limit or does not report it: a tmpfs with size=0, some FUSE and network file systems.
  if (blocks.all == 0 || blocks.bytes == 0) {
    return Status::Unsupported("the file system does not tell how much space it has").InFile(path);
  }
  const auto bytes_of = [&](uint64_t count) {
    return std::min(count, DiskSpace::kBytesMax / blocks.bytes) * blocks.bytes;
  };
  *space = {bytes_of(blocks.available), bytes_of(blocks.all)};
  return Status::Ok();
}

}  // namespace varve::posix

namespace varve {

size_t FreeDescriptors() {
  constexpr rlim_t kUsual = 1024, kMost = 1 << 20;
  rlimit limits;
  const rlim_t limit =
      getrlimit(RLIMIT_NOFILE, &limits) == 0 ? std::min(limits.rlim_cur, kMost) : kUsual;
  DIR* stream = opendir("/proc/self/fd");
  if (stream == nullptr) stream = opendir("/dev/fd");
  if (stream == nullptr) return static_cast<size_t>(limit);
  rlim_t used = 0;
  while (const dirent* const entry = readdir(stream)) used += entry->d_name[0] != '.';
  closedir(stream);
  // The listing has counted its own descriptor.
  return static_cast<size_t>(limit + 1 - std::min(used, limit + 1));
}

}  // namespace varve
