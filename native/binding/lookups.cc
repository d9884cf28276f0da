// Lookups: the end of a turn, the polls, and the timer that checks the queues.
#include "binding/lookups.h"

#include <algorithm>
#include <utility>

#include "binding/environment.h"
#include "core/file/event_loop_thread.h"

namespace varve::binding {

// The lookups of one executor.
struct LookupRoute {
  Lookups* owner = nullptr;
  std::weak_ptr<Executor> executor;
  std::shared_ptr<LookupQueue> queue;
  bool follows_loop = false;
  LookupQueue::Lookups collected;
  size_t jobs = 0;  // that are not delivered yet
  // Of the results of this turn. The queue gets them back at its end, which limits a turn's work.
  size_t delivered_bytes = 0;
  bool is_scheduled = false, is_checked = false, is_polling = false;
};

namespace {

constexpr size_t kCollectedMax = LookupQueue::kGroupMax;
// A local SSD answers within this time. Beside a longer one the wake-ups matter little.
constexpr std::chrono::microseconds kPollTime{150};
constexpr uint32_t kAttemptsOnLoopMax = 8;
constexpr uint32_t kPollPenaltyMax = 1024;
constexpr uint32_t kLookupCheckMs = 2;
#if defined(_WIN32)
constexpr size_t kLookupThreadsMin = 16;  // it cannot start reads
#else
constexpr size_t kLookupThreadsMin = 1;
#endif
constexpr size_t kUncheckedThreadsMin = 4;

JobLookup* OfJob(QueuedLookup* lookup) { return static_cast<JobLookup*>(lookup); }

void DeliverLookups(OutcomeQueue* outcomes, const LookupQueue::Lookups& lookups) {
  std::vector<std::unique_ptr<Job>> jobs;
  jobs.reserve(lookups.size());
  for (QueuedLookup* lookup : lookups) {
    LookupJob* const job = OfJob(lookup)->job;
    if (job->End(*OfJob(lookup))) jobs.emplace_back(job);
  }
  if (!jobs.empty()) outcomes->Push(jobs);
}

}  // namespace

Status JobLookup::Attempt(ReadTier tier) {
  job->claimed.exchange(true);
  return job->progress.cancelled.load(std::memory_order_relaxed) ? Status::Aborted()
                                                                 : Advance(tier);
}

LookupJob::~LookupJob() {
  if (route_) route_->owner->Forget(route_, held_bytes_.load(std::memory_order_relaxed));
}

bool LookupJob::End(const JobLookup& lookup) {
  if (reports_errors_) status = lookup.outcome;
  held_bytes_.fetch_add(lookup.held_bytes, std::memory_order_relaxed);
  return open_.fetch_sub(1, std::memory_order_acq_rel) == 1;
}

napi_value Lookups::Start(std::shared_ptr<Executor> executor, std::unique_ptr<LookupJob> job,
                          std::span<JobLookup* const> lookups) {
  const Route route = RouteOf(executor);
  ++route->jobs;
  ++awaited_lookup_jobs;
  job->has_lookups = true;
  job->route_ = route;
  job->executor = executor.get();
  job->executor_ = std::move(executor);
  job->open_.store(lookups.size(), std::memory_order_relaxed);
  const napi_value id = RegisterJob(environment_, job.get());
  if (lookups.empty()) {
    environment_->outcomes().Push(std::move(job));
    return id;
  }
  LookupJob* const started = job.release();  // the queue of outcomes deletes it
  for (JobLookup* lookup : lookups) {
    lookup->job = started;
    route->collected.push_back(lookup);
  }
  if (route->follows_loop && route->collected.size() < kCollectedMax) {
    Schedule(route);
  } else {
    HandOver(route);
  }
  return id;
}

Lookups::Route Lookups::RouteOf(const std::shared_ptr<Executor>& executor) {
  if (routes_.size() >= routes_swept_at_) {
    std::erase_if(routes_, [](const auto& entry) { return entry.second->executor.expired(); });
    routes_swept_at_ = 2 * routes_.size() + 16;
  }
  Route& route = routes_[executor.get()];
  if (route && !route->executor.expired()) return route;
  const bool is_stepped = environment_->IsStepped(executor.get());
  route = std::make_shared<LookupRoute>();
  route->owner = this;
  route->executor = executor;
  route->follows_loop = !is_stepped && environment_->timers().is_open();
  const size_t threads =
      is_stepped ? 1 : std::max(kLookupThreadsMin, route->follows_loop ? 0 : kUncheckedThreadsMin);
  route->queue = std::make_shared<LookupQueue>(
      executor.get(), threads, [outcomes = &environment_->outcomes()](const auto& lookups) {
        DeliverLookups(outcomes, lookups);
      });
  return route;
}

void Lookups::Forget(const Route& route, size_t held_bytes) {
  --route->jobs;
  --awaited_lookup_jobs;
  if (held_bytes == 0) return;
  if (!route->follows_loop) return route->queue->Release(held_bytes);
  route->delivered_bytes += held_bytes;
  Schedule(route);
}

template <void (Lookups::*kMethod)()>
napi_value Lookups::Callback(napi_ref* kept) {
  const napi_env env = environment_->env();
  const napi_callback call = [](napi_env caller, napi_callback_info info) -> napi_value {
    void* self = nullptr;
    if (napi_get_cb_info(caller, info, nullptr, nullptr, nullptr, &self) == napi_ok) {
      (static_cast<Lookups*>(self)->*kMethod)();
    }
    return nullptr;
  };
  napi_value function = nullptr;
  if (*kept) {
    napi_get_reference_value(env, *kept, &function);
  } else if (napi_create_function(env, "lookups", NAPI_AUTO_LENGTH, call, this, &function) ==
             napi_ok) {
    napi_create_reference(env, function, 1, kept);
  }
  return function;
}

void Lookups::Schedule(const Route& route) {
  if (route->is_scheduled) return;
  if (scheduled_.empty() &&
      !environment_->timers().SetImmediate(Callback<&Lookups::EndTurn>(&end_turn_))) {
    route->queue->Release(std::exchange(route->delivered_bytes, 0));
    return HandOver(route);
  }
  route->is_scheduled = true;
  scheduled_.push_back(route);
}

void Lookups::HandOver(const Route& route) {
  route->is_polling = false;
  if (route->collected.empty()) return;
  route->queue->Add(route->collected);
  route->collected.clear();
  if (!route->follows_loop || route->is_checked) return;
  if (checked_.empty() &&
      environment_->timers().Set(kLookupCheckMs, false, Callback<&Lookups::Check>(&check_)) == 0) {
    return;
  }
  route->is_checked = true;
  checked_.push_back(route);
}

bool Lookups::MayPoll(const LookupRoute& route) {
  const auto& lookups = route.collected;
  const auto may_run = [](QueuedLookup* lookup) { return OfJob(lookup)->may_run_on_loop; };
  if (lookups.empty() || lookups.size() > kPolledLookupsMax || route.jobs > lookups.size() ||
      awaited_lookup_jobs > kPolledLookupsMax ||
      !std::all_of(lookups.begin(), lookups.end(), may_run)) {
    return false;
  }
  if (route.is_polling || polls_skipped_ >= poll_penalty_) return true;
  ++polls_skipped_;
  return false;
}

// Advances the lookups as far as the page cache allows. False: the others need a thread.
bool Lookups::Poll(LookupRoute* route) {
  const auto now = std::chrono::steady_clock::now();
  bool is_late = false, needs_thread = false;
  std::erase_if(route->collected, [&](QueuedLookup* queued) {
    JobLookup* const lookup = OfJob(queued);
    const bool was_missing = lookup->reads.missing_bytes() > 0;
    // Also if the bytes have arrived: where turns are long, a thread does several reads in one.
    const bool is_overdue = was_missing && now > lookup->polled_until;
    is_late = is_late || is_overdue;
    if (was_missing && lookup->reads.IsStillMissing()) return false;
    const StartedReads::Attempt attempt(&lookup->reads, nullptr);
    lookup->outcome = lookup->Attempt(ReadTier::kNoWait);
    if (lookup->outcome.IsWouldBlock()) {
      needs_thread = needs_thread || lookup->reads.missing_bytes() == 0 ||
                     ++lookup->attempts_on_loop == kAttemptsOnLoopMax;
      lookup->polled_until = now + kPollTime;
      return false;
    }
    if (was_missing && !is_overdue) poll_penalty_ /= 2;
    if (lookup->job->End(*lookup)) environment_->outcomes().Add(std::unique_ptr<Job>(lookup->job));
    return true;
  });
  if (is_late) {
    poll_penalty_ = std::min(2 * poll_penalty_ + 1, kPollPenaltyMax);
    polls_skipped_ = 0;
  }
  route->is_polling = !route->collected.empty();
  return !is_late && !needs_thread;
}

void Lookups::EndTurn() {
  bool has_outcomes = false;
  for (const Route& route : std::exchange(scheduled_, {})) {
    route->is_scheduled = false;
    if (const size_t bytes = std::exchange(route->delivered_bytes, 0)) route->queue->Release(bytes);
    const size_t before = route->collected.size();
    const bool goes_on = MayPoll(*route) && Poll(route.get());
    has_outcomes = has_outcomes || route->collected.size() < before;
    if (!goes_on) HandOver(route);
    if (!route->collected.empty()) Schedule(route);
  }
  if (has_outcomes) environment_->Deliver();
}

void Lookups::Check() {
  std::erase_if(checked_, [](const Route& route) {
    route->is_checked = route->queue->Check();
    return !route->is_checked;
  });
  if (checked_.empty()) return;
  environment_->timers().Set(kLookupCheckMs, false, Callback<&Lookups::Check>(&check_));
}

void Lookups::Hurry() {
  for (const auto& [executor, route] : routes_) {
    if (route->jobs == 0) continue;
    HandOver(route);
    route->queue->Hurry();
  }
}

void Lookups::Close() {
  for (const auto& [executor, route] : routes_) route->follows_loop = false;
  Hurry();
  for (napi_ref* kept : {&end_turn_, &check_}) {
    if (*kept) napi_delete_reference(environment_->env(), std::exchange(*kept, nullptr));
  }
}

}  // namespace varve::binding
