// Internals of the Windows backend, for windows*.cc only. Other files use SystemFileSystem().
//
// Paths are UTF-8. The wide system calls get them in the form \\?\C:\…, which is exempt from the
// limit of 260 characters. Files are opened with all sharing flags, so that other processes can
// read, rename and remove them as on POSIX systems. Exceptions are LOCK and the directory itself.
#pragma once

#include <windows.h>
// <windows.h> defines macros with the names of these functions.
#undef CopyFile
#undef RemoveDirectory

#include <memory>
#include <string>
#include <utility>

#include "core/file/file.h"
#include "core/file/guard.h"

namespace varve::windows {

// Closes its handle.
class Handle {
 public:
  explicit Handle(HANDLE handle = INVALID_HANDLE_VALUE) : handle_(handle) {}
  ~Handle() {
    if (is_open()) CloseHandle(handle_);
  }
  Handle(Handle&& other) noexcept : handle_(other.handle_) { other.handle_ = INVALID_HANDLE_VALUE; }
  Handle& operator=(Handle&& other) noexcept {
    std::swap(handle_, other.handle_);
    return *this;
  }

  HANDLE get() const { return handle_; }
  bool is_open() const { return handle_ != INVALID_HANDLE_VALUE && handle_ != nullptr; }

 private:
  HANDLE handle_;
};

constexpr DWORD kShareChanges = FILE_SHARE_READ | FILE_SHARE_WRITE;
constexpr DWORD kShareAll = kShareChanges | FILE_SHARE_DELETE;

// Status::FromErrno for an error of GetLastError.
Status FromError(DWORD error, const char* what, const std::string& path);
int ErrnoOf(DWORD error);

Status MakeAbsolute(const std::string& path, std::string* absolute);
Status ToWide(const std::string& path, std::wstring* wide);
std::string ToUtf8(const wchar_t* text, size_t size);

// Retries `call` for about half a second while it fails with an error that virus scanners and
// indexers cause: they open new files for a moment, and a removed file stays in its directory until
// they have closed it. Returns 0 or the last error.
template <typename Call>
DWORD RetryWhileBusy(const Call& call) {
  constexpr DWORD kWaitMsMax = 256;
  for (DWORD wait_ms = 1;; wait_ms *= 2) {
    if (call()) return 0;
    const DWORD error = GetLastError();
    const bool is_busy = error == ERROR_SHARING_VIOLATION || error == ERROR_ACCESS_DENIED ||
                         error == ERROR_LOCK_VIOLATION || error == ERROR_USER_MAPPED_FILE ||
                         error == ERROR_DIR_NOT_EMPTY;
    if (!is_busy || wait_ms > kWaitMsMax) return error;
    Sleep(wait_ms);
  }
}

// The volume's serial number and the file's number on it. The latter has at most 53 bits, because
// JavaScript gets it as a double.
using FileKey = std::pair<uint64_t, uint64_t>;

// The path of the file without symbolic links, as \\?\…, or `path` where the file system does not
// know it.
std::wstring RealPath(HANDLE file, const std::wstring& path);

bool ReadKey(HANDLE file, FileKey* key);
// Reads the key of the file at `path`. Returns 0 or the error.
DWORD ReadKeyOfPath(const std::wstring& path, FileKey* key);

// A directory that is held open. Windows refuses to rename or remove it, or a directory above it,
// while the handle exists. Paths are resolved from the real path of the directory, because a
// symbolic link above it can be changed.
class Directory {
 public:
  Directory(Handle handle, std::string path, std::wstring real)
      : handle_(std::move(handle)), path_(std::move(path)), real_(std::move(real)) {}

  static Status Hold(const std::wstring& wide, const std::string& path,
                     std::shared_ptr<Directory>* directory);

  // The path for system calls; an error unless `path` is the directory or is inside it.
  Status Find(const std::string& path, std::wstring* wide) const;
  ChangeGuard& guard() { return guard_; }
  const ChangeGuard& guard() const { return guard_; }

 private:
  const Handle handle_;
  const std::string path_;   // as the caller gave it: the prefix of the paths that Find accepts
  const std::wstring real_;  // without symbolic links
  ChangeGuard guard_;
};

// In these functions `name` is the path for error messages.
Status OpenDirectory(const std::wstring& path, const std::string& name, DWORD access, DWORD share,
                     Handle* directory);
Status SyncDirectory(const std::wstring& path, const std::string& name);
Status Rename(const std::wstring& from, const std::wstring& to, const std::string& name);
Status Unlink(const std::wstring& path, const std::string& name);
Status Space(const std::wstring& path, const std::string& name, DiskSpace* space);
// `directory` is the held directory that contains the file, or nullptr.
Status OpenFile(const std::wstring& path, const std::string& name, OpenMode mode,
                std::shared_ptr<const Directory> directory, std::unique_ptr<File>* file);
Status LockFile(const std::wstring& path, const std::string& name, bool exclusive, Slice owner,
                std::shared_ptr<FileLock>* lock);

}  // namespace varve::windows
