// Files on POSIX systems: reads, writes and syncs through one descriptor.
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>
#if defined(__linux__)
#include <sys/syscall.h>
#endif

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <map>
#include <mutex>

#include "core/file/event_loop_thread.h"
#include "core/file/posix.h"
#include "core/file/posix_pages.h"
#include "core/file/posix_read_starter.h"
#include "core/file/reopenable.h"
#include "core/util/immortal.h"

static_assert(sizeof(off_t) == 8, "build with _FILE_OFFSET_BITS=64");

namespace varve::posix {
namespace {

// Some kernels refuse larger transfers.
constexpr size_t kTransferBytesMax = size_t{1} << 30;

#if defined(__linux__)
// Given as a number, because prebuilt binaries are compiled with C libraries that are older than
// the system call, but run on kernels that have it.
#if defined(SYS_preadv2)
constexpr long kPreadv2 = SYS_preadv2;
#elif defined(__x86_64__)
constexpr long kPreadv2 = 327;
#else
constexpr long kPreadv2 = 286;  // the generic system call table: arm64, riscv64
#endif
constexpr int kNoWait = 0x8;  // RWF_NOWAIT
#endif

// Whether the system supports RWF_NOWAIT on a device. The first refusal sets the flag to false, and
// it stays false, so that later reads do not waste a system call. The map is process-wide and has
// one entry for each device that was ever opened. The mutex protects the map; the flags are atomic
// and never removed.
std::atomic<bool>* NoWaitWorks(uint64_t device) {
  static Immortal<std::mutex> mutex;
  static Immortal<std::map<uint64_t, std::atomic<bool>>> devices;
  const std::lock_guard<std::mutex> guard(*mutex.get());
  return &devices->try_emplace(device, true).first->second;
}

constexpr int kNotOpened = -2;

class PosixFile final : public File {
 public:
  PosixFile(Place place, std::string path, int descriptor, const FileKey& key)
      : File(std::move(path)),
        place_(std::move(place)),
        descriptor_(descriptor),
        pages_(std::make_shared<FilePages>(descriptor)),
        key_(key),
        nowait_works_(NoWaitWorks(key.first)) {}
  ~PosixFile() override {
    if (direct_descriptor_ >= 0) close(direct_descriptor_);
  }

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override;
  Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const override;
  Status WriteAt(uint64_t offset, Slice bytes) override;
  Status SyncData() override;
  Status Sync() override;
  void StartWriteback(uint64_t offset, uint64_t size) override;
  Status Allocate(uint64_t size) override;
  Status Truncate(uint64_t size) override;
  Status Size(uint64_t* size) const override;
  bool IsKnownCached(uint64_t offset, uint64_t size) const override;
  void StartRead(uint64_t offset, uint64_t size) const override;
  void AdviseRandom() override;
  void DropCached(uint64_t offset, uint64_t size) const override;
  Status WriteDirect(const DirectWrite& write) override;
  int DirectDescriptor() override;
  Status CheckName() const override;
  // Finds out whether the file system reports the same inode for the file each time. Some do not;
  // CheckName then ignores the inode.
  void DetectStableKey();

 private:
  Status Error(const char* what) const { return Status::FromErrno(errno, what, path()); }
  Status ErrorAt(const char* what, uint64_t offset) const {
    Status status = Error(what);
    status.At(path(), offset);
    return status;
  }
  bool IsTableOnEventLoop() const { return starter_ && is_event_loop_thread; }
  // Reads with RWF_NOWAIT, which starts the read of missing pages.
  Status TryRead(uint64_t offset, size_t size, char* to, size_t* read) const;
  bool CanTryRead() const;
  // Grows the file to `size`. Blocks are reserved only if the file system does that by itself.
  Status Grow(uint64_t size);
  template <typename Call>
  Status SyncOnce(const Call& call);

  const Place place_;
  const int descriptor_;
  std::shared_ptr<ReadStarter> starter_;  // only tables have it, from AdviseRandom
  const std::shared_ptr<FilePages> pages_;
  mutable std::atomic<bool> has_tried_nowait_{false};
  const FileKey key_;
  bool has_stable_key_ = true;
  std::atomic<bool>* const nowait_works_;
  // The kernel reports a failed writeback once per descriptor. Of two concurrent syncs the second
  // would succeed although its data is lost, so only one runs at a time.
  std::mutex sync_mutex_;
  int sync_error_ = 0;
  int direct_descriptor_ = kNotOpened;  // -1: direct writes are not possible
};

Status PosixFile::ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const {
  const ReadStarter::Busy busy(starter_.get());
  *read = 0;
  while (*read < size) {
    const size_t part = std::min(size - *read, kTransferBytesMax);
    const off_t from = static_cast<off_t>(offset + *read);
    const ssize_t got = Uninterrupted([&] { return pread(descriptor_, to + *read, part, from); });
    if (got < 0) return ErrorAt("cannot read", offset + *read);
    if (got == 0) break;
    *read += static_cast<size_t>(got);
  }
  return Status::Ok();
}

Status PosixFile::ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const {
  if (!IsTableOnEventLoop()) {
    const ReadStarter::Busy busy(starter_.get());
    return TryRead(offset, size, to, read);
  }
  *read = 0;
  if (!CanTryRead()) return Status::WouldBlock();
  if (starter_->MayStartItself(size)) {
    Status status = TryRead(offset, size, to, read);
    if (status.IsWouldBlock()) {
      pages_->NoteMiss();
      starter_->NoteOwnStart(pages_, offset, size);
    }
    return status;
  }
  const bool is_idle = starter_->IsIdle();
  const Residency residency =
      is_idle && pages_->WasAllCached() ? Residency::kCached : pages_->Find(offset, size);
  if (residency == Residency::kMissing) {
    starter_->StartMissing(pages_, offset, size);
    return Status::WouldBlock();
  }
  // An attempt that may start a read is made only while the process waits for no other.
  if (residency == Residency::kUnknown && !is_idle) return Status::WouldBlock();
  Status status = TryRead(offset, size, to, read);
  if (status.IsWouldBlock()) {
    pages_->NoteMiss();
    starter_->Watch(pages_, offset + size - 1);
  }
  return status;
}

bool PosixFile::CanTryRead() const {
  // A read beyond the end reveals a refusal without using the disk. It comes before any mapping,
  // for which a network file system would ask its server.
  if (!has_tried_nowait_) {
    char byte = 0;
    size_t read = 0;
    (void)TryRead(INT64_MAX / 2, 1, &byte, &read);
    has_tried_nowait_ = true;
  }
  return nowait_works_->load(std::memory_order_relaxed);
}

Status PosixFile::TryRead(uint64_t offset, size_t size, char* to, size_t* read) const {
  *read = 0;
#if defined(__linux__)
  if (!nowait_works_->load(std::memory_order_relaxed)) return Status::WouldBlock();
  iovec vector{to, std::min(size, kTransferBytesMax)};
  const long got = Uninterrupted(
      [&] { return syscall(kPreadv2, descriptor_, &vector, 1, offset, uint64_t{0}, kNoWait); });
  if (got < 0) {
    if (errno == EAGAIN) return Status::WouldBlock();
    // Kernels that know the call but not the flag return EINVAL. So does a damaged offset, which
    // must not disable these reads.
    const bool plausible = offset <= INT64_MAX - size;
    if (IsRefusal(errno) && (errno != EINVAL || plausible)) {
      nowait_works_->store(false, std::memory_order_relaxed);
      return Status::WouldBlock();
    }
    return ErrorAt("cannot read", offset);
  }
  if (static_cast<size_t>(got) < size) {
    // This is the end of the file or the end of the cached part: some kernels return 0 for the
    // latter too.
    uint64_t file_size = 0;
    VARVE_TRY(Size(&file_size));
    if (offset + static_cast<uint64_t>(got) < file_size) return Status::WouldBlock();
  }
  *read = static_cast<size_t>(got);
  return Status::Ok();
#else
  (void)offset, (void)size, (void)to;
  nowait_works_->store(false, std::memory_order_relaxed);
  return Status::WouldBlock();
#endif
}

Status PosixFile::WriteAt(uint64_t offset, Slice bytes) {
  while (!bytes.empty()) {
    const size_t part = std::min(bytes.size(), kTransferBytesMax);
    const ssize_t put = Uninterrupted(
        [&] { return pwrite(descriptor_, bytes.data(), part, static_cast<off_t>(offset)); });
    if (put == 0) errno = EIO;
    if (put <= 0) return ErrorAt("cannot write", offset);
    bytes.remove_prefix(static_cast<size_t>(put));
    offset += static_cast<uint64_t>(put);
  }
  return Status::Ok();
}

template <typename Call>
Status PosixFile::SyncOnce(const Call& call) {
  const std::lock_guard<std::mutex> guard(sync_mutex_);
  if (sync_error_ == 0 && Uninterrupted(call) == -1) sync_error_ = errno;
  if (sync_error_ == 0) return Status::Ok();
  return Status::FromErrno(sync_error_, "cannot sync", path());
}

Status PosixFile::SyncData() {
#if defined(__linux__)
  return SyncOnce([this] { return fdatasync(descriptor_); });
#else
  return Sync();
#endif
}

Status PosixFile::Sync() {
  return SyncOnce([this] { return SyncDescriptor(descriptor_); });
}

void PosixFile::StartWriteback(uint64_t offset, uint64_t size) {
#if defined(__linux__)
  // Only a hint. The next sync reports errors of this writeback.
  (void)sync_file_range(descriptor_, static_cast<off_t>(offset), static_cast<off_t>(size),
                        SYNC_FILE_RANGE_WRITE);
#else
  (void)offset, (void)size;
#endif
}

Status PosixFile::Allocate(uint64_t size) {
  if (size == 0) return Status::Ok();
#if defined(__linux__)
  const auto reserve = [&] { return fallocate(descriptor_, 0, 0, static_cast<off_t>(size)); };
  if (Uninterrupted(reserve) == 0) return Status::Ok();
  if (!IsRefusal(errno)) return Error("cannot reserve space");
#elif defined(__APPLE__)
  uint64_t present = 0;
  VARVE_TRY(Size(&present));
  if (present >= size) return Status::Ok();
  fstore_t store{F_ALLOCATEALL, F_PEOFPOSMODE, 0, static_cast<off_t>(size - present), 0};
  if (fcntl(descriptor_, F_PREALLOCATE, &store) == -1 && errno == ENOSPC) {
    return Error("cannot reserve space");
  }
#endif
  return Grow(size);
}

Status PosixFile::Grow(uint64_t size) {
  uint64_t present = 0;
  VARVE_TRY(Size(&present));
  return present < size ? Truncate(size) : Status::Ok();
}

Status PosixFile::Truncate(uint64_t size) {
  const auto truncate = [&] { return ftruncate(descriptor_, static_cast<off_t>(size)); };
  return Uninterrupted(truncate) == -1 ? Error("cannot truncate") : Status::Ok();
}

Status PosixFile::Size(uint64_t* size) const {
  struct stat stat;
  if (fstat(descriptor_, &stat) == -1) return Error("cannot stat");
  *size = static_cast<uint64_t>(stat.st_size);
  return Status::Ok();
}

bool PosixFile::IsKnownCached(uint64_t offset, uint64_t size) const {
#if defined(__linux__)
  // A mapping for each call would cost more than the read.
  if (starter_ == nullptr || CanTryRead() || !pages_->KeepsMapping()) return false;
  return pages_->WasAllCached() || pages_->Find(offset, size) == Residency::kCached;
#else
  (void)offset, (void)size;
  return false;
#endif
}

void PosixFile::StartRead(uint64_t offset, uint64_t size) const {
  if (IsTableOnEventLoop()) {
    if (!starter_->MayStartItself(size)) return starter_->Start(pages_, offset, size);
    starter_->NoteOwnStart(pages_, offset, size);
  }
  const ReadStarter::Busy busy(starter_.get());
  pages_->Start(offset, size);
}

void PosixFile::AdviseRandom() {
  if (starter_ == nullptr) starter_ = ReadStarter::Of(key_.first);
#if defined(__linux__)
  (void)posix_fadvise(descriptor_, 0, 0, POSIX_FADV_RANDOM);
#elif defined(__APPLE__)
  (void)fcntl(descriptor_, F_RDAHEAD, 0);
#endif
}

void PosixFile::DropCached(uint64_t offset, uint64_t size) const {
#if defined(__linux__)
  // The kernel keeps a large folio unless the range covers all of it.
  constexpr uint64_t kFolioBytesMax = 2 << 20;
  const uint64_t start = offset / kFolioBytesMax * kFolioBytesMax;
  const uint64_t end = (offset + size + kFolioBytesMax - 1) / kFolioBytesMax * kFolioBytesMax;
  (void)posix_fadvise(descriptor_, static_cast<off_t>(start), static_cast<off_t>(end - start),
                      POSIX_FADV_DONTNEED);
#else
  (void)offset, (void)size;
#endif
}

int PosixFile::DirectDescriptor() {
  if (direct_descriptor_ == kNotOpened) {
    direct_descriptor_ = OpenForDirectWrites(descriptor_, nullptr);
  }
  return direct_descriptor_;
}

Status PosixFile::WriteDirect(const DirectWrite& write) {
  if (write.descriptor >= 0) return posix::WriteDirect(write, path());
  Status status = File::WriteDirect(write);
  if (status.code() == Code::kNoSpace) {
    // The caller writes the same bytes again before the next sync, so that sync may succeed.
    const std::lock_guard<std::mutex> guard(sync_mutex_);
    if (sync_error_ == ENOSPC || sync_error_ == EDQUOT) sync_error_ = 0;
  }
  return status;
}

Status PosixFile::CheckName() const {
  FileKey key;
  const int error = FindFile(place_, &key);
  // After other errors it is unknown whether the name still refers to this file.
  const bool is_lost = error == ENOENT || (error == 0 && has_stable_key_ && key != key_);
  if (!is_lost) return Status::Ok();
  // The error names the cause: another process took the directory, or all of it was removed.
  if (place_.directory) VARVE_TRY(place_.directory->guard().Check());
  const bool is_removed = place_.directory && place_.directory->IsRemoved();
  Status status(Code::kNotFound, is_removed ? "the directory was removed"
                                            : "the file was removed, renamed or replaced");
  return status.InFile(path());
}

void PosixFile::DetectStableKey() {
  FileKey key;
  has_stable_key_ = FindFile(place_, &key) != 0 || key == key_;
}

int OpenFlags(OpenMode mode) {
  switch (mode) {
    case OpenMode::kRead:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreateExclusive:
      return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::kCreateTruncate:
      return O_RDWR | O_CREAT | O_TRUNC;
  }
  return O_RDONLY;
}

}  // namespace

int SyncDescriptor(int descriptor) {
#if defined(__APPLE__)
  // On macOS fsync leaves the data in the drive's cache. Some file systems there offer nothing
  // better.
  if (fcntl(descriptor, F_FULLFSYNC) == 0) return 0;
  if (errno != ENOTSUP && errno != EINVAL && errno != ENOTTY) return -1;
#endif
  return fsync(descriptor);
}

int OpenDescriptor(int at, const char* name, int flags, mode_t mode) {
  DescriptorPool& pool = *DescriptorPool::OfSystem();
  // An empty pool may have been relieved by another thread, so one more try follows.
  for (bool is_last = false;; is_last = !pool.Relieve()) {
    const int descriptor = Uninterrupted([&] { return openat(at, name, flags, mode); });
    if (descriptor != -1 || is_last || !IsOutOfDescriptors(errno)) return descriptor;
  }
}

int OpenAt(const Place& place, int flags) {
  mode_t mode = 0644;
  const auto open_with = [&](int all) {
    return OpenDescriptor(place.at(), place.name.c_str(), all, mode);
  };
  struct stat directory;
  const bool creates_in_held =
      (flags & O_CREAT) != 0 && place.directory && place.name.find('/') == std::string::npos;
  if (!creates_in_held || fstat(place.at(), &directory) == -1) return open_with(flags);
  if ((directory.st_mode & S_ISGID) != 0) mode |= directory.st_mode & S_IWGRP;
  if (directory.st_uid == 0 || geteuid() != 0) return open_with(flags);
  // A file that exists may be a link to any file, so it keeps its owner.
  const int descriptor = open_with(flags | O_EXCL);
  if (descriptor == -1) return errno == EEXIST ? open_with(flags) : -1;
  // Some file systems have no owners.
  if (fchown(descriptor, directory.st_uid, directory.st_gid) == -1) errno = 0;
  return descriptor;
}

Status OpenFile(const Place& place, const std::string& path, OpenMode mode,
                std::unique_ptr<File>* file) {
  const int descriptor = OpenAt(place, OpenFlags(mode) | O_CLOEXEC);
  if (descriptor == -1) return Status::FromErrno(errno, "cannot open", path);
  struct stat stat;
  int error = fstat(descriptor, &stat) == -1 ? errno : 0;
  if (error == 0 && S_ISDIR(stat.st_mode)) error = EISDIR;
  if (error != 0) {
    close(descriptor);
    return Status::FromErrno(error, "cannot open", path);
  }
  auto opened = std::make_unique<PosixFile>(place, path, descriptor, KeyOf(stat));
  if (mode != OpenMode::kRead) opened->DetectStableKey();
  *file = std::move(opened);
  return Status::Ok();
}

}  // namespace varve::posix
