// FilePages: owns the descriptor of a file, tells which of its pages are in the page cache, and
// brings others there.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>

#include "core/util/residency.h"

namespace varve::posix {

class FilePages {
 public:
  explicit FilePages(int descriptor) : descriptor_(descriptor) {}
  ~FilePages();
  FilePages(const FilePages&) = delete;
  FilePages& operator=(const FilePages&) = delete;

  // Starts no read. REQUIRES: the file does not change.
  Residency Find(uint64_t offset, uint64_t size);
  // Whether Find needs only one system call. REQUIRES: the file does not change.
  bool KeepsMapping();
  // Whether all pages were cached less than a second ago. Find checks that after many hits in a
  // row, so that the readers of a cached file can save its system call.
  bool WasAllCached() const;
  void NoteMiss();

  // Starts a read. It sleeps while the disk's queue is full.
  void Start(uint64_t offset, uint64_t size) const;
  // Returns when the page with this byte is read, or its read has failed.
  void Await(uint64_t offset) const;

 private:
  using Clock = std::chrono::steady_clock;

  void Prepare();
  void PrepareOnce();
  Residency Ask(uint64_t start, uint64_t end) const;

  const int descriptor_;
  std::mutex prepare_mutex_;
  std::atomic<bool> is_prepared_{false};
  bool can_ask_ = false;
  uint64_t file_bytes_ = 0;
  // mincore takes addresses. No byte of the mapping is accessible, so it uses no memory. Null: each
  // call maps its own range.
  char* mapping_ = nullptr;
  std::atomic<uint64_t> hits_{0};
  std::atomic<Clock::rep> all_cached_until_{0};
};

}  // namespace varve::posix
