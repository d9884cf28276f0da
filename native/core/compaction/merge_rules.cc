// MergeRules: decisions about entries and range tombstones.
#include "core/compaction/merge_rules.h"

#include <algorithm>
#include <cstdint>

#include "core/util/assertion.h"
#include "core/util/coding.h"

namespace varve {
namespace {

using Fragment = RangeTombstones::Fragment;

constexpr size_t kNoStripe = SIZE_MAX;

}  // namespace

bool DeeperSpans::MayOverlap(Slice start, Slice end, bool end_inclusive) {
  if (facts_.bottommost) return false;
  for (size_t level = 0; level < at_.size(); ++level) {
    const auto& spans = facts_.deeper[level];
    size_t& at = at_[level];
    VARVE_ASSERT(at == 0 || Slice(spans[at - 1].second) < start);
    while (at < spans.size() && Slice(spans[at].second) < start) ++at;
    if (at == spans.size()) continue;
    const int order = Slice(spans[at].first).compare(end);
    if (order < 0 || (end_inclusive && order == 0)) return true;
  }
  return false;
}

MergeRules::MergeRules(const MergeFacts& facts, const std::vector<RangeSpan>& ranges)
    : facts_(facts), deeper_(facts) {
  if (ranges.empty()) return;
  // A fragment needs only the newest sequence of each stripe: all readers that see an older one
  // also see that one.
  ranges_ = RangeTombstones::Fragmented(ranges, &facts.snapshots);
  ChooseRanges();
}

void MergeRules::ChooseRanges() {
  DeeperSpans deeper(facts_);
  std::vector<RangeSpan> kept;
  for (const Fragment& fragment : ranges_.fragments()) {
    const bool hides_deeper = deeper.MayOverlap(fragment.start, fragment.end);
    for (size_t i = 0; i < fragment.count(); ++i) {
      const size_t stripe = StripeOf(fragment.sequence(i));
      if (stripe == 0 && !hides_deeper) continue;
      kept.push_back({fragment.start, fragment.end, fragment.sequence(i)});
      if (!hides_deeper) {
        ranges_kept_for_ = std::max(ranges_kept_for_, SnapshotBelow(stripe));
      } else if (i > 0) {
        const Sequence over = SnapshotBelow(StripeOf(fragment.sequence(i - 1)));
        ranges_kept_for_ = std::max(ranges_kept_for_, over);
      }
    }
  }
  kept_ranges_ = RangeTombstones::Fragmented(kept);
}

size_t MergeRules::StripeOf(Sequence sequence) const {
  const std::vector<Sequence>& snapshots = facts_.snapshots;
  if (snapshots.empty()) return 0;
  return static_cast<size_t>(std::lower_bound(snapshots.begin(), snapshots.end(), sequence) -
                             snapshots.begin());
}

bool MergeRules::IsDeleted(Kind kind, Slice value) const {
  if (IsTombstone(kind)) return true;
  if (!HasExpiry(kind) || facts_.expired_ms == 0) return false;
  uint64_t expires_at;
  return GetFixed64(&value, &expires_at) && expires_at <= facts_.expired_ms;
}

void MergeRules::FindRangeOver(Slice key) {
  const std::vector<Fragment>& fragments = ranges_.fragments();
  VARVE_ASSERT(fragment_at_ == 0 || fragments[fragment_at_ - 1].end <= key);
  while (fragment_at_ < fragments.size() && fragments[fragment_at_].end <= key) {
    ++fragment_at_;
  }
  const bool covers = fragment_at_ < fragments.size() && fragments[fragment_at_].start <= key;
  covering_ = covers ? &fragments[fragment_at_] : nullptr;
}

MergeRules::Verdict MergeRules::Decide(Slice key, bool newest, uint64_t trailer, Slice value) {
  const Sequence sequence = TrailerSequence(trailer);
  const size_t stripe = StripeOf(sequence);
  VARVE_ASSERT(newest || stripe <= stripe_);
  // The stripe of the next newer entry or tombstone that hides this entry. The snapshot below that
  // stripe is the last one that sees the entry.
  size_t hidden_from = newest ? kNoStripe : stripe_;
  if (newest && !ranges_.empty()) FindRangeOver(key);
  if (hidden_from == stripe) return {};
  stripe_ = stripe;
  if (covering_ != nullptr) {
    const size_t above = covering_->CountAbove(sequence);
    if (above > 0) hidden_from = std::min(hidden_from, StripeOf(covering_->sequence(above - 1)));
    if (hidden_from == stripe) return {};
  }
  Verdict verdict;
  verdict.is_kept = true;
  if (hidden_from != kNoStripe) verdict.kept_for = SnapshotBelow(hidden_from);
  if (!IsDeleted(TrailerKind(trailer), value)) return verdict;
  verdict.becomes_tombstone = !IsTombstone(TrailerKind(trailer));
  if (deeper_.MayHold(key)) return verdict;
  if (stripe == 0) return {};
  verdict.kept_for = SnapshotBelow(stripe);
  return verdict;
}

}  // namespace varve
