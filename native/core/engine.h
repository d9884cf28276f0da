// Engine: the native state of one open database: its block cache, log, current view and visible
// sequence. It decides the order in which writes reach the log and the memtable.
//
// Thread safety: one thread, the owner, calls everything that is not marked otherwise.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "core/block/cache.h"
#include "core/file/file.h"
#include "core/read/view.h"
#include "core/table/reader.h"
#include "core/util/executor.h"
#include "core/wal/wal.h"

namespace varve {

class SharedState;

// A record of batches to be logged and applied. `frame` is laid out as for Wal::Append.
struct WriteRequest {
  char* frame = nullptr;
  size_t payload_bytes = 0;
  uint32_t operations = 0;
  uint64_t time_ms = 0;
};

// A write in the queue. The caller keeps it until FinishWrite has returned.
struct QueuedWrite {
  WriteRequest request;
  const std::atomic<bool>* cancelled = nullptr;
  // Results.
  bool done = false;
  Status status{};
  uint64_t memtable_bytes = 0;
};

// A long entry can be applied in parts, each of which is a payload of its own. All of them become
// visible with the last one. Until then the memtable must not be replaced.
struct PayloadPart {
  uint64_t operations_before = 0;
  bool is_last = true;
};

// 1. One mutex protects writes to the log and the memtable. They happen in the order in which they
//    were requested: a queued write (EnqueueWrite) comes before everything that the owner requests
//    later.
// 2. A sequence becomes visible when all entries up to it are in the memtable.
// 3. A batch is parsed completely before it is logged, so that every logged record can be applied.
//    If applying fails nevertheless because there is no memory, the engine refuses all further
//    writes, and the applied part of the batch stays invisible.
class Engine {
 public:
  Engine(std::shared_ptr<FileSystem> fs, std::shared_ptr<Executor> executor, size_t cache_bytes);
  // Other engines may use the same cache.
  Engine(std::shared_ptr<FileSystem> fs, std::shared_ptr<Executor> executor,
         std::shared_ptr<BlockCache> cache);

  FileSystem* fs() const { return fs_.get(); }
  const std::shared_ptr<FileSystem>& shared_fs() const { return fs_; }
  const std::shared_ptr<Executor>& executor() const { return executor_; }
  const std::shared_ptr<BlockCache>& cache() const { return cache_; }
  const std::shared_ptr<ReadCounters>& counters() const { return counters_; }
  // Lets the reads count for another engine. REQUIRES: this one has not read yet.
  void set_counters(std::shared_ptr<ReadCounters> counters) { counters_ = std::move(counters); }
  const std::shared_ptr<Preloader>& preloader() const { return preloader_; }
  std::atomic<uint64_t>& scans() { return scans_; }  // the number of open scans; any thread

  // All further reads and writes use `view`. If it has another memtable, writes that are running or
  // queued are finished first.
  void SetView(std::shared_ptr<const View> view);
  // Null until SetView.
  const std::shared_ptr<const View>& view() const { return view_; }
  // Any thread.
  Sequence visible_sequence() const { return visible_.load(std::memory_order_acquire); }

  // Passes the view and the visible sequence to `shared`, at once and after each SetView and Write.
  // nullptr ends that.
  void PublishTo(std::shared_ptr<SharedState> shared);
  // Shows what another engine has published. nullptr keeps the view.
  void Follow(std::shared_ptr<const View> view, Sequence visible);
  // Takes the log and the visible sequence of an engine that has replayed a later state. REQUIRES:
  // neither engine is written to.
  void AdoptWal(const Engine& other);

  // Sets the engine's log, once. Sequences up to `visible` become visible.
  Status OpenWal(std::shared_ptr<Wal> wal, Sequence visible);
  // Null until OpenWal.
  const std::shared_ptr<Wal>& wal() const { return wal_; }
  Status Rotate(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity);
  Status ResumeWal(uint64_t reserved_max);
  // A snapshot or a load has brought new tables. The log continues after `position`, and
  // everything up to it is visible.
  Status Reset(const LogPosition& position, std::string membership);

  // Logs the write, applies it to the memtable and makes it visible.
  Status Write(const WriteRequest& request, uint64_t* memtable_bytes);
  // Write in two steps. EnqueueWrite determines the position of the write in the order of all
  // writes. FinishWrite (any thread) returns when the write is done. If necessary, it runs all
  // queued writes up to this one.
  void EnqueueWrite(QueuedWrite* write);
  void FinishWrite(QueuedWrite* write);
  // Runs all queued writes on this thread. Returns when none is queued or running.
  void WaitForWrites();

  // Logs an entry without applying it. `entry` is as for Wal::Append.
  Status AppendEntry(const EntryToAppend& entry, char* frame, size_t payload_bytes);
  Status SetHardState(const HardState& hard_state);
  Status MarkSynced();
  // Calls the Wal's HoldWrites or ReleaseWrites. kWouldBlock: also returned while a write is
  // running.
  Status HoldWrites(bool on);
  // Applies the logged entries [from, to] and makes them visible.
  Status ApplyEntries(uint64_t from, uint64_t to, uint64_t* memtable_bytes);
  // Applies one logged entry of batches, and makes it visible. The caller passes the payload, so
  // that it need not be read from the log. The entry's sequences follow the visible one.
  Status ApplyPayload(uint64_t index, Slice payload, uint64_t* memtable_bytes,
                      const PayloadPart& part = {});
  Status TruncateAfter(uint64_t index);
  Status DropSegments(uint64_t index, std::vector<std::string>* paths);
  // Calls the Wal's Trim. Any thread.
  Status TrimWal(uint64_t spare_bytes);
  // Calls the Wal's CloseFiles. False: also returned while a write is running.
  bool CloseWalFiles();

 private:
  void Publish(std::shared_ptr<const View> view);
  std::shared_ptr<Memtable> ActiveMemtable();
  Status RequireLog() const;
  void UpdateTerm();
  void RunQueuedWrites(const QueuedWrite* last);
  Status WriteLocked(const WriteRequest& request, uint64_t* memtable_bytes);
  Status Apply(uint64_t from, uint64_t to, uint64_t* memtable_bytes,
               const std::function<Status(Memtable*, Sequence*)>& apply);

  const std::shared_ptr<FileSystem> fs_;
  const std::shared_ptr<Executor> executor_;
  const std::shared_ptr<BlockCache> cache_;
  std::shared_ptr<ReadCounters> counters_;
  const std::shared_ptr<Preloader> preloader_ = std::make_shared<Preloader>(executor_);
  const std::shared_ptr<EmptySpans> empty_spans_ = std::make_shared<EmptySpans>();
  std::atomic<uint64_t> scans_{0};
  std::atomic<Sequence> visible_{0};

  std::mutex view_mutex_;             // taken inside write_mutex_, held briefly
  std::shared_ptr<const View> view_;  // written by the owner, under view_mutex_
  std::shared_ptr<Wal> wal_;          // written by the owner, under write_mutex_

  std::shared_ptr<SharedState> shared_;  // written by the owner, under write_mutex_

  std::mutex write_mutex_;  // protects the log, the memtable and the next two members
  uint64_t term_ = 1;       // of the log's last entry; batches are logged with it
  Status failed_;           // why writes are refused; ok if they are not

  std::mutex queue_mutex_;  // taken inside write_mutex_, held briefly
  std::deque<QueuedWrite*> queue_;
  std::atomic<size_t> queued_{0};
};

}  // namespace varve
