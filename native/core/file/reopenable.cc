// ReopenableFile: the list of open files, and the calls that open a closed one.
#include "core/file/reopenable.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "core/util/immortal.h"

namespace varve {
namespace {

// The open files with OpenMode::kRead, oldest first. Each backend has its own list, so that a
// simulated disk makes the same calls whatever else the process does.
struct OpenFileLists {
  std::mutex mutex;  // taken before the mutex of a file
  std::map<const void*, std::vector<const ReopenableFile*>> by_backend;
};

OpenFileLists* ListsOfOpenFiles() {
  static Immortal<OpenFileLists> lists;
  return lists.get();
}

}  // namespace

ReopenableFile::ReopenableFile(std::shared_ptr<FileSystem> fs, std::unique_ptr<File> file,
                               OpenMode mode)
    : File(file.get()), fs_(std::move(fs)), mode_(mode), file_(std::move(file)) {
  Enlist();
}

ReopenableFile::~ReopenableFile() {
  OpenFileLists* const lists = ListsOfOpenFiles();
  const std::lock_guard lock(lists->mutex);
  const auto list = lists->by_backend.find(fs_->backend());
  if (list == lists->by_backend.end()) return;
  std::erase(list->second, this);
  if (list->second.empty()) lists->by_backend.erase(list);
}

void ReopenableFile::Enlist() const {
  if (mode_ != OpenMode::kRead) return;
  std::shared_ptr<File> closed;  // destroyed after the mutexes are released
  OpenFileLists* const lists = ListsOfOpenFiles();
  const std::lock_guard lock(lists->mutex);
  std::vector<const ReopenableFile*>& list = lists->by_backend[fs_->backend()];
  list.push_back(this);
  if (list.size() <= kOpenMax) return;
  const ReopenableFile* const oldest = list.front();
  list.erase(list.begin());
  const std::lock_guard its_lock(oldest->mutex_);
  closed.swap(oldest->file_);
}

void ReopenableFile::Close(std::string start) {
  std::shared_ptr<File> closed;
  const std::lock_guard lock(mutex_);
  closed.swap(file_);
  start_ = std::move(start);
}

std::shared_ptr<File> ReopenableFile::IfOpen() const {
  const std::lock_guard lock(mutex_);
  return file_;
}

Status ReopenableFile::Reopen(std::shared_ptr<File>* file) const {
  std::unique_ptr<File> opened;
  const Status status = fs_->Open(path(), mode_, &opened);
  if (status.IsNotFound() && mode_ == OpenMode::kRead) {
    return Status::Corruption("the file was removed while it was in use").At(path(), 0);
  }
  VARVE_TRY(status);
  std::unique_lock lock(mutex_);
  const std::string expected = start_;
  lock.unlock();
  if (!expected.empty()) {
    std::string found(expected.size(), '\0');
    size_t read = 0;
    VARVE_TRY(opened->ReadAt(0, found.size(), found.data(), &read));
    if (found != expected) return Status(Code::kNotFound, "the file was replaced").InFile(path());
  }
  lock.lock();
  const bool is_first = file_ == nullptr;  // another thread may have been faster
  if (is_first) file_ = std::move(opened);
  *file = file_;
  lock.unlock();
  if (is_first) Enlist();
  return Status::Ok();
}

template <typename Use>
Status ReopenableFile::With(const Use& use) const {
  std::shared_ptr<File> file = IfOpen();
  if (file == nullptr) VARVE_TRY(Reopen(&file));
  return use(*file);
}

Status ReopenableFile::Open() const {
  return With([](File&) { return Status::Ok(); });
}

Status ReopenableFile::ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const {
  *read = 0;
  return With([&](File& file) { return file.ReadAt(offset, size, to, read); });
}

Status ReopenableFile::ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const {
  *read = 0;
  const std::shared_ptr<File> file = IfOpen();
  return file ? file->ReadAtNoWait(offset, size, to, read) : Status::WouldBlock();
}

Status ReopenableFile::WriteAt(uint64_t offset, Slice bytes) {
  return With([&](File& file) { return file.WriteAt(offset, bytes); });
}

Status ReopenableFile::SyncData() {
  return With([](File& file) { return file.SyncData(); });
}

Status ReopenableFile::Sync() {
  return With([](File& file) { return file.Sync(); });
}

void ReopenableFile::StartWriteback(uint64_t offset, uint64_t size) {
  if (const std::shared_ptr<File> file = IfOpen()) file->StartWriteback(offset, size);
}

Status ReopenableFile::Allocate(uint64_t size) {
  return With([size](File& file) { return file.Allocate(size); });
}

Status ReopenableFile::Truncate(uint64_t size) {
  return With([size](File& file) { return file.Truncate(size); });
}

Status ReopenableFile::Size(uint64_t* size) const {
  return With([size](File& file) { return file.Size(size); });
}

void ReopenableFile::AdviseSequential(uint64_t offset, uint64_t size) const {
  if (const std::shared_ptr<File> file = IfOpen()) file->AdviseSequential(offset, size);
}

Status ReopenableFile::WriteDirect(const DirectWrite& write) {
  return With([&](File& file) { return file.WriteDirect(write); });
}

int ReopenableFile::DirectDescriptor() {
  const std::shared_ptr<File> file = IfOpen();
  return file ? file->DirectDescriptor() : -1;
}

Status ReopenableFile::CheckName() const {
  return With([](File& file) { return file.CheckName(); });
}

}  // namespace varve
