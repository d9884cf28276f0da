// Reads of one key that also return the entry's sequence and expiry, with or without the value, and
// the job that only caches entries.
#include <algorithm>
#include <cstring>

#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/look_up.h"
#include "core/util/huge_pages.h"

namespace varve::binding {

namespace {

napi_value GetEntry(napi_env env, napi_callback_info info) {
  Arguments<9> arguments(env, info);
  double* facts = arguments.Facts(6, kEntryFacts);
  size_t slab_size = 0;
  char* slab = arguments.Bytes(7, "slab", &slab_size);
  const uint64_t offset = arguments.Integer(8, "offset");
  LookupResult result;
  ReadAnswer answer;
  const size_t room = offset < slab_size ? slab_size - offset : 0;
  const auto read_room = [room] { return room; };
  if (!LookUp(env, &arguments, read_room, &result, &answer)) return nullptr;
  if (answer.code != kFound) return MakeInteger(env, answer.code);
  WriteFacts(result, answer, facts);
  const int32_t size = static_cast<int32_t>(answer.size);
  if (slab_size == 0 || size == 0) return MakeInteger(env, size);
  if (offset > slab_size || answer.size > room) {
    return MakeInteger(env, kTooLong - size);
  }
  std::memcpy(slab + offset, answer.value.data(), answer.size);
  return MakeInteger(env, size);
}

// If it may not run on the event loop, its thread also copies the value.
struct EntryJob final : KeyJob {
  std::unique_ptr<char[]> copy;

  Status Advance(ReadTier tier) override {
    VARVE_TRY(KeyJob::Advance(tier));
    if (may_run_on_loop || !wants_value || answer.code != kFound) return Status::Ok();
    copy = std::make_unique_for_overwrite<char[]>(answer.value.size());
    PreferHugePages(copy.get(), answer.value.size());
    std::copy(answer.value.begin(), answer.value.end(), copy.get());
    return Status::Ok();
  }

  napi_value Result(Environment* environment) override {
    const napi_env env = environment->env();
    if (!CheckTime(env)) return nullptr;
    if (answer.code != kFound) return Undefined(environment);
    ObjectBuilder entry(env);
    if (copy) {
      entry.Set("value", MakeBuffer(env, std::move(copy), answer.value.size()));
    } else if (wants_value) {
      entry.Bytes("value", answer.value);
    }
    entry.Number("sequence", result.sequence);
    entry.Number("expiresAt", answer.expires_at);
    if (IsTyped(result.kind)) entry.Boolean("isTyped", true);
    return entry.value();
  }
};

template <bool kIsLong>
napi_value GetEntryJob(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  auto job = std::make_unique<EntryJob>();
  job->may_run_on_loop = !kIsLong;
  job->wants_value = arguments.Boolean(5, "wantsValue");
  return arguments.failed() ? nullptr : KeyJob::Start(env, &arguments, std::move(job));
}

// Brings the entry of a key into the block cache, and keeps nothing.
struct CachingLookup final : KeyLookup {
  std::atomic<int64_t>* value_bytes_left = nullptr;  // of the job

  size_t HeldBytes() const override { return 0; }
  bool WantsValue() override {
    if (!IsReference(result.kind)) return false;
    const auto size = static_cast<int64_t>(answer.size);
    if (value_bytes_left->fetch_sub(size, std::memory_order_relaxed) >= size) return true;
    value_bytes_left->fetch_add(size, std::memory_order_relaxed);
    return false;
  }
  Status Advance(ReadTier tier) override {
    Status status = KeyLookup::Advance(tier);
    result.pin.Release();
    return status;
  }
};

struct CachingJob final : LookupJob {
  explicit CachingJob(size_t keys) : lookups(keys) { reports_errors_ = false; }
  napi_value Result(Environment* environment) override {
    return MakeNumber(environment->env(), static_cast<double>(value_bytes_left.load()));
  }

  std::shared_ptr<Engine> engine;
  std::shared_ptr<const View> view;
  std::atomic<int64_t> value_bytes_left{0};
  std::vector<CachingLookup> lookups;
};

napi_value CacheKeysJob(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  const std::shared_ptr<Engine> engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  const uint64_t space = arguments.Integer(1, "space", kSpaceMax);
  const Sequence sequence = SequenceArgument(*engine, &arguments, 3);
  const uint64_t now_ms = arguments.Integer(4, "nowMs");
  const uint64_t value_bytes_max = arguments.Integer(5, "valueBytesMax");
  std::vector<napi_value> keys;
  if (arguments.failed() || !ToElements(env, arguments[2], "keys", &keys)) return nullptr;
  auto job = std::make_unique<CachingJob>(keys.size());
  job->engine = engine;
  job->view = engine->view();
  if (!job->view) return ThrowNoView(env);
  job->value_bytes_left = static_cast<int64_t>(value_bytes_max);
  std::vector<JobLookup*> lookups;
  for (size_t i = 0; i < keys.size(); ++i) {
    KeyArgument key;
    if (!key.Read(env, keys[i], space)) return nullptr;
    CachingLookup& lookup = job->lookups[i];
    lookup.view = job->view.get();
    lookup.key = key.stored();
    lookup.lookup = key.Lookup(sequence);
    lookup.now_ms = now_ms;
    lookup.value_bytes_left = &job->value_bytes_left;
    lookups.push_back(&lookup);
  }
  return arguments.environment().lookups().Start(engine->executor(), std::move(job), lookups);
}

constexpr Export kEntryExports[] = {{"getEntry", GetEntry},
                                    {"getEntryJob", GetEntryJob<false>},
                                    {"getLongEntryJob", GetEntryJob<true>},
                                    {"cacheKeysJob", CacheKeysJob}};

}  // namespace

Exports EntryExports() { return kEntryExports; }

}  // namespace varve::binding
