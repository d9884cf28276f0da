// Surroundings: the tables above and below those that a merge reads. They tell which further entries
// the merge may drop (rules 5 and 6 of jobs.h).
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <unordered_set>
#include <vector>

#include "core/read/view.h"
#include "core/table/level_cursor.h"

namespace varve {

using TableNumbers = std::unordered_set<uint64_t>;

// The sorted runs of a view from the newest to the oldest: each table of level 0, then each deeper
// level that has tables.
std::vector<TableRun> SortedRunsOf(const View& view);

// The highest sequence of the snapshot stripe (jobs.h) that has `sequence`.
Sequence StripeEnd(const std::vector<Sequence>& snapshots, Sequence sequence);

// Entries have to be passed in entry order. Each block of the other tables is then read at most once.
class Surroundings {
 public:
  // What hides an entry from all readers that could see it.
  enum class Hiding : uint8_t { kNothing, kPut, kTombstone, kRangeTombstone };

  // The runs before `own` are above, and those after it below. Of the `unread` tables only the range
  // tombstones count, and they may have any key within their bounds. The tables and the set must
  // outlive this object.
  Surroundings(const std::vector<TableRun>& runs, size_t own, const TableNumbers* unread);

  // Looks above for an entry or range tombstone with a sequence after `sequence`, up to `stripe_end`.
  Status FindHiding(Slice key, Sequence sequence, Sequence stripe_end, Hiding* hiding);
  // Sets *holder to the first table below that may have the key, or to nullptr if none has it.
  //
  // A filter wrongly matches one key in a hundred. Its answer is checked in the table only if the key
  // before was in no table. So a row of tombstones that hide nothing goes completely, while scattered
  // tombstones that do hide entries cost no read each.
  Status FindHolder(Slice key, const TableReader** holder);
  // Lets the next answer of a filter go unchecked, as after a key that a table has.
  void TrustNextFilter() { checks_filter_ = false; }

 private:
  class Search {
   public:
    explicit Search(TableRun run) : run_(run) {}

    // The table whose bounds contain the key, or nullptr. The calls below concern that table.
    TableReader* MoveTo(Slice key);
    // Whether Seek would read nothing.
    bool HasReached(Slice key, uint64_t trailer) const;
    // Sets *found to the cursor if the first entry from (key, trailer) on has this key, else to nullptr.
    Status Seek(Slice key, uint64_t trailer, const Cursor** found);

   private:
    TableRun run_;
    size_t at_ = 0;
    std::unique_ptr<Cursor> cursor_;  // of run_[at_]; nullptr before the first Seek there
  };

  Status MayHold(Search* search, const TableReader& table, Slice key, bool* may_hold) const;

  std::vector<Search> above_, below_;
  const TableNumbers* const unread_;
  bool checks_filter_ = true;
};

}  // namespace varve
