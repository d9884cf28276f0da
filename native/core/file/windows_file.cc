// Open files: reads, writes, and syncs by FlushFileBuffers.
#include <algorithm>
#include <cerrno>
#include <mutex>

#include "core/file/windows.h"

namespace varve::windows {
namespace {

constexpr size_t kTransferBytesMax = size_t{1} << 30;

// Handles are opened for overlapped I/O, because Windows serializes all calls on other handles, and
// reads of one file must run in parallel. Each call waits for its own transfer through an event.
class WindowsFile final : public File {
 public:
  WindowsFile(std::wstring wide, std::string path, Handle handle,
              std::shared_ptr<const Directory> directory)
      : File(std::move(path)),
        wide_(std::move(wide)),
        directory_(std::move(directory)),
        handle_(std::move(handle)),
        written_(CreateEventW(nullptr, TRUE, FALSE, nullptr)) {
    FileKey found;
    has_stable_key_ =
        ReadKey(handle_.get(), &key_) && ReadKeyOfPath(wide_, &found) == 0 && found == key_;
  }

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override;
  // Windows cannot tell whether a range is in the page cache.
  Status ReadAtNoWait(uint64_t, size_t, char*, size_t* read) const override {
    *read = 0;
    return Status::WouldBlock();
  }
  Status WriteAt(uint64_t offset, Slice bytes) override;
  Status SyncData() override { return Sync(); }
  Status Sync() override;
  void StartWriteback(uint64_t, uint64_t) override {}
  Status Allocate(uint64_t size) override;
  Status Truncate(uint64_t size) override;
  Status Size(uint64_t* size) const override;
  void StartRead(uint64_t, uint64_t) const override {}
  Status WriteDirect(const DirectWrite& write) override;
  Status CheckName() const override;

 private:
  Status Error(const char* what) const { return FromError(GetLastError(), what, path()); }
  Status ErrorAt(const char* what, uint64_t offset) const {
    Status status = Error(what);
    status.At(path(), offset);
    return status;
  }

  const std::wstring wide_;
  const std::shared_ptr<const Directory> directory_;
  const Handle handle_;
  const Handle written_;  // the event of writes, of which there is one at a time
  FileKey key_;
  bool has_stable_key_;  // false on file systems that give a file another number at each open
  std::mutex sync_mutex_;
  DWORD sync_error_ = 0;
};

// Starts one transfer and waits for its end. On failure it returns false, and GetLastError has the
// reason.
template <typename Start>
bool Transfer(HANDLE file, HANDLE event, uint64_t offset, DWORD* done, const Start& start) {
  OVERLAPPED overlapped{};
  overlapped.Offset = static_cast<DWORD>(offset);
  overlapped.OffsetHigh = static_cast<DWORD>(offset >> 32);
  overlapped.hEvent = event;
  *done = 0;
  if (!start(&overlapped) && GetLastError() != ERROR_IO_PENDING) return false;
  return GetOverlappedResult(file, &overlapped, done, TRUE);
}

Status WindowsFile::ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const {
  *read = 0;
  const Handle event(CreateEventW(nullptr, TRUE, FALSE, nullptr));
  while (*read < size) {
    const DWORD part = static_cast<DWORD>(std::min(size - *read, kTransferBytesMax));
    DWORD got = 0;
    const bool ok = Transfer(handle_.get(), event.get(), offset + *read, &got, [&](auto* transfer) {
      return ReadFile(handle_.get(), to + *read, part, nullptr, transfer);
    });
    if (!ok && GetLastError() != ERROR_HANDLE_EOF) return ErrorAt("cannot read", offset + *read);
    if (got == 0) break;
    *read += got;
  }
  return Status::Ok();
}

Status WindowsFile::WriteAt(uint64_t offset, Slice bytes) {
  while (!bytes.empty()) {
    const DWORD part = static_cast<DWORD>(std::min(bytes.size(), kTransferBytesMax));
    DWORD put = 0;
    const bool ok = Transfer(handle_.get(), written_.get(), offset, &put, [&](auto* transfer) {
      return WriteFile(handle_.get(), bytes.data(), part, nullptr, transfer);
    });
    if (!ok) return ErrorAt("cannot write", offset);
    if (put == 0) return Status::FromErrno(EIO, "cannot write", path()).At(path(), offset);
    bytes.remove_prefix(put);
    offset += put;
  }
  return Status::Ok();
}

Status WindowsFile::Sync() {
  const std::lock_guard<std::mutex> guard(sync_mutex_);
  if (sync_error_ == 0 && !FlushFileBuffers(handle_.get())) sync_error_ = GetLastError();
  return sync_error_ == 0 ? Status::Ok() : FromError(sync_error_, "cannot sync", path());
}

Status WindowsFile::Allocate(uint64_t size) {
  uint64_t present = 0;
  VARVE_TRY(Size(&present));
  if (present >= size) return Status::Ok();
  FILE_ALLOCATION_INFO allocation{};
  allocation.AllocationSize.QuadPart = static_cast<LONGLONG>(size);
  if (!SetFileInformationByHandle(handle_.get(), FileAllocationInfo, &allocation,
                                  sizeof allocation) &&
      ErrnoOf(GetLastError()) == ENOSPC) {
    return Error("cannot reserve space");
  }
  return Truncate(size);
}

Status WindowsFile::Truncate(uint64_t size) {
  FILE_END_OF_FILE_INFO end{};
  end.EndOfFile.QuadPart = static_cast<LONGLONG>(size);
  const BOOL ok = SetFileInformationByHandle(handle_.get(), FileEndOfFileInfo, &end, sizeof end);
  return ok ? Status::Ok() : Error("cannot truncate");
}

Status WindowsFile::Size(uint64_t* size) const {
  LARGE_INTEGER found;
  if (!GetFileSizeEx(handle_.get(), &found)) return Error("cannot stat");
  *size = static_cast<uint64_t>(found.QuadPart);
  return Status::Ok();
}

Status WindowsFile::WriteDirect(const DirectWrite& write) {
  Status status = File::WriteDirect(write);
  if (status.code() == Code::kNoSpace) {
    // The caller writes the same bytes again before the next sync, so that sync may succeed.
    const std::lock_guard<std::mutex> guard(sync_mutex_);
    if (ErrnoOf(sync_error_) == ENOSPC) sync_error_ = 0;
  }
  return status;
}

Status WindowsFile::CheckName() const {
  FileKey key;
  const DWORD error = ReadKeyOfPath(wide_, &key);
  // A removed file can keep its name until its last handle is closed.
  FILE_STANDARD_INFO standard;
  const bool is_removed =
      GetFileInformationByHandleEx(handle_.get(), FileStandardInfo, &standard, sizeof standard) &&
      standard.DeletePending;
  // Other errors, such as "access denied", do not mean that the name has changed.
  const bool is_lost = is_removed || error == ERROR_FILE_NOT_FOUND ||
                       error == ERROR_PATH_NOT_FOUND ||
                       (error == 0 && has_stable_key_ && key != key_);
  if (!is_lost) return Status::Ok();
  if (directory_) VARVE_TRY(directory_->guard().Check());
  Status status(Code::kNotFound, "the file was removed, renamed or replaced");
  return status.InFile(path());
}

DWORD Disposition(OpenMode mode) {
  if (mode == OpenMode::kCreateExclusive) return CREATE_NEW;
  return mode == OpenMode::kCreateTruncate ? CREATE_ALWAYS : OPEN_EXISTING;
}

}  // namespace

Status OpenFile(const std::wstring& path, const std::string& name, OpenMode mode,
                std::shared_ptr<const Directory> directory, std::unique_ptr<File>* file) {
  const DWORD access = mode == OpenMode::kRead ? GENERIC_READ : GENERIC_READ | GENERIC_WRITE;
  const DWORD flags = FILE_ATTRIBUTE_NORMAL | FILE_FLAG_OVERLAPPED;
  Handle handle;
  bool is_directory = false;
  const DWORD error = RetryWhileBusy([&] {
    handle = Handle(
        CreateFileW(path.c_str(), access, kShareAll, nullptr, Disposition(mode), flags, nullptr));
    if (handle.is_open()) return true;
    const DWORD refused = GetLastError();
    const DWORD attributes = GetFileAttributesW(path.c_str());
    is_directory =
        attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
    SetLastError(is_directory ? ERROR_DIRECTORY : refused);
    return false;
  });
  if (is_directory) {
    const bool creates = mode == OpenMode::kCreateExclusive;
    return Status::FromErrno(creates ? EEXIST : EISDIR, "cannot open", name);
  }
  if (error != 0) return FromError(error, "cannot open", name);
  *file = std::make_unique<WindowsFile>(path, name, std::move(handle), std::move(directory));
  return Status::Ok();
}

}  // namespace varve::windows
