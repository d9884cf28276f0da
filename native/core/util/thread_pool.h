// ThreadPool: threads that the executors of a process share. They start when there is work, and end
// after a while without any.
//
// Thread safety: any thread, tasks included. A task must not destroy the pool.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <vector>

#include "core/util/thread.h"

namespace varve {

// 1. Round robin: after each task a queue goes to the end of the ready list. So a long queue does
//    not delay the others.
// 2. Beyond `threads_max`, a thread is added only when tasks wait and none has started for
//    `stall_ms`. So tasks that hang or take long do not starve the others, while any number of
//    short tasks needs no more threads than `threads_max`, and one that watches them.
class ThreadPool {
 public:
  using Task = std::function<void()>;

  struct Options {
    const char* thread_name;  // Linux allows 15 characters
    size_t threads_max;
    int stall_ms = 250;
    int idle_ms = 2000;
  };

  // Tasks that start in their order, at most `width` at a time. The pool's mutex protects it.
  struct Queue {
    size_t width = 1;
    // Called after each task, when its captures are destroyed and the pool has left the queue.
    std::function<void()> after_task;
    std::deque<Task> tasks;
    size_t ready = 0, running = 0;
  };

  explicit ThreadPool(const Options& options) : options_(options) {}
  // REQUIRES: no task is queued, and none will be submitted.
  ~ThreadPool();

  // If the pool has no thread and the system cannot create one, the task runs within the call.
  // REQUIRES: `queue` lives until its last `after_task` has been called.
  void Submit(Queue* queue, Task task);
  // Changes `threads_max`.
  void Widen(int threads);

 private:
  using Lock = std::unique_lock<std::mutex>;
  struct Sleeper {
    std::condition_variable wake;
    bool is_woken = false;
  };

  // REQUIRES, for all of these: the mutex is held.
  bool MarkReady(Queue* queue);
  void FindThread();
  bool StartThread(bool watches);
  bool Watch(Lock* lock);
  void Work(Lock* lock);
  void RunNext(Lock* lock);
  bool Sleep(Lock* lock);

  std::mutex mutex_;
  Options options_;
  std::deque<Queue*> ready_;  // a queue appears once for each task that it may start
  // The thread that fell asleep last is woken first, so that surplus threads end.
  std::vector<Sleeper*> sleepers_;
  std::list<Thread> threads_, ended_;
  std::condition_variable stopped_;
  size_t workers_ = 0;
  size_t tasks_started_ = 0;
  bool is_watched_ = false;
  bool is_stopping_ = false;
};

}  // namespace varve
