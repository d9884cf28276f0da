// Lookups of one key. Synchronous ones have the arguments (engine, space, key, sequence, nowMs,
// tier, …), jobs have (engine, space, key, sequence, nowMs, …).
#pragma once

#include <memory>
#include <string>

#include "binding/answers.h"
#include "binding/arguments.h"
#include "binding/jobs.h"
#include "binding/keys.h"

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

// Base of the jobs that look a key up. Derived structs convert the result.
struct LookUpWork {
  std::shared_ptr<Engine> engine;
  std::shared_ptr<const View> view;
  std::string key;
  LookupKey lookup;
  uint64_t now_ms = 0;
  bool wants_value = true;
  // Results:
  LookupResult result;
  ReadAnswer answer;

  Status Run(JobProgress*) {
    lookup.key = key;
    VARVE_TRY(view->Get(lookup, ReadTier::kMayBlock, &result));
    VARVE_TRY(CheckExpiry(result, now_ms, &answer));
    if (!wants_value) return Status::Ok();
    return LoadValue(*view, key, result, ReadTier::kMayBlock, &result.pin, &answer);
  }
  // False: the entry expires, but the caller passed no time. An exception is pending.
  bool CheckTime(napi_env env) const {
    if (answer.code != kNeedsTime) return true;
    ThrowInvalid(env, "nowMs", "must be the time: the entry expires");
    return false;
  }
};

// Reads the arguments of a job. False: an exception is pending.
template <size_t kCount>
bool ReadLookUp(napi_env env, Arguments<kCount>* arguments, LookUpWork* work) {
  work->engine = arguments->template Share<Engine>(0, "engine");
  if (arguments->failed()) return false;
  const uint64_t space = arguments->Integer(1, "space", kSpaceMax);
  const Sequence sequence = SequenceArgument(*work->engine, arguments, 3);
  work->now_ms = arguments->Integer(4, "nowMs");
  KeyArgument key;
  if (arguments->failed() || !key.Read(env, (*arguments)[2], space)) return false;
  work->view = work->engine->view();
  if (!work->view) return ThrowNoView(env) != nullptr;
  work->key = key.stored();
  work->lookup = key.Lookup(sequence);
  return true;
}

template <class Work>
napi_value StartLookUp(Environment* environment, Work work) {
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(environment, executor, Lane::kRead, std::move(work));
}

}  // namespace varve::binding
