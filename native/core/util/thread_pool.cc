// ThreadPool: the list of ready queues, and the life of the threads.
#include "core/util/thread_pool.h"

#include <chrono>
#include <utility>

#include "core/util/assertion.h"

namespace varve {

ThreadPool::~ThreadPool() {
  {
    const Lock lock(mutex_);
    VARVE_ASSERT(ready_.empty());
    is_stopping_ = true;
    for (Sleeper* sleeper : sleepers_) sleeper->wake.notify_one();
    stopped_.notify_all();
  }
  // The threads do not change the lists any more.
  for (Thread& thread : threads_) thread.Join();
  for (Thread& thread : ended_) thread.Join();
}

void ThreadPool::Widen(int threads) {
  const Lock lock(mutex_);
  options_.threads_max += static_cast<size_t>(threads);
}

void ThreadPool::Submit(Queue* queue, Task task) {
  Lock lock(mutex_);
  VARVE_ASSERT(!is_stopping_);
  queue->tasks.push_back(std::move(task));
  if (!MarkReady(queue)) return;
  FindThread();
  while (workers_ == 0 && !ready_.empty()) RunNext(&lock);
}

bool ThreadPool::MarkReady(Queue* queue) {
  VARVE_ASSERT(IsHeld(mutex_));
  VARVE_ASSERT(queue->ready <= queue->tasks.size() &&
               queue->ready + queue->running <= queue->width);
  if (queue->ready == queue->tasks.size() || queue->ready + queue->running == queue->width) {
    return false;
  }
  ++queue->ready;
  ready_.push_back(queue);
  return true;
}

void ThreadPool::FindThread() {
  VARVE_ASSERT(IsHeld(mutex_));
  if (!sleepers_.empty()) {
    sleepers_.back()->is_woken = true;
    sleepers_.back()->wake.notify_one();
    sleepers_.pop_back();
  } else if (workers_ < options_.threads_max) {
    if (StartThread(false)) ++workers_;
  } else if (!is_watched_) {
    is_watched_ = StartThread(true);
  }
}

bool ThreadPool::StartThread(bool watches) {
  VARVE_ASSERT(IsHeld(mutex_));
  for (Thread& thread : ended_) thread.Join();
  ended_.clear();
  const auto self = threads_.emplace(threads_.end());
  const auto body = [this, self, watches] {
    Lock lock(mutex_);
    if (!watches || Watch(&lock)) Work(&lock);
    if (!is_stopping_) ended_.splice(ended_.end(), threads_, self);
  };
  if (self->Start(options_.thread_name, false, body)) return true;
  threads_.erase(self);
  return false;
}

// Returns true if the workers are stalled, so that this thread has to become one.
bool ThreadPool::Watch(Lock* lock) {
  VARVE_ASSERT(IsHeld(mutex_));
  bool is_stalled = false;
  while (!is_stalled && !is_stopping_ && !ready_.empty()) {
    const size_t before = tasks_started_;
    stopped_.wait_for(*lock, std::chrono::milliseconds(options_.stall_ms),
                      [this] { return is_stopping_; });
    is_stalled = tasks_started_ == before && !ready_.empty();
  }
  is_watched_ = is_stalled && ready_.size() > 1 && StartThread(true);
  if (is_stalled) ++workers_;
  return is_stalled;
}

void ThreadPool::Work(Lock* lock) {
  VARVE_ASSERT(IsHeld(mutex_));
  do {
    while (!ready_.empty()) RunNext(lock);
  } while (Sleep(lock));
  --workers_;
}

void ThreadPool::RunNext(Lock* lock) {
  VARVE_ASSERT(IsHeld(mutex_));
  Queue* const queue = ready_.front();
  ready_.pop_front();
  Task task = std::move(queue->tasks.front());
  queue->tasks.pop_front();
  --queue->ready;
  ++queue->running;
  ++tasks_started_;
  lock->unlock();
  task();
  task = queue->after_task;  // a copy, because the queue may be destroyed during the call
  lock->lock();
  --queue->running;
  MarkReady(queue);
  task();
}

// Returns false if the thread has to end.
bool ThreadPool::Sleep(Lock* lock) {
  VARVE_ASSERT(IsHeld(mutex_));
  Sleeper sleeper;
  sleepers_.push_back(&sleeper);
  sleeper.wake.wait_for(*lock, std::chrono::milliseconds(options_.idle_ms),
                        [&] { return sleeper.is_woken || is_stopping_; });
  if (!sleeper.is_woken) std::erase(sleepers_, &sleeper);
  return sleeper.is_woken;
}

}  // namespace varve
