// Receivers: the JavaScript callbacks that get the outcomes of jobs. Each copy of varve's
// JavaScript adds one. There may be several copies over one addon, because of bundles, hot reloads
// or jest.resetModules().
//
// Every receiver that waits for jobs gets all outcomes, and picks its own. A receiver that does not
// wait is referenced weakly, so that a discarded copy of the JavaScript can be garbage-collected.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <cstdint>
#include <vector>

namespace varve::binding {

class Receivers {
 public:
  // Returns the receiver's number. Numbers of garbage-collected receivers are reused. 0: a
  // JavaScript exception is pending.
  uint32_t Add(napi_env env, napi_value callback);
  // False: there is no such receiver.
  bool SetWaiting(napi_env env, double receiver, bool waits);
  bool AnyWaits() const { return waiting_ > 0; }
  // If a receiver throws, this counts as an uncaught exception, and the others are still called.
  void Deliver(napi_env env, napi_value outcomes);

 private:
  struct Receiver {
    napi_ref callback = nullptr;  // strong while the receiver waits, otherwise weak
    bool waits = false;
  };

  std::vector<Receiver> receivers_;  // receiver n is at index n - 1
  uint32_t waiting_ = 0;
};

}  // namespace varve::binding
