// ReadStarter: starts the reads of one device for the event loops, on a thread of its own. Every
// call that starts a read sleeps while the disk's queue is full, even with RWF_NOWAIT.
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <vector>

#include "core/file/posix_pages.h"
#include "core/util/thread_pool.h"

namespace varve::posix {

class ReadStarter {
 public:
  using Pages = std::shared_ptr<FilePages>;

  // Exists during each call that may wait for the device. `starter` may be null.
  class Busy {
   public:
    explicit Busy(ReadStarter* starter) : starter_(starter) {
      if (starter_) starter_->busy_ += 1;
    }
    ~Busy() {
      if (starter_) starter_->busy_ -= 1;
    }
    Busy(const Busy&) = delete;
    Busy& operator=(const Busy&) = delete;

   private:
    ReadStarter* const starter_;
  };

  // The files of a device share it. It ends with the last one, because the addon may be unloaded
  // after that.
  static std::shared_ptr<ReadStarter> Of(uint64_t device);
  ~ReadStarter();

  // Whether no thread of the process reads a table of the device, or is about to.
  bool IsIdle() const { return busy_ == 0 && !is_working_; }
  // These are hints, which are dropped if too many wait or the file is closed.
  void Start(const Pages& pages, uint64_t offset, uint64_t size);
  // For a range that the caller needs next, and may ask for again and again. The calling thread
  // starts it if the disk has just shown that its queue is short, which saves a wake-up.
  void StartMissing(const Pages& pages, uint64_t offset, uint64_t size);
  // The device is not idle until this byte is read.
  void Watch(const Pages& pages, uint64_t offset) { Start(pages, offset, 0); }

 private:
  using Clock = std::chrono::steady_clock;
  using Lock = std::unique_lock<std::mutex>;
  struct Request {
    std::weak_ptr<FilePages> pages;
    uint64_t offset = 0;
    uint64_t size = 0;  // 0: it comes from Watch
  };
  struct Miss {
    Request request;
    Clock::time_point time;
  };

  void Work();

  std::atomic<size_t> busy_{0};
  std::mutex mutex_;
  std::atomic<bool> is_working_{false};  // changes under the mutex
  std::condition_variable done_;
  std::vector<Request> requests_;
  std::array<Miss, 251> misses_;  // recent ones, by their offset
  Miss last_miss_;
  ThreadPool::Queue queue_{.after_task = [] {}, .tasks = {}};
  ThreadPool thread_{{.thread_name = "varve-start", .threads_max = 1}};
};

}  // namespace varve::posix
