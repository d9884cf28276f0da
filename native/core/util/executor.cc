// The executor that runs tasks on threads. Each lane is a queue in one of three pools, which all
// executors of the process share.
#include "core/util/executor.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/background.h"
#include "core/util/free_memory.h"
#include "core/util/immortal.h"
#include "core/util/thread_pool.h"

namespace varve {
namespace {

constexpr char kBackgroundName[] = "varve-merge";
// Freed memory goes back to the system whenever background tasks have run for this long.
constexpr std::chrono::seconds kTrimmedAfter{3};
// If portions of work are further apart, their thread is idle enough to do them itself.
constexpr std::chrono::milliseconds kFrequentPortions{20};

// Flushes and compactions have a pool of their own, and so do lookups. So neither occupies the threads
// for syncs and scans.
struct SharedPools {
  // REQUIRES: it is called by a thread of `for_background`, which has the normal priority. A thread
  // with a low one could be preempted while it has locked the heap of the event loop.
  void RunInBackground(const Executor::Task& task) {
    using Clock = std::chrono::steady_clock;
    const Clock::time_point start = Clock::now();
    background.Run(kBackgroundName, task);
    const Clock::duration time = Clock::now() - start;
    if (untrimmed_ticks.fetch_add(time.count()) + time.count() <
        Clock::duration(kTrimmedAfter).count())
      return;
    untrimmed_ticks.store(0);
    ReturnFreeMemoryToSystem();
  }

  Background background;
  std::atomic<int64_t> untrimmed_ticks{0};
  ThreadPool for_foreground{{.thread_name = "varve-io", .threads_max = 8}};
  ThreadPool for_background{{.thread_name = kBackgroundName, .threads_max = 4}};
  ThreadPool for_lookups{{.thread_name = "varve-lookup", .threads_max = kLookupThreadsMax}};
};

// The pools end with the last executor, because the addon may be unloaded after that.
std::shared_ptr<SharedPools> PoolsOfProcess() {
  static Immortal<std::mutex> mutex;
  static Immortal<std::weak_ptr<SharedPools>> current;
  const std::lock_guard<std::mutex> guard(*mutex.get());
  std::shared_ptr<SharedPools> pools = current->lock();
  if (pools == nullptr) *current.get() = pools = std::make_shared<SharedPools>();
  return pools;
}

// Counts the tasks from their submission to their end. Close waits until there are none, and
// refuses new ones from then on.
class TaskCount {
 public:
  // Returns false after Close.
  bool Enter() {
    uint64_t state = state_.load(std::memory_order_relaxed);
    do {
      if ((state & kClosed) != 0) return false;
    } while (!state_.compare_exchange_weak(state, state + kOne, std::memory_order_relaxed));
    return true;
  }

  void Leave() {
    VARVE_ASSERT(state_.load(std::memory_order_relaxed) >= kOne);
    // Release order: the thread that closes sees everything that the task did.
    if (state_.fetch_sub(kOne, std::memory_order_acq_rel) != kOne) return;
    const std::lock_guard<std::mutex> guard(mutex_);
    none_.notify_all();
  }

  void Close() {
    std::unique_lock<std::mutex> lock(mutex_);
    none_.wait(lock, [this] {
      uint64_t state = 0;
      return state_.compare_exchange_strong(state, kClosed, std::memory_order_acq_rel) ||
             (state & kClosed) != 0;
    });
  }

 private:
  static constexpr uint64_t kClosed = 1;
  static constexpr uint64_t kOne = 2;

  std::atomic<uint64_t> state_{0};
  std::mutex mutex_;
  std::condition_variable none_;
};

class ThreadExecutor final : public Executor {
 public:
  explicit ThreadExecutor(const ExecutorOptions& options)
      : count_cores_(options.count_cores),
        added_threads_(std::max(0, options.read_threads - ExecutorOptions().read_threads)) {
    for (ThreadPool::Queue& queue : queues_)
      queue.after_task = [count = count_] { count->Leave(); };
    QueueOf(Lane::kRead)->width = static_cast<size_t>(std::max(1, options.read_threads));
    QueueOf(Lane::kCompact)->width = static_cast<size_t>(std::max(1, options.compact_threads));
    QueueOf(Lane::kLookup)->width = kLookupThreadsMax;
    pools_->for_foreground.Widen(added_threads_);
  }

  ~ThreadExecutor() override {
    count_->Close();
    pools_->for_foreground.Widen(-added_threads_);
  }

  void Submit(Lane lane, Task task) override {
    if (!count_->Enter()) return task();
    if (lane == Lane::kLookup) return pools_->for_lookups.Submit(QueueOf(lane), std::move(task));
    if (lane != Lane::kFlush && lane != Lane::kCompact) {
      return pools_->for_foreground.Submit(QueueOf(lane), std::move(task));
    }
    pools_->for_background.Submit(QueueOf(lane), [pools = pools_.get(), work = std::move(task)] {
      pools->RunInBackground(work);
    });
  }

  bool IsSharingWorthwhile() override {
    const Clock::time_point now = Clock::now();
    if (asked_at_.exchange(now) < now - kFrequentPortions) return false;
    if (cores_.load() == 0) cores_.store(std::max(1u, count_cores_()));
    return cores_.load() > 1;
  }

  void Drain() override { count_->Close(); }

 private:
  using Clock = std::chrono::steady_clock;

  ThreadPool::Queue* QueueOf(Lane lane) { return &queues_[static_cast<size_t>(lane)]; }

  const std::shared_ptr<SharedPools> pools_ = PoolsOfProcess();
  // Shared with the thread of the last task, which still uses it when Close returns.
  const std::shared_ptr<TaskCount> count_ = std::make_shared<TaskCount>();
  const CoreCounter count_cores_;
  const int added_threads_;
  std::array<ThreadPool::Queue, kLanes> queues_;
  std::atomic<Clock::time_point> asked_at_{Clock::time_point::min()};
  std::atomic<unsigned> cores_{0};  // 0: not counted yet
};

}  // namespace

std::unique_ptr<Executor> NewThreadExecutor(const ExecutorOptions& options) {
  return std::make_unique<ThreadExecutor>(options);
}

}  // namespace varve
