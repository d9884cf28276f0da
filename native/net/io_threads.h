// IoThreads: the threads that send the queued bytes of connections. They sleep while there are none.
// Linux only.
//
// Thread safety: all calls come from one thread.
#pragma once

#include <semaphore.h>

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "core/util/thread.h"
#include "net/connection.h"
#include "net/reactor.h"

namespace varve::net {

class IoThreads {
 public:
  // Both are called on the threads.
  struct Listeners {
    std::function<void(uint32_t connection)> on_full;  // the kernel has refused bytes
    std::function<bool()> read_ahead;                  // returns whether it has read anything
  };
  // This many bytes were queued for the connection.
  struct Work {
    Connection* connection;
    size_t bytes;
  };

  // nullptr: the system cannot create any thread.
  static std::unique_ptr<IoThreads> Start(size_t count, Listeners listeners);
  // Waits for the threads. They may leave queued bytes.
  ~IoThreads();
  IoThreads(const IoThreads&) = delete;
  IoThreads& operator=(const IoThreads&) = delete;

  // False: the threads are too far behind to take this many further bytes.
  bool HasRoomFor(size_t bytes) const;
  // The connections must outlive this object.
  void Send(const std::vector<Work>& work);
  Reactor::ThreadCounts counts() const;  // without the reads

 private:
  explicit IoThreads(Listeners listeners);
  void Run();
  // Sleeps until there is work. With `may_look`, it may return without any after a short time. False:
  // the thread has to end.
  bool Take(std::vector<Work>* taken, bool may_look);
  // REQUIRES: `lock` holds mutex_, and the caller counts in sleeping_. False: the time is over.
  bool SleepBriefly(std::unique_lock<std::mutex>* lock);

  const Listeners listeners_;
  std::vector<Thread> threads_;
  // Signalling a condition variable can wait for a thread that has lost its core. A semaphore never does.
  sem_t wake_;
  std::mutex mutex_;
  std::deque<Work> work_;
  size_t sleeping_ = 0;      // the threads that wait for `wake_`, less its count
  bool is_looking_ = false;  // a thread is in SleepBriefly
  bool is_ending_ = false;
  std::atomic<size_t> queued_bytes_{0};
  std::atomic<uint64_t> sends_{0}, cpu_nanos_{0};
};

}  // namespace varve::net
