// Tries a direct write and reports why it is possible or not.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "core/file/direct_queue.h"
#include "core/file/posix.h"
#include "core/file/sync_method.h"

namespace varve {

namespace {

// Tries the same methods as a log does, in the same order: a direct write through the kernel's
// asynchronous queue, then a direct write on a thread. If both fail, the log uses the page cache.
SyncMethod TryDirectWrites(int descriptor, const std::string& path) {
  alignas(DirectWrite::kBlockBytes) static const char block[DirectWrite::kBlockBytes] = {};
  DirectWrite write;
  write.descriptor = descriptor;
  write.parts = {Slice(block, sizeof block)};
  std::unique_ptr<DirectQueue> queue;
  Status status = DirectQueue::Open(&queue);
  if (status.ok()) status = queue->Submit(write, nullptr);
  if (status.ok()) status = std::move(queue->Take(true).front().status);
  if (status.ok()) return {true, "the file system is known to sync them"};
  const std::string refusal = status.message();
  status = posix::WriteDirect(write, path);
  if (status.ok())
    return {true, "the file system is known to sync them; a thread waits: " + refusal};
  return {false, "direct writes are refused: " + status.message()};
}

}  // namespace

Status FindSyncMethod(const std::string& directory, SyncMethod* method) {
  const std::string path = directory + "/.varve-doctor-sync-" + std::to_string(getpid());
  std::unique_ptr<File> file;
  VARVE_TRY(SystemFileSystem()->Open(path, OpenMode::kCreateExclusive, &file));
  Status status = file->Allocate(DirectWrite::kBlockBytes);
  if (status.ok()) status = file->Sync();
  if (status.ok()) {
    const int plain =
        posix::Uninterrupted([&] { return open(path.c_str(), O_RDONLY | O_CLOEXEC); });
    const int direct = posix::OpenForDirectWrites(plain, &method->reason);
    if (direct >= 0) {
      *method = TryDirectWrites(direct, path);
      close(direct);
    }
    if (plain >= 0) close(plain);
  }
  const Status removed = SystemFileSystem()->Unlink(path);
  return status.ok() ? removed : status;
}

}  // namespace varve
