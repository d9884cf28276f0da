// Background: runs tasks at a low priority while there are idle cores, and at the normal one while
// other threads or processes keep all cores busy.
//
// The low priority keeps a task from delaying the event loop. But beside one busy process it gets
// only 3 % of a core, and writers wait for it. Without privileges a thread cannot raise its priority
// again. So each task runs on a thread of its own, and the thread that started it stands by. If the
// task is starved, that thread takes over the rest of it, and the tasks of the next seconds run on
// such threads from their start.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>

namespace varve {

class Background {
 public:
  // Returns when the task has ended. REQUIRES: the calling thread has the normal priority.
  void Run(const char* thread_name, const std::function<void()>& task);

 private:
  using Clock = std::chrono::steady_clock;

  std::atomic<Clock::time_point> busy_until_{Clock::time_point::min()};
};

// Calls `piece` until it returns false. Within a task of Background, the later calls may be made by
// another thread. A call should take about a millisecond.
void RunInPieces(const std::function<bool()>& piece);

}  // namespace varve
