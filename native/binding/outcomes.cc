// OutcomeQueue: wakes the event loop with a thread-safe function of Node-API.
#include "binding/outcomes.h"

#include <algorithm>

#include "binding/event_loop.h"

namespace varve::binding {

bool OutcomeQueue::Open(napi_env env, napi_threadsafe_function_call_js on_wake, void* context) {
  napi_value name = nullptr;
  if (napi_create_string_utf8(env, "varve", NAPI_AUTO_LENGTH, &name) != napi_ok) return false;
  const napi_value resource = LastingResource(env, &keeping_alive_);
  if (napi_create_threadsafe_function(env, nullptr, resource, name, 0, 1, nullptr, nullptr, context,
                                      on_wake, &wake_) != napi_ok) {
    return false;
  }
  return napi_unref_threadsafe_function(env, wake_) == napi_ok;
}

void OutcomeQueue::Close() {
  // Node.js releases the thread-safe function itself when the environment ends.
  std::lock_guard<std::mutex> lock(wake_mutex_);
  wake_ = nullptr;
}

void OutcomeQueue::KeepAlive(napi_env env, bool on) {
  if (!wake_) return;
  keeping_alive_ = on ? 1 : 0;
  if (on) {
    napi_ref_threadsafe_function(env, wake_);
  } else {
    napi_unref_threadsafe_function(env, wake_);
  }
}

void OutcomeQueue::Push(std::span<std::unique_ptr<Job>> jobs) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    for (std::unique_ptr<Job>& job : jobs) {
      if (job.get() == awaited_) arrived_.notify_one();
      jobs_.push_back(std::move(job));
    }
    if (woken_) return;
    woken_ = true;
  }
  // wake_mutex_ prevents a concurrent Close. It is not mutex_, because the woken thread takes that
  // one immediately. The call only fails while Node.js ends the environment.
  std::lock_guard<std::mutex> lock(wake_mutex_);
  if (wake_) napi_call_threadsafe_function(wake_, nullptr, napi_tsfn_nonblocking);
}

void OutcomeQueue::Add(std::unique_ptr<Job> job) {
  std::lock_guard<std::mutex> lock(mutex_);
  jobs_.push_back(std::move(job));
}

std::vector<std::unique_ptr<Job>> OutcomeQueue::Take() {
  std::lock_guard<std::mutex> lock(mutex_);
  return std::move(jobs_);
}

bool OutcomeQueue::HasLocked(const Job* job) const {
  const auto is_job = [job](const std::unique_ptr<Job>& one) { return one.get() == job; };
  return std::any_of(jobs_.begin(), jobs_.end(), is_job);
}

bool OutcomeQueue::Has(const Job* job) {
  std::lock_guard<std::mutex> lock(mutex_);
  return HasLocked(job);
}

void OutcomeQueue::WaitFor(const Job* job) {
  std::unique_lock<std::mutex> lock(mutex_);
  awaited_ = job;
  arrived_.wait(lock, [this, job] { return HasLocked(job); });
  awaited_ = nullptr;
}

bool OutcomeQueue::AcknowledgeWake() {
  std::lock_guard<std::mutex> lock(mutex_);
  woken_ = false;
  return !jobs_.empty();
}

}  // namespace varve::binding
