// Executor: runs tasks on lanes. Lanes separate kinds of work, so that a compaction never delays a
// sync.
//
// Threads run the tasks in production. Tests and the simulator use a SteppedExecutor
// (testing/stepped_executor.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>

namespace varve {

enum class Lane : uint8_t {
  kSync = 0,     // syncs of the write-ahead log: one at a time
  kWrite = 1,    // large batches, applied off the event loop: one at a time
  kDisk = 2,     // the manifest, changes of directories and files: one at a time
  kRead = 3,     // scans and other long reads: `read_threads` at a time
  kFlush = 4,    // memtable → table: one at a time, in the background (background.h)
  kCompact = 5,  // table → table, verification: `compact_threads` at a time, in the background
  kLookup = 6,   // point reads that need the disk (read/lookup_queue.h)
  kLink = 7,     // orders the entries of a memtable (memtable/ordered_entries.h): one at a time
};
inline constexpr int kLanes = 8;
inline constexpr size_t kLookupThreadsMax = 64;

// Tasks of a lane start in the order of their submission; a lane that runs one at a time also
// finishes them in that order. Every task runs exactly once, and the destructor returns after the
// last one. If the system cannot create any thread, tasks run on the thread that calls Submit.
//
// Thread safety: any thread may call Submit, tasks included.
class Executor {
 public:
  using Task = std::function<void()>;
  virtual ~Executor() = default;
  virtual void Submit(Lane lane, Task task) = 0;
  // A caller asks this after each portion of work that it may do itself or submit. True: a task is
  // likely to save it time, because the process has several cores, and the calls are frequent.
  virtual bool IsSharingWorthwhile() { return false; }
  // Waits until no task is queued or running; tasks may submit more tasks meanwhile. From then on
  // Submit runs its task at once, on the calling thread. Everything that the tasks captured is
  // destroyed when Drain returns. REQUIRES: not called by a task.
  virtual void Drain() = 0;
};

// Returns how many cores the process may use. Any thread may call it.
using CoreCounter = unsigned (*)();

struct ExecutorOptions {
  int read_threads = 2;
  int compact_threads = 1;
  CoreCounter count_cores = [] { return std::thread::hardware_concurrency(); };
};
// All of these executors share their threads (thread_pool.h). Drain and the destructor wait only for
// the tasks of their own executor.
std::unique_ptr<Executor> NewThreadExecutor(const ExecutorOptions& options);

}  // namespace varve
