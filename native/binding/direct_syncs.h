// DirectSyncs: syncs of write-ahead logs that use the kernel's queue (direct_queue.h) instead of a
// thread. The event loop is notified when they end.
//
// Thread safety: the environment's thread only.
#pragma once

#include <node_api.h>

#include <memory>

#include "binding/jobs.h"
#include "binding/loop_poll.h"
#include "core/engine.h"
#include "core/file/direct_queue.h"

namespace varve::binding {

class DirectSyncs {
 public:
  explicit DirectSyncs(Environment* environment) : environment_(environment) {}

  // Starts the sync of a registered job, which ends with it. False: the sync must run on a thread.
  bool Begin(const Engine& engine, Job* job);
  // Blocks until a running sync ends, at most for `us` microseconds. Returns at once if none runs.
  void Pause(uint32_t us) const;
  // Waits until all syncs have ended. The event loop delivers their outcomes later.
  void Finish();
  // Waits until all syncs have ended, and starts no further ones.
  void Close();

 private:
  struct Sync;
  enum class State { kNew, kOpen, kUnavailable };
  void Open();
  void End(bool waits);

  Environment* const environment_;
  State state_ = State::kNew;
  std::unique_ptr<DirectQueue> queue_;
  std::unique_ptr<LoopPoll> poll_;  // watches the queue's descriptor
};

}  // namespace varve::binding
