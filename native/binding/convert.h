// Converts C++ values to JavaScript. A result of nullptr means that a JavaScript exception is
// pending.
#pragma once

#include <node_api.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/entry/format.h"
#include "core/table/format.h"

namespace varve::binding {

// The version of index.d.cts. It rises with each release that changes arguments or results.
inline constexpr int kContract = 5;

inline napi_value MakeNumber(napi_env env, double number) {
  napi_value value = nullptr;
  napi_create_double(env, number, &value);
  return value;
}
inline napi_value MakeNumber(napi_env env, uint64_t number) {
  return MakeNumber(env, static_cast<double>(number));
}
inline napi_value MakeInteger(napi_env env, int32_t number) {
  napi_value value = nullptr;
  napi_create_int32(env, number, &value);
  return value;
}
inline napi_value MakeNumber(napi_env env, uint32_t number) {
  napi_value value = nullptr;
  napi_create_uint32(env, number, &value);
  return value;
}

napi_value MakeText(napi_env env, Slice text);
napi_value MakeBuffer(napi_env env, Slice bytes);
// Hands large buffers over without a copy where the runtime allows that.
napi_value MakeBuffer(napi_env env, std::unique_ptr<char[]> bytes, size_t size);
napi_value MakeUint32Array(napi_env env, const uint32_t* data, size_t length);
napi_value MakeTextArray(napi_env env, const std::vector<std::string>& texts);

// Converts each element of `list` with `make`, and returns them as an array.
template <class List, class Make>
napi_value MakeArray(napi_env env, const List& list, Make make) {
  napi_value array = nullptr;
  if (napi_create_array_with_length(env, list.size(), &array) != napi_ok) return nullptr;
  for (size_t i = 0; i < list.size(); ++i) {
    napi_value element = make(list[i]);
    if (!element || napi_set_element(env, array, static_cast<uint32_t>(i), element) != napi_ok) {
      return nullptr;
    }
  }
  return array;
}

// Builds a plain object. After the first error value() returns nullptr.
class ObjectBuilder {
 public:
  explicit ObjectBuilder(napi_env env);
  void Number(const char* name, double number) { Set(name, MakeNumber(env_, number)); }
  void Number(const char* name, uint64_t number) { Set(name, MakeNumber(env_, number)); }
  void Number(const char* name, int number) { Set(name, MakeInteger(env_, number)); }
  void Boolean(const char* name, bool boolean);
  void Text(const char* name, Slice text) { Set(name, MakeText(env_, text)); }
  void Bytes(const char* name, Slice bytes) { Set(name, MakeBuffer(env_, bytes)); }
  void Null(const char* name);
  void Set(const char* name, napi_value value);
  napi_value value() const { return ok_ ? object_ : nullptr; }

 private:
  const napi_env env_;
  napi_value object_ = nullptr;
  bool ok_ = false;
};

napi_value MakeProperties(napi_env env, const TableProperties& properties);

}  // namespace varve::binding
