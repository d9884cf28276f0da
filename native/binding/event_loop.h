// Access to the event loop of Node.js, and calls from it into JavaScript.
//
// Bun and Deno export libuv's functions, too, but some of them end the process. There, and where
// libuv is missing, EventLoopOf returns nullptr, features that need the loop report kUnsupported,
// and callers use an alternative.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <cstdint>
#include <functional>

#include "binding/libuv.h"
#include "core/util/executor.h"

namespace varve::binding {

// nullptr: this runtime has no usable libuv.
uv_loop_t* EventLoopOf(napi_env env);

// If possible that of libuv, which knows the affinity of the process and the quota of its container.
CoreCounter CoreCounterOf(napi_env env);

// An object that async_hooks shows for a resource which lasts as long as the environment. Its
// `hasRef` returns whether `*holds` is above 0. Without that method, tools such as Jest take the
// resource for one that keeps the process alive. nullptr: it could not be created.
napi_value LastingResource(napi_env env, uint32_t* holds);

// Calls JavaScript from a callback of the event loop as Node.js does: microtasks run afterwards,
// and an exception counts as uncaught.
class LoopCaller {
 public:
  LoopCaller() = default;
  ~LoopCaller();
  LoopCaller(const LoopCaller&) = delete;
  LoopCaller& operator=(const LoopCaller&) = delete;

  // `name` and `resource` are shown by async_hooks. The caller has to keep `resource` alive.
  bool Open(napi_env env, const char* name, napi_value resource = nullptr);
  void Run(const std::function<void()>& work) const;
  void Call(napi_ref function) const;

 private:
  napi_env env_ = nullptr;
  napi_async_context context_ = nullptr;
};

// Calls a function. An exception counts as uncaught. Does nothing if the function has been
// garbage-collected.
void CallReference(napi_env env, napi_ref function, size_t count, const napi_value* arguments);

}  // namespace varve::binding
