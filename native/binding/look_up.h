// Lookups of one key. Synchronous ones have the arguments (engine, space, key, sequence, nowMs,
// tier, …), jobs have (engine, space, key, sequence, nowMs, …).
#pragma once

#include <memory>
#include <string>

#include "binding/answers.h"
#include "binding/arguments.h"
#include "binding/keys.h"
#include "binding/lookups.h"

namespace varve::binding {

// Always returns nullptr.
inline napi_value ThrowNoView(napi_env env) {
  return Throw(env, Status::InvalidArgument("the engine has no view yet"));
}

// False: an exception is pending. `answer` borrows the value from `result`, which must outlive it.
// It has only the size of a value that is longer than the result of `read_room`. That function may
// read further arguments, which takes about as long as the search has to wait for memory.
template <size_t kCount, class ReadRoom>
bool LookUp(napi_env env, Arguments<kCount>* arguments, ReadRoom read_room, LookupResult* result,
            ReadAnswer* answer) {
  Engine* engine = arguments->template Handle<Engine>(0, "engine");
  if (!engine) return false;
  const uint64_t space = arguments->Integer(1, "space", kSpaceMax);
  KeyArgument key;
  if (arguments->failed() || !key.Read(env, (*arguments)[2], space)) return false;
  const View* view = engine->view().get();
  if (!view) return ThrowNoView(env) != nullptr;
  LookupKey lookup = key.Lookup(kSequenceMax);
  View::Candidates candidates;
  view->BeginGet(lookup, &candidates);
  const ReadContext context = ReadContextArguments(*engine, arguments, 3);
  const size_t room = read_room();
  if (arguments->failed()) return false;
  lookup.sequence = context.sequence;
  Status status = view->FinishGet(lookup, &candidates, context.tier, result);
  if (status.ok()) status = CheckExpiry(*result, context.now_ms, answer);
  if (status.ok() && answer->size <= room) {
    status = LoadValue(*view, key.stored(), *result, context.tier, &result->pin, answer);
  }
  if (status.ok()) return true;
  answer->code = kWouldBlock;
  if (status.IsWouldBlock()) return true;
  Throw(env, status);
  return false;
}

// The lookup of a key for a job. It reads the state of the moment when the job was created.
class KeyLookup : public JobLookup {
 public:
  size_t HeldBytes() const override { return kResultBytes + answer.value.size(); }

  const View* view = nullptr;
  std::string key;
  LookupKey lookup;
  uint64_t now_ms = 0;
  // Results:
  LookupResult result;
  ReadAnswer answer;

 protected:
  // Is asked once, when `answer` has the size of the value.
  virtual bool WantsValue() = 0;

  Status Advance(ReadTier tier) override {
    if (!is_searched_) {
      lookup.key = key;
      VARVE_TRY(view->Get(lookup, tier, &result));
      VARVE_TRY(CheckExpiry(result, now_ms, &answer));
      if (answer.code != kFound || !WantsValue()) return Status::Ok();
      is_searched_ = true;
    }
    if (!IsReference(result.kind)) return Status::Ok();
    result.pin.Release();
    return view->values().Read(key, result.sequence, answer.size, tier, CacheFill::kAlways,
                               &result.pin, &answer.value);
  }

 private:
  // For the block that a result pins, and the time that the event loop needs for it.
  static constexpr size_t kResultBytes = 8 << 10;

  bool is_searched_ = false;
};

// Base of the jobs that return what they have found for one key. Derived classes convert it.
class KeyJob : public LookupJob, public KeyLookup {
 public:
  // Reads the arguments, starts the job and returns its number. nullptr: an exception is pending.
  template <size_t kCount>
  static napi_value Start(napi_env env, Arguments<kCount>* arguments, std::unique_ptr<KeyJob> job) {
    job->engine_ = arguments->template Share<Engine>(0, "engine");
    if (arguments->failed()) return nullptr;
    const uint64_t space = arguments->Integer(1, "space", kSpaceMax);
    const Sequence sequence = SequenceArgument(*job->engine_, arguments, 3);
    job->now_ms = arguments->Integer(4, "nowMs");
    KeyArgument key;
    if (arguments->failed() || !key.Read(env, (*arguments)[2], space)) return nullptr;
    job->view_ = job->engine_->view();
    if (!job->view_) return ThrowNoView(env);
    job->view = job->view_.get();
    job->key = key.stored();
    job->lookup = key.Lookup(sequence);
    KeyJob* const started = job.get();
    JobLookup* const only = started;
    return arguments->environment().lookups().Start(started->engine_->executor(), std::move(job),
                                                    std::span(&only, 1));
  }

  // The pinned block belongs to the cache of the engine.
  ~KeyJob() override { result.pin.Release(); }

  bool wants_value = true;

 protected:
  bool WantsValue() override { return wants_value; }
  // False: the entry expires, but the caller passed no time. An exception is pending.
  bool CheckTime(napi_env env) const {
    if (answer.code != kNeedsTime) return true;
    ThrowInvalid(env, "nowMs", "must be the time: the entry expires");
    return false;
  }

 private:
  std::shared_ptr<Engine> engine_;
  std::shared_ptr<const View> view_;
};

}  // namespace varve::binding
