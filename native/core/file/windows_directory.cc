// Directories: holding them open, resolving paths inside them, syncing them, and free space.
#include <algorithm>
#include <string_view>

#include "core/file/windows.h"

namespace varve::windows {
namespace {

constexpr std::wstring_view kDrive = L"\\\\?\\C:\\";

bool IsSeparator(char letter) { return letter == '\\' || letter == '/'; }

}  // namespace

std::wstring RealPath(HANDLE file, const std::wstring& path) {
  std::wstring real(MAX_PATH, L'\0');
  for (;;) {
    const DWORD size = GetFinalPathNameByHandleW(file, real.data(), static_cast<DWORD>(real.size()),
                                                 FILE_NAME_NORMALIZED);
    if (size == 0) return path;
    const bool is_whole = size < real.size();
    real.resize(size);
    if (is_whole) return real;
  }
}

Status Directory::Hold(const std::wstring& wide, const std::string& path,
                       std::shared_ptr<Directory>* directory) {
  Handle handle;
  VARVE_TRY(OpenDirectory(wide, path, FILE_LIST_DIRECTORY, kShareChanges, &handle));
  std::wstring real = RealPath(handle.get(), wide);
  *directory = std::make_shared<Directory>(std::move(handle), path, std::move(real));
  return Status::Ok();
}

Status Directory::Find(const std::string& path, std::wstring* wide) const {
  const size_t root = path_.size();
  const bool is_inside =
      path.compare(0, root, path_) == 0 &&
      (path.size() == root || IsSeparator(path[root]) || IsSeparator(path_.back()));
  if (!is_inside) {
    return Status::InvalidArgument(path + " is outside of the open directory");
  }
  const size_t start = std::min(path.find_first_not_of("\\/", root), path.size());
  *wide = real_;
  if (start == path.size()) return Status::Ok();
  // GetFullPathNameW normalizes only full paths, so the part below the directory is normalized as a
  // path on drive C. This also keeps ".." inside the directory.
  std::wstring full;
  VARVE_TRY(ToWide("C:\\" + path.substr(start), &full));
  if (wide->back() != L'\\') *wide += L'\\';
  *wide += full.substr(kDrive.size());
  return Status::Ok();
}

Status OpenDirectory(const std::wstring& path, const std::string& name, DWORD access, DWORD share,
                     Handle* directory) {
  const DWORD error = RetryWhileBusy([&] {
    *directory = Handle(CreateFileW(path.c_str(), access, share, nullptr, OPEN_EXISTING,
                                    FILE_FLAG_BACKUP_SEMANTICS, nullptr));
    return directory->is_open();
  });
  if (error != 0) return FromError(error, "cannot open the directory", name);
  FILE_STANDARD_INFO standard;
  if (GetFileInformationByHandleEx(directory->get(), FileStandardInfo, &standard,
                                   sizeof standard) &&
      !standard.Directory) {
    return FromError(ERROR_DIRECTORY, "cannot open the directory", name);
  }
  return Status::Ok();
}

Status SyncDirectory(const std::wstring& path, const std::string& name) {
  Handle directory;
  VARVE_TRY(OpenDirectory(path, name, FILE_LIST_DIRECTORY, kShareAll, &directory));
  // NTFS journals changes of names in their order, and flushing a directory writes the journal. The
  // flush needs write access. File systems that refuse either have no way to sync a directory.
  const Handle writable(CreateFileW(path.c_str(), GENERIC_WRITE, kShareAll, nullptr, OPEN_EXISTING,
                                    FILE_FLAG_BACKUP_SEMANTICS, nullptr));
  if (!writable.is_open() || FlushFileBuffers(writable.get())) return Status::Ok();
  const DWORD error = GetLastError();
  const bool is_refused = error == ERROR_INVALID_FUNCTION || error == ERROR_ACCESS_DENIED ||
                          error == ERROR_INVALID_HANDLE || error == ERROR_NOT_SUPPORTED ||
                          error == ERROR_INVALID_PARAMETER;
  return is_refused ? Status::Ok() : FromError(error, "cannot sync the directory", name);
}

Status Space(const std::wstring& path, const std::string& name, DiskSpace* space) {
  // GetDiskFreeSpaceExW accepts only directories. A file is on the volume of its directory.
  const DWORD attributes = GetFileAttributesW(path.c_str());
  if (attributes == INVALID_FILE_ATTRIBUTES) {
    return FromError(GetLastError(), "cannot stat the file system", name);
  }
  const bool is_directory = (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
  const std::wstring directory = is_directory ? path : path.substr(0, path.rfind(L'\\') + 1);
  // Both numbers respect the quota of the user.
  ULARGE_INTEGER free, total;
  if (!GetDiskFreeSpaceExW(directory.c_str(), &free, &total, nullptr)) {
    return FromError(GetLastError(), "cannot stat the file system", name);
  }
  *space = {std::min<uint64_t>(free.QuadPart, DiskSpace::kBytesMax),
            std::min<uint64_t>(total.QuadPart, DiskSpace::kBytesMax)};
  return Status::Ok();
}

}  // namespace varve::windows
