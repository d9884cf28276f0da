// ConvertedFile: the base of files whose stored bytes differ from those that their users see.
#pragma once

#include <memory>
#include <utility>

#include "core/file/file.h"

namespace varve {

class ConvertedFile : public File {
 public:
  Status SyncData() final { return stored_->SyncData(); }
  Status Sync() final { return stored_->Sync(); }
  Status CheckName() const final { return stored_->CheckName(); }
  void AdviseRandom() final { stored_->AdviseRandom(); }
  // Zeros, or a part of sealed bytes, would be damage.
  Status Allocate(uint64_t) final { return CannotResize(); }
  Status Truncate(uint64_t) final { return CannotResize(); }

 protected:
  explicit ConvertedFile(std::unique_ptr<File> stored)
      : File(stored->path()), stored_(std::move(stored)) {}

  const std::unique_ptr<File> stored_;

 private:
  Status CannotResize() const {
    return Status::Unsupported("only writes change the size of an encrypted file").InFile(path());
  }
};

}  // namespace varve
