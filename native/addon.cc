// Entry point of the addon: exports all functions that index.d.cts declares. Each of them gets the
// Environment of its thread as callback data.
#include <napi.h>

#include "binding/environment.h"
#include "binding/exports.h"

namespace varve::binding {

namespace {

bool Define(Environment* environment, napi_value target, Exports exports) {
  for (const Export& item : exports) {
    napi_property_descriptor property{};
    property.utf8name = item.name;
    property.method = item.function;
    property.attributes = napi_enumerable;
    property.data = environment;
    if (napi_define_properties(environment->env(), target, 1, &property) != napi_ok) return false;
  }
  return true;
}

constexpr Exports (*kFiles[])() = {
    EnvironmentExports, JobExports,         TimerExports,   ExecutorExports,   DiskExports,
    AppendFileExports,  MemoryDiskExports,  EngineExports,  MemtableExports,   TableExports,
    WalExports,         SegmentExports,     RecordExports,  WriteExports,      ReplayExports,
    ReadExports,        ReadManyExports,    EntryExports,   ScanExports,       ScanPageExports,
    CountExports,       MergeExports,       SorterExports,  CopyExports,       SalvageExports,
    RespReadExports,    ZeroCopyPutExports, ReactorExports, ConnectionExports, PortExports,
    IndexReadExports,   MirrorExports,      ArchiveExports, VectorExports,     EncryptionExports,
    GainExports,
};

}  // namespace

// After an error a JavaScript exception is pending, so that loading the addon throws.
static void DefineAll(napi_env env, napi_value exports) {
  Environment* environment = Environment::Create(env);
  if (!environment) return;
  for (const auto file : kFiles) {
    if (!Define(environment, exports, file())) return;
  }
}

}  // namespace varve::binding

static Napi::Object Init(Napi::Env env, Napi::Object exports) {
  varve::binding::DefineAll(env, exports);
  return exports;
}

NODE_API_MODULE(varve, Init)
