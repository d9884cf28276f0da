// Reads the options of tables, and checks their limits.
#include "binding/table_options.h"

#include <algorithm>

#include "binding/keys.h"

namespace varve::binding {

namespace {

constexpr uint64_t kBlockBytesMax = 1 << 24;
constexpr uint64_t kRestartIntervalMax = 1 << 10;

Compression ReadCompression(ObjectReader* object) {
  return static_cast<Compression>(
      object->Integer("compression", static_cast<uint64_t>(Compression::kZstd)));
}

void ReadSpaces(ObjectReader* table, TableOptions* options) {
  for (const napi_value element : table->Elements("spaces")) {
    ObjectReader space(table->environment(), element, "a space");
    std::string prefix = SpacePrefix(space.Integer("id", kSpaceMax));
    options->space_compressions.emplace_back(std::move(prefix), ReadCompression(&space));
    if (space.failed()) return table->Fail();
  }
  std::sort(options->space_compressions.begin(), options->space_compressions.end());
}

}  // namespace

TableOptions ReadTableOptions(ObjectReader* request) {
  TableOptions options;
  if (request->failed()) return options;
  ObjectReader table(request->environment(), request->Get("table"), "table");
  options.block_bytes = table.Integer("blockBytes", kBlockBytesMax);
  options.restart_interval =
      static_cast<int>(table.Integer("restartInterval", kRestartIntervalMax));
  options.filter_bits_per_key = table.Number("filterBitsPerKey");
  options.hash_index = table.Boolean("hashIndex");
  if (table.Has("compression")) options.compression = ReadCompression(&table);
  if (table.Has("spaces")) ReadSpaces(&table, &options);
  const double bits = options.filter_bits_per_key;
  if (!table.failed() &&
      (options.block_bytes == 0 || options.restart_interval == 0 || !(bits >= 0 && bits <= 64))) {
    ThrowInvalid(
        table.env(), "table",
        "must have positive blockBytes and restartInterval, and filterBitsPerKey up to 64");
    table.Fail();
  }
  if (table.failed()) request->Fail();
  return options;
}

OutputFile ReadOutput(ObjectReader* request, napi_value value) {
  OutputFile output;
  if (request->failed()) return output;
  ObjectReader reader(request->environment(), value, "an output");
  output.path = reader.Text("path");
  output.id = reader.Id("id");
  if (reader.failed()) request->Fail();
  return output;
}

View::Tables ReadTables(ObjectReader* request, napi_value array, const char* what) {
  std::vector<napi_value> elements;
  if (request->failed() || !ToElements(request->env(), array, what, &elements)) request->Fail();
  View::Tables tables;
  for (const napi_value element : elements) {
    if (const auto handle = request->ShareValue<TableHandle>(element, what)) {
      tables.push_back(handle->reader);
    }
  }
  return tables;
}

}  // namespace varve::binding
