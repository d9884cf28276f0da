// The choice of the files to close, and the calls that open a closed one.
#include "core/file/reopenable.h"

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/immortal.h"

namespace varve {
namespace {

constexpr size_t kPoolLimitMin = 4;
// A relief closes an eighth of the files, within these bounds.
constexpr size_t kRelievedMin = 4, kRelievedMax = 64;

struct SimulatedPools {
  std::mutex mutex;
  std::map<const void*, std::weak_ptr<DescriptorPool>> by_backend;
};

}  // namespace

bool IsOutOfDescriptors(int os_error) { return os_error == EMFILE || os_error == ENFILE; }

const std::shared_ptr<DescriptorPool>& DescriptorPool::OfSystem() {
  static Immortal<std::shared_ptr<DescriptorPool>> pool(
      std::make_shared<DescriptorPool>(std::max(FreeDescriptors() / 2, kPoolLimitMin)));
  return *pool.get();
}

std::shared_ptr<DescriptorPool> DescriptorPool::Of(const FileSystem& fs) {
  if (fs.backend() == SystemFileSystem()->backend()) return OfSystem();
  static Immortal<SimulatedPools> pools;
  const std::lock_guard lock(pools->mutex);
  std::shared_ptr<DescriptorPool> pool = pools->by_backend[fs.backend()].lock();
  if (pool != nullptr) return pool;
  std::erase_if(pools->by_backend, [](const auto& one) { return one.second.expired(); });
  pool = std::make_shared<DescriptorPool>(SIZE_MAX);
  pools->by_backend[fs.backend()] = pool;
  return pool;
}

void DescriptorPool::SetLimit(size_t limit) {
  Closed closed;
  const std::lock_guard lock(mutex_);
  limit_ = limit;
  Trim(&closed);
}

bool DescriptorPool::Relieve() {
  const std::lock_guard relief(relief_mutex_);
  Closed closed;
  const std::lock_guard lock(mutex_);
  const size_t wanted = std::clamp(size() / 8, kRelievedMin, kRelievedMax);
  while (closed.size() < wanted && CloseOne(false, &closed)) continue;
  return !closed.empty();
}

DescriptorPool::Queue* DescriptorPool::QueueOf(const ReopenableFile* file) {
  VARVE_ASSERT(IsHeld(mutex_));
  return file->rank_ == FileRank::kMinor ? &minor_ : &major_;
}

void DescriptorPool::Add(const ReopenableFile* file) {
  Closed closed;
  const std::lock_guard lock(mutex_);
  Queue* const queue = QueueOf(file);
  VARVE_ASSERT(!file->entry_);
  file->entry_ = queue->insert(queue->end(), {file, turns_++});
  Trim(&closed);
}

void DescriptorPool::Remove(const ReopenableFile* file) {
  const std::lock_guard lock(mutex_);
  if (file->entry_) QueueOf(file)->erase(*file->entry_);
}

void DescriptorPool::Trim(Closed* closed) {
  VARVE_ASSERT(IsHeld(mutex_));
  while (minor_.size() > kMinorMax && CloseOne(true, closed)) continue;
  while (size() > limit_ && CloseOne(false, closed)) continue;
}

bool DescriptorPool::CloseOne(bool only_minor, Closed* closed) {
  VARVE_ASSERT(IsHeld(mutex_));
  const size_t candidates = only_minor ? minor_.size() : size();
  // The second round gives no further chance.
  for (size_t step = 0; step < 2 * candidates; ++step) {
    const bool takes_minor = only_minor || major_.empty() ||
                             (!minor_.empty() && minor_.front().turn < major_.front().turn);
    Queue& queue = takes_minor ? minor_ : major_;
    const ReopenableFile* const file = queue.front().file;
    if (!file->was_used_.exchange(false, std::memory_order_relaxed) || step >= candidates) {
      const std::lock_guard lock(file->mutex_);
      if (std::unique_ptr<File> taken = file->TakeUnpinned()) {
        closed->push_back(std::move(taken));
        file->entry_.reset();
        queue.pop_front();
        return true;
      }
    }
    queue.front().turn = turns_++;
    queue.splice(queue.end(), queue, queue.begin());
  }
  return false;
}

ReopenableFile::ReopenableFile(std::shared_ptr<FileSystem> fs, std::unique_ptr<File> file,
                               OpenMode mode, FileRank rank)
    : File(file.get()),
      fs_(std::move(fs)),
      pool_(DescriptorPool::Of(*fs_)),
      rank_(rank),
      file_(std::move(file)),
      mode_(mode) {
  if (mode == OpenMode::kRead) pool_->Add(this);
}

ReopenableFile::ReopenableFile(std::shared_ptr<FileSystem> fs, std::string path, FileRank rank)
    : File(std::move(path)),
      fs_(std::move(fs)),
      pool_(DescriptorPool::Of(*fs_)),
      rank_(rank),
      state_(0),
      mode_(OpenMode::kRead) {}

ReopenableFile::~ReopenableFile() {
  VARVE_ASSERT((state_.load(std::memory_order_relaxed) & ~kOpen) == 0);
  pool_->Remove(this);
}

bool ReopenableFile::Pin() const {
  if ((state_.fetch_add(1, std::memory_order_acquire) & kOpen) == 0) {
    Unpin();
    return false;
  }
  was_used_.store(true, std::memory_order_relaxed);
  return true;
}

std::unique_ptr<File> ReopenableFile::TakeUnpinned() const {
  VARVE_ASSERT(IsHeld(mutex_));
  uint32_t unpinned = kOpen;
  if (!state_.compare_exchange_strong(unpinned, 0, std::memory_order_acquire)) return nullptr;
  return std::move(file_);
}

bool ReopenableFile::Close(std::string start) {
  std::unique_ptr<File> closed;
  const std::lock_guard lock(mutex_);
  if (mode_ == OpenMode::kRead) return true;
  start_ = std::move(start);
  closed = TakeUnpinned();
  return file_ == nullptr;
}

void ReopenableFile::Retire() {
  std::unique_lock lock(mutex_);
  if (std::exchange(mode_, OpenMode::kRead) == OpenMode::kRead) return;
  start_.clear();
  const bool is_open = file_ != nullptr;
  lock.unlock();
  if (is_open) pool_->Add(this);
}

Status ReopenableFile::ReopenAndPin() const {
  std::unique_lock lock(mutex_);
  const OpenMode mode = mode_;
  const std::string expected = start_;
  lock.unlock();
  std::unique_ptr<File> opened;
  const Status status = fs_->Open(path(), mode, &opened);
  if (status.IsNotFound() && mode == OpenMode::kRead) {
    return Status::Corruption("the file was removed while it was in use").At(path(), 0);
  }
  VARVE_TRY(status);
  if (is_random_.load()) opened->AdviseRandom();
  if (!expected.empty()) {
    std::string found(expected.size(), '\0');
    size_t read = 0;
    VARVE_TRY(opened->ReadAt(0, found.size(), found.data(), &read));
    if (found != expected) return Status(Code::kNotFound, "the file was replaced").InFile(path());
  }
  lock.lock();
  const bool is_first = file_ == nullptr;  // another thread may have been faster
  const bool joins_pool = is_first && mode_ == OpenMode::kRead;
  if (is_first) file_ = std::move(opened);
  state_.fetch_add(is_first ? kOpen + 1 : 1, std::memory_order_release);
  lock.unlock();
  if (joins_pool) pool_->Add(this);
  return Status::Ok();
}

template <typename Use>
Status ReopenableFile::With(const Use& use) const {
  if (!Pin()) VARVE_TRY(ReopenAndPin());
  Status status = use(*file_);
  Unpin();
  return status;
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
  if (!Pin()) return Status::WouldBlock();
  Status status = file_->ReadAtNoWait(offset, size, to, read);
  Unpin();
  return status;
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
  if (!Pin()) return;
  file_->StartWriteback(offset, size);
  Unpin();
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

bool ReopenableFile::IsKnownCached(uint64_t offset, uint64_t size) const {
  if (!Pin()) return false;
  const bool is_cached = file_->IsKnownCached(offset, size);
  Unpin();
  return is_cached;
}

void ReopenableFile::StartRead(uint64_t offset, uint64_t size) const {
  if (!Pin()) return;
  file_->StartRead(offset, size);
  Unpin();
}

void ReopenableFile::AdviseRandom() {
  is_random_.store(true);
  if (!Pin()) return;
  file_->AdviseRandom();
  Unpin();
}

Status ReopenableFile::WriteDirect(const DirectWrite& write) {
  return With([&](File& file) { return file.WriteDirect(write); });
}

int ReopenableFile::DirectDescriptor() {
  if (!Pin()) return -1;
  const int descriptor = file_->DirectDescriptor();
  Unpin();
  return descriptor;
}

Status ReopenableFile::CheckName() const {
  return With([](File& file) { return file.CheckName(); });
}

}  // namespace varve
