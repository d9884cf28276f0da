// IoThreads: one list of work for all threads.
#if defined(__linux__)

#include "net/io_threads.h"

#include <time.h>

#include <algorithm>
#include <utility>

namespace varve::net {

namespace {

constexpr size_t kQueuedBytesMax = size_t{4} << 20;
// A thread takes this many connections at a time, and one is woken for as many.
constexpr size_t kTakenMax = 16;
// The next requests come a round trip after the replies. So one thread looks for them at these
// intervals, until it has found none this many times in a row.
constexpr long kLookNanos = 200'000;
constexpr int kEmptyLooksMax = 3;

uint64_t CpuNanosOfThisThread() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(time.tv_nsec);
}

}  // namespace

IoThreads::IoThreads(Listeners listeners) : listeners_(std::move(listeners)) {
  sem_init(&wake_, 0, 0);
}

std::unique_ptr<IoThreads> IoThreads::Start(size_t count, Listeners listeners) {
  std::unique_ptr<IoThreads> result(new IoThreads(std::move(listeners)));
  IoThreads* const self = result.get();
  for (Thread thread; self->threads_.size() < count; self->threads_.push_back(thread)) {
    if (!thread.Start("varve-io", false, [self] { self->Run(); })) break;
  }
  return self->threads_.empty() ? nullptr : std::move(result);
}

IoThreads::~IoThreads() {
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  for (size_t i = 0; i < threads_.size(); ++i) sem_post(&wake_);
  for (Thread& thread : threads_) thread.Join();
  sem_destroy(&wake_);
}

bool IoThreads::HasRoomFor(size_t bytes) const {
  return queued_bytes_.load(std::memory_order_relaxed) + bytes <= kQueuedBytesMax;
}

void IoThreads::Send(const std::vector<Work>& work) {
  size_t bytes = 0, woken = 0;
  for (const Work& one : work) bytes += one.bytes;
  queued_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  {
    const std::lock_guard lock(mutex_);
    work_.insert(work_.end(), work.begin(), work.end());
    woken = std::min(sleeping_, (work_.size() + kTakenMax - 1) / kTakenMax);
    sleeping_ -= woken;
  }
  for (; woken > 0; --woken) sem_post(&wake_);
}

Reactor::ThreadCounts IoThreads::counts() const {
  Reactor::ThreadCounts counts;
  counts.started = threads_.size();
  counts.sends = sends_.load(std::memory_order_relaxed);
  counts.cpu_micros = cpu_nanos_.load(std::memory_order_relaxed) / 1000;
  return counts;
}

void IoThreads::Run() {
  uint64_t counted_nanos = 0;
  int looks_left = 0;
  for (std::vector<Work> taken; Take(&taken, looks_left > 0);) {
    size_t bytes = 0;
    for (const auto& [connection, queued] : taken) {
      if (connection->sender().SendQueued()) listeners_.on_full(connection->number());
      bytes += queued;
    }
    queued_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
    sends_.fetch_add(taken.size(), std::memory_order_relaxed);
    const bool has_read = listeners_.read_ahead();
    looks_left = has_read || !taken.empty() ? kEmptyLooksMax : looks_left - 1;
    const uint64_t nanos = CpuNanosOfThisThread();
    cpu_nanos_.fetch_add(nanos - std::exchange(counted_nanos, nanos), std::memory_order_relaxed);
  }
}

bool IoThreads::Take(std::vector<Work>* taken, bool may_look) {
  std::unique_lock lock(mutex_);
  while (work_.empty() && !is_ending_) {
    ++sleeping_;
    if (may_look && !is_looking_) {
      if (SleepBriefly(&lock)) continue;
      // Otherwise Send has just counted on this thread, which has to take that wake-up.
      if (sleeping_ > 0) {
        --sleeping_;
        break;
      }
    }
    lock.unlock();
    while (sem_wait(&wake_) != 0) {
    }
    lock.lock();
  }
  if (is_ending_) return false;
  const auto end = work_.begin() + static_cast<ptrdiff_t>(std::min(work_.size(), kTakenMax));
  taken->assign(work_.begin(), end);
  work_.erase(work_.begin(), end);
  return true;
}

bool IoThreads::SleepBriefly(std::unique_lock<std::mutex>* lock) {
  is_looking_ = true;
  lock->unlock();
  timespec until{};
  clock_gettime(CLOCK_REALTIME, &until);
  until.tv_nsec += kLookNanos;
  until.tv_sec += until.tv_nsec / 1'000'000'000;
  until.tv_nsec %= 1'000'000'000;
  const bool is_woken = sem_timedwait(&wake_, &until) == 0;
  lock->lock();
  is_looking_ = false;
  return is_woken;
}

}  // namespace varve::net

#endif
