// MergeRules: decides which entries and range tombstones of a merge are kept. jobs.h has the rules.
//
// Thread safety: one thread at a time.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "core/compaction/jobs.h"
#include "core/entry/range_tombstones.h"
#include "core/util/assertion.h"

namespace varve {

// Determines whether tables in levels below the output may contain a key. REQUIRES: keys are passed
// in key order.
class DeeperSpans {
 public:
  // `facts` must outlive this object.
  explicit DeeperSpans(const MergeFacts& facts) : facts_(facts), at_(facts.deeper.size(), 0) {}

  bool MayHold(Slice key) { return MayOverlap(key, key, true); }
  // Whether these tables may contain any key in [start, end).
  bool MayOverlap(Slice start, Slice end) { return MayOverlap(start, end, false); }

 private:
  bool MayOverlap(Slice start, Slice end, bool end_inclusive);

  const MergeFacts& facts_;
  std::vector<size_t> at_;  // per level: the first span that does not end before the last key
};

// Entries have to be passed in entry order. All positions only move forward, so that a decision
// takes one or two comparisons.
class MergeRules {
 public:
  struct Verdict {
    bool is_kept = false;
    bool becomes_tombstone = false;  // the entry has expired and is replaced by a tombstone
    Sequence kept_for = 0;  // the newest snapshot because of which it is kept; 0: there is none
  };

  // `ranges` are the range tombstones of all inputs. `facts` must outlive this object.
  MergeRules(const MergeFacts& facts, const std::vector<RangeSpan>& ranges);
  MergeRules(const MergeRules&) = delete;
  MergeRules& operator=(const MergeRules&) = delete;

  // REQUIRES: entries come in entry order. `newest`: this is the first entry of its key.
  Verdict Decide(Slice key, bool newest, uint64_t trailer, Slice value);
  // The range tombstones that are kept.
  const RangeTombstones& kept_ranges() const { return kept_ranges_; }
  // The newest snapshot because of which some of them are kept; 0: there is none.
  Sequence ranges_kept_for() const { return ranges_kept_for_; }

 private:
  // The number of snapshots that cannot see `sequence`. Stripe 0 is older than every snapshot.
  size_t StripeOf(Sequence sequence) const;
  // The snapshot between this stripe and the next lower one. REQUIRES: stripe > 0.
  Sequence SnapshotBelow(size_t stripe) const {
    VARVE_ASSERT(stripe > 0);
    return facts_.snapshots[stripe - 1];
  }
  bool IsDeleted(Kind kind, Slice value) const;
  void FindRangeOver(Slice key);
  void ChooseRanges();

  const MergeFacts& facts_;
  DeeperSpans deeper_;
  RangeTombstones ranges_;
  RangeTombstones kept_ranges_;
  Sequence ranges_kept_for_ = 0;
  size_t fragment_at_ = 0;
  // The fragment over the current key, or nullptr.
  const RangeTombstones::Fragment* covering_ = nullptr;
  size_t stripe_ = 0;  // of the previous entry of this key
};

}  // namespace varve
