// Converts a Status to a JavaScript error, see error.h.
#include "binding/error.h"

#include <cerrno>
#include <string>

#include "binding/convert.h"
#include "core/util/assertion.h"

namespace varve::binding {

namespace {

void SetNumber(napi_env env, napi_value object, const char* name, double number) {
  napi_value value = nullptr;
  if (napi_create_double(env, number, &value) != napi_ok) return;
  napi_set_named_property(env, object, name, value);
}

}  // namespace

napi_value MakeError(napi_env env, const Status& status) {
  VARVE_ASSERT(!status.ok());
  std::string message(status.message().empty() ? CodeName(status.code()) : status.message());
  if (status.os_error() == EMFILE) message += "; raise the limit with ulimit -n";
  napi_value code = MakeText(env, CodeName(status.code()));
  napi_value text = MakeText(env, message);
  napi_value error = nullptr;
  if (!code || !text || napi_create_error(env, code, text, &error) != napi_ok) return nullptr;
  if (!status.file().empty()) {
    if (napi_value file = MakeText(env, status.file())) {
      napi_set_named_property(env, error, "file", file);
    }
  }
  if (status.has_offset()) SetNumber(env, error, "offset", static_cast<double>(status.offset()));
  if (status.os_error() != 0) SetNumber(env, error, "errno", status.os_error());
  return error;
}

napi_value Throw(napi_env env, const Status& status) {
  if (napi_value error = MakeError(env, status)) napi_throw(env, error);
  return nullptr;
}

napi_value ThrowInvalid(napi_env env, const char* what, const char* rule) {
  return Throw(env, Status::InvalidArgument(std::string(what) + " " + rule));
}

}  // namespace varve::binding
