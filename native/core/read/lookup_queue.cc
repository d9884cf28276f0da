// LookupQueue: the turns of lookups, and the number of threads.
#include "core/read/lookup_queue.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

constexpr uint32_t kCalmChecksPerThread = 8;

// For lookups that are short of processor time, more threads than this gain nothing.
size_t ComputingThreadsMax() {
  static const size_t threads = std::clamp<size_t>(std::thread::hardware_concurrency(), 2, 5) - 1;
  return threads;
}

}  // namespace

LookupQueue::LookupQueue(Executor* executor, size_t threads_min,
                         std::function<void(const Lookups&)> deliver)
    : executor_(executor),
      threads_min_(threads_min),
      deliver_(std::move(deliver)),
      threads_wanted_(threads_min) {}

void LookupQueue::Add(const Lookups& lookups) {
  Lock lock(mutex_);
  backlog_.insert(backlog_.end(), lookups.begin(), lookups.end());
  Admit();
  AddThreads(&lock);
}

void LookupQueue::Release(size_t bytes) {
  Lock lock(mutex_);
  VARVE_ASSERT(bytes <= held_bytes_);
  const bool was_paused = IsPaused();
  held_bytes_ -= bytes;
  if (!was_paused) return;
  checked_turn_ = 0;  // the pause is no reason for more threads
  AddThreads(&lock);
}

void LookupQueue::Hurry() {
  Lock lock(mutex_);
  is_hurried_ = active_ > 0;
  AddThreads(&lock);
}

bool LookupQueue::Check() {
  Lock lock(mutex_);
  Deliver(&lock);
  const std::deque<Turn>* const turns = NextTurns();
  if (turns != nullptr && turns->front().number < checked_turn_) {
    const bool waits_for_disk = traffic_.waiting.load(std::memory_order_relaxed) * 2 > threads_;
    const size_t wanted = waits_for_disk ? std::min(2 * threads_, kLookupThreadsMax)
                                         : std::min(threads_ + 1, ComputingThreadsMax());
    threads_wanted_ = std::max(threads_wanted_, wanted);
  } else if (++calm_checks_ % kCalmChecksPerThread == 0 && threads_wanted_ > threads_min_) {
    --threads_wanted_;
  }
  checked_turn_ = next_turn_;
  const bool has_lookups = active_ > 0;
  AddThreads(&lock);
  return has_lookups;
}

void LookupQueue::Enqueue(std::deque<Turn>* turns, QueuedLookup* lookup) {
  turns->push_back({lookup, next_turn_++});
  traffic_.queued.fetch_add(1, std::memory_order_relaxed);
}

void LookupQueue::Admit() {
  for (; active_ < kActiveMax && !backlog_.empty(); ++active_) {
    Enqueue(&small_, backlog_.front());
    backlog_.pop_front();
  }
}

std::deque<LookupQueue::Turn>* LookupQueue::NextTurns() {
  if (IsPaused()) return nullptr;
  const bool takes_large = !large_.empty() && large_read_bytes_ < kLargeReadBytesMax &&
                           (small_.empty() || large_.front().number < small_.front().number);
  if (takes_large) return &large_;
  return small_.empty() ? nullptr : &small_;
}

void LookupQueue::RunNext(std::deque<Turn>* turns, Lock* lock) {
  QueuedLookup* const lookup = turns->front().lookup;
  turns->pop_front();
  traffic_.queued.fetch_sub(1, std::memory_order_relaxed);
  const size_t large_bytes = turns == &large_ ? lookup->reads.missing_bytes() : 0;
  large_read_bytes_ += large_bytes;
  lock->unlock();
  {
    const StartedReads::Attempt attempt(&lookup->reads, &traffic_);
    lookup->outcome = lookup->Attempt(ReadTier::kMayBlock);
  }
  lock->lock();
  large_read_bytes_ -= large_bytes;
  if (const size_t missing = lookup->reads.missing_bytes();
      missing > 0 && lookup->outcome.IsWouldBlock()) {
    return Enqueue(missing > StartedReads::kSmallBytesMax ? &large_ : &small_, lookup);
  }
  lookup->held_bytes = lookup->HeldBytes();
  held_bytes_ += lookup->held_bytes;
  if (ended_.empty()) round_end_ = next_turn_;
  ended_.push_back(lookup);
  --active_;
  Admit();
  if (active_ == 0) is_hurried_ = false;
}

void LookupQueue::Deliver(Lock* lock) {
  if (ended_.empty()) return;
  const Lookups ended = std::exchange(ended_, {});
  lock->unlock();
  deliver_(ended);
  lock->lock();
}

void LookupQueue::AddThreads(Lock* lock) {
  size_t added = 0;
  if (threads_ < threads_wanted_ && NextTurns() != nullptr) {
    added = std::min(threads_wanted_ - threads_, small_.size() + large_.size());
  }
  threads_ += added;
  lock->unlock();
  for (; added > 0; --added) {
    executor_->Submit(Lane::kLookup, [self = shared_from_this()] { self->Work(); });
  }
}

void LookupQueue::Work() {
  Lock lock(mutex_);
  for (;;) {
    std::deque<Turn>* const turns = threads_ > threads_wanted_ ? nullptr : NextTurns();
    if (turns == nullptr) break;
    const bool is_due =
        ended_.size() >= kGroupMax || turns == &large_ || turns->front().number >= round_end_;
    if (is_due && !ended_.empty()) {
      Deliver(&lock);
    } else {
      RunNext(turns, &lock);
    }
  }
  --threads_;
  Deliver(&lock);
}

}  // namespace varve
