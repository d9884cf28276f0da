// Reads through a secondary index, each in one call and without a scan handle: the first primary
// key of a term, and a page of index entries with the values to which they refer.
#include <algorithm>
#include <cstring>
#include <utility>

#include "binding/bounds.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/look_up.h"
#include "binding/scan_job.h"
#include "binding/scratch.h"
#include "core/table/level_cursor.h"
#include "core/util/ascii.h"

namespace varve::binding {

namespace {

constexpr size_t kIndexValueBytesMax = 1024;

// A string is much cheaper to create than a Buffer.
napi_value MakeKey(napi_env env, Slice key) {
  if (!IsAscii(key)) return MakeBuffer(env, key);
  napi_value text = nullptr;
  napi_create_string_latin1(env, key.data(), key.size(), &text);
  return text;
}

// The first entry of a range in any source, visible or not. It costs much less than a Scan, and
// usually is the answer.
class FirstEntry {
 public:
  FirstEntry(const View& view, const ScanOptions& range) : range_(range) {
    Visit(*view.memtable());
    for (const auto& memtable : view.frozen()) Visit(*memtable);
    const auto ends_before = [&](const auto& one) {
      return EndsBefore(one->properties(), range.start);
    };
    const auto begins = [&](const auto& one) { return one->properties().key_first < range.end; };
    for (const View::Tables& tables : view.levels()) {
      if (&tables == &view.levels().front()) {
        for (const auto& table : tables) {
          if (!ends_before(table) && begins(table)) Visit(table.get());
        }
        continue;
      }
      auto table = std::partition_point(tables.begin(), tables.end(), ends_before);
      while (table != tables.end() && begins(*table) && !Visit(table->get())) ++table;
    }
  }

  // False: only a scan can tell which entry is the first visible one.
  bool is_certain() const {
    return is_certain_ &&
           (!first_ || (first_->kind() == Kind::kPut && first_->sequence() <= range_.sequence));
  }
  const Cursor* cursor() const { return first_.get(); }

 private:
  void Visit(const Memtable& memtable) {
    is_certain_ = is_certain_ && memtable.ranges().empty();
    if (is_certain_ && memtable.entries() > 0) Seek(memtable.NewCursor());
  }
  // Returns whether the later tables of a sorted level need no visit.
  bool Visit(TableReader* table) {
    is_certain_ = is_certain_ && table->range_tombstones().empty();
    TableReader::CursorOptions options;
    options.tier = ReadTier::kNoWait;
    options.fill_cache = true;
    return !is_certain_ || Seek(table->NewCursor(options));
  }
  // Newer sources come first, so the newest version of a key stays.
  bool Seek(std::unique_ptr<Cursor> cursor) {
    cursor->Seek(range_.start, kTrailerFirst);
    is_certain_ = cursor->status().ok();
    if (!cursor->valid()) return false;
    if (cursor->key() < (first_ ? first_->key() : Slice(range_.end))) first_ = std::move(cursor);
    return true;
  }

  const ScanOptions& range_;
  std::unique_ptr<Cursor> first_;
  bool is_certain_ = true;
};

napi_value FirstValue(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  const uint64_t space = arguments.Integer(1, "space", kSpaceMax);
  ScanOptions options;
  options.now_ms = arguments.Integer(3, "nowMs");
  KeyArgument prefix;
  if (arguments.failed() || !prefix.Read(env, arguments[2], space)) return nullptr;
  if (!engine->view()) return ThrowNoView(env);
  options.sequence = engine->visible_sequence();
  options.start = prefix.stored();
  // The id of the space ends with a byte below 128, so there is a byte to increase.
  options.end = prefix.stored().substr(0, options.start.find_last_not_of('\xff') + 1);
  ++options.end.back();
  if (const FirstEntry first(*engine->view(), options); first.is_certain()) {
    return first.cursor() ? MakeKey(env, first.cursor()->value()) : MakeInteger(env, kMissing);
  }
  char value[kIndexValueBytesMax];
  uint32_t sizes[2];
  ScanPage page;
  page.values = value;
  page.values_capacity = sizeof value;
  page.sizes = sizes;
  page.entries_max = 1;
  Scan scan(engine->view(), std::move(options));
  const Status status = scan.Fill(ReadTier::kNoWait, &page);
  if (!status.ok() && !status.IsWouldBlock()) return Throw(env, status);
  if (page.entries == 0) return MakeInteger(env, page.done ? kMissing : kWouldBlock);
  return MakeKey(env, Slice(value, page.values_bytes));
}

// The values to which the entries of a page of an index refer.
struct ReferredValues {
  static constexpr int32_t kUnread = -1;

  const View* view = nullptr;
  ReadContext context;
  uint64_t space = 0;
  char* bytes = nullptr;
  size_t room = 0;
  size_t value_bytes_max = 0;
  int32_t* answers = nullptr;

  // A failure leaves values unread. The caller then meets it at its entry, if it gets that far.
  void Read(const ScanPage& page, LookupScratch* scratch) {
    const std::string prefix = SpacePrefix(space);
    scratch->bytes.resize(page.values_bytes + page.entries * prefix.size());
    char* to = scratch->bytes.data();
    const char* primary = page.values;
    for (size_t i = 0; i < page.entries; ++i) {
      const size_t size = page.sizes[2 * i + 1];
      to = scratch->WriteKey(i, to, prefix, Slice(primary, size), context.sequence);
      primary += size;
    }
    const Status status = view->GetMany(scratch->keys.data(), page.entries, context.tier,
                                        scratch->results.data(), scratch->blocked.data());
    const bool has_results = status.ok() || status.IsWouldBlock();
    for (size_t i = 0; i < page.entries; ++i) {
      const bool has_result = has_results && !scratch->blocked[i];
      answers[i] = has_result ? Copy(scratch->keys[i].key, scratch->results[i]) : kUnread;
    }
    scratch->Recycle();
  }

  int32_t Copy(Slice key, const LookupResult& result) {
    ReadAnswer answer;
    if (!CheckExpiry(result, context.now_ms, &answer).ok()) return kUnread;
    if (IsTyped(result.kind) || answer.size > std::min(room, value_bytes_max)) return kUnread;
    BlockPin pin;
    const Status status = LoadValue(*view, key, result, context.tier, &pin, &answer);
    if (!status.ok() || answer.code != kFound) return kUnread;
    if (answer.size != 0) std::memcpy(bytes, answer.value.data(), answer.size);
    bytes += answer.size;
    room -= answer.size;
    return static_cast<int32_t>(2 * answer.size) + (IsAscii(answer.value) ? 1 : 0);
  }
};

napi_value IndexPage(napi_env env, napi_callback_info info) {
  Arguments<15> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (!engine) return nullptr;
  const uint64_t index = arguments.Integer(1, "index", kSpaceMax);
  ReferredValues values;
  values.space = arguments.Integer(2, "space", kSpaceMax);
  ScanOptions options;
  options.reverse = arguments.Boolean(3, "isReverse");
  ReadBounds(&arguments, 4, index, &options);
  options.sequence = SequenceArgument(*engine, &arguments, 6);
  options.now_ms = arguments.Integer(7, "nowMs");
  options.limit = arguments.Integer(8, "entriesMax", LookupScratch::kKeys);
  options.strip = SpacePrefix(index).size();
  ScanPage page;
  size_t sizes = 0, answers = 0;
  page.entries_max = options.limit;
  page.keys = arguments.Bytes(9, "keys", &page.keys_capacity);
  page.values = arguments.Bytes(10, "primaries", &page.values_capacity);
  page.sizes = arguments.Uint32Array(11, "sizes", &sizes);
  values.bytes = arguments.Bytes(12, "values", &values.room);
  values.value_bytes_max = arguments.Integer(13, "valueBytesMax", kOwnBytesMax);
  values.answers = arguments.Int32Array(14, "answers", &answers);
  if (arguments.failed()) return nullptr;
  if (page.values_capacity == 0) return ThrowInvalid(env, "primaries", "must not be empty");
  if (page.entries_max > sizes / 2) return ThrowInvalid(env, "sizes", "must have two per entry");
  if (page.entries_max > answers) return ThrowInvalid(env, "answers", "must have one per entry");
  const std::shared_ptr<const View> view = engine->view();
  if (!view) return ThrowNoView(env);
  values.view = view.get();
  values.context = {options.sequence, options.now_ms, ReadTier::kNoWait};
  // The sizes are read again, so they lie where no other argument can overlap them.
  uint32_t own_sizes[2 * LookupScratch::kKeys];
  uint32_t* const given_sizes = std::exchange(page.sizes, own_sizes);
  Scan scan(view, std::move(options));
  const Status status = scan.Fill(ReadTier::kNoWait, &page);
  CountVisits(*engine, page.visits);
  if (!status.ok() && !status.IsWouldBlock()) return Throw(env, status);
  values.Read(page, &arguments.environment().scratch());
  std::copy_n(own_sizes, 2 * page.entries, given_sizes);
  return MakeInteger(env, static_cast<int32_t>(2 * page.entries) + (page.done ? 1 : 0));
}

constexpr Export kIndexReadExports[] = {{"firstValue", FirstValue}, {"indexPage", IndexPage}};

}  // namespace

Exports IndexReadExports() { return kIndexReadExports; }

}  // namespace varve::binding
