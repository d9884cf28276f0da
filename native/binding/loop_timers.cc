// LoopTimers, and the exported functions for timers. event_loop.cc explains the weak symbols.
#include "binding/loop_timers.h"

#include <chrono>
#include <memory>
#include <utility>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/error.h"
#include "binding/exports.h"

#if !defined(_WIN32)
#pragma weak uv_check_init
#pragma weak uv_check_start
#pragma weak uv_check_stop
#pragma weak uv_close
#pragma weak uv_idle_init
#pragma weak uv_idle_start
#pragma weak uv_idle_stop
#pragma weak uv_timer_init
#pragma weak uv_timer_start
#pragma weak uv_unref
#pragma weak uv_update_time
#endif

namespace varve::binding {

namespace {

template <class Handle>
void CloseHandle(Handle* handle) {
  uv_close(reinterpret_cast<uv_handle_t*>(handle), [](uv_handle_t* closed) {
    std::unique_ptr<Handle> owned(reinterpret_cast<Handle*>(closed));
  });
}

}  // namespace

bool LoopTimers::Open() {
  uv_loop_t* const loop = EventLoopOf(env_);
  const napi_value resource = loop ? LastingResource(env_, &keeping_alive_) : nullptr;
  if (!resource || !caller_.Open(env_, "varve.timer", resource) ||
      napi_create_reference(env_, resource, 1, &resource_) != napi_ok) {
    return false;
  }
  auto check = std::make_unique<uv_check_t>();
  auto idle = std::make_unique<uv_idle_t>();
  uv_check_init(loop, check.get());
  uv_idle_init(loop, idle.get());
  check->data = this;
  check_ = check.release();
  idle_ = idle.release();
  uv_unref(reinterpret_cast<uv_handle_t*>(check_));
  loop_ = loop;
  return true;
}

uint32_t LoopTimers::Set(uint32_t ms, bool keeps_alive, napi_value callback) {
  napi_ref reference = nullptr;
  if (!loop_ || napi_create_reference(env_, callback, 1, &reference) != napi_ok) return 0;
  do {
    ++last_;
  } while (last_ == 0 || timers_.contains(last_));
  const auto due = std::chrono::steady_clock::now() + std::chrono::milliseconds(ms);
  auto timer = std::make_unique<Timer>(Timer{{}, this, last_, keeps_alive, reference, due});
  uv_timer_init(loop_, &timer->handle);
  timer->handle.data = timer.get();
  Start(timer.get(), ms);
  if (!keeps_alive) uv_unref(reinterpret_cast<uv_handle_t*>(&timer->handle));
  if (keeps_alive) ++keeping_alive_;
  timers_.emplace(last_, timer.release());
  return last_;
}

void LoopTimers::Start(Timer* timer, uint32_t ms) {
  // Otherwise the timer would start at the time when the current iteration of the loop began.
  uv_update_time(loop_);
  const auto fire = [](uv_timer_t* handle) {
    Timer* fired = static_cast<Timer*>(handle->data);
    fired->owner->Fire(fired);
  };
  uv_timer_start(&timer->handle, fire, ms, 0);
}

void LoopTimers::Fire(Timer* timer) {
  // The clock of libuv counts whole milliseconds, so its timers can be early.
  if (std::chrono::steady_clock::now() < timer->due) return Start(timer, 1);
  caller_.Run([this, timer] {
    const napi_ref callback = std::exchange(timer->callback, nullptr);
    End(timer);
    CallReference(env_, callback, 0, nullptr);
    napi_delete_reference(env_, callback);
  });
}

void LoopTimers::End(Timer* timer) {
  timers_.erase(timer->id);
  if (timer->keeps_alive) --keeping_alive_;
  if (timer->callback) napi_delete_reference(env_, timer->callback);
  uv_close(reinterpret_cast<uv_handle_t*>(&timer->handle), [](uv_handle_t* closed) {
    std::unique_ptr<Timer> owned(static_cast<Timer*>(closed->data));
  });
}

void LoopTimers::Cancel(double timer) {
  if (!(timer >= 1 && timer <= UINT32_MAX)) return;
  const auto found = timers_.find(static_cast<uint32_t>(timer));
  if (found != timers_.end()) End(found->second);
}

bool LoopTimers::SetImmediate(napi_value callback) {
  napi_ref reference = nullptr;
  if (!loop_ || napi_create_reference(env_, callback, 1, &reference) != napi_ok) return false;
  immediates_.push_back(reference);
  if (immediates_.size() > 1) return true;
  uv_check_start(check_,
                 [](uv_check_t* check) { static_cast<LoopTimers*>(check->data)->RunImmediates(); });
  uv_idle_start(idle_, [](uv_idle_t*) {});
  return true;
}

void LoopTimers::RunImmediates() {
  std::vector<napi_ref> immediates;
  immediates.swap(immediates_);
  uv_check_stop(check_);
  uv_idle_stop(idle_);
  for (const napi_ref callback : immediates) {
    caller_.Call(callback);
    napi_delete_reference(env_, callback);
  }
}

void LoopTimers::Close() {
  if (!loop_) return;
  loop_ = nullptr;
  while (!timers_.empty()) End(timers_.begin()->second);
  for (const napi_ref callback : immediates_) napi_delete_reference(env_, callback);
  immediates_.clear();
  napi_delete_reference(env_, resource_);
  uv_check_stop(check_);
  uv_idle_stop(idle_);
  CloseHandle(check_);
  CloseHandle(idle_);
}

namespace {

bool IsFunction(napi_env env, napi_value value) {
  napi_valuetype type = napi_undefined;
  return napi_typeof(env, value, &type) == napi_ok && type == napi_function;
}

napi_value Unavailable(napi_env env) {
  return Throw(env, Status::Unsupported("this runtime has no event loop of libuv"));
}

napi_value SetTimer(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  const uint64_t ms = arguments.Integer(0, "ms", INT32_MAX);
  const bool keeps_alive = arguments.Boolean(1, "keepsAlive");
  if (arguments.failed()) return nullptr;
  if (!IsFunction(env, arguments[2])) return ThrowInvalid(env, "callback", "must be a function");
  const uint32_t timer =
      arguments.environment().timers().Set(static_cast<uint32_t>(ms), keeps_alive, arguments[2]);
  return timer == 0 ? Unavailable(env) : MakeNumber(env, timer);
}

napi_value CancelTimer(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const double timer = arguments.Number(0, "timer");
  if (!arguments.failed()) arguments.environment().timers().Cancel(timer);
  return nullptr;
}

napi_value SetImmediate(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  if (!IsFunction(env, arguments[0])) return ThrowInvalid(env, "callback", "must be a function");
  return arguments.environment().timers().SetImmediate(arguments[0]) ? nullptr : Unavailable(env);
}

napi_value NowMs(napi_env env, napi_callback_info) {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return MakeNumber(env, std::chrono::duration<double, std::milli>(now).count());
}

constexpr Export kTimerExports[] = {{"setTimer", SetTimer},
                                    {"cancelTimer", CancelTimer},
                                    {"setImmediate", SetImmediate},
                                    {"nowMs", NowMs}};

}  // namespace

Exports TimerExports() { return kTimerExports; }

}  // namespace varve::binding
