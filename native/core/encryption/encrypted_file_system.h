// EncryptedFileSystem: stores the files of another file system in encrypted form.
//
// The name of a file decides its form, so a plain file in the place of an encrypted one is invalid:
//   CURRENT, IDENTITY, KEY, LOCK, POSITION, RESTORE   plain, also with .tmp; they have no user's data
//   MANIFEST-*                                        lines (line_file.h)
//   *.wal                                             records, which the log seals (wal/sealing.h)
//   all others                                        pages (paged_file.h)
//
// Stat gives the plain size of a file with pages, and the stored size of the others.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "core/encryption/cipher.h"
#include "core/file/file.h"

namespace varve {

class EncryptedFileSystem final : public FileSystem {
 public:
  struct Key {
    std::shared_ptr<const Cipher> cipher;
    std::string line;  // begins each new manifest
  };

  explicit EncryptedFileSystem(std::shared_ptr<FileSystem> stored) : fs_(std::move(stored)) {}
  // Applies to the files that are opened afterwards. Without a key only plain files can be opened,
  // and the others give kEncryptionKey.
  void SetKey(Key key);

  FileSystem* stored() override { return fs_.get(); }
  Status Hold(const std::string&, std::shared_ptr<FileSystem>*) override {
    return Status::Unsupported("a directory has to be held before it is encrypted");
  }
  Status Open(const std::string& path, OpenMode mode, std::unique_ptr<File>* file) override;
  Status Stat(const std::string& path, FileStat* stat) override;

  Status MakeAbsolute(const std::string& path, std::string* absolute) override {
    return fs_->MakeAbsolute(path, absolute);
  }
  Status List(const std::string& directory, std::vector<std::string>* names) override {
    return fs_->List(directory, names);
  }
  Status MakeDirectory(const std::string& path) override { return fs_->MakeDirectory(path); }
  Status Rename(const std::string& from, const std::string& to) override {
    return fs_->Rename(from, to);
  }
  Status LinkTo(const std::string& from, FileSystem* target, const std::string& to) override {
    return fs_->LinkTo(from, target, to);
  }
  Status Unlink(const std::string& path) override { return fs_->Unlink(path); }
  Status RemoveDirectory(const std::string& path) override { return fs_->RemoveDirectory(path); }
  Status SyncDirectory(const std::string& path) override { return fs_->SyncDirectory(path); }
  Status Lock(const std::string& path, bool exclusive, Slice owner,
              std::unique_ptr<FileLock>* lock) override {
    return fs_->Lock(path, exclusive, owner, lock);
  }
  Status Space(const std::string& path, DiskSpace* space) override {
    return fs_->Space(path, space);
  }
  const void* backend() const override { return fs_->backend(); }

 private:
  const std::shared_ptr<FileSystem> fs_;
  std::mutex mutex_;
  Key key_;
};

}  // namespace varve
