// Finds the event loop of Node.js and calls JavaScript from it. The functions of libuv are weak
// symbols, so that the addon can also be loaded by runtimes without libuv.
#include "binding/event_loop.h"

#if !defined(_WIN32)
#pragma weak uv_available_parallelism
#pragma weak uv_close
#pragma weak uv_poll_init
#pragma weak uv_timer_init
#endif

namespace varve::binding {

namespace {

bool HasLibuv() {
#if !defined(_WIN32)
  return uv_close && uv_poll_init && uv_timer_init;
#else
  return true;
#endif
}

// Whether process.versions has the property `name`.
bool HasVersion(napi_env env, const char* name) {
  napi_value value = nullptr;
  napi_valuetype type = napi_undefined;
  return napi_get_global(env, &value) == napi_ok &&
         napi_get_named_property(env, value, "process", &value) == napi_ok &&
         napi_get_named_property(env, value, "versions", &value) == napi_ok &&
         napi_get_named_property(env, value, name, &value) == napi_ok &&
         napi_typeof(env, value, &type) == napi_ok && type != napi_undefined;
}

}  // namespace

uv_loop_t* EventLoopOf(napi_env env) {
  uv_loop_t* loop = nullptr;
  if (!HasLibuv() || HasVersion(env, "bun") || HasVersion(env, "deno")) return nullptr;
  return napi_get_uv_event_loop(env, &loop) == napi_ok ? loop : nullptr;
}

CoreCounter CoreCounterOf([[maybe_unused]] napi_env env) {
#if !defined(_WIN32)
  if (uv_available_parallelism && EventLoopOf(env)) return uv_available_parallelism;
#endif
  return ExecutorOptions().count_cores;
}

void CallReference(napi_env env, napi_ref function, size_t count, const napi_value* arguments) {
  napi_value callback = nullptr;
  napi_value receiver = nullptr;
  if (napi_get_reference_value(env, function, &callback) != napi_ok || !callback ||
      napi_get_undefined(env, &receiver) != napi_ok ||
      napi_call_function(env, receiver, callback, count, arguments, nullptr) !=
          napi_pending_exception) {
    return;
  }
  // A pending exception would only be reported as a warning.
  napi_value thrown = nullptr;
  if (napi_get_and_clear_last_exception(env, &thrown) == napi_ok) napi_fatal_exception(env, thrown);
}

napi_value LastingResource(napi_env env, uint32_t* holds) {
  const napi_callback has_ref = [](napi_env caller, napi_callback_info info) {
    void* count = nullptr;
    napi_value result = nullptr;
    if (napi_get_cb_info(caller, info, nullptr, nullptr, nullptr, &count) == napi_ok) {
      napi_get_boolean(caller, *static_cast<uint32_t*>(count) > 0, &result);
    }
    return result;
  };
  napi_value resource = nullptr;
  napi_value method = nullptr;
  const bool is_made =
      napi_create_object(env, &resource) == napi_ok &&
      napi_create_function(env, "hasRef", NAPI_AUTO_LENGTH, has_ref, holds, &method) == napi_ok &&
      napi_set_named_property(env, resource, "hasRef", method) == napi_ok;
  return is_made ? resource : nullptr;
}

bool LoopCaller::Open(napi_env env, const char* name, napi_value resource) {
  napi_value type = nullptr;
  env_ = env;
  return napi_create_string_utf8(env, name, NAPI_AUTO_LENGTH, &type) == napi_ok &&
         napi_async_init(env, resource, type, &context_) == napi_ok;
}

LoopCaller::~LoopCaller() {
  if (context_) napi_async_destroy(env_, context_);
}

void LoopCaller::Run(const std::function<void()>& work) const {
  const napi_env env = env_;
  napi_handle_scope handles = nullptr;
  if (napi_open_handle_scope(env, &handles) != napi_ok) return;
  napi_callback_scope scope = nullptr;
  // Node-API ignores the second argument, the resource object.
  if (napi_open_callback_scope(env, nullptr, context_, &scope) == napi_ok) {
    work();  // may destroy this LoopCaller
    napi_close_callback_scope(env, scope);
  }
  napi_close_handle_scope(env, handles);
}

void LoopCaller::Call(napi_ref function) const {
  const napi_env env = env_;
  Run([env, function] { CallReference(env, function, 0, nullptr); });
}

}  // namespace varve::binding
