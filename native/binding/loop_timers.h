// LoopTimers: timers of the event loop of Node.js, and callbacks for its next iteration. Tests of
// users may replace the timers of JavaScript with fake ones, which must not stop the database.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <chrono>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "binding/event_loop.h"
#include "binding/libuv.h"

namespace varve::binding {

class LoopTimers {
 public:
  explicit LoopTimers(napi_env env) : env_(env) {}

  // False: the runtime has no event loop of libuv. Set and SetImmediate then fail.
  bool Open();
  bool is_open() const { return loop_ != nullptr; }
  // Calls `callback` once after `ms`, and returns the timer's number; 0: it could not be set. Only
  // with `keeps_alive` does the timer keep the event loop alive.
  uint32_t Set(uint32_t ms, bool keeps_alive, napi_value callback);
  // Does nothing for a timer that has already run, or is unknown.
  void Cancel(double timer);
  // Calls `callback` once after the event loop has run its due timers and polled its descriptors.
  // Keeps the loop alive until then.
  bool SetImmediate(napi_value callback);
  void Close();

 private:
  struct Timer {
    uv_timer_t handle;
    LoopTimers* owner;
    uint32_t id;
    bool keeps_alive;
    napi_ref callback;
    std::chrono::steady_clock::time_point due;
  };
  void Start(Timer* timer, uint32_t ms);
  void Fire(Timer* timer);
  void End(Timer* timer);
  void RunImmediates();

  const napi_env env_;
  uv_loop_t* loop_ = nullptr;
  LoopCaller caller_;
  napi_ref resource_ = nullptr;                  // of caller_
  uint32_t keeping_alive_ = 0;                   // the number of timers with `keeps_alive`
  std::unordered_map<uint32_t, Timer*> timers_;  // deleted by their close callbacks
  uint32_t last_ = 0;
  std::vector<napi_ref> immediates_;
  // check_ runs after the loop has polled; idle_ prevents the loop from sleeping in that poll.
  uv_check_t* check_ = nullptr;
  uv_idle_t* idle_ = nullptr;
};

}  // namespace varve::binding
