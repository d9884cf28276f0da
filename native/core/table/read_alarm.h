// ReadAlarm: calls a function once reads have done a given amount of work that a merge could have
// saved them. So a database that is only read needs no timer to notice that.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <utility>

namespace varve {

class ReadAlarm {
 public:
  // `ring` runs on the thread of a read, and must not use the alarm. nullptr: nothing is called.
  void SetFunction(std::function<void()> ring) {
    const std::lock_guard lock(mutex_);
    ring_ = std::move(ring);
  }
  // The alarm rings once, after this much further work.
  void Set(uint64_t bytes) { left_.store(static_cast<int64_t>(bytes), std::memory_order_relaxed); }

  void Add(int64_t bytes) {
    const int64_t before = left_.fetch_sub(bytes, std::memory_order_relaxed);
    if (before <= 0 || before > bytes) return;
    const std::lock_guard lock(mutex_);
    if (ring_) ring_();
  }

 private:
  std::atomic<int64_t> left_{0};
  std::mutex mutex_;
  std::function<void()> ring_;
};

}  // namespace varve
