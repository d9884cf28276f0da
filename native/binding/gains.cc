// Measures what merges would gain: the garbage of tables, and the work that they cost reads.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "binding/object_reader.h"
#include "binding/waker.h"
#include "core/compaction/covered_tables.h"
#include "core/compaction/garbage_sample.h"

namespace varve::binding {

// An engine has one alarm, so it can have only one of these at a time.
struct ReadAlarmHandle {
  ReadAlarmHandle(napi_env env, napi_value callback, std::shared_ptr<ReadCounters> its_counters)
      : counters(std::move(its_counters)),
        waker(env, callback, [this] { counters->alarm.SetFunction(nullptr); }) {}

  const std::shared_ptr<ReadCounters> counters;
  Waker waker;
};

template <>
struct HandleTraits<ReadAlarmHandle> {
  static constexpr HandleKind kKind = HandleKind::kReadAlarm;
  static constexpr const char* kRule = "must be a live ReadAlarm handle";
};

namespace {

constexpr uint64_t kSampledBlocksMax = 1 << 16;

TableNumbers ReadTableNumbers(ObjectReader* request, const char* name) {
  const std::vector<uint64_t> numbers = request->Integers(name);
  return {numbers.begin(), numbers.end()};
}

GarbageFacts ReadGarbageFacts(ObjectReader* request) {
  GarbageFacts facts;
  facts.snapshots = request->Integers("snapshots");
  facts.expired_ms = request->Integer("expiredMs");
  facts.damaged = ReadTableNumbers(request, "damaged");
  facts.with_memtables = request->Boolean("withMemtables");
  return facts;
}

// An array with one object for each table. `add` gives it the properties besides `table`.
template <class Found, class Add>
napi_value MakeFindings(napi_env env, const std::map<uint64_t, Found>& by_table, const Add& add) {
  const std::vector<std::pair<uint64_t, Found>> all(by_table.begin(), by_table.end());
  return MakeArray(env, all, [&](const std::pair<uint64_t, Found>& one) {
    ObjectBuilder object(env);
    object.Number("table", one.first);
    add(one.second, &object);
    return object.value();
  });
}

struct SampleGarbageWork {
  std::shared_ptr<const View> view;
  GarbageFacts facts;
  TableNumbers tables;
  uint64_t blocks = 0;
  std::map<uint64_t, TableGarbage> garbage;

  void Read(ObjectReader* request) {
    tables = ReadTableNumbers(request, "tables");
    blocks = std::max<uint64_t>(1, request->Integer("blocks", kSampledBlocksMax));
  }
  Status Run(JobProgress* progress) {
    return SampleGarbage(*view, facts, tables, blocks, progress->cancelled, &garbage);
  }
  napi_value Result(Environment* environment) {
    const auto add = [](const TableGarbage& found, ObjectBuilder* object) {
      object->Number("sampledBytes", found.sampled_bytes);
      object->Number("tableBytes", found.table_bytes);
      object->Number("overwrittenBytes", found.overwritten_bytes);
      object->Number("denseEntries", found.dense_entries);
      object->Number("referredBytes", found.referred_bytes);
      object->Number("valueBytes", found.value_bytes);
      object->Number("hiddenEntries", found.hidden_entries);
    };
    return MakeFindings(environment->env(), garbage, add);
  }
};

struct FindCoveredWork {
  std::shared_ptr<const View> view;
  GarbageFacts facts;
  uint64_t seed = 0;
  std::map<uint64_t, TableCoverage> covered;

  void Read(ObjectReader* request) { seed = request->Integer("seed"); }
  Status Run(JobProgress*) { return FindCoveredTables(*view, facts, seed, &covered); }
  napi_value Result(Environment* environment) {
    const auto add = [](const TableCoverage& found, ObjectBuilder* object) {
      object->Boolean("isWhole", found.is_whole);
      object->Number("bytes", found.bytes);
    };
    return MakeFindings(environment->env(), covered, add);
  }
};

template <class Work>
napi_value StartGarbageJob(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const auto engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  Work work;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  work.facts = ReadGarbageFacts(&request);
  work.Read(&request);
  if (request.failed()) return nullptr;
  work.view = engine->view();
  if (!work.view) return Throw(env, Status::InvalidArgument("the engine has no view yet"));
  return StartJob(&arguments.environment(), engine->executor(), Lane::kRead, std::move(work));
}

struct SampleExpiriesWork {
  std::shared_ptr<Memtable> memtable;
  std::vector<uint64_t> parts_ms;

  Status Run(JobProgress*) {
    parts_ms = SampleExpiries(*memtable);
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    napi_env env = environment->env();
    return MakeArray(env, parts_ms, [env](uint64_t ms) { return MakeNumber(env, ms); });
  }
};

napi_value SampleExpiriesJob(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  SampleExpiriesWork work;
  work.memtable = arguments.Share<Memtable>(1, "memtable");
  if (arguments.failed()) return nullptr;
  return StartJob(&arguments.environment(), engine->executor(), Lane::kRead, std::move(work));
}

napi_value TakeReadWork(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  if (!engine->view()) return Throw(env, Status::InvalidArgument("the engine has no view yet"));
  std::map<uint64_t, uint64_t> work;
  const std::vector<View::Tables>& levels = engine->view()->levels();
  for (size_t level = 0; level + 1 < levels.size(); ++level) {
    for (const auto& table : levels[level]) {
      if (const uint64_t bytes = table->TakeReadWork(); bytes > 0) work[table->number()] = bytes;
    }
  }
  const auto add = [](uint64_t bytes, ObjectBuilder* object) { object->Number("bytes", bytes); };
  return MakeFindings(env, work, add);
}

napi_value OpenReadAlarm(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  auto handle = std::make_shared<ReadAlarmHandle>(env, arguments[1], engine->counters());
  if (!handle->waker.ok()) return ThrowInvalid(env, "onRing", "must be a function");
  handle->counters->alarm.SetFunction(handle->waker.Call());
  return GiveHandle(&arguments.environment(), std::move(handle));
}

napi_value SetReadAlarm(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const ReadAlarmHandle* handle = arguments.Handle<ReadAlarmHandle>(0, "alarm");
  const uint64_t bytes = arguments.Integer(1, "bytes");
  if (!arguments.failed()) handle->counters->alarm.Set(bytes);
  return nullptr;
}

constexpr Export kGainExports[] = {
    {"sampleGarbage", StartGarbageJob<SampleGarbageWork>},
    {"findCoveredTables", StartGarbageJob<FindCoveredWork>},
    {"sampleExpiries", SampleExpiriesJob},
    {"takeReadWork", TakeReadWork},
    {"openReadAlarm", OpenReadAlarm},
    {"setReadAlarm", SetReadAlarm},
};

}  // namespace

Exports GainExports() { return kGainExports; }

}  // namespace varve::binding
