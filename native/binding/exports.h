// The exported functions, one list for each file of the binding.
#pragma once

#include <node_api.h>

#include <span>

namespace varve::binding {

struct Export {
  const char* name;
  napi_callback function;
};
using Exports = std::span<const Export>;

Exports EnvironmentExports();
Exports JobExports();
Exports TimerExports();
Exports ExecutorExports();
Exports DiskExports();
Exports AppendFileExports();
Exports EncryptionExports();
Exports MemoryDiskExports();
Exports EngineExports();
Exports MemtableExports();
Exports TableExports();
Exports GainExports();
Exports WalExports();
Exports RecordExports();
Exports SegmentExports();
Exports WriteExports();
Exports ReplayExports();
Exports ReadExports();
Exports ReadManyExports();
Exports RespReadExports();
Exports ZeroCopyPutExports();
Exports EntryExports();
Exports ScanExports();
Exports ScanPageExports();
Exports CountExports();
Exports MergeExports();
Exports SorterExports();
Exports CopyExports();
Exports SalvageExports();
Exports ArchiveExports();
Exports PortExports();
Exports MirrorExports();
Exports IndexReadExports();
Exports VectorExports();
Exports ReactorExports();
Exports ConnectionExports();

}  // namespace varve::binding
