// Registers and runs jobs, and converts their outcomes to JavaScript.
#include "binding/jobs.h"

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/environment.h"
#include "binding/error.h"
#include "binding/exports.h"

namespace varve::binding {

napi_value RegisterJob(Environment* environment, Job* job) {
  job->id = environment->AddJob(job);
  return MakeNumber(environment->env(), job->id);
}

void RunJob(Environment* environment, Executor* executor, Lane lane, Job* job) {
  OutcomeQueue* outcomes = &environment->outcomes();
  job->executor = executor;
  // The executor runs every task exactly once, so the job always reaches the queue, which owns it.
  executor->Submit(lane, [job, outcomes] {
    job->claimed.exchange(true);
    job->status = job->Run();
    outcomes->Push(std::unique_ptr<Job>(job));
  });
}

napi_value SubmitJob(Environment* environment, Executor* executor, Lane lane,
                     std::unique_ptr<Job> job) {
  Job* raw = job.release();
  napi_value id = RegisterJob(environment, raw);
  RunJob(environment, executor, lane, raw);
  return id;
}

std::shared_ptr<void> HoldForJob(napi_env env, napi_value value) {
  napi_ref reference = nullptr;
  if (napi_create_reference(env, value, 1, &reference) != napi_ok) return nullptr;
  return {reference, [env](napi_ref held) { napi_delete_reference(env, held); }};
}

napi_value Undefined(Environment* environment) {
  napi_value value = nullptr;
  napi_get_undefined(environment->env(), &value);
  return value;
}

namespace {

// Sets *result. Otherwise returns the error of the job, or of the conversion of its result.
napi_value TakeOutcome(Environment* environment, Job* job, napi_value* result) {
  const napi_env env = environment->env();
  if (!job->status.ok()) return MakeError(env, job->status);
  *result = job->Result(environment);
  if (*result) return nullptr;
  bool pending = false;
  napi_value error = nullptr;
  napi_is_exception_pending(env, &pending);
  if (pending && napi_get_and_clear_last_exception(env, &error) == napi_ok) return error;
  return MakeError(env, Status(Code::kTooLarge, "the result does not fit into JavaScript"));
}

bool AddOutcome(Environment* environment, Job* job, napi_value array, uint32_t at) {
  const napi_env env = environment->env();
  napi_value result = Undefined(environment);
  napi_value error = TakeOutcome(environment, job, &result);
  if (!error) error = Undefined(environment);
  if (!result) result = Undefined(environment);
  napi_value id = MakeNumber(env, job->id);
  return id && napi_set_element(env, array, at, id) == napi_ok &&
         napi_set_element(env, array, at + 1, error) == napi_ok &&
         napi_set_element(env, array, at + 2, result) == napi_ok;
}

napi_value Drain(napi_env env, napi_callback_info info) {
  Environment& environment = Arguments<1>(env, info).environment();
  napi_value outcomes = TakeOutcomes(&environment);
  if (outcomes) environment.receivers().Deliver(env, outcomes);
  return outcomes;
}

napi_value Cancel(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const double id = arguments.Number(0, "job");
  if (arguments.failed()) return nullptr;
  Job* job = arguments.environment().FindJob(id);
  if (job) job->progress.cancelled = true;
  napi_value was_queued = nullptr;
  napi_get_boolean(env, job && !job->claimed.exchange(true), &was_queued);
  return was_queued;
}

napi_value WaitForJob(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const double id = arguments.Number(0, "job");
  if (arguments.failed()) return nullptr;
  Environment& environment = arguments.environment();
  if (const Job* job = environment.FindJob(id)) environment.WaitFor(job);
  return nullptr;
}

napi_value Throttle(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const double id = arguments.Number(0, "job");
  const uint64_t bytes_per_ms = arguments.Integer(1, "bytesPerMs", uint64_t{1} << 50);
  if (arguments.failed()) return nullptr;
  if (Job* job = arguments.environment().FindJob(id)) {
    job->progress.bytes_per_ms = bytes_per_ms;
  }
  return nullptr;
}

napi_value Progress(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const double id = arguments.Number(0, "job");
  if (arguments.failed()) return nullptr;
  Job* job = arguments.environment().FindJob(id);
  napi_value array = nullptr;
  if (!job || napi_create_array_with_length(env, 3, &array) != napi_ok) return nullptr;
  const uint64_t numbers[] = {job->progress.bytes_read.load(), job->progress.bytes_written.load(),
                              job->progress.entries_read.load()};
  for (uint32_t i = 0; i < 3; ++i) {
    napi_value number = MakeNumber(env, numbers[i]);
    if (!number || napi_set_element(env, array, i, number) != napi_ok) return nullptr;
  }
  return array;
}

constexpr Export kJobExports[] = {{"drain", Drain},
                                  {"cancel", Cancel},
                                  {"waitForJob", WaitForJob},
                                  {"throttle", Throttle},
                                  {"progress", Progress}};

}  // namespace

napi_value TakeOutcomes(Environment* environment) {
  const napi_env env = environment->env();
  std::vector<std::unique_ptr<Job>> jobs = environment->outcomes().Take();
  napi_value array = nullptr;
  if (napi_create_array_with_length(env, jobs.size() * 3, &array) != napi_ok) return nullptr;
  bool ok = true;
  for (size_t i = 0; i < jobs.size(); ++i) {
    environment->ForgetJob(jobs[i]->id);
    napi_handle_scope scope = nullptr;
    if (napi_open_handle_scope(env, &scope) != napi_ok) continue;
    ok = ok && AddOutcome(environment, jobs[i].get(), array, static_cast<uint32_t>(i * 3));
    napi_close_handle_scope(env, scope);
    jobs[i].reset();
  }
  environment->SweepExecutors();
  return ok ? array : nullptr;
}

Exports JobExports() { return kJobExports; }

}  // namespace varve::binding
