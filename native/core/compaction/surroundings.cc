// Surroundings: searches in the runs above and below, in key order.
#include "core/compaction/surroundings.h"

#include <algorithm>

#include "core/util/hash.h"

namespace varve {

std::vector<TableRun> SortedRunsOf(const View& view) {
  std::vector<TableRun> runs;
  for (const View::Tables& tables : view.levels()) {
    if (&tables == &view.levels().front()) {
      for (const auto& table : tables) runs.emplace_back(&table, 1);
    } else if (!tables.empty()) {
      runs.emplace_back(tables);
    }
  }
  return runs;
}

Sequence StripeEnd(const std::vector<Sequence>& snapshots, Sequence sequence) {
  const auto next = std::lower_bound(snapshots.begin(), snapshots.end(), sequence);
  return next == snapshots.end() ? kSequenceMax : *next;
}

TableReader* Surroundings::Search::MoveTo(Slice key) {
  const auto ends_before = [key](const auto& table) {
    return EndsBefore(table->properties(), key);
  };
  if (at_ < run_.size() && ends_before(run_[at_])) {
    const TableRun rest = run_.subspan(at_);
    at_ += static_cast<size_t>(std::ranges::partition_point(rest, ends_before) - rest.begin());
    cursor_.reset();
  }
  const bool is_inside = at_ < run_.size() && Slice(run_[at_]->properties().key_first) <= key;
  return is_inside ? run_[at_].get() : nullptr;
}

bool Surroundings::Search::HasReached(Slice key, uint64_t trailer) const {
  if (cursor_ == nullptr) return false;
  return !cursor_->valid() || CompareEntries(cursor_->key(), cursor_->trailer(), key, trailer) >= 0;
}

Status Surroundings::Search::Seek(Slice key, uint64_t trailer, const Cursor** found) {
  if (cursor_ == nullptr) {
    VARVE_TRY(run_[at_]->Load(ReadTier::kMayBlock));
    cursor_ = run_[at_]->NewCursor({.fill_cache = false});
    cursor_->Seek(key, trailer);
  }
  // Where both tables have the same keys, one step is enough.
  if (!HasReached(key, trailer)) cursor_->Next();
  if (!HasReached(key, trailer)) cursor_->Seek(key, trailer);
  *found = cursor_->valid() && cursor_->key() == key ? cursor_.get() : nullptr;
  return cursor_->status();
}

Surroundings::Surroundings(const std::vector<TableRun>& runs, size_t own,
                           const TableNumbers* unread)
    : unread_(unread) {
  for (size_t at = 0; at < runs.size(); ++at) {
    if (at != own) (at < own ? above_ : below_).emplace_back(runs[at]);
  }
}

Status Surroundings::FindHiding(Slice key, Sequence sequence, Sequence stripe_end, Hiding* hiding) {
  *hiding = Hiding::kNothing;
  for (Search& search : above_) {
    const TableReader* const table = search.MoveTo(key);
    if (table == nullptr || table->properties().sequence_first > stripe_end) continue;
    if (table->range_tombstones().Covering(key, stripe_end) > sequence) {
      *hiding = Hiding::kRangeTombstone;
      break;
    }
    if (!unread_->empty() && unread_->contains(table->number())) continue;
    const Cursor* newer = nullptr;
    VARVE_TRY(search.Seek(key, SeekTrailer(stripe_end), &newer));
    if (newer != nullptr && newer->sequence() > sequence) {
      *hiding = IsTombstone(newer->kind()) ? Hiding::kTombstone : Hiding::kPut;
      break;
    }
  }
  return Status::Ok();
}

Status Surroundings::MayHold(Search* search, const TableReader& table, Slice key,
                             bool* may_hold) const {
  *may_hold = true;
  if (unread_->contains(table.number())) return Status::Ok();
  if (!search->HasReached(key, kTrailerFirst)) {
    VARVE_TRY(table.MatchFilter(Hash64(key), may_hold));
    if (!*may_hold || !checks_filter_) return Status::Ok();
  }
  const Cursor* older = nullptr;
  VARVE_TRY(search->Seek(key, kTrailerFirst, &older));
  *may_hold = older != nullptr;
  return Status::Ok();
}

Status Surroundings::FindHolder(Slice key, const TableReader** holder) {
  *holder = nullptr;
  for (size_t at = 0; at < below_.size() && *holder == nullptr; ++at) {
    const TableReader* const table = below_[at].MoveTo(key);
    bool may_hold = false;
    if (table != nullptr) VARVE_TRY(MayHold(&below_[at], *table, key, &may_hold));
    if (may_hold) *holder = table;
  }
  checks_filter_ = *holder == nullptr;
  return Status::Ok();
}

}  // namespace varve
