// Environment: its creation and its end, the delivery of outcomes, and the exported functions that
// work on the environment itself.
#include "binding/environment.h"

#include <algorithm>
#include <string>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/error.h"
#include "binding/exports.h"
#include "binding/random.h"
#include "binding/scratch.h"
#include "core/file/event_loop_thread.h"
#include "core/util/crc32c.h"
#include "core/util/free_memory.h"
#include "core/util/huge_pages.h"
#include "testing/stepped_executor.h"

namespace varve::binding {

Environment::Environment(napi_env env)
    : env_(env), timers_(env), direct_syncs_(this), scratch_(std::make_unique<LookupScratch>()) {}

Environment::~Environment() = default;

Environment* Environment::Create(napi_env env) {
  is_event_loop_thread = true;
  std::unique_ptr<Environment> environment(new Environment(env));
  Environment* raw = environment.get();
  const auto destroy = [](napi_env, void* data, void*) {
    std::unique_ptr<Environment> owned(static_cast<Environment*>(data));
  };
  if (!raw->outcomes_.Open(env, OnWake, raw) ||
      napi_set_instance_data(env, raw, destroy, nullptr) != napi_ok) {
    Throw(env, Status(Code::kIoError, "Node.js could not create a thread-safe function"));
    return nullptr;
  }
  environment.release();
  raw->timers_.Open();
  // Hooks run in reverse order: this one runs before the hook that closes the thread-safe function.
  napi_add_env_cleanup_hook(env, EndWork, raw);
  return raw;
}

void Environment::EndWork(void* data) {
  Environment* environment = static_cast<Environment*>(data);
  for (const auto& [id, job] : environment->jobs_) job->progress.cancelled = true;
  environment->timers_.Close();
  environment->lookups_.Close();
  environment->direct_syncs_.Close();
  for (const auto& handle : environment->executors_) handle->executor->Drain();
  environment->outcomes_.Close();
  environment->jobs_.clear();
  environment->outcomes_.Take().clear();
  environment->handles_.Clear();
  environment->executors_.clear();
  environment->thread_keeper_.reset();
}

void Environment::OnWake(napi_env env, napi_value, void* context, void*) {
  if (env == nullptr) return;  // the environment is being torn down
  Environment* environment = static_cast<Environment*>(context);
  if (environment->outcomes_.AcknowledgeWake()) environment->Deliver();
}

void Environment::Deliver() {
  if (!receivers_.AnyWaits()) return;
  if (napi_value outcomes = TakeOutcomes(this)) receivers_.Deliver(env_, outcomes);
}

uint64_t Environment::AddJob(Job* job) {
  jobs_.emplace(++last_job_, job);
  return last_job_;
}

Job* Environment::FindJob(double id) {
  if (!(id >= 1 && id <= static_cast<double>(last_job_))) return nullptr;
  const auto found = jobs_.find(static_cast<uint64_t>(id));
  return found == jobs_.end() ? nullptr : found->second;
}

void Environment::WaitFor(const Job* job) {
  // A sync in the kernel's queue has no lane, and ends only when this thread takes it from there.
  if (!job->executor) direct_syncs_.Finish();
  if (job->has_lookups) lookups_.Hurry();
  for (const std::shared_ptr<ExecutorHandle>& handle : executors_) {
    if (!handle->stepped || handle->executor.get() != job->executor) continue;
    while (!outcomes_.Has(job) && handle->stepped->Step()) {
    }
  }
  outcomes_.WaitFor(job);
}

void Environment::KeepExecutor(std::shared_ptr<ExecutorHandle> executor) {
  executors_.push_back(std::move(executor));
}

void Environment::KeepThreads() {
  if (!thread_keeper_) thread_keeper_ = NewThreadExecutor({});
}

bool Environment::IsStepped(const Executor* executor) const {
  return std::any_of(executors_.begin(), executors_.end(), [executor](const auto& handle) {
    return handle->stepped && handle->executor.get() == executor;
  });
}

void Environment::RunCancelledJobs(const void* released) {
  for (const std::shared_ptr<ExecutorHandle>& handle : executors_) {
    if (handle.get() != released || !handle->stepped) continue;
    bool has_jobs = false;
    for (const auto& [id, job] : jobs_) {
      if (job->executor != handle->executor.get()) continue;
      if (!job->progress.cancelled) return;
      has_jobs = true;
    }
    while (has_jobs && handle->stepped->Step()) {
    }
  }
}

void Environment::SweepExecutors() {
  const auto unused = [](const std::shared_ptr<ExecutorHandle>& handle) {
    return handle.use_count() == 1 && handle->executor.use_count() == 1;
  };
  executors_.erase(std::remove_if(executors_.begin(), executors_.end(), unused), executors_.end());
}

namespace {

napi_value AddReceiver(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  napi_valuetype type = napi_undefined;
  if (napi_typeof(env, arguments[0], &type) != napi_ok || type != napi_function) {
    return ThrowInvalid(env, "callback", "must be a function");
  }
  const uint32_t receiver = arguments.environment().receivers().Add(env, arguments[0]);
  return receiver == 0 ? nullptr : MakeNumber(env, receiver);
}

napi_value KeepAlive(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const double receiver = arguments.Number(0, "receiver");
  const bool on = arguments.Boolean(1, "on");
  if (arguments.failed()) return nullptr;
  Environment& environment = arguments.environment();
  const bool was_on = environment.receivers().AnyWaits();
  if (!environment.receivers().SetWaiting(env, receiver, on)) {
    return ThrowInvalid(env, "receiver", "must be the result of addReceiver");
  }
  const bool is_on = environment.receivers().AnyWaits();
  if (was_on != is_on) environment.outcomes().KeepAlive(env, is_on);
  return nullptr;
}

napi_value Release(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const double handle = arguments.Number(0, "handle");
  if (arguments.failed()) return nullptr;
  std::shared_ptr<void> object;
  if (!arguments.environment().handles().Remove(handle, &object)) {
    return ThrowInvalid(env, "handle", "must be a live handle");
  }
  arguments.environment().RunCancelledJobs(object.get());
  object.reset();
  arguments.environment().SweepExecutors();
  return nullptr;
}

// Rejects JavaScript that was written for another version of this addon, which would call missing
// or changed functions. JavaScript of version 1 passes no number.
napi_value About(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  double contract = 1;
  napi_get_value_double(env, arguments[0], &contract);
  if (contract != kContract) {
    const std::string said =
        "varve's JavaScript is of another version than its native addon (contracts " +
        std::to_string(static_cast<int>(contract)) + " and " + std::to_string(kContract) + ")";
    return Throw(env,
                 Status::Unsupported(said + ": install varve again, and restart the process."));
  }
  ObjectBuilder about(env);
  about.Text("crc32c", crc32c::Implementation());
  about.Number("contract", kContract);
  about.Number("frameStartBytes", uint64_t{kRecordHeaderBytes});
  about.Number("frameEndBytes", uint64_t{kRecordAlignment});
  about.Boolean("hasTimers", arguments.environment().timers().is_open());
  return about.value();
}

napi_value Crc32c(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Slice bytes = arguments.Bytes(0, "bytes");
  const uint64_t start = arguments.IsUndefined(1) ? 0 : arguments.Integer(1, "start", UINT32_MAX);
  if (arguments.failed()) return nullptr;
  return MakeNumber(env, crc32c::Extend(static_cast<uint32_t>(start), bytes.data(), bytes.size()));
}

napi_value PreferHugePagesFor(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const Slice bytes = arguments.Bytes(0, "bytes");
  if (!arguments.failed()) PreferHugePages(bytes.data(), bytes.size());
  return nullptr;
}

napi_value FillRandom(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  size_t size = 0;
  char* data = arguments.Bytes(0, "bytes", &size);
  if (arguments.failed()) return nullptr;
  napi_value is_filled = nullptr;
  napi_get_boolean(env, FillFromSystem(data, size), &is_filled);
  return is_filled;
}

// If the runtime does not detach the buffer, the garbage collector frees its memory later.
napi_value FreeBuffer(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  bool is_buffer = false;
  if (napi_is_arraybuffer(env, arguments[0], &is_buffer) != napi_ok || !is_buffer) {
    return ThrowInvalid(env, "buffer", "must be an ArrayBuffer");
  }
  napi_detach_arraybuffer(env, arguments[0]);
  return nullptr;
}

napi_value ReturnFreeMemory(napi_env, napi_callback_info) {
  ReturnFreeMemoryToSystem();
  return nullptr;
}

constexpr Export kEnvironmentExports[] = {
    {"addReceiver", AddReceiver},
    {"keepAlive", KeepAlive},
    {"release", Release},
    {"freeBuffer", FreeBuffer},
    {"returnFreeMemory", ReturnFreeMemory},
    {"about", About},
    {"crc32c", Crc32c},
    {"preferHugePages", PreferHugePagesFor},
    {"fillRandom", FillRandom},
};

}  // namespace

Exports EnvironmentExports() { return kEnvironmentExports; }

}  // namespace varve::binding
