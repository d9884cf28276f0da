// Environment: all state of the binding for one Node.js environment (the main thread or a worker).
// Environments share nothing, except through ports (core/port.h).
//
// It ends in two steps. First a clean-up hook, EndWork, cancels all jobs, waits for the threads and
// releases all objects, while Node-API can still be called. Then Node.js deletes the instance data,
// which runs the destructor.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <memory>
#include <unordered_map>
#include <vector>

#include "binding/direct_syncs.h"
#include "binding/handle_kinds.h"
#include "binding/handles.h"
#include "binding/jobs.h"
#include "binding/lookups.h"
#include "binding/loop_timers.h"
#include "binding/outcomes.h"
#include "binding/receivers.h"

namespace varve::binding {

struct LookupScratch;

class Environment {
 public:
  // Node.js owns the result. nullptr: a JavaScript exception is pending.
  static Environment* Create(napi_env env);
  ~Environment();
  Environment(const Environment&) = delete;
  Environment& operator=(const Environment&) = delete;

  napi_env env() const { return env_; }
  HandleTable& handles() { return handles_; }
  OutcomeQueue& outcomes() { return outcomes_; }
  Receivers& receivers() { return receivers_; }
  DirectSyncs& direct_syncs() { return direct_syncs_; }
  Lookups& lookups() { return lookups_; }
  LoopTimers& timers() { return timers_; }
  LookupScratch& scratch() { return *scratch_; }

  // Jobs whose outcome has not been delivered yet, by number.
  uint64_t AddJob(Job* job);
  Job* FindJob(double id);
  void ForgetJob(uint64_t id) { jobs_.erase(id); }
  // Blocks until such a job has ended. A stepped executor runs its tasks on this thread meanwhile.
  void WaitFor(const Job* job);

  // Keeps executors alive until SweepExecutors finds them unused. So an executor is always
  // destroyed on this thread, and never by one of its own tasks.
  void KeepExecutor(std::shared_ptr<ExecutorHandle> executor);
  void SweepExecutors();
  // Lets the shared threads outlast the executors, because a program that closes its only database
  // may soon open the next one. They still end when they are idle.
  void KeepThreads();
  // If `released` is a stepped executor that has only cancelled jobs, runs them as a thread would.
  // They would otherwise keep it for ever.
  void RunCancelledJobs(const void* released);
  bool IsStepped(const Executor* executor) const;

  // Passes the outcomes of finished jobs to the receivers. Does nothing while no receiver is
  // active.
  void Deliver();

 private:
  explicit Environment(napi_env env);
  static void OnWake(napi_env env, napi_value, void* context, void*);
  static void EndWork(void* environment);

  const napi_env env_;
  Lookups lookups_{this};  // outlives the jobs
  HandleTable handles_;
  OutcomeQueue outcomes_;
  Receivers receivers_;
  LoopTimers timers_;
  DirectSyncs direct_syncs_;
  std::unordered_map<uint64_t, Job*> jobs_;
  uint64_t last_job_ = 0;
  std::vector<std::shared_ptr<ExecutorHandle>> executors_;
  std::unique_ptr<Executor> thread_keeper_;
  std::unique_ptr<LookupScratch> scratch_;
};

}  // namespace varve::binding
