// Wal: the write-ahead log of a database, which is also its Raft log. It consists of segments of
// records; wal/format.h specifies them.
//
// Thread safety: Append, SetHardState, MarkSynced, Rotate, Restart, Resume, TruncateAfter, Reset,
// DropBefore, Trim and CloseFiles by one thread at a time. No other sync may run from
// BeginDirectSync to EndDirectSync. Everything else by any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "core/file/file.h"
#include "core/memtable/memtable.h"
#include "core/memtable/operations.h"
#include "core/wal/format.h"
#include "core/wal/log_index.h"
#include "core/wal/log_state.h"
#include "core/wal/segment.h"

namespace varve {

struct EntryToAppend {
  RecordKind kind = RecordKind::kBatches;
  uint64_t term = 1;
  uint64_t time_ms = 0;  // raised to the previous entry's if it is lower
  uint32_t count = 0;
  uint64_t index = 0;           // 0: the next one; a lower one replaces all entries from it on
  Sequence first_sequence = 0;  // 0: the next one; a higher one skips sequences
};

// Which segments Restart replaces although they are on disk, so that their number does not grow
// with the number of starts.
struct SegmentMerging {
  // The last segment is replaced if it is shorter than this, and so are short ones in a row, with
  // all that follow them. 0: none is.
  uint64_t short_bytes = 0;
  uint64_t bytes_max = 0;        // the most that is copied for this reason
  uint64_t droppable_index = 0;  // entries up to it are in tables, and need not be copied
  // All segments are replaced, to change their encryption. The caller has to begin a further
  // segment, whose header keeps the sequences that were skipped after the last entry.
  bool copies_all = false;
};

// 1. Failures. A write or sync error poisons the log: all later appends, rotations and syncs fail
//    with this first error, and no file is written or synced again. A full disk is treated
//    differently. If a record finds no space, the segment is sealed after its last whole record,
//    and appends fail with kNoSpace until Rotate begins another segment. If a sync finds no space,
//    the log is poisoned (with kIoError), unless all data of this sync is held in memory: then the
//    sync fails with kNoSpace, and the next one tries again.
// 2. A failed append has no certain outcome. Its entry is not in this log, but replay may find it
//    after a restart. The next entry uses its index again, but not its sequences.
// 3. Each record states how much of the log was on disk when it was written. From this, replay can
//    tell a torn end from damage. Truncation lowers synced_index before anything new is written.
// 4. A replayed log continues by Restart or by Resume. Restart only reads the earlier segments. It
//    copies the entries that are not known to be on disk into a new segment, and those of short
//    segments. Resume appends to the last segment, and is for a log that was closed.
// 5. After HoldWrites, records wait in memory for the next sync (see wal/file.h) as soon as
//    everything before them is on disk. This is for callers that confirm a write only when it is on
//    disk.
class Wal {
 public:
  explicit Wal(LogState state);
  ~Wal();
  Wal(const Wal&) = delete;
  Wal& operator=(const Wal&) = delete;

  // Writes the header of `segment`, which continues this log, and appends all further records to
  // it. kNoSpace: the log is unchanged, but `segment` cannot be used again.
  Status Rotate(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity);
  // Begins the first segment after replay. The entries above max(synced_index, flushed_index) are
  // copied into it and synced, then its header is written and synced. After success the whole log
  // is on disk and its entries may be acknowledged. After a failure this Wal must not be used any
  // more, but the files can be replayed again. *replaced receives the segments that the new one
  // replaces. The caller has to remove them, as well as those that replay reported as unused. They
  // must not be recycled.
  Status Restart(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity,
                 uint64_t flushed_index, std::vector<std::string>* replaced,
                 const SegmentMerging& merging = {});
  // Whether all entries are on disk, and this process may append to the last segment, whose file
  // has no other name. Changes nothing.
  bool CanResume(FileSystem* fs) const;
  // Makes the last segment the active one, with an elastic file. Waits for no sync. After a failure
  // the log is unchanged. REQUIRES: CanResume, and ReplayResult::ends_with_file.
  Status Resume(const std::shared_ptr<FileSystem>& fs, uint64_t reserved_max);
  // Frees the space behind the records of the segments that earlier processes have written. A
  // failure only leaves that space in use. REQUIRES: Restart has succeeded.
  void TrimReplayed(FileSystem* fs);
  // Frees the space behind the records of the active segment but for `spare_bytes`, unless writes
  // are held.
  Status Trim(uint64_t spare_bytes = 0);
  // Closes the files that this Wal has written until their next use. Returns false unless all of
  // them are elastic and on disk. If an append cannot open its file again, it fails without
  // poisoning the log.
  bool CloseFiles();

  // Appends one entry. `frame` contains room for kRecordHeaderBytes, the payload, and room for
  // padding to a multiple of 8 bytes. The header is filled in place, so that the record is a single
  // write.
  Status Append(const EntryToAppend& entry, char* frame, size_t payload_bytes);
  // Logs Raft's hard state. It is durable after the next Sync.
  Status SetHardState(const HardState& hard_state);
  // Appends a sync mark if everything is synced, unless the last record is a sync mark.
  Status MarkSynced();

  // Syncs everything that was appended before the call, one segment after another, and then raises
  // synced_index. Returns at once if there is nothing to sync. Every error except kNoSpace poisons
  // the log. If a segment's file was removed or renamed, the sync fails too. It first waits for a
  // Sync of another thread.
  Status Sync();
  // Sync in two steps, for callers that let the kernel report the end of the write. This is
  // possible if the sync is a single direct write of at most `bytes_max`. The caller has to use
  // Sync instead if BeginDirectSync returns false or EndDirectSync returns kUnsupported.
  bool BeginDirectSync(uint64_t bytes_max, DirectWrite* write);
  Status EndDirectSync(Status written);
  // Whether a record that is not a sync mark has not been synced yet.
  bool needs_sync() const;
  // Lets records wait in memory for the next sync, beginning when everything is on disk. Any
  // thread.
  void HoldWrites() { holds_writes_.store(true, std::memory_order_relaxed); }
  // Writes the held records to the page cache, where later ones go as well. kWouldBlock: a direct
  // write is in progress. kNoSpace: the disk is full. In both cases the caller has to try again.
  Status ReleaseWrites();

  LogPosition position() const;  // of the last entry
  HardState hard_state() const;
  std::string membership(uint64_t* index) const;  // the latest one, and its entry's index
  uint64_t last_index() const { return last_index_.load(std::memory_order_acquire); }
  uint64_t synced_index() const { return synced_index_.load(std::memory_order_acquire); }
  uint64_t first_index() const;  // last_index + 1 when there are no entries
  // The term of an entry or of first_index - 1; kNotFound for any other index.
  Status Term(uint64_t index, uint64_t* term) const;

  // Reads whole records of the entries from `from` on, as they stand in the file (header and padded
  // payload). Reads at least one record, and further ones up to bytes_max. Their checksums are
  // verified.
  Status Read(uint64_t from, uint64_t bytes_max, std::string* records) const;
  // Shows the verified records of the entries [from, to], and reads `window_bytes` at a time.
  using EntryVisitor = std::function<Status(const RecordHeader&, Slice record, bool* go_on)>;
  Status Visit(uint64_t from, uint64_t to, size_t window_bytes, const EntryVisitor& visitor) const;
  // Applies the entries [from, to], but stops after bytes_max of records. *applied is the position
  // of the last applied entry.
  Status Apply(uint64_t from, uint64_t to, uint64_t bytes_max, Memtable* memtable,
               LogPosition* applied) const;

  // Removes the entries after `index`. Only the next append makes this durable.
  Status TruncateAfter(uint64_t index);
  // Removes all entries, because a snapshot replaces the log. After the next Rotate it continues
  // from `position`.
  void Reset(const LogPosition& position, std::string membership);
  // Drops the first segments if they have no entries above `index` and a synced segment follows
  // them. Returns their paths. The caller removes or recycles the files when no Read is in progress.
  // REQUIRES: everything up to `index` is on disk elsewhere, and the next replay gets this index as
  // `flushed`.
  std::vector<std::string> DropBefore(uint64_t index);

  Status poison() const;            // the first error; ok if there was none
  Status sealed() const;            // why appends fail until Rotate; ok if they do not
  uint64_t segment_bytes() const;   // of the last segment
  uint64_t reserved_bytes() const;  // of the last segment, with its records
  uint64_t used_bytes() const;      // of all segments, without the space behind their records
  uint64_t bytes_appended() const { return bytes_appended_.load(std::memory_order_relaxed); }
  uint64_t syncs() const { return syncs_.load(std::memory_order_relaxed); }

 private:
  struct PlacedEntry {
    std::shared_ptr<WalSegment> segment;
    uint64_t offset;
  };
  struct DirtySegment {
    std::shared_ptr<WalSegment> segment;
    uint64_t end = 0;
  };

  // Segments: wal/wal.cc, restart.cc and resume.cc.
  Status CheckNewSegment(const WalSegment& segment, const SegmentIdentity& identity) const;
  SegmentHeader NewSegmentHeader(const SegmentIdentity& identity) const;
  Status WriteHeader(WalSegment* segment);
  void RetireOldSegments();
  void Activate(std::shared_ptr<WalSegment> segment);
  Status Poison(Status cause);
  Status EndOfEntry(uint64_t index, SegmentEnd* end) const;
  Status RemoveTail(uint64_t index, std::vector<PlacedEntry>* tail,
                    std::vector<std::string>* replaced);
  uint64_t LastBeforeShortSegments(const SegmentMerging& merging) const;
  Status LastKeptInPlace(uint64_t durable, const SegmentMerging& merging, uint64_t* index);
  Status CopyEntries(const std::vector<PlacedEntry>& entries);

  // Appending: append.cc.
  Status CheckEntry(const EntryToAppend& entry, size_t payload_bytes, RecordHeader* header,
                    LogPosition* before) const;
  RecordHeader NonEntryHeader(RecordKind kind, size_t payload_bytes) const;
  Status WriteRecord(RecordHeader* header, char* frame, uint64_t* offset);
  void AdvanceEnd(uint64_t plain_bytes, bool requires_sync);

  // Syncing: sync.cc.
  Status ChooseHolding(uint64_t record_bytes);
  Status SyncSegment(WalSegment* segment);
  Status FailedSync(Status cause, const WalSegment& segment);
  std::vector<DirtySegment> BeginSync();  // REQUIRES the mutex
  void EndSync();

  // Reading: read.cc. Truncation: truncate.cc.
  std::vector<PlacedEntry> Locate(uint64_t from, uint64_t to) const;
  Status PositionAt(uint64_t index, LogPosition* position) const;
  void TruncateTo(const LogPosition& last);  // REQUIRES the mutex

  std::mutex sync_mutex_;  // held throughout Sync, and taken before `mutex_`
  mutable std::mutex mutex_;
  // Only the appending thread changes these members, under the mutex. It reads them without it.
  LogPosition position_;
  HardState hard_state_;
  LogIndex index_;
  // The segments that are still needed, by slot.
  std::map<uint32_t, std::shared_ptr<WalSegment>> segments_;
  std::shared_ptr<WalSegment> active_;  // the last segment, once this Wal has begun one
  uint32_t slot_ = 0;                   // of the active segment
  SegmentEnd end_;                      // the end of the replayed log; used while active_ is null
  Status sealed_;
  bool restarted_ = false;
  bool last_is_sync_mark_ = false;
  bool are_files_closed_ = false;

  Status poison_;  // protected by the mutex
  std::atomic<bool> poisoned_{false};
  std::atomic<bool> holds_writes_{false};
  DirtySegment direct_sync_;  // the segment of the direct sync that is in progress
  // The last entry that the Sync in progress covers. Truncation lowers it. Protected by the mutex.
  uint64_t sync_target_ = 0;
  std::atomic<uint64_t> last_index_{0}, synced_index_{0}, bytes_appended_{0}, syncs_{0};
};

}  // namespace varve
