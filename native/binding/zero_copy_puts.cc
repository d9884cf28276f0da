// Encodes puts as operations of a batch (wal/format.h), straight from the bytes of a request.
#include <cstring>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/spans.h"
#include "core/util/coding.h"

namespace varve::binding {

namespace {

constexpr size_t kKeyPair = 0;
constexpr size_t kValuePair = 1;

// An upper bound for: kind, length of the stored key, stored key, length of the value, value.
size_t PutBytesMax(const Spans& spans, size_t item, Slice prefix) {
  return 1 + 2 * kVarint32BytesMax + prefix.size() + spans.At(item, kKeyPair).size() +
         spans.At(item, kValuePair).size();
}

char* Append(char* to, Slice bytes) {
  if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
  return to + bytes.size();
}

napi_value EncodePuts(napi_env env, napi_callback_info info) {
  Arguments<7> arguments(env, info);
  size_t frame_bytes = 0;
  char* frame = arguments.Bytes(0, "frame", &frame_bytes);
  size_t at = arguments.Integer(1, "at");
  const std::string prefix = SpacePrefix(arguments.Integer(2, "space", kSpaceMax));
  Spans spans;
  if (!spans.Read(env, &arguments, 3, 2)) return nullptr;
  for (size_t item = spans.from(); item < spans.count(); ++item) {
    if (at > frame_bytes || PutBytesMax(spans, item, prefix) > frame_bytes - at) {
      return Throw(env, Status::InvalidArgument("frame has no room for the puts"));
    }
    const Slice key = spans.At(item, kKeyPair);
    const Slice value = spans.At(item, kValuePair);
    char* to = frame + at;
    *to++ = static_cast<char>(Kind::kPut);
    to = EncodeVarint32(to, static_cast<uint32_t>(prefix.size() + key.size()));
    to = Append(Append(to, prefix), key);
    to = EncodeVarint32(to, static_cast<uint32_t>(value.size()));
    at = static_cast<size_t>(Append(to, value) - frame);
  }
  return MakeNumber(env, static_cast<uint64_t>(at));
}

constexpr Export kZeroCopyPutExports[] = {{"encodePuts", EncodePuts}};

}  // namespace

Exports ZeroCopyPutExports() { return kZeroCopyPutExports; }

}  // namespace varve::binding
