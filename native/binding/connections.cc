// Functions for one connection of a reactor, and for writes to many connections at once.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/error.h"
#include "binding/exports.h"
#include "binding/reactor_handle.h"

namespace varve::binding {

namespace {

// Reads the first two arguments of most functions here: a reactor, and the number of one of its
// connections. The number of a closed connection is no error, and the function then has no effect:
// the caller may not know yet that the connection is closed.
template <size_t kCount>
struct ConnectionArguments : Arguments<kCount> {
  ConnectionArguments(napi_env env, napi_callback_info info) : Arguments<kCount>(env, info) {
    handle = this->template Handle<ReactorHandle>(0, "reactor");
    number = static_cast<uint32_t>(this->Integer(1, "connection", UINT32_MAX));
  }

  // nullptr: the connection is not open, or an exception is pending.
  net::Reactor* reactor() const {
    return !this->failed() && handle->reactor().IsOpen(number) ? &handle->reactor() : nullptr;
  }

  ReactorHandle* handle = nullptr;
  uint32_t number = 0;
};

napi_value WriteConnection(napi_env env, napi_callback_info info) {
  ConnectionArguments<3> arguments(env, info);
  const Slice bytes = arguments.Bytes(2, "bytes");
  if (arguments.failed()) return nullptr;
  net::Reactor* reactor = arguments.reactor();
  const size_t left = reactor ? reactor->Write(arguments.number, bytes.data(), bytes.size()) : 0;
  return MakeNumber(env, uint64_t{left});
}

// `parts` has two numbers for each connection: its number, and where its bytes end. The second one
// is replaced by the count of bytes that are kept for later.
napi_value WriteParts(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  ReactorHandle* handle = arguments.Handle<ReactorHandle>(0, "reactor");
  const Slice bytes = arguments.Bytes(1, "bytes");
  size_t length = 0;
  uint32_t* parts = arguments.Uint32Array(2, "parts", &length);
  const uint64_t count = arguments.Integer(3, "count", length / 2);
  if (arguments.failed()) return nullptr;
  for (size_t i = 0, start = 0; i < count; start = parts[2 * i++ + 1]) {
    if (parts[2 * i + 1] < start || parts[2 * i + 1] > bytes.size())
      return ThrowInvalid(env, "parts", "must be in order, and within the bytes");
  }
  auto* const typed = reinterpret_cast<net::Reactor::Part*>(parts);
  handle->reactor().WriteParts(bytes.data(), typed, count);
  return nullptr;
}

napi_value Waiting(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (arguments.failed()) return nullptr;
  net::Reactor* reactor = arguments.reactor();
  return MakeNumber(env, uint64_t{reactor ? reactor->PendingBytes(arguments.number) : 0});
}

napi_value SetReading(napi_env env, napi_callback_info info) {
  ConnectionArguments<3> arguments(env, info);
  const bool on = arguments.Boolean(2, "on");
  if (net::Reactor* reactor = arguments.reactor()) reactor->SetReading(arguments.number, on);
  return nullptr;
}

napi_value SetKeepAlive(napi_env env, napi_callback_info info) {
  ConnectionArguments<3> arguments(env, info);
  const int seconds = static_cast<int>(arguments.Integer(2, "seconds", INT16_MAX));
  if (net::Reactor* reactor = arguments.reactor()) reactor->SetKeepAlive(arguments.number, seconds);
  return nullptr;
}

napi_value Cork(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (net::Reactor* reactor = arguments.reactor()) reactor->Cork(arguments.number);
  return nullptr;
}

napi_value Finish(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (arguments.failed()) return nullptr;
  net::Reactor* reactor = arguments.reactor();
  return MakeNumber(env, uint64_t{reactor ? reactor->Finish(arguments.number) : 0});
}

napi_value Lend(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (arguments.failed()) return nullptr;
  net::Reactor* reactor = arguments.reactor();
  return MakeInteger(env, reactor ? reactor->Lend(arguments.number) : -1);
}

napi_value Borrow(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  ReactorHandle* handle = arguments.Handle<ReactorHandle>(0, "reactor");
  const int fd = static_cast<int>(arguments.Integer(1, "descriptor", INT32_MAX));
  if (arguments.failed()) return nullptr;
  uint32_t number = 0;
  const Status borrowed = handle->reactor().Borrow(fd, &number);
  return borrowed.ok() ? MakeNumber(env, uint64_t{number}) : Throw(env, borrowed);
}

napi_value Duplicate(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const int fd = static_cast<int>(arguments.Integer(0, "descriptor", INT32_MAX));
  if (arguments.failed()) return nullptr;
  int copy = -1;
  const Status duplicated = net::Duplicate(fd, &copy);
  return duplicated.ok() ? MakeInteger(env, copy) : Throw(env, duplicated);
}

napi_value Close(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (net::Reactor* reactor = arguments.reactor()) reactor->Close(arguments.number);
  return nullptr;
}

napi_value Addresses(napi_env env, napi_callback_info info) {
  ConnectionArguments<2> arguments(env, info);
  if (arguments.failed()) return nullptr;
  net::Reactor* reactor = arguments.reactor();
  return MakeText(env, reactor ? reactor->Addresses(arguments.number) : std::string());
}

constexpr Export kConnectionExports[] = {{"writeConnection", WriteConnection},
                                         {"writeParts", WriteParts},
                                         {"waitingBytes", Waiting},
                                         {"setReading", SetReading},
                                         {"finishConnection", Finish},
                                         {"lendConnection", Lend},
                                         {"borrowConnection", Borrow},
                                         {"duplicateSocket", Duplicate},
                                         {"closeConnection", Close},
                                         {"addressesOf", Addresses},
                                         {"corkConnection", Cork},
                                         {"setKeepAlive", SetKeepAlive}};

}  // namespace

Exports ConnectionExports() { return kConnectionExports; }

}  // namespace varve::binding
