// StartedReads: the reads of tables that one lookup has started. They let a lookup stop where it
// would wait for the disk, so that its thread can start the reads of other lookups first.
//
// While an Attempt exists, ReadTableBytes of its thread goes through Read. A read that may wait is
// then only started and fails with kWouldBlock, and the next attempt waits for it. So each attempt
// gets further than the last one, even if no cache keeps what was read.
//
// Thread safety: one thread at a time. The files must outlive it.
#pragma once

#include <atomic>
#include <vector>

#include "core/file/file.h"

namespace varve {

// What the threads of a queue of lookups tell each other.
struct ReadTraffic {
  std::atomic<size_t> queued{0};   // lookups that wait for a thread
  std::atomic<size_t> waiting{0};  // threads in a read that may block
};

class StartedReads {
 public:
  // A larger read takes two attempts, between which the caller can wait for memory.
  static constexpr size_t kSmallBytesMax = 256 << 10;
  // A seek in a table starts the reads of a summary, of an index part and of blocks, and then ends.
  static constexpr int kSeekAttempts = 4;

  class Attempt {
   public:
    // Without `traffic`, every read that needs the disk is started first.
    explicit Attempt(StartedReads* reads, ReadTraffic* traffic = nullptr);
    ~Attempt();
    Attempt(const Attempt&) = delete;
    Attempt& operator=(const Attempt&) = delete;
  };
  // Null outside of an attempt.
  static StartedReads* OfThisThread();

  Status Read(const File& file, uint64_t offset, size_t size, bool may_wait, char* to,
              size_t* read);
  // File::IsKnownCached for the next Read. If an earlier attempt has started that read, it is the
  // answer from before the start.
  bool WasKnownCached(const File& file, uint64_t offset, size_t size);
  // The size of the read at which the last attempt has stopped; 0: there is none.
  size_t missing_bytes() const { return missing_.size; }
  // Whether that read is still not in the page cache. It never waits. REQUIRES: missing_bytes() > 0.
  bool IsStillMissing() const;

 private:
  struct Range {
    const File* file = nullptr;
    uint64_t offset = 0;
    size_t size = 0;

    bool operator==(const Range&) const = default;
  };
  struct Start {
    Range range;
    bool was_cached;
  };

  const Start* FindStart(const Range& range) const;

  std::vector<Start> started_;
  Range missing_;
  Range cached_;  // what WasKnownCached has just found in the page cache
  size_t attempt_bytes_ = 0;
  ReadTraffic* traffic_ = nullptr;
};

}  // namespace varve
