// Finds out how a database in a given directory can sync its write-ahead log, for `varve doctor`.
//
// Thread safety: any thread; the call waits for the disk.
#pragma once

#include <string>

#include "core/util/status.h"

namespace varve {

struct SyncMethod {
  bool is_direct = false;  // written directly, past the page cache; otherwise synced by fdatasync
  std::string reason;
};

// Tries a direct write on a temporary file in the directory, and removes the file.
Status FindSyncMethod(const std::string& directory, SyncMethod* method);

}  // namespace varve
