// ScanWalk: moves from one visible entry to the next, past old versions and past deleted and
// expired entries.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/memtable/empty_spans.h"
#include "core/read/scan.h"
#include "core/read/scan_sources.h"

namespace varve {

// The walk can continue from its position at any time, on any thread, on the same or a newer view.
// In a forward scan the position is (key_, trailer_), inclusive; in a reverse scan it is key_,
// exclusive.
//
// A run is a sequence of entries that are not visible, between two visible ones. A long run is
// recorded as an empty span for later scans (empty_spans.h). To do so, the walk returns to the
// start of the run and watches the range from there on.
class ScanWalk {
 public:
  enum class Found : uint8_t { kEntry, kEnd, kPaused, kFailed };

  ScanWalk(std::shared_ptr<const View> view, ScanOptions options);
  ~ScanWalk() {
    if (watch_.is_on) spans_->End(reader(), nullptr, &watch_);
  }

  const ScanOptions& options() const { return options_; }
  const View& view() const { return sources_.view(); }
  const std::shared_ptr<const View>& shared_view() const { return sources_.shared_view(); }
  const ScanDemand& demand() const { return sources_.demand(); }
  // A scan reads further ahead the more entries its caller has taken. A seek restarts that count.
  void NoteSeek() { sources_.demand().taken_at_seek = demand().taken; }
  // Sets the position. REQUIRES: in a forward scan, `key` is at least the lower of the two bounds.
  void SetPosition(Slice key);
  // Continues on another view.
  void Refresh(std::shared_ptr<const View> view);

  // Moves the cursor to the position. Must be called before the functions below.
  void MoveToPosition(ReadTier tier);
  // Moves to the next visible entry, unless the walk is at one. Subtracts the entries that it
  // visits from *visits, and pauses when none are left.
  Found Find(int64_t* visits);
  // The entry that was found, readable until Pass.
  Slice key() const { return options_.reverse ? Slice(key_) : sources_.cursor()->key(); }
  Slice value() const { return value_; }  // without the expiry
  bool is_reference() const { return is_reference_; }
  bool is_typed() const { return is_typed_; }
  uint64_t expires_at() const { return expires_at_; }  // 0: never
  Sequence sequence() const {
    return options_.reverse ? TrailerSequence(newest_trailer_) : sources_.cursor()->sequence();
  }
  void Pass();
  // Passes an entry that counts toward the limit.
  void Take() {
    sources_.demand().taken += 1;
    Pass();
  }
  // The key of the entry that was passed last, until the next Find.
  Slice passed_key() const { return key_; }
  // Why Find has failed.
  Status TakeStatus();

 private:
  // Entries passed since the last visible one.
  struct Run {
    uint64_t entries = 0;
    bool is_attached = false;  // it follows a span that was skipped
  };

  void SeekPosition();
  void SeekCursor();
  // Seeks so that the sources wait for the disk together. Returns false if some still have to wait.
  bool SeekTogether();
  Found FindForward(int64_t* visits);
  Found FindBackward(int64_t* visits);
  void StepOverVersion(bool same_key);
  void SkipNewer(Slice key, uint64_t trailer);
  bool CollectVersions(int64_t* visits);
  bool LookUpVersion();
  bool IsVisible(Slice key, uint64_t trailer, Slice* value);

  void SkipForward();
  void SkipBackward();
  void NoteSkipped();
  bool SkipSpan(Slice place);
  bool Watch(std::string place);
  std::string Position() const;
  void EndRun(Slice bound);
  bool HasRun() const { return run_.entries != 0 || watch_.is_on; }
  EmptySpans::Reader reader() const { return {options_.sequence, options_.now_ms, generation_}; }

  const ScanOptions options_;
  ScanSources sources_;
  const std::shared_ptr<EmptySpans> spans_;  // nullptr: spans are not recorded
  const uint64_t generation_;
  ReadTier tier_ = ReadTier::kCacheOnly;

  std::string key_;
  uint64_t trailer_ = kTrailerFirst;
  Slice value_;
  uint64_t expires_at_ = 0;
  bool is_reference_ = false;
  bool is_typed_ = false;
  bool is_positioned_ = false;  // the cursor is at the position
  int versions_ = 0;            // forward: how many versions of one key were passed in a row
  // Forward: key_ has a put that is newer than the scan. Reverse: the key in group_key_ has one.
  bool has_newer_ = false;
  // Reverse: key_ and newest_ are an entry that was found and not passed yet.
  bool is_pending_ = false;
  std::string group_key_, newest_;
  uint64_t newest_trailer_ = 0;
  Status damage_;  // a malformed value, or why a version could not be read

  Run run_;
  uint64_t expired_ms_ = 0;             // the latest expiry in the run
  std::string run_start_;               // the position at which the run began
  std::vector<std::string> run_marks_;  // of a watched run
  EmptySpans::Watch watch_;
};

}  // namespace varve
