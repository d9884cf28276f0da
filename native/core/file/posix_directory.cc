// Directories that are kept open by a descriptor, and the translation of paths to names in them.
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>
#if defined(__linux__)
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#endif

#include "core/file/posix.h"

namespace varve::posix {
namespace {

std::string WithoutEndSlashes(std::string path) {
  while (!path.empty() && path.back() == '/') path.pop_back();
  return path;
}

#if defined(SYS_statx)

// struct statx as the kernel lays it out (linux/stat.h). C libraries declare it in different ways
// or not at all.
struct Statx {
  uint8_t other[0x20];
  uint64_t inode;
  uint8_t more[0x60];
  uint32_t device_major;
  uint32_t device_minor;
  uint8_t rest[0x70];
};
static_assert(offsetof(Statx, device_major) == 0x88 && sizeof(Statx) == 0x100);

// Asks for the inode only. Since Linux 6.13, when a file's times were queried, its next write
// stores an exact new time, and the sync after that write has to put the inode on disk as well.
int AskForInode(const Place& place, FileKey* key) {
  constexpr unsigned kInode = 0x100;  // STATX_INO
  Statx found;
  if (syscall(SYS_statx, place.at(), place.name.c_str(), 0, kInode, &found) == -1) return errno;
  *key = {makedev(found.device_major, found.device_minor), found.inode};
  return 0;
}

#endif

}  // namespace

Directory::~Directory() { close(descriptor_); }

std::string Directory::NameOf(const std::string& path) const {
  const std::string root = WithoutEndSlashes(path_);
  if (path.compare(0, root.size(), root) != 0) return "";
  const size_t start = path.find_first_not_of('/', root.size());
  if (start == std::string::npos) return ".";
  return start == root.size() ? "" : path.substr(start);
}

bool Directory::IsRemoved() const {
  struct stat stat;
  return fstat(descriptor_, &stat) == 0 && stat.st_nlink == 0;
}

int FindFile(const Place& place, FileKey* key) {
#if defined(SYS_statx)
  const int error = AskForInode(place, key);
  if (error == 0 || error == ENOENT || !IsRefusal(error)) return error;
#endif
  struct stat stat;
  if (fstatat(place.at(), place.name.c_str(), &stat, 0) == -1) return errno;
  *key = KeyOf(stat);
  return 0;
}

Status MakeAbsolute(const std::string& path, std::string* absolute) {
  *absolute = path;
  if (path.empty() || path.front() == '/') return Status::Ok();
  std::string current(PATH_MAX, '\0');
  if (getcwd(current.data(), current.size()) == nullptr) {
    return Status::FromErrno(errno, "cannot tell the working directory for", path);
  }
  current.resize(current.find('\0'));
  // Only leading "." and "./" are removed. ".." stays: after a symbolic link it may lead anywhere.
  std::string rest = path;
  while (rest == "." || rest.compare(0, 2, "./") == 0) {
    const size_t start = rest.find_first_not_of('/', 1);
    rest = start == std::string::npos ? "" : rest.substr(start);
  }
  const std::string parent = WithoutEndSlashes(std::move(current));
  *absolute = rest.empty() && !parent.empty() ? parent : parent + "/" + rest;
  return Status::Ok();
}

Status OpenDirectory(const Place& place, const std::string& path, int* descriptor) {
  const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
  *descriptor = OpenDescriptor(place.at(), place.name.c_str(), flags);
  if (*descriptor != -1) return Status::Ok();
  return Status::FromErrno(errno, "cannot open the directory", path);
}

Status HoldDirectory(const Place& place, const std::string& path,
                     std::shared_ptr<Directory>* directory) {
  int descriptor = -1;
  VARVE_TRY(OpenDirectory(place, path, &descriptor));
  *directory = std::make_shared<Directory>(descriptor, path);
  return Status::Ok();
}

}  // namespace varve::posix
