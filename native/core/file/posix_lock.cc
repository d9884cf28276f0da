// The lock file of a database: a system lock against other processes, and a table of the locks that
// this process holds.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "core/file/posix.h"
#include "core/util/immortal.h"

#if defined(__linux__) && !defined(F_OFD_SETLK)
#define F_OFD_GETLK 36
#define F_OFD_SETLK 37
#endif

namespace varve::posix {
namespace {

constexpr size_t kOwnerBytesMax = 4096;
constexpr int kTriesMax = 3;

// The locks that this process holds. `holders` has the number of shared locks on a file, or
// kExclusive. The mutex is held while a lock is taken or released, the system's lock included.
struct LockTable {
  static constexpr int kExclusive = -1;
  std::mutex mutex;
  std::map<FileKey, int> holders;
};

LockTable* Table() {
  static Immortal<LockTable> table;
  return table.get();
}

// Both kinds of system locks belong to the open file and not to the process: closing another
// descriptor of the file does not release them, and two opens in one process exclude each other.
int TakeSystemLock(int descriptor, bool exclusive) {
#if defined(__linux__)
  struct flock request {};
  request.l_type = exclusive ? F_WRLCK : F_RDLCK;
  request.l_whence = SEEK_SET;
  const int result = Uninterrupted([&] { return fcntl(descriptor, F_OFD_SETLK, &request); });
  if (result == 0 || errno != EINVAL) return result;  // EINVAL: the kernel has no such locks
#endif
  return Uninterrupted(
      [&] { return flock(descriptor, (exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB); });
}

// Whether only shared locks prevent an exclusive lock. Their owners are not named in the file.
bool IsShared(int descriptor) {
#if defined(__linux__)
  struct flock request {};
  request.l_type = F_WRLCK;
  request.l_whence = SEEK_SET;
  return fcntl(descriptor, F_OFD_GETLK, &request) == 0 && request.l_type == F_RDLCK;
#else
  (void)descriptor;
  return false;
#endif
}

// Has no value if the read fails.
std::optional<std::string> ReadOwner(int descriptor) {
  std::string owner(kOwnerBytesMax, '\0');
  const ssize_t read =
      Uninterrupted([&] { return pread(descriptor, owner.data(), owner.size(), 0); });
  if (read < 0) return std::nullopt;
  owner.resize(static_cast<size_t>(read));
  return owner;
}

Status LockedBy(int descriptor, const std::string& path) {
  // The name of an exclusive owner that was killed stays in the file, so the file is not read when
  // the current locks are shared.
  const bool is_shared = IsShared(descriptor);
  std::string owner = is_shared ? "" : ReadOwner(descriptor).value_or("");
  if (owner.empty()) owner = LockHolders(descriptor, path);
  if (owner.empty()) owner = "another process";
  if (is_shared) owner += ", to read it";
  Status status(Code::kLocked, std::move(owner));
  status.InFile(path);
  return status;
}

// On a full disk, sets *written to false and returns ok: the database must open, or nothing could
// be deleted from it.
Status WriteOwner(int descriptor, const std::string& path, Slice owner, bool* written) {
  const ssize_t put =
      Uninterrupted([&] { return pwrite(descriptor, owner.data(), owner.size(), 0); });
  *written = put == static_cast<ssize_t>(owner.size());
  if (put < 0) {
    if (errno == ENOSPC || errno == EDQUOT) return Status::Ok();
    return Status::FromErrno(errno, "cannot write", path);
  }
  if (ftruncate(descriptor, put) == -1) return Status::FromErrno(errno, "cannot truncate", path);
  return Status::Ok();
}

// A system lock and its entry in the table. The destructor releases both.
class HeldLock {
 public:
  HeldLock() = default;
  HeldLock(HeldLock&& other) noexcept { Swap(&other); }
  HeldLock& operator=(HeldLock&& other) noexcept {
    Swap(&other);
    return *this;
  }
  ~HeldLock() {
    if (descriptor_ == -1) return;
    LockTable* const table = Table();
    const std::lock_guard<std::mutex> guard(table->mutex);
    close(descriptor_);
    int& holders = table->holders[key_];
    if (exclusive_ || --holders == 0) table->holders.erase(key_);
  }

  // kNotFound: a shared lock was requested and there is no file. `creates`: the file must not exist
  // yet.
  static Status Take(const Place& place, const std::string& path, bool exclusive, bool creates,
                     HeldLock* held) {
    const int flags = (exclusive ? O_RDWR | O_CREAT : O_RDONLY) | O_CLOEXEC;
    const int descriptor = OpenAt(place, flags | (creates ? O_EXCL : 0));
    if (descriptor == -1) return Status::FromErrno(errno, "cannot open", path);
    Status status = TakeOpen(descriptor, path, exclusive, held);
    if (!status.ok()) close(descriptor);
    return status;
  }

  int descriptor() const { return descriptor_; }
  const FileKey& key() const { return key_; }

 private:
  void Swap(HeldLock* other) {
    std::swap(descriptor_, other->descriptor_);
    std::swap(key_, other->key_);
    std::swap(exclusive_, other->exclusive_);
  }

  static Status TakeOpen(int descriptor, const std::string& path, bool exclusive, HeldLock* held) {
    struct stat stat;
    if (fstat(descriptor, &stat) == -1) return Status::FromErrno(errno, "cannot stat", path);
    const FileKey key = KeyOf(stat);
    LockTable* const table = Table();
    const std::lock_guard<std::mutex> guard(table->mutex);
    const auto present = table->holders.find(key);
    if (present != table->holders.end() &&
        (exclusive || present->second == LockTable::kExclusive)) {
      return LockedBy(descriptor, path);
    }
    if (TakeSystemLock(descriptor, exclusive) == -1) {
      if (errno == EAGAIN || errno == EACCES) return LockedBy(descriptor, path);
      return Status::FromErrno(errno, "cannot lock", path);
    }
    int& holders = table->holders[key];
    holders = exclusive ? LockTable::kExclusive : holders + 1;
    held->descriptor_ = descriptor;
    held->key_ = key;
    held->exclusive_ = exclusive;
    return Status::Ok();
  }

  int descriptor_ = -1;
  FileKey key_;
  bool exclusive_ = false;
};

class SharedLock final : public FileLock {
 public:
  explicit SharedLock(HeldLock held) : held_lock_(std::move(held)) {}

 private:
  const HeldLock held_lock_;  // empty when there is no lock file
};

class ExclusiveLock final : public FileLock {
 public:
  ExclusiveLock(Place place, std::string path, Slice owner, HeldLock held, bool has_stable_name)
      : place_(std::move(place)),
        path_(std::move(path)),
        owner_(owner),
        held_lock_(std::move(held)),
        has_stable_name_(has_stable_name) {}

  ~ExclusiveLock() override {
    // The file is emptied, so that a later lock conflict does not name this process. If another
    // process owns the file by now, its name stays.
    const bool is_own = held_lock_.descriptor() != -1 && InspectFile() == Found::kOwn;
    if (is_own && ftruncate(held_lock_.descriptor(), 0) == -1) errno = 0;
  }

  Status WriteOwner() {
    return posix::WriteOwner(held_lock_.descriptor(), path_, owner_, &is_owner_written_);
  }

  // Check does not create a missing lock file again: if the files of the directory are being
  // removed one by one, a new file would prevent the removal of the directory.
  Status Check() override {
    return CheckOr([this] { return CheckDirectory(); });
  }
  Status Renew() override {
    return CheckOr([this] { return Retake(); });
  }

 private:
  enum class Found { kOwn, kMissing, kForeign };

  template <typename Call>
  Status CheckOr(const Call& on_missing) {
    const std::lock_guard<std::mutex> guard(mutex_);
    if (!lost_.ok()) return lost_;
    const Found found = InspectFile();
    if (found == Found::kOwn) return Status::Ok();
    return found == Found::kMissing ? on_missing() : MarkLost();
  }

  Status CheckDirectory() const {
    if (!place_.directory || !place_.directory->IsRemoved()) return Status::Ok();
    Status status(Code::kNotFound, "the directory was removed");
    return status.InFile(path_);
  }

  Found InspectFile() const {
    FileKey key;
    const int error = FindFile(place_, &key);
    if (error == ENOENT) return Found::kMissing;
    // After other errors it is unknown whether the file was replaced.
    if (error == 0 && key != held_lock_.key() && has_stable_name_) return Found::kForeign;
    // If the system has lost the lock, this takes it again, unless another process holds it.
    if (TakeSystemLock(held_lock_.descriptor(), true) == -1 &&
        (errno == EAGAIN || errno == EACCES)) {
      return Found::kForeign;
    }
    if (!is_owner_written_) return Found::kOwn;
    // A failed read says nothing about the owner, and the next check repeats it.
    const bool is_same = ReadOwner(held_lock_.descriptor()).value_or(owner_) == owner_;
    return is_same ? Found::kOwn : Found::kForeign;
  }

  // The lock file was removed. A process that has taken the lock since then has created a new file,
  // so creating one fails here.
  Status Retake() {
    HeldLock held;
    Status status = HeldLock::Take(place_, path_, true, true, &held);
    if (status.ok()) {
      held_lock_ = std::move(held);
      return WriteOwner();
    }
    if (status.code() == Code::kExists || status.code() == Code::kLocked) return MarkLost();
    VARVE_TRY(CheckDirectory());
    return status;
  }

  Status MarkLost() {
    const int flags = O_RDONLY | O_CLOEXEC;
    const int other =
        Uninterrupted([&] { return openat(place_.at(), place_.name.c_str(), flags); });
    std::string owner = other == -1 ? "" : ReadOwner(other).value_or("");
    if (other != -1) close(other);
    if (owner.empty()) owner = "another process";
    lost_ = Status(Code::kLocked, "the directory was taken over by " + owner);
    lost_.InFile(path_);
    return lost_;
  }

  const Place place_;
  const std::string path_;
  const std::string owner_;
  std::mutex mutex_;
  HeldLock held_lock_;
  const bool has_stable_name_;
  bool is_owner_written_ = false;
  Status lost_;
};

}  // namespace

Status LockFile(const Place& place, const std::string& path, bool exclusive, Slice owner,
                std::shared_ptr<FileLock>* lock) {
  for (int tries = 1;; ++tries) {
    HeldLock held;
    const Status status = HeldLock::Take(place, path, exclusive, false, &held);
    if (!status.ok() && (exclusive || status.code() != Code::kNotFound)) return status;
    // The previous owner may have removed the file after it was opened here and before it was
    // locked. A lock on a removed file excludes no other process, so the file is opened again. The
    // number of tries is limited, because some file systems report a different inode each time.
    FileKey key;
    const bool is_there = !status.ok() || (FindFile(place, &key) == 0 && key == held.key());
    if (!is_there && tries < kTriesMax) continue;
    if (!exclusive) {
      *lock = std::make_shared<SharedLock>(std::move(held));
      return Status::Ok();
    }
    auto taken = std::make_shared<ExclusiveLock>(place, path, owner, std::move(held), is_there);
    VARVE_TRY(taken->WriteOwner());
    *lock = std::move(taken);
    return Status::Ok();
  }
}

}  // namespace varve::posix
