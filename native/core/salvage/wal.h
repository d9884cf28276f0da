// Salvage of a damaged log: recovers every record that can be read, where replay would refuse the
// log.
//
// Thread safety: the function keeps no state; any thread may call it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/compaction/jobs.h"
#include "core/wal/replay.h"

namespace varve {

struct WalSalvage {
  FileSystem* fs = nullptr;
  // The same file system, if the segments may be closed while they are not used (file/reopenable.h).
  std::shared_ptr<FileSystem> reopens_in;
  std::vector<ReplaySegment> segments;  // in ascending order of their numbers
  // Tables contain the entries up to this position. index 0: only the sequence is known.
  LogPosition flushed;
  uint64_t synced_index = 0;  // from the manifest: entries up to it were on disk
  // False: synced_index is unknown, so more records may be lost unless the log ends with a sync
  // mark.
  bool is_end_known = true;
  uint64_t last_index = ~uint64_t{0};  // later entries are left out
  // Also applies the entries up to `flushed`, because the tables with them may be lost. Has no
  // effect if an entry after the first recovered one is missing, even if it is in the tables.
  bool from_start = false;
  std::shared_ptr<Memtable> memtable;
};

struct LostRecords {
  std::string file;
  uint64_t offset = 0;
  Sequence sequence_first = 0;
  Sequence sequence_last = 0;  // 0: unknown, up to the end
};

struct WalSalvageResult {
  LogPosition position;  // of the last entry, or `flushed`; the index may be a lost entry's
  uint64_t records = 0, operations = 0;  // applied
  std::vector<LostRecords> lost;
};

// For each index the record in the last segment counts, unless a readable header says that it is
// not part of the log. Losses are reported as ranges of sequences, because the keys of lost records
// are unknown. kUnsupported: a valid record or header is of an unknown kind or version.
Status SalvageWal(const WalSalvage& request, JobProgress* progress, WalSalvageResult* result);

}  // namespace varve
