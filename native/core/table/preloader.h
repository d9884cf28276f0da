// Preloader: moves the blocks of tables from the page cache to the block cache, on a read thread.
//
// A table is cold after `open`, and after the flush or compaction that wrote it. Once reads have
// missed all over it, they will probably need the rest too. In file order and on another thread,
// that costs them far less than a miss for each block. The preloader never waits for the disk and
// evicts nothing. It gives up on an error, which the read that needs the block then reports.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>

#include "core/util/executor.h"

namespace varve {

class TableReader;

// Decides when the misses of a table's reads are reason enough to preload it.
class MissCount {
 public:
  // Smaller tables are warm soon enough.
  static constexpr uint32_t kBlocksMin = 512;
  // Reads must have missed one in this many blocks. This bounds the memory that may be loaded in vain.
  static constexpr uint32_t kBlocksPerMiss = 8;

  // Counts a miss in a table of `blocks` blocks. Returns true, at most once, when the misses are
  // many and spread over the whole table.
  bool Add(uint32_t block, uint32_t blocks);

 private:
  std::atomic<uint32_t> misses_{0};
  std::atomic<uint32_t> parts_{0};  // a bit for each of 32 equal parts of the table that had a miss
  std::atomic<bool> is_decided_{false};
};

// Loads one table after the other. Each task is a short step, so that reads do not wait long for
// the thread. It does not own the tables, which would delay the removal of their files.
class Preloader : public std::enable_shared_from_this<Preloader> {
 public:
  static constexpr size_t kStepBytes = 256 << 10;

  explicit Preloader(std::weak_ptr<Executor> executor) : executor_(std::move(executor)) {}

  void Add(const TableReader* table);
  // Forgets the table, and waits for a step that is reading it. Called before it is destroyed.
  void Remove(const TableReader* table);

 private:
  void SubmitStep(Executor* executor);
  // Returns whether another step has to follow.
  bool Step();

  const std::weak_ptr<Executor> executor_;
  std::mutex mutex_;
  std::condition_variable step_ended_;
  struct Waiting {
    const TableReader* table;
    uint32_t next_block;
  };
  std::deque<Waiting> waiting_;
  const TableReader* reading_ = nullptr;  // during a step
  bool has_task_ = false;
  std::unique_ptr<char[]> buffer_;  // kStepBytes while there is a task
};

}  // namespace varve
