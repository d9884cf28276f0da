// Renames and removals of open files with POSIX semantics: the name is free at once. Windows 10 and
// later have that on NTFS. On other file systems an open file keeps its name until it is closed.
#include <atomic>
#include <cstdint>
#include <cstring>
#include <functional>
#include <vector>

#include "core/file/windows.h"

namespace varve::windows {
namespace {

// Older headers lack these constants.
constexpr auto kDispositionInfoEx = static_cast<FILE_INFO_BY_HANDLE_CLASS>(21);
constexpr auto kRenameInfoEx = static_cast<FILE_INFO_BY_HANDLE_CLASS>(22);
constexpr DWORD kDelete = 0x1, kDeletePosix = 0x2, kIgnoreReadOnly = 0x10;
constexpr DWORD kReplace = 0x1, kRenamePosix = 0x2;

// Open directories as well, and symbolic links themselves instead of their targets.
constexpr DWORD kNameFlags = FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT;

Handle OpenName(const std::wstring& path, DWORD access, DWORD flags = 0) {
  return Handle(CreateFileW(path.c_str(), access, kShareAll, nullptr, OPEN_EXISTING,
                            kNameFlags | flags, nullptr));
}

bool RenameOpen(HANDLE file, const std::wstring& to, FILE_INFO_BY_HANDLE_CLASS how, DWORD flags) {
  const size_t bytes = to.size() * sizeof(wchar_t);
  std::vector<char> memory(sizeof(FILE_RENAME_INFO) + bytes);
  auto* const info = reinterpret_cast<FILE_RENAME_INFO*>(memory.data());
  std::memcpy(info, &flags, sizeof flags);
  info->FileNameLength = static_cast<DWORD>(bytes);
  std::memcpy(info->FileName, to.c_str(), bytes);
  return SetFileInformationByHandle(file, how, info, static_cast<DWORD>(memory.size()));
}

bool UnlinkPosix(const std::wstring& path) {
  const Handle file = OpenName(path, DELETE);
  DWORD flags = kDelete | kDeletePosix | kIgnoreReadOnly;
  return file.is_open() &&
         SetFileInformationByHandle(file.get(), kDispositionInfoEx, &flags, sizeof flags);
}

// For file systems without POSIX semantics: Windows removes the file when its last handle is
// closed, even after a crash. Until then the file has another name, so that its own can be used
// again.
bool UnlinkLater(const std::wstring& path) {
  static std::atomic<uint32_t> count{0};
  const Handle file = OpenName(path, DELETE, FILE_FLAG_DELETE_ON_CLOSE);
  if (!file.is_open()) return false;
  const std::wstring aside = path + L"." + std::to_wstring(GetCurrentProcessId()) + L"-" +
                             std::to_wstring(count.fetch_add(1)) + L".removed";
  (void)RenameOpen(file.get(), aside, FileRenameInfo, 0);
  return true;
}

}  // namespace

bool ReadKey(HANDLE file, FileKey* key) {
  BY_HANDLE_FILE_INFORMATION information;
  if (!GetFileInformationByHandle(file, &information)) return false;
  uint64_t index = uint64_t{information.nFileIndexHigh} << 32 | information.nFileIndexLow;
  // Some network drives report one of these for all files. The path then tells the files apart.
  if (index == 0 || index == UINT64_MAX) index = std::hash<std::wstring>{}(RealPath(file, L""));
  // On NTFS the low 48 bits are the number of the file's record, which is unique at any time. The
  // high 16 bits count how often the record was reused; 5 of them fit into the key.
  *key = {information.dwVolumeSerialNumber, index & ((uint64_t{1} << 53) - 1)};
  return true;
}

DWORD ReadKeyOfPath(const std::wstring& path, FileKey* key) {
  const Handle file = OpenName(path, FILE_READ_ATTRIBUTES);
  return file.is_open() && ReadKey(file.get(), key) ? 0 : GetLastError();
}

Status Rename(const std::wstring& from, const std::wstring& to, const std::string& name) {
  if (from == to) return Status::Ok();
  const DWORD error = RetryWhileBusy([&] {
    const Handle file = OpenName(from, DELETE | SYNCHRONIZE);
    return file.is_open() && (RenameOpen(file.get(), to, kRenameInfoEx, kReplace | kRenamePosix) ||
                              RenameOpen(file.get(), to, FileRenameInfo, kReplace));
  });
  return error == 0 ? Status::Ok() : FromError(error, "cannot rename", name);
}

Status Unlink(const std::wstring& path, const std::string& name) {
  const DWORD attributes = GetFileAttributesW(path.c_str());
  if (attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0) {
    return FromError(ERROR_ACCESS_DENIED, "cannot unlink", name);
  }
  const DWORD error = RetryWhileBusy([&] { return UnlinkPosix(path) || UnlinkLater(path); });
  return error == 0 ? Status::Ok() : FromError(error, "cannot unlink", name);
}

}  // namespace varve::windows
