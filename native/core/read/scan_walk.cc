// ScanWalk: finds the next visible entry, and skips long runs of entries that are not visible.
#include "core/read/scan_walk.h"

#include <algorithm>
#include <bit>

#include "core/table/entry.h"
#include "core/table/started_reads.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {
namespace {

using Found = ScanWalk::Found;

constexpr int kVersionsBeforeSeek = 32;  // over versions of one key
// A run is long if it has at least this many entries. Each time after this many entries, the walk
// looks for a span to skip.
constexpr uint64_t kLongRunEntries = 32;

}  // namespace

ScanWalk::ScanWalk(std::shared_ptr<const View> view, ScanOptions options)
    : options_(std::move(options)),
      sources_(view),
      spans_(view->memtable()->empty_spans()),
      generation_(spans_ ? spans_->generation() : 0) {
  SetPosition(options_.reverse ? options_.end : options_.start);
}

void ScanWalk::SetPosition(Slice key) {
  VARVE_ASSERT(options_.reverse || key >= Slice(std::min(options_.start, options_.end)));
  key_.assign(key);
  trailer_ = kTrailerFirst;
  has_newer_ = false;
  is_pending_ = false;
  is_positioned_ = false;
}

void ScanWalk::Refresh(std::shared_ptr<const View> view) {
  // A pending entry is a copy from the old view. It may refer to a value file that the new one
  // lacks, so the walk finds the entry again.
  if (is_pending_) SetPosition(KeyAfter(key_));
  sources_.Reset(std::move(view));
}

void ScanWalk::MoveToPosition(ReadTier tier) {
  tier_ = tier;
  if (!sources_.opened()) {
    sources_.Open(options_);
    is_positioned_ = false;
  }
  sources_.cursor()->set_tier(tier);
  // The last call may have ended before Find saw that the cursor needs the disk.
  if (is_positioned_ && sources_.cursor()->status().ok()) return;
  const bool is_between_keys = trailer_ == kTrailerFirst || trailer_ == kTrailerLast;
  if (spans_ && !spans_->empty() && is_between_keys && !is_pending_ && SkipSpan(Position())) return;
  SeekPosition();
}

void ScanWalk::SeekPosition() {
  versions_ = 0;
  if (tier_ != ReadTier::kMayBlock || !SeekTogether()) SeekCursor();
  is_positioned_ = true;
}

inline void ScanWalk::SeekCursor() {
  if (options_.reverse) {
    sources_.cursor()->SeekBefore(key_);
  } else {
    sources_.cursor()->Seek(key_, trailer_);
  }
}

// In each attempt, every source waits for the read that it has started, and starts its next one.
bool ScanWalk::SeekTogether() {
  StartedReads reads;
  for (int i = 0; i < StartedReads::kSeekAttempts; ++i) {
    const StartedReads::Attempt attempt(&reads);
    SeekCursor();
    if (!sources_.cursor()->status().IsWouldBlock()) return true;
  }
  return false;
}

Found ScanWalk::Find(int64_t* visits) {
  VARVE_ASSERT(is_positioned_);
  const Found found = options_.reverse ? FindBackward(visits) : FindForward(visits);
  if (HasRun()) {
    if (found == Found::kEntry) {
      EndRun(options_.reverse ? Slice(KeyAfter(key_)) : sources_.cursor()->key());
    } else if (found == Found::kEnd) {
      EndRun(options_.reverse ? options_.start : options_.end);
    } else {
      EndRun(Position());
    }
  }
  if (found == Found::kFailed) is_positioned_ = false;
  return found;
}

Status ScanWalk::TakeStatus() {
  Status status = damage_.ok() ? sources_.cursor()->status() : damage_;
  damage_ = Status();
  return status;
}

void ScanWalk::Pass() {
  is_pending_ = false;
  if (options_.reverse) return;
  key_.assign(sources_.cursor()->key());
  trailer_ = kTrailerLast;
  has_newer_ = false;
  versions_ = 0;
  sources_.cursor()->Next();
}

// Returns whether this version of the key, the newest that the reader may see, is neither deleted
// nor expired. Removes the expiry from *value.
bool ScanWalk::IsVisible(Slice key, uint64_t trailer, Slice* value) {
  const Kind kind = TrailerKind(trailer);
  if (IsTombstone(kind)) return false;
  if (sources_.covering()->At(key) > TrailerSequence(trailer)) return false;
  is_reference_ = IsReference(kind);
  is_typed_ = IsTyped(kind);
  expires_at_ = 0;
  if (kind == Kind::kPut) return true;
  if (!IsWellFormed(kind, *value)) {
    damage_ = Status::Corruption("an entry lacks its expiry or the size of its value");
    return false;
  }
  if (!HasExpiry(kind)) return true;
  expires_at_ = DecodeFixed64(value->data());
  value->remove_prefix(kExpiryBytes);
  if (expires_at_ > options_.now_ms) return true;
  expired_ms_ = std::max(expired_ms_, expires_at_);
  return false;
}

Found ScanWalk::FindForward(int64_t* visits) {
  // The cursor is requested each time, because it may be replaced in the loop.
  while (sources_.cursor()->valid()) {
    Cursor* const cursor = sources_.cursor();
    const Slice key = cursor->key();
    const uint64_t trailer = cursor->trailer();
    if (key >= Slice(options_.end)) return Found::kEnd;
    if (--*visits < 0) return Found::kPaused;
    // Entries before the position are older versions of a key that the walk has passed, and entries
    // that a memtable's cursor returned twice.
    const int order = key.compare(key_);
    if (order < 0 || (order == 0 && trailer > trailer_)) {
      StepOverVersion(true);
    } else if (TrailerSequence(trailer) > options_.sequence) {
      SkipNewer(key, trailer);
    } else {
      value_ = cursor->value();
      if (IsVisible(key, trailer, &value_)) return Found::kEntry;
      if (!damage_.ok()) return Found::kFailed;
      SkipForward();
    }
  }
  return sources_.cursor()->status().ok() ? Found::kEnd : Found::kFailed;
}

// Moves past the cursor's entry. After many versions of one key it seeks instead.
void ScanWalk::StepOverVersion(bool same_key) {
  versions_ = same_key ? versions_ + 1 : 0;
  if (versions_ < kVersionsBeforeSeek) return sources_.cursor()->Next();
  if (trailer_ > SeekTrailer(options_.sequence)) {
    trailer_ = SeekTrailer(options_.sequence);
    // The versions that are skipped may include newer puts.
    if (HasRun()) EndRun(key_);
    has_newer_ = true;
  }
  SeekPosition();
}

// Moves past an entry that is newer than the scan.
void ScanWalk::SkipNewer(Slice key, uint64_t trailer) {
  const bool same_key = key == Slice(key_);
  const bool is_put = !IsTombstone(TrailerKind(trailer));
  // Readers of a newer state see this put, so it must not be inside of an empty span.
  if (is_put && HasRun()) EndRun(key);
  if (!same_key) key_.assign(key);
  trailer_ = trailer - 1;
  has_newer_ = is_put || (same_key && has_newer_);
  StepOverVersion(same_key);
}

// Reads all versions of the cursor's key. group_key_ receives the key, newest_ the newest visible
// version. Returns false if the cursor fails.
bool ScanWalk::CollectVersions(int64_t* visits) {
  Cursor* const cursor = sources_.cursor();
  group_key_.assign(cursor->key());
  newest_trailer_ = 0;
  has_newer_ = false;
  int versions = 0;
  for (; cursor->valid() && cursor->key() == Slice(group_key_); cursor->Prev()) {
    if (++versions > kVersionsBeforeSeek) return LookUpVersion();
    --*visits;
    if (cursor->sequence() > options_.sequence) {
      has_newer_ = has_newer_ || !IsTombstone(cursor->kind());
      continue;
    }
    if (cursor->trailer() < newest_trailer_) continue;
    newest_trailer_ = cursor->trailer();
    newest_.assign(cursor->value());
  }
  return cursor->status().ok();
}

// Finds the newest visible version of group_key_ by a point lookup. CollectVersions uses this for a
// key with many versions.
bool ScanWalk::LookUpVersion() {
  const View& view = sources_.view();
  LookupResult result;
  damage_ = view.Get({group_key_, Hash64(group_key_), options_.sequence}, tier_, &result);
  if (!damage_.ok()) return false;
  const bool is_found = result.state == LookupResult::State::kFound;
  newest_trailer_ = is_found ? PackTrailer(result.sequence, result.kind) : 0;
  newest_.assign(result.value);
  if (spans_ && !is_found) {
    LookupResult newest;
    const Status status = view.Get({group_key_, Hash64(group_key_), kSequenceMax}, tier_, &newest);
    has_newer_ = !status.ok() || std::max(newest.sequence, newest.covering) > options_.sequence;
  }
  sources_.cursor()->SeekBefore(group_key_);
  return sources_.cursor()->status().ok();
}

Found ScanWalk::FindBackward(int64_t* visits) {
  value_ = newest_;
  if (is_pending_) {
    if (HasExpiry(TrailerKind(newest_trailer_))) value_.remove_prefix(kExpiryBytes);
    return Found::kEntry;
  }
  while (sources_.cursor()->valid()) {
    if (sources_.cursor()->key() < Slice(options_.start)) return Found::kEnd;
    if (*visits <= 0) return Found::kPaused;
    if (!CollectVersions(visits)) return Found::kFailed;
    value_ = newest_;
    is_pending_ = newest_trailer_ != 0 && IsVisible(group_key_, newest_trailer_, &value_);
    if (!damage_.ok()) return Found::kFailed;
    if (!is_pending_) {
      SkipBackward();
      continue;
    }
    key_.swap(group_key_);
    return Found::kEntry;
  }
  return sources_.cursor()->status().ok() ? Found::kEnd : Found::kFailed;
}

std::string ScanWalk::Position() const {
  const bool is_after = !options_.reverse && (trailer_ == kTrailerLast || has_newer_);
  return is_after ? KeyAfter(key_) : key_;
}

// Moves past the cursor's entry, which is not visible.
void ScanWalk::SkipForward() {
  // If newer readers see a value of this key, it does not belong to a run.
  if (has_newer_ && sources_.cursor()->key() == Slice(key_)) return Pass();
  if (spans_ && run_.entries == 0 && !watch_.is_on) run_start_ = Position();
  Pass();
  if (spans_) NoteSkipped();
}

// Moves past the key in group_key_, which has no visible value. The cursor is already before it.
void ScanWalk::SkipBackward() {
  if (has_newer_) {
    if (HasRun()) EndRun(KeyAfter(group_key_));
    key_.swap(group_key_);
    return;
  }
  if (spans_ && run_.entries == 0 && !watch_.is_on) run_start_ = key_;
  key_.swap(group_key_);
  if (spans_) NoteSkipped();
}

void ScanWalk::NoteSkipped() {
  run_.entries += 1;
  const bool has_doubled = run_.entries > 1 && std::has_single_bit(run_.entries);
  // After a span, the other side of a cut often follows within a few entries.
  if (run_.entries % kLongRunEntries != 0 && !(run_.is_attached && has_doubled)) return;
  // Skips a span that an earlier scan has recorded, or records one if the run is long.
  if (!spans_->empty() && SkipSpan(key_)) return;
  if (watch_.is_on) {
    if (has_doubled && run_.entries >= kLongRunEntries) run_marks_.push_back(key_);
  } else if (run_.entries == kLongRunEntries) {
    Watch(run_start_);
  }
}

// Continues after the span that contains `place`. Returns false if there is none.
bool ScanWalk::SkipSpan(Slice place) {
  std::string bound;
  if (!spans_->Skip(place, reader(), options_.reverse, &bound)) return false;
  bound = options_.reverse ? std::max(bound, options_.start) : std::min(bound, options_.end);
  if (HasRun()) EndRun(Position());
  if (!Watch(bound)) {
    SetPosition(bound);
    SeekPosition();
  }
  run_.is_attached = true;
  return true;
}

// Continues at `place`, where a run begins, and watches the range from there on. Returns false and
// does nothing if the range cannot be watched.
bool ScanWalk::Watch(std::string place) {
  watch_.start = options_.reverse ? options_.start : place;
  watch_.end = options_.reverse ? place : options_.end;
  watch_.reverse = options_.reverse;
  const Memtable* const memtable = sources_.view().memtable().get();
  if (!spans_->Begin(memtable, generation_, &watch_)) return false;
  // The current cursor may skip a deleted range, and miss entries put there after it was opened.
  if (memtable->sequence_last() != sources_.sequence_last()) {
    sources_.Reopen(options_);
    sources_.cursor()->set_tier(tier_);
  }
  run_ = Run();
  SetPosition(place);
  run_start_ = std::move(place);
  SeekPosition();
  return true;
}

// Ends the run. Nothing is visible between its start and `bound`.
void ScanWalk::EndRun(Slice bound) {
  if (watch_.is_on) {
    EmptySpans::Passed passed;
    const bool is_worth_it = run_.entries >= kLongRunEntries || run_.is_attached;
    passed.start = options_.reverse ? bound : Slice(run_start_);
    passed.end = options_.reverse ? Slice(run_start_) : bound;
    passed.last = key_;
    passed.marks = run_marks_;
    passed.entries = run_.entries;
    passed.time_ms = expired_ms_;
    spans_->End(reader(), run_.entries > 0 && is_worth_it ? &passed : nullptr, &watch_);
    run_marks_.clear();
  }
  run_ = Run();
  expired_ms_ = 0;
}

}  // namespace varve
