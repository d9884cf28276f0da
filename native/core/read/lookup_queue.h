// LookupQueue: runs the point lookups that need the disk, so that their reads overlap.
//
// Thread safety: any thread. It must be owned by a shared_ptr, and the executor must live while the
// queue has lookups.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "core/entry/cursor.h"
#include "core/table/started_reads.h"
#include "core/util/executor.h"

namespace varve {

// Work that reads a few ranges of tables, each of which tells where the next one is.
class QueuedLookup {
 public:
  virtual ~QueuedLookup() = default;
  // Is called until it returns something else than kWouldBlock, which it has to pass on from any
  // read, also with kMayBlock.
  virtual Status Attempt(ReadTier tier) = 0;
  // What the result counts towards LookupQueue::kHeldBytesMax.
  virtual size_t HeldBytes() const = 0;

  StartedReads reads;
  // Both are set when it has ended.
  Status outcome;
  size_t held_bytes = 0;
};

// 1. Lookups take turns. One that has started a read goes to the end of the queue, so a thread
//    waits for a read only after all other lookups have started theirs.
// 2. Results are delivered together: when each lookup has had its turn since the first of them.
// 3. One thread is enough while reads can be started and none hangs. Otherwise Check adds threads.
// 4. No attempt begins while the results that are not released hold kHeldBytesMax.
class LookupQueue : public std::enable_shared_from_this<LookupQueue> {
 public:
  using Lookups = std::vector<QueuedLookup*>;

  static constexpr size_t kActiveMax = 256;  // lookups that take turns; further ones wait
  static constexpr size_t kGroupMax = 32;    // results that wait for further ones
  static constexpr size_t kHeldBytesMax = 2 << 20;
  static constexpr size_t kLargeReadBytesMax = 4 << 20;  // of all large reads but the last

  // Any thread calls `deliver` with lookups that have ended. The queue does not use them again.
  LookupQueue(Executor* executor, size_t threads_min, std::function<void(const Lookups&)> deliver);

  void Add(const Lookups& lookups);
  // Takes back the `held_bytes` of delivered lookups.
  void Release(size_t bytes);
  // Suspends rule 4 until all lookups have ended, for an owner that blocks.
  void Hurry();
  // Delivers the results that are ready, and adds threads if a lookup has not had a turn since the
  // last call. The owner calls it every few milliseconds. Returns whether lookups are left.
  bool Check();

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Turn {
    QueuedLookup* lookup;
    uint64_t number;
  };

  // REQUIRES, for all of these: the mutex is held. Those with a Lock release it for a while, and
  // AddThreads for good.
  void Enqueue(std::deque<Turn>* turns, QueuedLookup* lookup);
  void Admit();
  bool IsPaused() const { return held_bytes_ >= kHeldBytesMax && !is_hurried_; }
  // The queue whose first lookup is next; null if none may run.
  std::deque<Turn>* NextTurns();
  void RunNext(std::deque<Turn>* turns, Lock* lock);
  void Deliver(Lock* lock);
  void AddThreads(Lock* lock);
  void Work();

  Executor* const executor_;
  const size_t threads_min_;
  const std::function<void(const Lookups&)> deliver_;
  ReadTraffic traffic_;

  std::mutex mutex_;
  std::deque<QueuedLookup*> backlog_;
  std::deque<Turn> small_, large_;  // by the size of the read that the lookup waits for
  Lookups ended_;
  size_t active_ = 0;  // in small_, in large_ or in an attempt
  size_t held_bytes_ = 0, large_read_bytes_ = 0;
  size_t threads_ = 0, threads_wanted_;
  // Numbers of turns: the next one, and the next one at the first of ended_ and at the last Check.
  uint64_t next_turn_ = 0, round_end_ = 0, checked_turn_ = 0;
  uint32_t calm_checks_ = 0;
  bool is_hurried_ = false;
};

}  // namespace varve
