// The FileSystem of Windows: resolves paths, checks the lock before changes, and calls the system.
#include "core/file/windows.h"

#include <algorithm>
#include <cerrno>

#include "core/file/reopenable.h"
#include "core/util/immortal.h"

namespace varve {
namespace {

// Converts 100 ns units since 1601 to ms since 1970.
int64_t ToUnixMs(const FILETIME& time) {
  constexpr int64_t kUnixEpochMs = 11'644'473'600'000;
  const uint64_t ticks = uint64_t{time.dwHighDateTime} << 32 | time.dwLowDateTime;
  return static_cast<int64_t>(ticks / 10'000) - kUnixEpochMs;
}

class WindowsFileSystem final : public FileSystem {
 public:
  WindowsFileSystem() = default;
  explicit WindowsFileSystem(std::shared_ptr<windows::Directory> directory)
      : directory_(std::move(directory)) {}

  Status MakeAbsolute(const std::string& path, std::string* absolute) override {
    return windows::MakeAbsolute(path, absolute);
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
  Status Find(const std::string& path, std::wstring* wide) const;
  // Find for an operation that changes something: fails once the exclusive lock is lost.
  Status FindToChange(const std::string& path, std::wstring* wide) const;

  // nullptr: any path of the process is accepted.
  const std::shared_ptr<windows::Directory> directory_;
};

Status WindowsFileSystem::Find(const std::string& path, std::wstring* wide) const {
  return directory_ ? directory_->Find(path, wide) : windows::ToWide(path, wide);
}

Status WindowsFileSystem::FindToChange(const std::string& path, std::wstring* wide) const {
  VARVE_TRY(Find(path, wide));
  return directory_ ? directory_->guard().Check() : Status::Ok();
}

Status WindowsFileSystem::Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) {
  std::wstring wide;
  VARVE_TRY(Find(directory, &wide));
  std::shared_ptr<windows::Directory> opened;
  VARVE_TRY(windows::Directory::Hold(wide, directory, &opened));
  *held = std::make_shared<WindowsFileSystem>(std::move(opened));
  return Status::Ok();
}

Status WindowsFileSystem::Open(const std::string& path, OpenMode mode,
                               std::unique_ptr<File>* file) {
  std::wstring wide;
  VARVE_TRY(mode == OpenMode::kRead ? Find(path, &wide) : FindToChange(path, &wide));
  return windows::OpenFile(wide, path, mode, directory_, file);
}

Status WindowsFileSystem::Stat(const std::string& path, FileStat* stat) {
  std::wstring wide;
  VARVE_TRY(Find(path, &wide));
  const windows::Handle file(CreateFileW(wide.c_str(), FILE_READ_ATTRIBUTES, windows::kShareAll,
                                         nullptr, OPEN_EXISTING, FILE_FLAG_BACKUP_SEMANTICS,
                                         nullptr));
  BY_HANDLE_FILE_INFORMATION information;
  FILE_STANDARD_INFO standard;
  windows::FileKey key;
  if (!file.is_open() || !GetFileInformationByHandle(file.get(), &information) ||
      !GetFileInformationByHandleEx(file.get(), FileStandardInfo, &standard, sizeof standard) ||
      !windows::ReadKey(file.get(), &key)) {
    return windows::FromError(GetLastError(), "cannot stat", path);
  }
  stat->size = static_cast<uint64_t>(standard.EndOfFile.QuadPart);
  stat->allocated_bytes = static_cast<uint64_t>(standard.AllocationSize.QuadPart);
  stat->device = key.first;
  stat->inode = key.second;
  stat->links = standard.NumberOfLinks;
  stat->modified_ms = ToUnixMs(information.ftLastWriteTime);
  stat->is_directory = standard.Directory;
  return Status::Ok();
}

Status WindowsFileSystem::List(const std::string& directory, std::vector<std::string>* names) {
  names->clear();
  std::wstring wide;
  VARVE_TRY(Find(directory, &wide));
  windows::Handle handle;
  VARVE_TRY(
      windows::OpenDirectory(wide, directory, FILE_LIST_DIRECTORY, windows::kShareAll, &handle));
  alignas(8) char entries[16 << 10];
  while (GetFileInformationByHandleEx(handle.get(), FileIdBothDirectoryInfo, entries,
                                      sizeof entries)) {
    const char* at = entries;
    for (;;) {
      const auto* const entry = reinterpret_cast<const FILE_ID_BOTH_DIR_INFO*>(at);
      std::string name = windows::ToUtf8(entry->FileName, entry->FileNameLength / sizeof(wchar_t));
      if (name != "." && name != "..") names->push_back(std::move(name));
      if (entry->NextEntryOffset == 0) break;
      at += entry->NextEntryOffset;
    }
  }
  const DWORD error = GetLastError();
  if (error != ERROR_NO_MORE_FILES) return windows::FromError(error, "cannot list", directory);
  std::sort(names->begin(), names->end());
  return Status::Ok();
}

Status WindowsFileSystem::MakeDirectory(const std::string& path) {
  std::wstring wide;
  VARVE_TRY(FindToChange(path, &wide));
  if (CreateDirectoryW(wide.c_str(), nullptr)) return Status::Ok();
  const DWORD error = GetLastError();
  FileStat stat;
  // The error for an existing directory varies: for the root of a drive it is "access denied".
  if (Stat(path, &stat).ok() && stat.is_directory) return Status::Ok();
  return windows::FromError(error, "cannot make the directory", path);
}

Status WindowsFileSystem::Rename(const std::string& from, const std::string& to) {
  std::wstring old, next;
  VARVE_TRY(Find(from, &old));
  VARVE_TRY(FindToChange(to, &next));
  return windows::Rename(old, next, from);
}

Status WindowsFileSystem::LinkTo(const std::string& from, FileSystem* target,
                                 const std::string& to) {
  if (target->backend() != backend()) return Status::FromErrno(EXDEV, "cannot link", to);
  std::wstring old, next;
  VARVE_TRY(Find(from, &old));
  VARVE_TRY(static_cast<WindowsFileSystem*>(target)->FindToChange(to, &next));
  if (CreateHardLinkW(next.c_str(), old.c_str(), nullptr)) return Status::Ok();
  return windows::FromError(GetLastError(), "cannot link", to);
}

Status WindowsFileSystem::Unlink(const std::string& path) {
  std::wstring wide;
  VARVE_TRY(FindToChange(path, &wide));
  return windows::Unlink(wide, path);
}

Status WindowsFileSystem::RemoveDirectory(const std::string& path) {
  std::wstring wide;
  VARVE_TRY(FindToChange(path, &wide));
  const DWORD error = windows::RetryWhileBusy([&] { return RemoveDirectoryW(wide.c_str()); });
  if (error == 0) return Status::Ok();
  return windows::FromError(error, "cannot remove the directory", path);
}

Status WindowsFileSystem::SyncDirectory(const std::string& path) {
  std::wstring wide;
  VARVE_TRY(Find(path, &wide));
  return windows::SyncDirectory(wide, path);
}

Status WindowsFileSystem::Lock(const std::string& path, bool exclusive, Slice owner,
                               std::unique_ptr<FileLock>* lock) {
  std::wstring wide;
  VARVE_TRY(Find(path, &wide));
  std::shared_ptr<FileLock> taken;
  VARVE_TRY(windows::LockFile(wide, path, exclusive, owner, &taken));
  if (directory_ && exclusive) directory_->guard().Watch(taken);
  *lock = std::make_unique<LockHandle>(std::move(taken));
  return Status::Ok();
}

Status WindowsFileSystem::Space(const std::string& path, DiskSpace* space) {
  std::wstring wide;
  VARVE_TRY(Find(path, &wide));
  return windows::Space(wide, path, space);
}

}  // namespace

// A process may have 2^24 handles.
size_t FreeDescriptors() { return size_t{1} << 24; }

FileSystem* SystemFileSystem() {
  static Immortal<WindowsFileSystem> file_system;
  return file_system.get();
}

}  // namespace varve
