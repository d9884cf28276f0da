// SegmentTail: applies the entries of a segment to which another process appends. The caller knows
// up to which index the log is complete, so it never needs a record that is being written.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>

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
  };

  // Applies the next entries up to `index`, but stops after `bytes_max` of records. *progress is
  // also valid after an error.
  Status Apply(uint64_t index, uint64_t bytes_max, Memtable* memtable, Progress* progress);

 private:
  const std::unique_ptr<File> file_;
  const uint64_t life_;
  uint64_t offset_;
  uint64_t passed_index_;  // of the last entry before offset_
  uint64_t applied_index_;
};

}  // namespace varve
