// The free space of a file system, and the free descriptors of the process.
#include <dirent.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "core/file/posix.h"
#include "core/file/reopenable.h"

namespace varve::posix {

namespace {

// More than any disk has, and still an exact number in JavaScript.
constexpr uint64_t kBytesMax = (uint64_t{1} << 53) - 1;

}  // namespace

Status FreeBytes(const Place& place, const std::string& path, uint64_t* bytes) {
  const int descriptor = place.is_held()
                             ? place.at()
                             : OpenDescriptor(place.at(), place.name.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor == -1) return Status::FromErrno(errno, "cannot open", path);
  struct statvfs system;
  const int result = Uninterrupted([&] { return fstatvfs(descriptor, &system); });
  const int error = errno;
  if (!place.is_held()) close(descriptor);
  if (result == -1) return Status::FromErrno(error, "cannot stat the file system", path);
  const uint64_t unit = system.f_frsize != 0 ? system.f_frsize : system.f_bsize;
  // A full disk has blocks, none of them free. A file system that reports no blocks at all has no
  // limit or does not report it: a tmpfs with size=0, some FUSE and network file systems.
  if (system.f_blocks == 0 || unit == 0) {
    return Status::Unsupported("the file system does not tell how much space it has").InFile(path);
  }
  const uint64_t blocks = system.f_bavail;
  *bytes = blocks > kBytesMax / unit ? kBytesMax : blocks * unit;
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
