// PosixFileSystem: operations on paths, relative to the working directory or to a held directory.
#include "core/file/posix.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "core/util/immortal.h"

namespace varve {
namespace {

Status Outcome(int result, const char* what, const std::string& path) {
  return result == -1 ? Status::FromErrno(errno, what, path) : Status::Ok();
}

int64_t ModifiedMs(const struct stat& stat) {
#if defined(__APPLE__)
  const timespec& modified = stat.st_mtimespec;
#else
  const timespec& modified = stat.st_mtim;
#endif
  return static_cast<int64_t>(modified.tv_sec) * 1000 + modified.tv_nsec / 1000000;
}

class PosixFileSystemImpl final : public FileSystem {
 public:
  PosixFileSystemImpl() = default;
  explicit PosixFileSystemImpl(std::shared_ptr<posix::Directory> directory)
      : directory_(std::move(directory)) {}

  Status MakeAbsolute(const std::string& path, std::string* absolute) override {
    return posix::MakeAbsolute(path, absolute);
  }
  Status Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) override;
  Status Open(const std::string& path, OpenMode mode, std::unique_ptr<File>* file) override;
  Status Stat(const std::string& path, FileStat* stat) override;
  Status List(const std::string& directory, std::vector<std::string>* names) override;
  Status MakeDirectory(const std::string& path) override;
  Status Rename(const std::string& from, const std::string& to) override;
  Status LinkTo(const std::string& from, FileSystem* target, const std::string& to) override;
  Status Unlink(const std::string& path) override;
  Status RemoveDirectory(const std::string& path) override;
  Status SyncDirectory(const std::string& path) override;
  Status Lock(const std::string& path, bool exclusive, Slice owner,
              std::unique_ptr<FileLock>* lock) override;
  Status Space(const std::string& path, DiskSpace* space) override;
  const void* backend() const override { return SystemFileSystem(); }

 private:
  Status Find(const std::string& path, posix::Place* place) const;
  // Like Find, but fails when the directory's exclusive lock was lost.
  Status FindToChange(const std::string& path, posix::Place* place) const;

  // nullptr: paths are relative to the process's working directory
  const std::shared_ptr<posix::Directory> directory_;
};

Status PosixFileSystemImpl::Find(const std::string& path, posix::Place* place) const {
  place->directory = directory_;
  place->name = directory_ ? directory_->NameOf(path) : path;
  if (!directory_ || !place->name.empty()) return Status::Ok();
  return Status::InvalidArgument(path + " is outside of the open directory");
}

Status PosixFileSystemImpl::FindToChange(const std::string& path, posix::Place* place) const {
  VARVE_TRY(Find(path, place));
  return directory_ ? directory_->guard().Check() : Status::Ok();
}

Status PosixFileSystemImpl::Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) {
  posix::Place place;
  VARVE_TRY(Find(directory, &place));
  std::shared_ptr<posix::Directory> opened;
  VARVE_TRY(posix::HoldDirectory(place, directory, &opened));
  *held = std::make_shared<PosixFileSystemImpl>(std::move(opened));
  return Status::Ok();
}

Status PosixFileSystemImpl::Open(const std::string& path, OpenMode mode,
                                 std::unique_ptr<File>* file) {
  posix::Place place;
  VARVE_TRY(mode == OpenMode::kRead ? Find(path, &place) : FindToChange(path, &place));
  return posix::OpenFile(place, path, mode, file);
}

Status PosixFileSystemImpl::Stat(const std::string& path, FileStat* stat) {
  posix::Place place;
  VARVE_TRY(Find(path, &place));
  struct stat system;
  const auto read = [&](int flags) {
    return Outcome(fstatat(place.at(), place.name.c_str(), &system, flags), "cannot stat", path);
  };
  VARVE_TRY(read(AT_SYMLINK_NOFOLLOW));
  stat->is_symbolic_link = S_ISLNK(system.st_mode);
  if (stat->is_symbolic_link) VARVE_TRY(read(0));
  stat->size = static_cast<uint64_t>(system.st_size);
  stat->allocated_bytes = static_cast<uint64_t>(system.st_blocks) * 512;
  stat->device = static_cast<uint64_t>(system.st_dev);
  stat->inode = static_cast<uint64_t>(system.st_ino);
  stat->links = static_cast<uint64_t>(system.st_nlink);
  stat->modified_ms = ModifiedMs(system);
  stat->is_directory = S_ISDIR(system.st_mode);
  return Status::Ok();
}

Status PosixFileSystemImpl::List(const std::string& directory, std::vector<std::string>* names) {
  names->clear();
  posix::Place place;
  VARVE_TRY(Find(directory, &place));
  // All users of the held descriptor share its read position, so the listing opens its own
  // descriptor.
  int descriptor = -1;
  VARVE_TRY(posix::OpenDirectory(place, directory, &descriptor));
  DIR* const stream = fdopendir(descriptor);
  if (stream == nullptr) {
    const int error = errno;
    close(descriptor);
    return Status::FromErrno(error, "cannot list", directory);
  }
  int error = 0;
  for (;;) {
    errno = 0;
    const dirent* const entry = readdir(stream);
    if (entry == nullptr) {
      error = errno;
      break;
    }
    const Slice name(entry->d_name);
    if (name != "." && name != "..") names->emplace_back(name);
  }
  closedir(stream);
  if (error != 0) return Status::FromErrno(error, "cannot list", directory);
  std::sort(names->begin(), names->end());
  return Status::Ok();
}

Status PosixFileSystemImpl::MakeDirectory(const std::string& path) {
  posix::Place place;
  VARVE_TRY(FindToChange(path, &place));
  if (mkdirat(place.at(), place.name.c_str(), 0755) == 0) return Status::Ok();
  const int error = errno;
  FileStat stat;
  if (error == EEXIST && Stat(path, &stat).ok() && stat.is_directory) return Status::Ok();
  return Status::FromErrno(error, "cannot make the directory", path);
}

Status PosixFileSystemImpl::Rename(const std::string& from, const std::string& to) {
  posix::Place old, next;
  VARVE_TRY(Find(from, &old));
  VARVE_TRY(FindToChange(to, &next));
  const int result = renameat(old.at(), old.name.c_str(), next.at(), next.name.c_str());
  return Outcome(result, "cannot rename", from);
}

Status PosixFileSystemImpl::LinkTo(const std::string& from, FileSystem* target,
                                   const std::string& to) {
  if (target->backend() != backend()) return Status::FromErrno(EXDEV, "cannot link", to);
  posix::Place old, next;
  VARVE_TRY(Find(from, &old));
  VARVE_TRY(static_cast<PosixFileSystemImpl*>(target)->FindToChange(to, &next));
  const int result = linkat(old.at(), old.name.c_str(), next.at(), next.name.c_str(), 0);
  return Outcome(result, "cannot link", to);
}

Status PosixFileSystemImpl::Unlink(const std::string& path) {
  posix::Place place;
  VARVE_TRY(FindToChange(path, &place));
  return Outcome(unlinkat(place.at(), place.name.c_str(), 0), "cannot unlink", path);
}

Status PosixFileSystemImpl::RemoveDirectory(const std::string& path) {
  posix::Place place;
  VARVE_TRY(FindToChange(path, &place));
  const int result = unlinkat(place.at(), place.name.c_str(), AT_REMOVEDIR);
  return Outcome(result, "cannot remove the directory", path);
}

Status PosixFileSystemImpl::SyncDirectory(const std::string& path) {
  posix::Place place;
  VARVE_TRY(Find(path, &place));
  // The sync that follows a rename must not fail for lack of descriptors.
  int descriptor = place.at();
  if (!place.is_held()) VARVE_TRY(posix::OpenDirectory(place, path, &descriptor));
  const int result = posix::Uninterrupted([&] { return posix::SyncDescriptor(descriptor); });
  const int error = errno;
  if (!place.is_held()) close(descriptor);
  // EINVAL: the file system cannot sync directories, so nothing more can be done.
  if (result == 0 || error == EINVAL) return Status::Ok();
  return Status::FromErrno(error, "cannot sync the directory", path);
}

Status PosixFileSystemImpl::Lock(const std::string& path, bool exclusive, Slice owner,
                                 std::unique_ptr<FileLock>* lock) {
  posix::Place place;
  VARVE_TRY(Find(path, &place));
  std::shared_ptr<FileLock> taken;
  VARVE_TRY(posix::LockFile(place, path, exclusive, owner, &taken));
  if (directory_ && exclusive) directory_->guard().Watch(taken);
  *lock = std::make_unique<LockHandle>(std::move(taken));
  return Status::Ok();
}

Status PosixFileSystemImpl::Space(const std::string& path, DiskSpace* space) {
  posix::Place place;
  VARVE_TRY(Find(path, &place));
  return posix::Space(place, path, space);
}

}  // namespace

FileSystem* SystemFileSystem() {
  static Immortal<PosixFileSystemImpl> file_system;
  return file_system.get();
}

}  // namespace varve
