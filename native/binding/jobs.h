// Jobs: work that runs on an executor. Outcomes go to the receivers in JavaScript (receivers.h).
//
// Each kind of job is a plain struct with its request, its result, and
//   Status Run(JobProgress*)          runs on a lane and must not use Node-API;
//   napi_value Result(Environment*)   runs on the environment's thread after a successful Run.
//                                     nullptr: a JavaScript exception is pending.
// With a member kRunsCancelled, Run is called even if the job was cancelled before it started.
//
// Invariant: a job is destroyed on the environment's thread. So the engines, tables and JavaScript
// references that it holds are never released on a lane.
#pragma once

#include <node_api.h>

#include <atomic>
#include <memory>
#include <utility>

#include "binding/handle_kinds.h"
#include "core/compaction/jobs.h"
#include "core/util/executor.h"

namespace varve::binding {

class Environment;

class Job {
 public:
  virtual ~Job() = default;
  virtual Status Run() = 0;
  virtual napi_value Result(Environment* environment) = 0;

  uint64_t id = 0;
  Executor* executor = nullptr;  // set by RunJob
  bool has_lookups = false;      // it is a LookupJob
  Status status;
  JobProgress progress;
  // Set by the lane before Run, and by a cancellation. If the cancellation is first, Run sees it.
  std::atomic<bool> claimed{false};
};

template <class Work>
class JobOf final : public Job {
 public:
  JobOf(std::shared_ptr<Executor> executor, Work work)
      : executor_(std::move(executor)), work_(std::move(work)) {}

  Status Run() override {
    if constexpr (!requires { Work::kRunsCancelled; }) {
      if (progress.cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
    }
    return work_.Run(&progress);
  }
  napi_value Result(Environment* environment) override { return work_.Result(environment); }

 private:
  const std::shared_ptr<Executor> executor_;  // must outlive its tasks
  Work work_;
};

// Registers the job and returns its number. The caller must then start it (RunJob,
// DirectSyncs::Begin or Lookups), because only the queue of outcomes deletes it.
napi_value RegisterJob(Environment* environment, Job* job);
// Runs a registered job on a lane.
void RunJob(Environment* environment, Executor* executor, Lane lane, Job* job);
// Registers the job, runs it, and returns its number.
napi_value SubmitJob(Environment* environment, Executor* executor, Lane lane,
                     std::unique_ptr<Job> job);

template <class Work>
napi_value StartJob(Environment* environment, const std::shared_ptr<Executor>& executor, Lane lane,
                    Work work) {
  return SubmitJob(environment, executor.get(), lane,
                   std::make_unique<JobOf<Work>>(executor, std::move(work)));
}

// The outcomes of all finished jobs as one flat array: number, error or undefined, result, number,
// … nullptr: a JavaScript exception is pending.
napi_value TakeOutcomes(Environment* environment);

// Keeps a value from the garbage collector while a job uses its memory; nullptr if that fails.
std::shared_ptr<void> HoldForJob(napi_env env, napi_value value);

// The result of jobs that return nothing.
napi_value Undefined(Environment* environment);

}  // namespace varve::binding
