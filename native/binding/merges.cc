// Jobs that write tables from memtables, loads and other tables, or collect the garbage of value files.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/jobs.h"
#include "binding/object_reader.h"
#include "binding/table_options.h"
#include "core/load/load_job.h"

namespace varve::binding {

namespace {

bool ReadKeys(napi_env env, napi_value array, const char* what, std::vector<std::string>* keys) {
  std::vector<napi_value> elements;
  if (!ToElements(env, array, what, &elements)) return false;
  for (const napi_value element : elements) {
    if (!ToByteString(env, element, what, &keys->emplace_back())) return false;
  }
  return true;
}

// Reads one level of `deeper`: the first and last key of each table.
bool ReadSpans(napi_env env, napi_value array,
               std::vector<std::pair<std::string, std::string>>* spans) {
  std::vector<std::string> keys;
  if (!ReadKeys(env, array, "deeper", &keys)) return false;
  if (keys.size() % 2 != 0) {
    ThrowInvalid(env, "deeper", "must hold a first and a last key of each table");
    return false;
  }
  for (size_t i = 0; i < keys.size(); i += 2) {
    spans->emplace_back(std::move(keys[i]), std::move(keys[i + 1]));
  }
  return true;
}

MergeFacts ReadFacts(ObjectReader* request) {
  MergeFacts result;
  if (request->failed()) return result;
  const napi_env env = request->env();
  ObjectReader facts(request->environment(), request->Get("facts"), "facts");
  result.snapshots = facts.Integers("snapshots");
  result.expired_ms = facts.Integer("expiredMs");
  result.bottommost = facts.Boolean("bottommost");
  for (const napi_value element : facts.Elements("deeper")) {
    if (!ReadSpans(env, element, &result.deeper.emplace_back())) {
      facts.Fail();
      break;
    }
  }
  if (facts.failed()) request->Fail();
  return result;
}

napi_value MakeJobResult(napi_env env, const JobResult& result) {
  ObjectBuilder object(env);
  object.Set("outputs", MakeArray(env, result.outputs, [env](const JobOutput& one) {
               ObjectBuilder output(env);
               output.Number("file", uint64_t{one.file});
               output.Set("properties", MakeProperties(env, one.properties));
               const auto make_time = [env](uint64_t ms) { return MakeNumber(env, ms); };
               output.Set("expiryPartsMs", MakeArray(env, one.expiry_parts_ms, make_time));
               return output.value();
             }));
  ObjectBuilder garbage(env);
  for (const auto& [number, bytes] : result.garbage) {
    garbage.Number(std::to_string(number).c_str(), bytes);
  }
  object.Set("garbage", garbage.value());
  object.Number("entriesIn", result.entries_in);
  object.Number("entriesOut", result.entries_out);
  object.Number("entriesDropped", result.entries_dropped);
  object.Number("bytesIn", result.bytes_in);
  object.Number("bytesOut", result.bytes_out);
  return object.value();
}

// `kRun` is a function of jobs.h. `engine` keeps the file system alive that `request` uses.
template <class Request, Status (*kRun)(const Request&, JobProgress*, JobResult*)>
struct MergeWork {
  std::shared_ptr<Engine> engine;
  Request request;
  JobResult result;

  Status Run(JobProgress* progress) { return kRun(request, progress, &result); }
  napi_value Result(Environment* environment) { return MakeJobResult(environment->env(), result); }
};

// Reads what all requests have in common, and starts the job.
template <class Work>
napi_value Start(ObjectReader* request, Lane lane, Work work) {
  work.request.table = ReadTableOptions(request);
  work.request.fs = work.engine->fs();
  if (request->failed()) return nullptr;
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(request->environment(), executor, lane, std::move(work));
}

ValueOutput ReadValueOutput(ObjectReader* request) {
  ObjectReader values(request->environment(), request->Get("values"), "values");
  ValueOutput output;
  output.bytes_min = values.Integer("bytesMin");
  output.file = ReadOutput(&values, values.Get("output"));
  output.table = ReadTableOptions(&values);
  if (values.failed()) request->Fail();
  return output;
}

RestOutput ReadRestOutput(ObjectReader* request) {
  ObjectReader rest(request->environment(), request->Get("rest"), "rest");
  RestOutput output;
  output.bytes_min = rest.Integer("bytesMin");
  output.file = ReadOutput(&rest, rest.Get("output"));
  if (rest.failed()) request->Fail();
  return output;
}

napi_value Flush(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  MergeWork<FlushJob, RunFlush> work;
  work.engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  for (const napi_value element : request.Elements("memtables")) {
    work.request.memtables.push_back(request.ShareValue<Memtable>(element, "memtables"));
  }
  work.request.output = ReadOutput(&request, request.Get("output"));
  if (request.Has("values")) work.request.values = ReadValueOutput(&request);
  if (request.Has("rest")) work.request.rest = ReadRestOutput(&request);
  work.request.facts = ReadFacts(&request);
  return Start(&request, Lane::kFlush, std::move(work));
}

napi_value LoadPartition(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  MergeWork<LoadJob, RunLoad> work;
  work.engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  work.request.sorter = request.Share<Sorter>("sorter");
  work.request.partition = request.Integer("partition", UINT32_MAX);
  work.request.sequence = request.Integer("sequence");
  work.request.output = ReadOutput(&request, request.Get("output"));
  if (request.Has("values")) work.request.values = ReadValueOutput(&request);
  work.request.facts = ReadFacts(&request);
  const Lane lane = request.Boolean("usesFlushLane") ? Lane::kFlush : Lane::kCompact;
  return Start(&request, lane, std::move(work));
}

std::vector<View::Tables> ReadRuns(ObjectReader* request) {
  std::vector<View::Tables> runs;
  for (const napi_value run : request->Elements("runs")) {
    runs.push_back(ReadTables(request, run, "runs"));
  }
  return runs;
}

std::vector<View::Tables> RunsOf(const View& view) {
  std::vector<View::Tables> runs;
  for (const TableRun run : SortedRunsOf(view)) runs.emplace_back(run.begin(), run.end());
  return runs;
}

napi_value Compact(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  MergeWork<CompactionJob, RunCompaction> work;
  work.engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  work.request.runs = ReadRuns(&request);
  if (request.Has("values")) {
    work.request.values = ValueFiles(ReadTables(&request, request.Get("values"), "values"));
  } else if (work.engine->view()) {
    work.request.values = work.engine->view()->values();
  }
  work.request.inlines_values = request.Has("inlinesValues") && request.Boolean("inlinesValues");
  for (const napi_value output : request.Elements("outputs")) {
    work.request.outputs.push_back(ReadOutput(&request, output));
  }
  work.request.output_bytes_max = request.Integer("outputBytesMax");
  if (request.Has("outputEntriesMax")) {
    work.request.output_entries_max = request.Integer("outputEntriesMax");
  }
  if (request.Has("cutBytesMin")) work.request.cut_bytes_min = request.Integer("cutBytesMin");
  work.request.cuts_always = request.Has("cutsAlways") && request.Boolean("cutsAlways");
  if (request.Has("damaged")) {
    const std::vector<uint64_t> damaged = request.Integers("damaged");
    work.request.damaged.insert(damaged.begin(), damaged.end());
  }
  if (request.Has("seesSurroundings") && request.Boolean("seesSurroundings")) {
    work.request.surroundings = work.engine->view();
  }
  const napi_value cut_after = request.Get("cutAfter");
  if (cut_after && !ReadKeys(env, cut_after, "cutAfter", &work.request.cut_after)) request.Fail();
  work.request.facts = ReadFacts(&request);
  return Start(&request, Lane::kCompact, std::move(work));
}

napi_value ValueGc(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  MergeWork<ValueGcJob, RunValueGc> work;
  work.engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  work.request.files = ReadTables(&request, request.Get("files"), "files");
  work.request.keeps_all = request.Has("keepsAll") && request.Boolean("keepsAll");
  const View* view = work.engine->view().get();
  work.request.runs = request.Has("runs") || view == nullptr ? ReadRuns(&request) : RunsOf(*view);
  work.request.output = ReadOutput(&request, request.Get("output"));
  return Start(&request, Lane::kCompact, std::move(work));
}

constexpr Export kMergeExports[] = {{"flushJob", Flush},
                                    {"loadJob", LoadPartition},
                                    {"compactJob", Compact},
                                    {"valueGcJob", ValueGc}};

}  // namespace

Exports MergeExports() { return kMergeExports; }

}  // namespace varve::binding
