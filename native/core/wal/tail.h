// SegmentTail: applies the entries of a segment to which another process appends. The caller knows
// up to which index the log is complete, so it never needs a record that is being written.
//
// Thread safety: one thread at a time calls Apply. Any thread may call ApplyLong at any time.
#pragma once

#include <memory>
#include <mutex>
#include <optional>

#include "core/wal/chain.h"

namespace varve {

class SegmentTail {
 public:
  // *tail stays null if the segment has not begun, or begins later than the entry after `index`.
  static Status Open(FileSystem* fs, const ReplaySegment& listed, uint64_t index,
                     std::unique_ptr<SegmentTail>* tail);
  SegmentTail(ListedSegment&& segment, uint64_t index);

  struct Progress {
    LogPosition last;  // of the last applied entry; index 0: there is none
    bool writes_system_space = false;
    // The segment lacks the next entry: the log has left it, or its file was reused.
    bool has_ended = false;
    bool is_before_long = false;
  };

  // Applies the next entries up to `index`, but stops after `bytes_max` of records. *progress is
  // also valid after an error. It also stops before a long record, so that another thread can apply
  // that. The next call then waits for that thread or does the work itself, and reports the record.
  // REQUIRES: nothing else writes to the memtable between those two calls.
  Status Apply(uint64_t index, uint64_t bytes_max, const std::shared_ptr<Memtable>& memtable,
               Progress* progress);
  // Applies the long record before which Apply has stopped, unless that is done.
  void ApplyLong();

 private:
  struct LongRecord {
    std::shared_ptr<Memtable> memtable;  // null: Apply has not stopped before one
    std::optional<Status> status;        // set when the record is applied
    Progress progress;
  };

  // REQUIRES: mutex_ is held.
  void FinishLong();
  Status ApplyRecords(uint64_t index, uint64_t bytes_max, Memtable* memtable, Progress* progress);

  std::mutex mutex_;
  LongRecord long_;
  const std::unique_ptr<File> file_;
  const uint64_t life_;
  uint64_t offset_;
  uint64_t passed_index_;  // of the last entry before offset_
  uint64_t applied_index_;
};

}  // namespace varve
