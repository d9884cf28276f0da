// Reads of one key's value. The synchronous ones allocate no C++ memory for short keys.
#include <cstring>

#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/look_up.h"
#include "core/util/prefetch.h"

namespace varve::binding {

namespace {

constexpr size_t kPrefetchBytesMax = 1024;

template <bool kCreatesBuffers>
napi_value Get(napi_env env, napi_callback_info info) {
  Arguments<8> arguments(env, info);
  size_t slab_size = 0, room = 0;
  char* slab = nullptr;
  uint64_t offset = 0;
  const auto read_room = [&] {
    slab = arguments.Bytes(6, "slab", &slab_size);
    offset = arguments.Integer(7, "offset");
    room = offset < slab_size ? slab_size - offset : 0;
    return kCreatesBuffers ? std::max(room, kOwnBytesMax) : room;
  };
  LookupResult result;
  ReadAnswer answer;
  if (!LookUp(env, &arguments, read_room, &result, &answer)) return nullptr;
  if (answer.code != kFound) return MakeInteger(env, answer.code);
  if (IsTyped(result.kind)) return MakeInteger(env, kTyped);
  if (kCreatesBuffers && answer.size >= kOwnBytesMin && answer.size <= kOwnBytesMax) {
    return MakeBuffer(env, answer.value);
  }
  const int32_t size = static_cast<int32_t>(answer.size);
  if (offset > slab_size || answer.size > room) {
    return MakeInteger(env, kTooLong - size);
  }
  if (size != 0) std::memcpy(slab + offset, answer.value.data(), answer.size);
  // The next value probably goes there.
  PrefetchBytes(slab + offset + size,
                std::min({answer.size, room - answer.size, kPrefetchBytesMax}));
  return MakeInteger(env, size);
}

napi_value GetText(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  LookupResult result;
  ReadAnswer answer;
  if (!LookUp(
          env, &arguments, [] { return SIZE_MAX; }, &result, &answer))
    return nullptr;
  if (answer.code != kFound) return MakeInteger(env, answer.code);
  if (IsTyped(result.kind)) return MakeInteger(env, kTyped);
  if (const napi_value text = MakeText(env, answer.value)) return text;
  return Throw(env, Status(Code::kTooLarge, "the value is too long for a string"));
}

napi_value Has(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  LookupResult result;
  ReadAnswer answer;
  if (!LookUp(
          env, &arguments, [] { return size_t{0}; }, &result, &answer))
    return nullptr;
  return MakeInteger(env, answer.code == kFound ? 1 : answer.code);
}

struct ValueJob final : KeyJob {
  napi_value Result(Environment* environment) override {
    if (!CheckTime(environment->env())) return nullptr;
    if (answer.code != kFound) return Undefined(environment);
    if (IsTyped(result.kind)) return MakeInteger(environment->env(), kTyped);
    return MakeBuffer(environment->env(), answer.value);
  }
};

napi_value GetJob(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  return KeyJob::Start(env, &arguments, std::make_unique<ValueJob>());
}

constexpr Export kReadExports[] = {{"get", Get<false>},
                                   {"getBytes", Get<true>},
                                   {"getText", GetText},
                                   {"has", Has},
                                   {"getJob", GetJob}};

}  // namespace

Exports ReadExports() { return kReadExports; }

}  // namespace varve::binding
