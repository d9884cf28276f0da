// DirectSyncs: submits syncs to the kernel's queue. A sync that the kernel refuses runs on a
// thread.
#include "binding/direct_syncs.h"

#include "binding/environment.h"

namespace varve::binding {

namespace {

// Larger writes go to a thread: submitting them would block the event loop too long, and the cost
// of waking a thread hardly matters beside the time that the disk takes.
constexpr uint64_t kBytesMax = uint64_t{256} << 10;

}  // namespace

struct DirectSyncs::Sync {
  std::shared_ptr<Wal> wal;
  std::shared_ptr<Executor> executor;
  Job* job;
};

void DirectSyncs::Open() {
  state_ = State::kUnavailable;
  if (!DirectQueue::Open(&queue_).ok()) return;
  const auto ready = [this] {
    End(false);
    poll_->caller().Run([this] { environment_->Deliver(); });
  };
  const napi_env env = environment_->env();
  if (LoopPoll::Open(env, queue_->descriptor(), "varve.sync", ready, &poll_).ok()) {
    state_ = State::kOpen;
  }
}

bool DirectSyncs::Begin(const Engine& engine, Job* job) {
  if (state_ == State::kUnavailable) return false;
  DirectWrite write;
  if (!engine.wal()->BeginDirectSync(kBytesMax, &write)) return false;
  if (state_ == State::kNew && write.descriptor >= 0) Open();
  auto sync = std::make_unique<Sync>(Sync{engine.wal(), engine.executor(), job});
  Status status = Status::Unsupported("no queue");
  if (state_ == State::kOpen) status = queue_->Submit(write, sync.get());
  if (status.ok()) {
    (void)sync.release();  // End takes it back from the queue
    return true;
  }
  // Syncs that the kernel has already accepted still end through the queue.
  if (queue_ && queue_->is_refused()) state_ = State::kUnavailable;
  job->status = engine.wal()->EndDirectSync(std::move(status));
  if (job->status.code() == Code::kUnsupported) return false;
  environment_->outcomes().Push(std::unique_ptr<Job>(job));
  return true;
}

void DirectSyncs::Pause(uint32_t us) const {
  if (queue_ && queue_->pending() > 0) queue_->Sleep(us);
}

void DirectSyncs::End(bool waits) {
  for (DirectQueue::Ended& ended : queue_->Take(waits)) {
    const std::unique_ptr<Sync> sync(static_cast<Sync*>(ended.context));
    sync->job->status = sync->wal->EndDirectSync(std::move(ended.status));
    if (sync->job->status.code() == Code::kUnsupported) {
      RunJob(environment_, sync->executor.get(), Lane::kSync, sync->job);
    } else if (waits) {
      environment_->outcomes().Push(std::unique_ptr<Job>(sync->job));
    } else {
      environment_->outcomes().Add(std::unique_ptr<Job>(sync->job));
    }
  }
}

void DirectSyncs::Finish() {
  while (queue_ && queue_->pending() > 0) End(true);
}

void DirectSyncs::Close() {
  Finish();
  poll_.reset();
  queue_.reset();
  state_ = State::kUnavailable;
}

}  // namespace varve::binding
