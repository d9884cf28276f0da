// ReplayedLog: the log that results from the records that replay accepts one after another.
//
// Thread safety: one thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/wal/wal.h"

namespace varve {

// There are two positions. The next record of the current segment has to follow `cursor_`, and
// `tail_` is the end of the log. They differ if the log was truncated before this segment was begun
// and no record has replaced the truncated entries yet.
class ReplayedLog {
 public:
  explicit ReplayedLog(const LogPosition& flushed) : flushed_(flushed) {}

  // Begins a segment. Returns false and changes nothing if the segment continues neither from an
  // entry of this log nor from one that is in tables. REQUIRES: `file` outlives this object.
  bool Begin(const SegmentHeader& header, const File* file);
  // Adds a valid record of the current segment. If the record does not continue from the last one,
  // *follows is false and nothing changes.
  Status Accept(const RecordHeader& header, Slice payload, uint64_t offset, bool* follows);

  // Ends the log after the last record. If it lacks entries up to the flushed position, tables
  // contain them.
  void Finish(const std::string& flushed_membership);

  const LogPosition& tail() const { return tail_; }
  uint64_t synced_index() const { return synced_index_; }
  const HardState& hard_state() const { return hard_state_; }
  const LogIndex& index() const { return index_; }
  LogIndex TakeIndex() { return std::move(index_); }
  bool discarded() const { return discarded_; }  // the flushed position is of another history
  // Whether a further record of the last segment would follow the last entry. REQUIRES: Finish.
  bool can_continue() const { return !discarded_ && cursor_.index == tail_.index; }

 private:
  void Start(const SegmentHeader& header);
  void StartBelow(const RecordHeader& header);
  bool ContinuesFrom(const LogPosition& previous) const;
  Status HeaderOf(uint64_t index, RecordHeader* header) const;
  Status Supersede(const RecordHeader& header, uint64_t offset, bool* follows);
  void Push(const RecordHeader& header, uint64_t offset);

  const LogPosition flushed_;
  LogIndex index_;
  LogPosition tail_, cursor_;
  HardState hard_state_;
  uint64_t synced_index_ = 0;
  std::vector<const File*> files_;  // by slot
  bool base_known_ = true;
  bool discarded_ = false;
};

}  // namespace varve
