// Reads of one key's value. The synchronous ones allocate no C++ memory for short keys.
#include <cstring>

#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/look_up.h"
#include "core/ascii.h"

namespace varve::binding {

namespace {

napi_value Get(napi_env env, napi_callback_info info) {
  Arguments<8> arguments(env, info);
  size_t slab_size = 0;
  char* slab = arguments.Bytes(6, "slab", &slab_size);
  const uint64_t offset = arguments.Integer(7, "offset");
  LookupResult result;
  ReadAnswer answer;
  const size_t room = offset < slab_size ? slab_size - offset : 0;
  if (arguments.failed() || !LookUp(env, &arguments, room, &result, &answer)) return nullptr;
  if (answer.code != kFound) return MakeInteger(env, answer.code);
  const int32_t size = static_cast<int32_t>(answer.size);
  if (offset > slab_size || answer.size > room) {
    return MakeInteger(env, kTooLong - size);
  }
  if (size != 0) std::memcpy(slab + offset, answer.value.data(), answer.size);
  return MakeInteger(env, size);
}

napi_value GetText(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  LookupResult result;
  ReadAnswer answer;
  if (!LookUp(env, &arguments, SIZE_MAX, &result, &answer)) return nullptr;
  if (answer.code != kFound) return MakeInteger(env, answer.code);
  const Slice value = answer.value;
  napi_value text = nullptr;
  const napi_status made = IsAscii(value)
                               ? napi_create_string_latin1(env, value.data(), value.size(), &text)
                               : napi_create_string_utf8(env, value.data(), value.size(), &text);
  if (made == napi_ok) return text;
  return Throw(env, Status(Code::kTooLarge, "the value is too long for a string"));
}

napi_value Has(napi_env env, napi_callback_info info) {
  Arguments<6> arguments(env, info);
  LookupResult result;
  ReadAnswer answer;
  if (!LookUp(env, &arguments, 0, &result, &answer)) return nullptr;
  return MakeInteger(env, answer.code == kFound ? 1 : answer.code);
}

struct GetWork : LookUpWork {
  napi_value Result(Environment* environment) {
    if (!CheckTime(environment->env())) return nullptr;
    if (answer.code != kFound) return Undefined(environment);
    return MakeBuffer(environment->env(), answer.value);
  }
};

napi_value GetJob(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  GetWork work;
  if (!ReadLookUp(env, &arguments, &work)) return nullptr;
  return StartLookUp(&arguments.environment(), std::move(work));
}

constexpr Export kExports[] = {
    {"get", Get}, {"getText", GetText}, {"has", Has}, {"getJob", GetJob}};

}  // namespace

Exports ReadExports() { return kExports; }

}  // namespace varve::binding
