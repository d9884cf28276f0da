// Waker: lets any thread have a JavaScript function called on the event loop. It does not keep the
// process alive unless KeepAlive says so.
#pragma once

#include <node_api.h>

#include <functional>
#include <utility>

#include "binding/values.h"

namespace varve::binding {

class Waker {
 public:
  // `detach` has to make sure that no thread uses the result of `Call` any more. It runs in the
  // destructor, or earlier if the environment ends.
  Waker(napi_env env, napi_value callback, std::function<void()> detach)
      : env_(env), detach_(std::move(detach)) {
    if (napi_create_threadsafe_function(env, callback, nullptr, MakeText(env, "varve"), 0, 1,
                                        nullptr, nullptr, nullptr, OnWake, &wake_) != napi_ok) {
      wake_ = nullptr;
      return;
    }
    KeepAlive(false);
    // Hooks run in reverse order: `detach` runs before Node.js destroys the function.
    napi_add_env_cleanup_hook(env, Close, this);
  }
  ~Waker() {
    if (!wake_) return;
    napi_remove_env_cleanup_hook(env_, Close, this);
    Close(this);
  }
  Waker(const Waker&) = delete;
  Waker& operator=(const Waker&) = delete;

  // False: the callback is no function.
  bool ok() const { return wake_ != nullptr; }
  std::function<void()> Call() const {
    return [wake = wake_] { napi_call_threadsafe_function(wake, nullptr, napi_tsfn_nonblocking); };
  }
  void KeepAlive(bool on) const {
    (on ? napi_ref_threadsafe_function : napi_unref_threadsafe_function)(env_, wake_);
  }

 private:
  static void OnWake(napi_env env, napi_value callback, void*, void*) {
    napi_value global = nullptr, result = nullptr;
    if (env == nullptr || napi_get_global(env, &global) != napi_ok) return;
    napi_call_function(env, global, callback, 0, nullptr, &result);
  }
  static void Close(void* data) {
    Waker* waker = static_cast<Waker*>(data);
    waker->detach_();
    napi_release_threadsafe_function(std::exchange(waker->wake_, nullptr), napi_tsfn_release);
  }

  const napi_env env_;
  const std::function<void()> detach_;
  napi_threadsafe_function wake_ = nullptr;
};

}  // namespace varve::binding
