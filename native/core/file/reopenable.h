// ReopenableFile: a file that can give up its descriptor, and is opened again at its next use.
// DescriptorPool decides which of the files that are only read stay open. So the descriptors of a
// process need not grow with the number of its files.
//
// Thread safety: as for File. Any thread may call Close and Retire, and use a pool.
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/file/file.h"
#include "core/util/assertion.h"

namespace varve {

class ReopenableFile;

// How many further files this process may open. It is defined with the system's file system.
size_t FreeDescriptors();
// Whether a file could not be opened because the process or the system has too many open files.
bool IsOutOfDescriptors(int os_error);

// Files that are small, or seldom read, are kMinor.
enum class FileRank : uint8_t { kMajor, kMinor };

// 1. At most `limit` files are open, and at most kMinorMax minor ones. Thus many small databases take
//    few descriptors, whatever the limit is.
// 2. Files are closed in the order in which they were opened, but one that was used meanwhile gets
//    a second chance (the CLOCK algorithm). A read therefore takes no lock.
// 3. A file is never closed during a call, so calls in progress may exceed the limit.
class DescriptorPool {
 public:
  static constexpr size_t kMinorMax = 32;

  // The pool of the real disk. Its limit is half of the descriptors that are free at the first call.
  static const std::shared_ptr<DescriptorPool>& OfSystem();
  // Each simulated disk has a pool of its own, without a limit at first, so that it sees the same
  // calls whatever else the process does. That pool lasts while anything refers to it.
  static std::shared_ptr<DescriptorPool> Of(const FileSystem& fs);

  explicit DescriptorPool(size_t limit) : limit_(limit) {}
  void SetLimit(size_t limit);
  // Closes some files, because the process has no descriptor left. Returns false if none could be
  // closed. Files that another thread's call has chosen are closed by then, too.
  bool Relieve();

 private:
  friend class ReopenableFile;
  struct Entry {
    const ReopenableFile* file;
    uint64_t turn;  // orders the entries of both queues
  };
  using Queue = std::list<Entry>;
  using Closed = std::vector<std::unique_ptr<File>>;

  void Add(const ReopenableFile* file);
  void Remove(const ReopenableFile* file);
  // REQUIRES, for the next four: mutex_ is held. The caller destroys `closed` after releasing it.
  size_t size() const {
    VARVE_ASSERT(IsHeld(mutex_));
    return major_.size() + minor_.size();
  }
  Queue* QueueOf(const ReopenableFile* file);
  void Trim(Closed* closed);
  // Returns false if all candidates are in a call.
  bool CloseOne(bool only_minor, Closed* closed);

  std::mutex relief_mutex_;  // taken before mutex_
  std::mutex mutex_;         // taken before the mutex of a file
  size_t limit_;
  uint64_t turns_ = 0;
  Queue major_, minor_;
};

// 1. A file with OpenMode::kRead belongs to the pool of its file system. Its readers verify what
//    they read, so its identity is not checked when it is opened again.
// 2. Other files are closed only by Close, until they are retired.
// 3. A file that is gone when it has to be opened again gives kCorruption if it is only read, and
//    otherwise kNotFound. So its owner must not remove it while it has readers.
class ReopenableFile final : public File {
 public:
  // `file` is open in `fs`. `mode` is kRead or kReadWrite.
  ReopenableFile(std::shared_ptr<FileSystem> fs, std::unique_ptr<File> file, OpenMode mode,
                 FileRank rank = FileRank::kMinor);
  // A file that is only read, and has not been opened yet.
  ReopenableFile(std::shared_ptr<FileSystem> fs, std::string path, FileRank rank);
  ~ReopenableFile() override;

  // Closes a file that is written. Returns false if it is in a call. `start`: its first bytes, by
  // which it is recognised later. REQUIRES: all writes are on disk, because another descriptor
  // might not report their failure.
  bool Close(std::string start);
  // Changes the mode to kRead. REQUIRES: all writes are on disk.
  void Retire();
  // Opens the file if it is closed.
  Status Open() const;

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override;
  // kWouldBlock while the file is closed, because opening it may need the disk.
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
  void AdviseRandom() override;  // also for later descriptors
  Status WriteDirect(const DirectWrite& write) override;
  int DirectDescriptor() override;
  Status CheckName() const override;

 private:
  friend class DescriptorPool;
  static constexpr uint32_t kOpen = uint32_t{1} << 31;

  // Keeps the file open until Unpin. Returns false, and needs no Unpin, if the file is closed.
  bool Pin() const;
  void Unpin() const {
    VARVE_ASSERT((state_.load(std::memory_order_relaxed) & ~kOpen) > 0);
    state_.fetch_sub(1, std::memory_order_release);
  }
  Status ReopenAndPin() const;
  // Calls `use` with the open file, which stays open during the call.
  template <typename Use>
  Status With(const Use& use) const;
  // Returns null if the file is closed or pinned. REQUIRES: mutex_ is held.
  std::unique_ptr<File> TakeUnpinned() const;

  const std::shared_ptr<FileSystem> fs_;
  const std::shared_ptr<DescriptorPool> pool_;
  const FileRank rank_;
  // kOpen, which changes under mutex_, plus the number of pins.
  mutable std::atomic<uint32_t> state_{kOpen};
  mutable std::atomic<bool> was_used_{false};  // since the pool has last looked at the file
  std::atomic<bool> is_random_{false};
  mutable std::mutex mutex_;            // protects the next three members
  mutable std::unique_ptr<File> file_;  // null while it is closed; a pin allows reading it
  OpenMode mode_;
  std::string start_;
  // The pool's mutex protects this member.
  mutable std::optional<DescriptorPool::Queue::iterator> entry_;
};

}  // namespace varve
