// Writes past the page cache (O_DIRECT) that return when the data is on disk (RWF_DSYNC). Linux
// only.
//
// A successful return proves nothing: FUSE reports success for such a write within the file's size
// and never syncs it. So only file systems that are known to sync these writes get any. On all
// others fdatasync syncs the page cache, which every file system has to do correctly.
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#if defined(__linux__)
#include <sys/syscall.h>
#endif

#include <algorithm>
#include <cerrno>

#include "core/file/posix.h"

#if defined(__linux__)
#include <sys/vfs.h>
#endif

#include "core/util/assertion.h"

namespace varve::posix {

#if defined(__linux__)

namespace {

// The numbers of system calls. posix_file.cc explains why they are defined here.
#if defined(SYS_pwritev2)
constexpr long kPwritev2 = SYS_pwritev2;
#elif defined(__x86_64__)
constexpr long kPwritev2 = 328;
#else
constexpr long kPwritev2 = 287;
#endif
#if defined(SYS_statx)
constexpr long kStatx = SYS_statx;
#elif defined(__x86_64__)
constexpr long kStatx = 332;
#else
constexpr long kStatx = 291;
#endif
constexpr int kDataSync = 0x2;  // RWF_DSYNC
constexpr size_t kPartsAtOnce = 64;

// File system types, as fstatfs reports them. A file system stacked on another one reports its own
// type. Copy-on-write file systems are left out: they write inside of io_submit, which then blocks.
constexpr uint32_t kExt4 = 0xef53;
constexpr uint32_t kXfs = 0x58465342;

// The result of statx as the kernel lays it out, because the C library's headers may lack these
// fields.
struct DirectLimits {
  uint32_t mask = 0;
  uint32_t others[37] = {};
  uint32_t memory_align = 0;
  uint32_t offset_align = 0;
  uint32_t rest[24] = {};
};
static_assert(sizeof(DirectLimits) == 256);

// Whether the kernel reports that it sends direct writes through the page cache, as ext4 does when
// it journals data. io_submit would then block until the data is on disk.
bool GoesThroughPageCache(int descriptor) {
  constexpr uint32_t kDirectAlign = 0x2000;  // STATX_DIOALIGN
  constexpr int kEmptyPath = 0x1000;         // AT_EMPTY_PATH
  DirectLimits limits;
  if (syscall(kStatx, descriptor, "", kEmptyPath, kDirectAlign, &limits) != 0) return false;
  if ((limits.mask & kDirectAlign) == 0) return false;  // the kernel is older than 6.1
  return limits.offset_align == 0 || limits.offset_align > DirectWrite::kBlockBytes ||
         limits.memory_align > DirectWrite::kBlockBytes;
}

}  // namespace

bool IsRefusal(int error) {
  switch (error) {
    // Errors that a disk, its file system or its network reports for a write that was tried.
    case EIO:
    case ENOSPC:
    case EDQUOT:
    case EROFS:
    case EFBIG:
    case ENXIO:
    case ENODEV:
    case ENODATA:
    case ENOLINK:
    case EREMOTEIO:
    case EBADE:
    case EILSEQ:
    case EUCLEAN:
    case EBADMSG:
    case ESTALE:
    case ETIMEDOUT:
    case ENOTCONN:
    case ESHUTDOWN:
    case ENOMEDIUM:
    // Errors of this program.
    case EBADF:
    case EFAULT:
      return false;
    default:
      return true;
  }
}

int OpenForDirectWrites(int descriptor, std::string* why) {
  std::string unused;
  if (why == nullptr) why = &unused;
  struct statfs system;
  if (Uninterrupted([&] { return fstatfs(descriptor, &system); }) == -1) {
    *why = "the file system does not tell its type";
    return -1;
  }
  const auto type = static_cast<uint32_t>(system.f_type);
  if (type != kExt4 && type != kXfs) {
    *why = "direct writes are known to be synced on ext4 and xfs alone";
    return -1;
  }
  struct stat stat;
  if (fstat(descriptor, &stat) == -1 || stat.st_blocks * int64_t{512} < stat.st_size) {
    *why = "the file system reserves no space for a file";
    return -1;
  }
  if (GoesThroughPageCache(descriptor)) {
    *why = "the file system sends direct writes through the page cache";
    return -1;
  }
  // The file is opened through its descriptor, because its name may refer to another file by now.
  // O_DSYNC has the same effect on all writes through the descriptor as RWF_DSYNC has on a single
  // one.
  const std::string path = "/proc/self/fd/" + std::to_string(descriptor);
  const int flags = O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC;
  const int direct = OpenDescriptor(AT_FDCWD, path.c_str(), flags);
  if (direct == -1) *why = Status::FromErrno(errno, "O_DIRECT is refused", "").message();
  return direct;
}

Status WriteDirect(const DirectWrite& write, const std::string& path) {
  VARVE_ASSERT(write.descriptor >= 0);
  uint64_t offset = write.offset;
  for (size_t first = 0; first < write.parts.size(); first += kPartsAtOnce) {
    iovec vectors[kPartsAtOnce];
    const size_t count = std::min(kPartsAtOnce, write.parts.size() - first);
    size_t bytes = 0;
    for (size_t i = 0; i < count; ++i) {
      const Slice part = write.parts[first + i];
      vectors[i] = {const_cast<char*>(part.data()), part.size()};
      bytes += part.size();
    }
    const long put = Uninterrupted([&] {
      return syscall(kPwritev2, write.descriptor, vectors, count, offset, uint64_t{0}, kDataSync);
    });
    if (put == static_cast<long>(bytes)) {
      offset += bytes;
      continue;
    }
    // The caller repeats a short write through the page cache, which succeeds or reports the
    // reason.
    if (put >= 0) return Status::Unsupported("a direct write was cut short");
    const Status status = Status::FromErrno(errno, "cannot write", path).At(path, offset);
    return IsRefusal(status.os_error()) ? Status::Unsupported(status.message()) : status;
  }
  return Status::Ok();
}

#else

bool IsRefusal(int) { return false; }
int OpenForDirectWrites(int, std::string* why) {
  if (why != nullptr) *why = "this system has no direct writes that are synced";
  return -1;
}
Status WriteDirect(const DirectWrite&, const std::string&) {
  return Status::Unsupported("direct writes are not supported");
}

#endif

}  // namespace varve::posix
