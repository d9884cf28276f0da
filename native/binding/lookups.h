// Lookups: collects the jobs of point reads during a turn of the event loop, and hands them to the
// LookupQueue of their executor together. For a few of them it polls the page cache instead, which
// is quicker than waking a thread and being woken by it.
//
// A stepped executor, and a runtime without LoopTimers, get each lookup at once.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "binding/jobs.h"
#include "core/read/lookup_queue.h"

namespace varve::binding {

class LookupJob;
struct LookupRoute;

// One lookup of a job.
class JobLookup : public QueuedLookup {
 public:
  Status Attempt(ReadTier tier) final;

  LookupJob* job = nullptr;
  bool may_run_on_loop = true;
  uint32_t attempts_on_loop = 0;
  std::chrono::steady_clock::time_point polled_until;

 private:
  virtual Status Advance(ReadTier tier) = 0;
};

// A job that ends with the last of its lookups.
class LookupJob : public Job {
 public:
  ~LookupJob() override;
  Status Run() final { return status; }  // it is never submitted to a lane
  // Any thread. Returns true for the last lookup.
  bool End(const JobLookup& lookup);

 protected:
  bool reports_errors_ = true;  // REQUIRES, if it is true: the job has one lookup

 private:
  friend class Lookups;
  std::shared_ptr<Executor> executor_;
  std::shared_ptr<LookupRoute> route_;
  std::atomic<size_t> open_{0}, held_bytes_{0};
};

class Lookups {
 public:
  explicit Lookups(Environment* environment) : environment_(environment) {}

  // Registers and starts the job, which owns the lookups, and returns its number.
  napi_value Start(std::shared_ptr<Executor> executor, std::unique_ptr<LookupJob> job,
                   std::span<JobLookup* const> lookups);
  // Lets all lookups end without further turns of the event loop.
  void Hurry();
  // REQUIRES: LoopTimers is closed.
  void Close();

 private:
  friend class LookupJob;
  using Route = std::shared_ptr<LookupRoute>;

  Route RouteOf(const std::shared_ptr<Executor>& executor);
  void Forget(const Route& route, size_t held_bytes);
  void Schedule(const Route& route);
  void HandOver(const Route& route);
  bool MayPoll(const LookupRoute& route);
  bool Poll(LookupRoute* route);
  void EndTurn();
  void Check();
  template <void (Lookups::*kMethod)()>
  napi_value Callback(napi_ref* kept);

  Environment* const environment_;
  std::unordered_map<const Executor*, Route> routes_;
  size_t routes_swept_at_ = 16;
  std::vector<Route> scheduled_, checked_;  // for the next EndTurn and the next Check
  napi_ref end_turn_ = nullptr, check_ = nullptr;
  // After polls in vain, this many chances to poll are left out.
  uint32_t poll_penalty_ = 0, polls_skipped_ = 0;
};

}  // namespace varve::binding
