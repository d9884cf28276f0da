// Thread: a named system thread that does not handle the signals of the host process.
//
// On POSIX systems the thread starts with the process's signals blocked, so that handlers run on
// the host's threads. Signals that a thread raises by its own fault, such as SIGSEGV, stay
// unblocked, so that crash reporters work.
#pragma once

#if !defined(_WIN32)
#include <pthread.h>
#endif

#include <chrono>
#include <functional>

namespace varve {

class Thread {
 public:
  // Runs `body` on a new thread. A background thread has a low priority. Returns false when the
  // system cannot create a thread.
  bool Start(const char* name, bool background, std::function<void()> body);
  // REQUIRES: the thread was started and has not been joined.
  void Join();

 private:
#if defined(_WIN32)
  void* handle_ = nullptr;
#else
  pthread_t handle_{};
#endif
};

struct ThreadTimes {
  std::chrono::nanoseconds running{0};
  std::chrono::nanoseconds waiting{0};  // it was ready to run, but had no core
};
// Since the start of the thread. Only Linux tells them; elsewhere they are 0.
ThreadTimes TimesOfThisThread();

}  // namespace varve
