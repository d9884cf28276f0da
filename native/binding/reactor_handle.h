// ReactorHandle: connects a reactor to the event loop of Node.js, which calls JavaScript when the
// reactor has events.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <memory>

#include "binding/handle_kinds.h"
#include "binding/loop_poll.h"
#include "net/reactor.h"

namespace varve::binding {

class ReactorHandle : public std::enable_shared_from_this<ReactorHandle> {
 public:
  static Status Open(napi_env env, napi_value callback, std::shared_ptr<ReactorHandle>* result);
  ~ReactorHandle();
  ReactorHandle(const ReactorHandle&) = delete;
  ReactorHandle& operator=(const ReactorHandle&) = delete;

  net::Reactor& reactor() { return *reactor_; }
  // After this, the reactor keeps the event loop alive.
  void KeepAlive() { poll_->KeepAlive(); }

 private:
  ReactorHandle(napi_env env, std::unique_ptr<net::Reactor> reactor)
      : env_(env), reactor_(std::move(reactor)) {}

  const napi_env env_;
  std::unique_ptr<net::Reactor> reactor_;
  std::unique_ptr<LoopPoll> poll_;  // watches the reactor's descriptor
  napi_ref callback_ = nullptr;
};

template <>
struct HandleTraits<ReactorHandle> {
  static constexpr HandleKind kKind = HandleKind::kReactor;
  static constexpr const char* kRule = "must be a live Reactor handle";
};

}  // namespace varve::binding
