// Ports, through which the threads of a process share a database (core/port.h).
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/waker.h"
#include "core/port.h"

namespace varve::binding {

// A port, and the function through which other threads wake its event loop.
struct PortHandle {
  PortHandle(napi_env env, napi_value callback) : waker(env, callback, [this] { port.reset(); }) {}

  std::unique_ptr<Port> port;
  Waker waker;
};

template <>
struct HandleTraits<PortHandle> {
  static constexpr HandleKind kKind = HandleKind::kPort;
  static constexpr const char* kRule = "must be a live Port handle";
};

namespace {

napi_value OpenPort(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  auto engine = arguments.Share<Engine>(0, "engine");
  const std::string name = arguments.Text(1, "name");
  const bool is_owner = arguments.Boolean(2, "isOwner");
  if (arguments.failed()) return nullptr;
  auto handle = std::make_shared<PortHandle>(env, arguments[3]);
  if (!handle->waker.ok()) return ThrowInvalid(env, "onMessage", "must be a function");
  const Port::Wake wake = handle->waker.Call();
  handle->port = (is_owner ? Port::Share : Port::Attach)(name, std::move(engine), wake);
  return handle->port ? GiveHandle(&arguments.environment(), std::move(handle)) : nullptr;
}

napi_value RefPort(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  const bool on = arguments.Boolean(1, "on");
  if (!arguments.failed()) handle->waker.KeepAlive(on);
  return nullptr;
}

napi_value PostMessageTo(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  const uint64_t to = arguments.Integer(1, "to");
  std::string text = arguments.Text(2, "text");
  const Slice bytes = arguments.Bytes(3, "bytes");
  if (!arguments.failed()) handle->port->Send(to, std::move(text), std::string(bytes));
  return nullptr;
}

napi_value TakeMessages(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  napi_value array = nullptr;
  if (arguments.failed() || napi_create_array(env, &array) != napi_ok) return nullptr;
  uint32_t count = 0;
  for (const Port::Message& message : handle->port->Receive()) {
    ObjectBuilder object(env);
    object.Number("from", message.from);
    object.Text("text", message.text);
    object.Bytes("bytes", message.bytes);
    napi_set_element(env, array, count++, object.value());
  }
  return array;
}

napi_value CatchUp(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  return arguments.failed() ? nullptr : MakeInteger(env, handle->port->CatchUp());
}

napi_value MakePoint(napi_env env, Port::Point point) {
  ObjectBuilder object(env);
  object.Number("sequence", point.first);
  object.Number("timeMs", point.second);
  return object.value();
}

napi_value PinLatest(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  const uint64_t time_ms = arguments.Integer(1, "timeMs");
  return arguments.failed() ? nullptr : MakePoint(env, handle->port->PinLatest(time_ms));
}

template <void (Port::*kChange)(Port::Point)>
napi_value ChangePin(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  const Port::Point point{arguments.Integer(1, "sequence"), arguments.Integer(2, "timeMs")};
  if (!arguments.failed()) (*handle->port.*kChange)(point);
  return nullptr;
}

napi_value SharedPins(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  PortHandle* handle = arguments.Handle<PortHandle>(0, "port");
  const uint64_t expired_ms = arguments.Integer(1, "expiredMs");
  napi_value array = nullptr;
  if (arguments.failed() || napi_create_array(env, &array) != napi_ok) return nullptr;
  uint32_t count = 0;
  for (const Port::Point& point : handle->port->Pins(expired_ms)) {
    napi_set_element(env, array, count++, MakePoint(env, point));
  }
  return array;
}

constexpr Export kPortExports[] = {
    {"openPort", OpenPort},         {"refPort", RefPort},
    {"postMessage", PostMessageTo}, {"takeMessages", TakeMessages},
    {"catchUp", CatchUp},           {"pinLatest", PinLatest},
    {"pin", ChangePin<&Port::Pin>}, {"unpin", ChangePin<&Port::Unpin>},
    {"sharedPins", SharedPins},
};

}  // namespace

Exports PortExports() { return kPortExports; }

}  // namespace varve::binding
