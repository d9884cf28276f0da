// EncryptedFileSystem: chooses the form of each file.
#include "core/encryption/encrypted_file_system.h"

#include "core/encryption/line_file.h"
#include "core/encryption/paged_file.h"

namespace varve {
namespace {

enum class StoredForm { kPlain, kLines, kRecords, kPages };

Slice NameInDirectory(Slice path) { return path.substr(path.find_last_of("/\\") + 1); }

StoredForm StoredFormOf(Slice path) {
  Slice name = NameInDirectory(path);
  if (name.starts_with("MANIFEST-")) return StoredForm::kLines;
  if (name.ends_with(".wal")) return StoredForm::kRecords;
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  for (const Slice plain : {"CURRENT", "IDENTITY", "KEY", "LOCK", "POSITION", "RESTORE"}) {
    if (name == plain) return StoredForm::kPlain;
  }
  return StoredForm::kPages;
}

}  // namespace

void EncryptedFileSystem::SetKey(Key key) {
  const std::lock_guard lock(mutex_);
  key_ = std::move(key);
}

Status EncryptedFileSystem::Open(const std::string& path, OpenMode mode,
                                 std::unique_ptr<File>* file) {
  const StoredForm form = StoredFormOf(path);
  if (form == StoredForm::kPlain) return fs_->Open(path, mode, file);
  std::unique_lock lock(mutex_);
  auto [cipher, line] = key_;
  lock.unlock();
  if (cipher == nullptr) {
    return Status(Code::kEncryptionKey, "the key of the file is not known").InFile(path);
  }
  std::unique_ptr<File> opened;
  VARVE_TRY(fs_->Open(path, mode, &opened));
  if (form == StoredForm::kRecords) {
    opened->set_cipher(std::move(cipher));
  } else if (form == StoredForm::kPages) {
    VARVE_TRY(OpenPages(std::move(cipher), &opened));
  } else {
    VARVE_TRY(OpenLines(std::move(cipher), std::move(line), std::string(NameInDirectory(path)),
                        mode, &opened));
  }
  *file = std::move(opened);
  return Status::Ok();
}

Status EncryptedFileSystem::Stat(const std::string& path, FileStat* stat) {
  VARVE_TRY(fs_->Stat(path, stat));
  if (!stat->is_directory && StoredFormOf(path) == StoredForm::kPages) {
    stat->size = PlainSizeOfPages(stat->size);
  }
  return Status::Ok();
}

}  // namespace varve
