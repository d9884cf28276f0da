// OutcomeQueue: passes finished jobs from any thread to the environment's thread.
//
// Jobs that end before a wake-up has arrived share that wake-up.
// Thread safety: Push may be called from any thread, everything else on the environment's thread.
#pragma once

#include <node_api.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "binding/jobs.h"

namespace varve::binding {

class OutcomeQueue {
 public:
  // Calls `on_wake` on the environment's thread when there are finished jobs. The queue only keeps
  // the event loop alive after KeepAlive(true).
  bool Open(napi_env env, napi_threadsafe_function_call_js on_wake, void* context);
  // After this, finished jobs do not wake the environment.
  void Close();
  void KeepAlive(napi_env env, bool on);

  void Push(std::unique_ptr<Job> job) { Push(std::span(&job, 1)); }
  void Push(std::span<std::unique_ptr<Job>> jobs);
  // Adds a job without a wake-up, for callers on the environment's thread that deliver it
  // themselves.
  void Add(std::unique_ptr<Job> job);
  std::vector<std::unique_ptr<Job>> Take();
  bool Has(const Job* job);
  // Blocks until the job is in the queue.
  void WaitFor(const Job* job);
  // Must be called when a wake-up arrives. Returns whether there are jobs to deliver.
  bool AcknowledgeWake();

 private:
  bool HasLocked(const Job* job) const;

  std::mutex mutex_;  // guards jobs_, awaited_ and woken_
  std::vector<std::unique_ptr<Job>> jobs_;
  const Job* awaited_ = nullptr;
  std::condition_variable arrived_;
  bool woken_ = false;
  uint32_t keeping_alive_ = 0;  // 0 or 1; the environment's thread only
  std::mutex wake_mutex_;       // guards wake_
  napi_threadsafe_function wake_ = nullptr;
};

}  // namespace varve::binding
