// Reads of one key that also return the entry's sequence and expiry. The value is optional.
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

struct GetEntryWork : LookUpWork {
  bool copies_on_thread = false;
  std::unique_ptr<char[]> copy;

  Status Run(JobProgress* progress) {
    VARVE_TRY(LookUpWork::Run(progress));
    if (!copies_on_thread || !wants_value || answer.code != kFound) return Status::Ok();
    copy = std::make_unique_for_overwrite<char[]>(answer.value.size());
    PreferHugePages(copy.get(), answer.value.size());
    std::copy(answer.value.begin(), answer.value.end(), copy.get());
    return Status::Ok();
  }

  napi_value Result(Environment* environment) {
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
  GetEntryWork work;
  work.copies_on_thread = kIsLong;
  work.wants_value = arguments.Boolean(5, "wantsValue");
  if (arguments.failed() || !ReadLookUp(env, &arguments, &work)) return nullptr;
  return StartLookUp(&arguments.environment(), std::move(work));
}

constexpr Export kEntryExports[] = {{"getEntry", GetEntry},
                                    {"getEntryJob", GetEntryJob<false>},
                                    {"getLongEntryJob", GetEntryJob<true>}};

}  // namespace

Exports EntryExports() { return kEntryExports; }

}  // namespace varve::binding
