// Reads many keys straight from the bytes of a request, and writes the replies of the Redis
// protocol. A value becomes a bulk string:
//
//   "$" length CR LF value CR LF
//
// A missing key becomes the bytes that the caller passes. No JavaScript object is created for a key
// or a value.
#include <charconv>
#include <cstring>

#include "binding/answers.h"
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/scratch.h"
#include "binding/spans.h"

namespace varve::binding {

namespace {

constexpr size_t kDigitsMax = 20;

// The output buffer. Each Add writes its bytes completely or not at all.
class Target {
 public:
  Target(char* bytes, size_t size) : bytes_(bytes), size_(size) {}
  size_t at() const { return at_; }
  size_t room() const { return size_ - at_; }

  bool Add(Slice bytes) {
    if (bytes.size() > size_ - at_) return false;
    Put(bytes);
    return true;
  }

  bool AddBulkString(Slice value) {
    char head[1 + kDigitsMax + 2];
    head[0] = '$';
    char* end = std::to_chars(head + 1, head + 1 + kDigitsMax, value.size()).ptr;
    *end++ = '\r';
    *end++ = '\n';
    const Slice front(head, static_cast<size_t>(end - head));
    if (value.size() > size_ || front.size() + value.size() + 2 > size_ - at_) return false;
    Put(front);
    Put(value);
    Put("\r\n");
    return true;
  }

 private:
  void Put(Slice bytes) {
    if (!bytes.empty()) std::memcpy(bytes_ + at_, bytes.data(), bytes.size());
    at_ += bytes.size();
  }

  char* bytes_;
  size_t size_;
  size_t at_ = 0;
};

void GatherKeys(const Spans& spans, Slice prefix, Sequence sequence, size_t from, size_t count,
                LookupScratch* scratch) {
  size_t total = 0;
  for (size_t i = 0; i < count; ++i) total += prefix.size() + spans.At(from + i, 0).size();
  scratch->bytes.resize(total);
  char* to = scratch->bytes.data();
  for (size_t i = 0; i < count; ++i) {
    to = scratch->WriteKey(i, to, prefix, spans.At(from + i, 0), sequence);
  }
}

// Answers the next keys, as many as are looked up together, and advances *next. *stopped: key *next
// needs the disk or more room, or has the head of a collection.
Status AnswerSlice(const View& view, const ReadContext& context, const Spans& spans, Slice prefix,
                   Slice missing, Target* target, uint32_t* ends, LookupScratch* scratch,
                   size_t* next, bool* stopped) {
  const size_t count = std::min(LookupScratch::kKeys, spans.count() - *next);
  GatherKeys(spans, prefix, context.sequence, *next, count, scratch);
  const Status status = view.GetMany(scratch->keys.data(), count, context.tier,
                                     scratch->results.data(), scratch->blocked.data());
  if (!status.ok() && !status.IsWouldBlock()) return status;
  for (size_t i = 0; i < count; ++i) {
    ReadAnswer answer;
    if (!scratch->blocked[i]) VARVE_TRY(CheckExpiry(scratch->results[i], context.now_ms, &answer));
    BlockPin pin;
    const bool is_long = answer.size > target->room();
    if (!is_long) {
      VARVE_TRY(
          LoadValue(view, scratch->keys[i].key, scratch->results[i], context.tier, &pin, &answer));
    }
    const bool found = answer.code == kFound;
    if (scratch->blocked[i] || is_long || answer.code == kWouldBlock ||
        (found && IsTyped(scratch->results[i].kind)) ||
        !(found ? target->AddBulkString(answer.value) : target->Add(missing))) {
      *stopped = true;
      return Status::Ok();
    }
    ends[*next - spans.from()] = static_cast<uint32_t>(target->at());
    *next += 1;
  }
  return Status::Ok();
}

napi_value GetRespEncoded(napi_env env, napi_callback_info info) {
  Arguments<12> arguments(env, info);
  LookupScratch* scratch = &arguments.environment().scratch();
  Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (!engine) return nullptr;
  const std::shared_ptr<const View> view = engine->view();
  if (!view) return Throw(env, Status::InvalidArgument("the engine has no view yet"));
  const std::string prefix = SpacePrefix(arguments.Integer(1, "space", kSpaceMax));
  const ReadContext context = ReadContextArguments(*engine, &arguments, 2);
  Spans spans;
  if (!spans.Read(env, &arguments, 5, 1)) return nullptr;
  size_t target_bytes = 0, ends_length = 0;
  char* bytes = arguments.Bytes(9, "target", &target_bytes);
  const Slice missing = arguments.Bytes(10, "missing");
  uint32_t* ends = arguments.Uint32Array(11, "ends", &ends_length);
  if (arguments.failed()) return nullptr;
  if (context.now_ms == 0) return Throw(env, Status::InvalidArgument("nowMs must be the time"));
  if (ends_length < spans.count() - spans.from()) {
    return Throw(env, Status::InvalidArgument("ends must have a number for each item"));
  }
  if (target_bytes > UINT32_MAX) {
    return Throw(env, Status::InvalidArgument("the target must not be larger than 4 GiB"));
  }
  Target target(bytes, target_bytes);
  size_t next = spans.from();
  bool stopped = false;
  Status status;
  while (status.ok() && next < spans.count() && !stopped) {
    status = AnswerSlice(*view, context, spans, prefix, missing, &target, ends, scratch, &next,
                         &stopped);
  }
  scratch->Recycle();
  if (!status.ok()) return Throw(env, status);
  return MakeNumber(env, static_cast<uint64_t>(next));
}

constexpr Export kRespReadExports[] = {{"getRespEncoded", GetRespEncoded}};

}  // namespace

Exports RespReadExports() { return kRespReadExports; }

}  // namespace varve::binding
