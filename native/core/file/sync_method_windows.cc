// FindSyncMethod for Windows, where the log is always synced with FlushFileBuffers.
#include "core/file/sync_method.h"

namespace varve {

Status FindSyncMethod(const std::string&, SyncMethod* method) {
  *method = {false, "Windows flushes whole files"};
  return Status::Ok();
}

}  // namespace varve
