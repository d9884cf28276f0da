// Opens tables, reports their sizes and verifies them.
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"
#include "binding/jobs.h"
#include "binding/object_reader.h"
#include "core/file/reopenable.h"
#include "core/table/verify.h"

namespace varve::binding {

namespace {

// Returns the result of the work if the call blocks, and otherwise the number of its job.
template <bool kBlocks, class Work>
napi_value RunOrStart(Environment* environment, Lane lane, Work work) {
  if (kBlocks) {
    const Status status = work.Run(nullptr);
    return status.ok() ? work.Result(environment) : Throw(environment->env(), status);
  }
  const std::shared_ptr<Executor> executor = work.engine->executor();
  return StartJob(environment, executor, lane, std::move(work));
}

// The values of `Pooling` in index.d.cts.
enum Pooling : uint64_t { kStaysOpen, kPooled, kPooledAsMinor };

FileRank RankOf(uint64_t pooling) {
  return pooling == kPooled ? FileRank::kMajor : FileRank::kMinor;
}

// About what JavaScript keeps of a table besides its bounds: its entry of the manifest, and its handle.
constexpr uint64_t kHeapBytes = 704;

// Adds `table` and `pinnedBytes` to the object.
void AddTable(Environment* environment, std::shared_ptr<Engine> engine,
              std::shared_ptr<TableReader> reader, ObjectBuilder* object) {
  const TableProperties& listed = reader->properties();
  const uint64_t heap_bytes = kHeapBytes + listed.key_first.size() + listed.key_last.size();
  object->Number("pinnedBytes", heap_bytes + reader->pinned_bytes());
  auto handle = std::make_shared<TableHandle>();
  handle->reader = std::move(reader);
  handle->engine = std::move(engine);
  object->Set("table", GiveHandle(environment, std::move(handle)));
}

struct OpenTableWork {
  std::shared_ptr<Engine> engine;
  std::string path;
  uint64_t number = 0;
  FileId id{};
  uint64_t pooling = kStaysOpen;
  std::shared_ptr<TableReader> reader;

  Status Run(JobProgress* progress) {
    std::unique_ptr<File> file;
    VARVE_TRY(engine->fs()->Open(path, OpenMode::kRead, &file));
    if (pooling != kStaysOpen) {
      file = std::make_unique<ReopenableFile>(engine->shared_fs(), std::move(file), OpenMode::kRead,
                                              RankOf(pooling));
    }
    VARVE_TRY(TableReader::Open(std::move(file), number, id, engine->cache(), engine->counters(),
                                &reader));
    reader->set_preloader(engine->preloader());
    // Once there were gets, a table that a job opens is a new one, which the next gets need.
    if (progress != nullptr && engine->counters()->filter_checks > 0) reader->parts().Warm();
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    ObjectBuilder opened(environment->env());
    opened.Set("properties", MakeProperties(environment->env(), reader->properties()));
    AddTable(environment, engine, std::move(reader), &opened);
    return opened.value();
  }
};

template <bool kBlocks>
napi_value OpenTable(napi_env env, napi_callback_info info) {
  Arguments<5> arguments(env, info);
  OpenTableWork work;
  work.engine = arguments.Share<Engine>(0, "engine");
  work.path = arguments.Text(1, "path");
  work.number = arguments.Integer(2, "number");
  work.id = arguments.Id(3, "id");
  if (!arguments.IsUndefined(4)) work.pooling = arguments.Integer(4, "pooling", kPooledAsMinor);
  if (arguments.failed()) return nullptr;
  return RunOrStart<kBlocks>(&arguments.environment(), Lane::kDisk, std::move(work));
}

struct ListedTable {
  std::string path;
  uint64_t number = 0;
  FileId id{};
  uint64_t pooling = kStaysOpen;
  TableProperties properties;
};

struct ListTablesWork {
  std::shared_ptr<Engine> engine;
  std::vector<ListedTable> tables;
  std::vector<std::shared_ptr<TableReader>> readers;

  // Returns null unless the file has the listed size.
  std::unique_ptr<File> FileOf(const ListedTable& table) const {
    std::unique_ptr<File> file;
    FileStat stat;
    if (table.pooling == kStaysOpen) {
      if (!engine->fs()->Open(table.path, OpenMode::kRead, &file).ok()) return nullptr;
      if (!file->Size(&stat.size).ok()) return nullptr;
    } else {
      if (!engine->fs()->Stat(table.path, &stat).ok() || stat.is_directory) return nullptr;
      file =
          std::make_unique<ReopenableFile>(engine->shared_fs(), table.path, RankOf(table.pooling));
    }
    return stat.size == table.properties.file_bytes ? std::move(file) : nullptr;
  }
  Status Run(JobProgress*) {
    for (ListedTable& table : tables) {
      std::shared_ptr<TableReader>& reader = readers.emplace_back();
      std::unique_ptr<File> file = FileOf(table);
      if (file == nullptr) continue;
      reader =
          TableReader::Listed(std::move(file), table.number, table.id, std::move(table.properties),
                              engine->cache(), engine->counters());
      reader->set_preloader(engine->preloader());
    }
    return Status::Ok();
  }
  napi_value Result(Environment* environment) {
    const auto taken = std::move(readers);
    return MakeArray(environment->env(), taken, [&](const std::shared_ptr<TableReader>& reader) {
      if (reader == nullptr) return Undefined(environment);
      ObjectBuilder listed(environment->env());
      AddTable(environment, engine, reader, &listed);
      return listed.value();
    });
  }
};

ListedTable ReadListedTable(ObjectReader* from) {
  ListedTable table;
  table.path = from->Text("path");
  table.number = from->Integer("number");
  table.id = from->Id("id");
  table.pooling = from->Integer("pooling", kPooledAsMinor);
  TableProperties& listed = table.properties;
  listed.entries = from->Integer("entries");
  listed.sequence_first = from->Integer("sequenceFirst");
  listed.sequence_last = from->Integer("sequenceLast");
  listed.data_bytes = from->Integer("dataBytes");
  listed.filter_bytes = from->Integer("filterBytes", UINT32_MAX);
  listed.file_bytes = from->Integer("fileBytes");
  listed.blocks = from->Integer("blocks", UINT32_MAX - 1);
  listed.values = from->Integer("values");
  listed.referred_bytes = from->Integer("referredBytes");
  listed.key_first = from->Bytes("keyFirst");
  listed.key_last = from->Bytes("keyLast");
  return table;
}

template <bool kBlocks>
napi_value ListTables(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  ListTablesWork work;
  work.engine = arguments.Share<Engine>(0, "engine");
  if (arguments.failed()) return nullptr;
  ObjectReader request(&arguments.environment(), arguments[1], "request");
  for (const napi_value element : request.Elements("tables")) {
    ObjectReader table(&arguments.environment(), element, "a table");
    work.tables.push_back(ReadListedTable(&table));
    if (table.failed()) return nullptr;
  }
  if (request.failed()) return nullptr;
  return RunOrStart<kBlocks>(&arguments.environment(), Lane::kRead, std::move(work));
}

napi_value LimitOpenFiles(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  DiskHandle* disk = arguments.Handle<DiskHandle>(0, "fs");
  const uint64_t limit = arguments.Integer(1, "limit", INT32_MAX);
  if (arguments.failed()) return nullptr;
  disk->pool = DescriptorPool::Of(*disk->fs);
  disk->pool->SetLimit(limit);
  return nullptr;
}

napi_value TableUses(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  if (arguments.failed()) return nullptr;
  return MakeNumber(env, static_cast<double>(table->reader.use_count() - 1));
}

// One task at a time for each table. While it is queued, it does not keep the file from being removed.
void LoadOffsetLater(TableHandle* table, Slice key) {
  if (!table->offset_task.expired()) return;
  const auto copy = std::make_shared<const std::string>(key);
  table->offset_task = copy;
  table->engine->executor()->Submit(Lane::kRead, [weak = std::weak_ptr(table->reader), copy] {
    uint64_t offset;
    if (const auto reader = weak.lock()) {
      static_cast<void>(reader->ApproximateOffset(*copy, ReadTier::kMayBlock, &offset));
    }
  });
}

// An estimate does not fail: damage is reported by the read that needs the part.
napi_value TableOffset(napi_env env, napi_callback_info info) {
  Arguments<3> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  const Slice key = arguments.Bytes(1, "key");
  const bool waits = !arguments.IsUndefined(2) && arguments.Boolean(2, "waits");
  if (arguments.failed()) return nullptr;
  const ReadTier tier = waits ? ReadTier::kMayBlock : ReadTier::kNoWait;
  uint64_t offset = 0;
  if (table->reader->ApproximateOffset(key, tier, &offset).IsWouldBlock()) {
    LoadOffsetLater(table, key);
  }
  return MakeNumber(env, offset);
}

struct VerifyTableWork {
  std::shared_ptr<TableReader> reader;
  uint64_t from;
  uint64_t to;
  Status Run(JobProgress* progress) {
    return VerifyStretch(*reader, from, to, &progress->cancelled, &progress->bytes_read);
  }
  napi_value Result(Environment* environment) { return Undefined(environment); }
};

napi_value VerifyTable(napi_env env, napi_callback_info info) {
  constexpr uint64_t kOffsetMax = uint64_t{1} << 50;
  Arguments<4> arguments(env, info);
  TableHandle* table = arguments.Handle<TableHandle>(0, "table");
  const bool is_urgent = !arguments.IsUndefined(1) && arguments.Boolean(1, "isUrgent");
  const uint64_t from = arguments.IsUndefined(2) ? 0 : arguments.Integer(2, "from", kOffsetMax);
  const uint64_t to =
      arguments.IsUndefined(3) ? kOffsetMax : arguments.Integer(3, "to", kOffsetMax);
  if (arguments.failed()) return nullptr;
  const Lane lane = is_urgent ? Lane::kRead : Lane::kCompact;
  return StartJob(&arguments.environment(), table->engine->executor(), lane,
                  VerifyTableWork{table->reader, from, to});
}

constexpr Export kTableExports[] = {
    {"openTable", OpenTable<false>},   {"openTableNow", OpenTable<true>},
    {"tableUses", TableUses},          {"tableOffset", TableOffset},
    {"verifyTable", VerifyTable},      {"limitOpenFiles", LimitOpenFiles},
    {"listTables", ListTables<false>}, {"listTablesNow", ListTables<true>},
};

}  // namespace

Exports TableExports() { return kTableExports; }

}  // namespace varve::binding
