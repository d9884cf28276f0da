// Background: the two threads of a task, and the detection of starvation.
#include "core/util/background.h"

#include <condition_variable>
#include <mutex>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/thread.h"

namespace varve {
namespace {

// After starvation, tasks run at the normal priority for this long.
constexpr std::chrono::seconds kBusyTime{10};
// A thread is starved if it has waited for a core for this long, and eight times as long as it has
// run. Four tasks that share one idle core stay below that.
constexpr std::chrono::milliseconds kStarvedWait{100};
constexpr int kStarvedRatio = 8;

// Connects the thread that has the low priority with the one that stands by.
class LowPriorityTask {
 public:
  explicit LowPriorityTask(std::function<void()> on_starved) : on_starved_(std::move(on_starved)) {}

  // Of the thread that has the low priority.

  bool CheckStarved() {
    const auto now = std::chrono::steady_clock::now();
    if (now - checked_at_ < kStarvedWait) return false;
    const ThreadTimes times = TimesOfThisThread();
    const auto waiting = times.waiting - times_.waiting;
    const auto running = times.running - times_.running;
    checked_at_ = now;
    times_ = times;
    const bool is_starved = waiting >= kStarvedWait && waiting > kStarvedRatio * running;
    if (is_starved) on_starved_();
    return is_starved;
  }

  void HandOver(const std::function<void()>& work) {
    std::unique_lock<std::mutex> lock(mutex_);
    work_ = &work;
    changed_.notify_all();
    changed_.wait(lock, [this] { return work_ == nullptr; });
  }

  void End() {
    const std::lock_guard<std::mutex> guard(mutex_);
    has_ended_ = true;
    changed_.notify_all();
  }

  // Of the other thread. Does the work that is handed over, until the task has ended.

  void StandBy() {
    std::unique_lock<std::mutex> lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return has_ended_ || work_ != nullptr; });
      if (has_ended_) return;
      (*work_)();
      work_ = nullptr;
      changed_.notify_all();
    }
  }

 private:
  const std::function<void()> on_starved_;
  std::chrono::steady_clock::time_point checked_at_ = std::chrono::steady_clock::now();
  ThreadTimes times_;

  std::mutex mutex_;
  std::condition_variable changed_;
  const std::function<void()>* work_ = nullptr;
  bool has_ended_ = false;
};

thread_local LowPriorityTask* task_of_this_thread = nullptr;

}  // namespace

void Background::Run(const char* thread_name, const std::function<void()>& task) {
  VARVE_ASSERT(task_of_this_thread == nullptr);
  if (Clock::now() < busy_until_.load()) return task();
  LowPriorityTask low([this] { busy_until_.store(Clock::now() + kBusyTime); });
  Thread thread;
  const auto body = [&] {
    task_of_this_thread = &low;
    task();
    // A task that has no pieces cannot be handed over, but it warns the next ones.
    low.CheckStarved();
    task_of_this_thread = nullptr;
    low.End();
  };
  if (!thread.Start(thread_name, true, body)) return task();
  low.StandBy();
  thread.Join();
}

void RunInPieces(const std::function<bool()>& piece) {
  LowPriorityTask* const low = task_of_this_thread;
  while (piece()) {
    if (low != nullptr && low->CheckStarved()) return low->HandOver([&] { RunInPieces(piece); });
  }
}

}  // namespace varve
