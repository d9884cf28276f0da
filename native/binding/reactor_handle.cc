// ReactorHandle: opens a reactor, and has the event loop watch its descriptor.
#include "binding/reactor_handle.h"

namespace varve::binding {

Status ReactorHandle::Open(napi_env env, napi_value callback,
                           std::shared_ptr<ReactorHandle>* result) {
  std::unique_ptr<net::Reactor> reactor;
  VARVE_TRY(net::Reactor::Open(&reactor));
  std::shared_ptr<ReactorHandle> handle(new ReactorHandle(env, std::move(reactor)));
  if (napi_create_reference(env, callback, 1, &handle->callback_) != napi_ok) {
    return Status(Code::kIoError, "Node.js did not provide its event loop");
  }
  ReactorHandle* raw = handle.get();
  const auto ready = [raw] {
    // Shared ownership, because the callback may release the handle.
    const std::shared_ptr<ReactorHandle> kept = raw->shared_from_this();
    kept->poll_->caller().Call(kept->callback_);
  };
  VARVE_TRY(LoopPoll::Open(env, raw->reactor_->fd(), "varve.Reactor", ready, &raw->poll_));
  *result = std::move(handle);
  return Status::Ok();
}

ReactorHandle::~ReactorHandle() {
  poll_.reset();
  if (callback_) napi_delete_reference(env_, callback_);
}

}  // namespace varve::binding
