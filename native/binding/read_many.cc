// Reads many keys in one call. Short values are copied into buffers of the caller (slabs), and long
// ones into new Buffers or strings.
#include <cstring>
#include <utility>
#include <vector>

#include "binding/answers.h"
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/keys.h"
#include "binding/scratch.h"
#include "core/util/ascii.h"

namespace varve::binding {

namespace {

// A call ends when its long values have this many bytes, because the caller may have to pause.
constexpr size_t kManyLongBytesMax = 1 << 20;

struct ManyRequest {
  napi_env env = nullptr;
  const View* view = nullptr;
  ReadContext context;
  const char* keys = nullptr;
  size_t keys_bytes = 0;
  const uint32_t* key_sizes = nullptr;
  size_t count = 0;
  uint64_t value_bytes_max = 0;
  int32_t* sizes = nullptr;
  double* facts = nullptr;  // kEntryFacts for each key
  std::string prefix;
  napi_value (*make_own)(napi_env, Slice) = nullptr;
  std::vector<std::pair<size_t, napi_value>> own;  // with the numbers of their keys
  size_t long_bytes = 0;
  // The next key, its offset in `keys`, and where the next value goes.
  size_t next = 0, key_at = 0, slab = 0, slab_at = 0;
  bool ascii = true;
};

// Converts the next `count` keys to their stored form. False: `keys` is shorter than the sum of
// key_sizes.
bool GatherKeys(ManyRequest* request, size_t count, LookupScratch* scratch) {
  size_t total = 0;
  for (size_t i = 0; i < count; ++i) total += request->key_sizes[request->next + i];
  if (total > request->keys_bytes - request->key_at) return false;
  scratch->bytes.resize(total + count * request->prefix.size());
  char* to = scratch->bytes.data();
  for (size_t i = 0; i < count; ++i) {
    const size_t size = request->key_sizes[request->next + i];
    const Slice user(request->keys + request->key_at, size);
    to = scratch->WriteKey(i, to, request->prefix, user, request->context.sequence);
    request->key_at += size;
  }
  return true;
}

// Copies a value into the first slab with enough room, beginning with the current one. False: there
// is none.
bool CopyToSlab(ManyRequest* request, Slice value, const LookupScratch& scratch) {
  size_t slab = request->slab, at = request->slab_at;
  while (slab < scratch.slabs.size() && value.size() > scratch.slabs[slab].second - at) {
    slab += 1;
    at = 0;
  }
  if (slab == scratch.slabs.size()) return false;
  if (!value.empty()) std::memcpy(scratch.slabs[slab].first + at, value.data(), value.size());
  request->slab = slab;
  request->slab_at = at + value.size();
  request->ascii = request->ascii && IsAscii(value);
  return true;
}

// Stores the answer for the key that was looked up as number `i`. *full: the call has no room for
// its value.
Status AnswerKey(ManyRequest* request, size_t i, const LookupScratch& scratch, bool* full) {
  int32_t* size = &request->sizes[request->next];
  if (scratch.blocked[i]) {
    *size = kWouldBlock;
    return Status::Ok();
  }
  ReadAnswer answer;
  VARVE_TRY(CheckExpiry(scratch.results[i], request->context.now_ms, &answer));
  const bool is_long = answer.size > request->value_bytes_max;
  *full = is_long && request->long_bytes >= kManyLongBytesMax;
  if (*full) return Status::Ok();
  const bool is_own =
      is_long && request->make_own && answer.size >= kOwnBytesMin && answer.size <= kOwnBytesMax;
  BlockPin pin;
  if (!scratch.slabs.empty() && (!is_long || is_own)) {
    VARVE_TRY(LoadValue(*request->view, scratch.keys[i].key, scratch.results[i],
                        request->context.tier, &pin, &answer));
  }
  const Slice value = answer.value;
  if (request->facts && answer.code == kFound) {
    WriteFacts(scratch.results[i], answer, request->facts + kEntryFacts * request->next);
  }
  if (answer.code != kFound) {
    *size = answer.code;
  } else if (scratch.slabs.empty()) {
    *size = 0;
  } else if (IsTyped(scratch.results[i].kind) && !request->facts) {
    *size = kTyped;
  } else if (is_long) {
    if (is_own) request->own.emplace_back(request->next, request->make_own(request->env, value));
    request->long_bytes += answer.size;
    *size = kTooLong - static_cast<int32_t>(answer.size);
  } else if (CopyToSlab(request, value, scratch)) {
    *size = static_cast<int32_t>(value.size());
  } else {
    *full = true;
  }
  return Status::Ok();
}

Status LookUpAll(ManyRequest* request, LookupScratch* scratch) {
  bool full = false;
  while (request->next < request->count && !full) {
    const size_t count = std::min(LookupScratch::kKeys, request->count - request->next);
    if (!GatherKeys(request, count, scratch)) {
      return Status::InvalidArgument("keys must be as long as keySizes say");
    }
    const Status status = request->view->GetMany(scratch->keys.data(), count, request->context.tier,
                                                 scratch->results.data(), scratch->blocked.data());
    if (!status.ok() && !status.IsWouldBlock()) return status;
    for (size_t i = 0; i < count && !full; ++i) {
      VARVE_TRY(AnswerKey(request, i, *scratch, &full));
      if (!full) request->next += 1;
    }
  }
  return Status::Ok();
}

bool ReadSlabs(napi_env env, LookupScratch* scratch) {
  scratch->slabs.clear();
  for (const napi_value value : scratch->values) {
    char* data = nullptr;
    size_t size = 0;
    if (!ToBytes(env, value, "slabs", &data, &size)) return false;
    scratch->slabs.emplace_back(data, size);
  }
  return true;
}

// Reads all arguments except for the engine and the slabs. False: an exception is pending.
bool ReadRequest(napi_env env, Arguments<15>* arguments, ManyRequest* request) {
  size_t key_sizes = 0, sizes = 0;
  request->prefix = SpacePrefix(arguments->Integer(1, "space", kSpaceMax));
  request->keys = arguments->Bytes(2, "keys", &request->keys_bytes);
  request->key_sizes = arguments->Uint32Array(3, "keySizes", &key_sizes);
  request->next = arguments->Integer(4, "from");
  request->count = arguments->Integer(5, "count");
  request->value_bytes_max = arguments->Integer(10, "valueBytesMax", kValueBytesMax);
  request->sizes = arguments->Int32Array(11, "sizes", &sizes);
  if (!arguments->IsUndefined(12)) {
    request->make_own = MakeBuffer;
    if (arguments->Boolean(13, "asText")) request->make_own = MakeText;
  }
  if (!arguments->IsUndefined(14)) {
    request->facts = arguments->Facts(14, kEntryFacts * sizes);
    request->ascii = false;
  }
  if (arguments->failed()) return false;
  if (request->count > key_sizes || request->count > sizes || request->next > request->count) {
    ThrowInvalid(env, "count",
                 "must not exceed the length of keySizes or sizes, nor from exceed count");
    return false;
  }
  for (size_t i = 0; i < request->next; ++i) request->key_at += request->key_sizes[i];
  if (request->key_at <= request->keys_bytes) return true;
  ThrowInvalid(env, "keys", "must be as long as keySizes say");
  return false;
}

napi_value GetMany(napi_env env, napi_callback_info info) {
  Arguments<15> arguments(env, info);
  LookupScratch* scratch = &arguments.environment().scratch();
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (!engine) return nullptr;
  const std::shared_ptr<const View> view = engine->view();
  if (!view) return Throw(env, Status::InvalidArgument("the engine has no view yet"));
  ManyRequest request;
  request.env = env;
  request.view = view.get();
  request.context = ReadContextArguments(*engine, &arguments, 6);
  // The elements of the array come first: reading them may run JavaScript, which would invalidate
  // borrowed bytes.
  if (arguments.failed() || !ToElements(env, arguments[9], "slabs", &scratch->values) ||
      !ReadSlabs(env, scratch) || !ReadRequest(env, &arguments, &request)) {
    return nullptr;
  }
  const Status status = LookUpAll(&request, scratch);
  scratch->Recycle();
  if (!status.ok()) return Throw(env, status);
  // This comes last, because it may run JavaScript.
  for (const auto& [key, value] : request.own) {
    if (napi_set_element(env, arguments[12], static_cast<uint32_t>(key), value) != napi_ok) {
      return ThrowInvalid(env, "own", "must be an array");
    }
  }
  const double next = static_cast<double>(request.next);
  return MakeNumber(env, request.ascii ? next : -next - 1);
}

constexpr Export kReadManyExports[] = {{"getMany", GetMany}};

}  // namespace

Exports ReadManyExports() { return kReadManyExports; }

}  // namespace varve::binding
