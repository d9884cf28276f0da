// FindCoveredTables: joins the range tombstones over each table, and measures them in its index.
#include "core/compaction/covered_tables.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace varve {
namespace {

// Each measurement may read two parts of an index.
constexpr size_t kMeasuredRangesMax = 128;

using RangeLists = std::vector<const RangeTombstones*>;

// The disjoint ranges in which tombstones hide the entries of the table from all snapshots that could
// see one. The sequence of a range is that of its oldest tombstone.
std::vector<RangeSpan> RangesOver(const TableProperties& table, const RangeLists& lists,
                                  const std::vector<Sequence>& snapshots) {
  const Sequence stripe_end = StripeEnd(snapshots, table.sequence_first);
  std::vector<RangeSpan> spans;
  for (const RangeTombstones* list : lists) {
    const auto& fragments = list->fragments();
    if (fragments.back().end <= Slice(table.key_first)) continue;
    if (EndsBefore(table, fragments.front().start)) continue;
    size_t at = std::max<size_t>(list->StartsUpTo(table.key_first), 1) - 1;
    for (; at < fragments.size() && !EndsBefore(table, fragments[at].start); ++at) {
      const Sequence sequence = fragments[at].Newest(stripe_end);
      if (sequence <= table.sequence_first || fragments[at].end <= Slice(table.key_first)) continue;
      spans.push_back({fragments[at].start, fragments[at].end, sequence});
    }
  }
  std::ranges::sort(spans, {}, &RangeSpan::start);
  std::vector<RangeSpan> joined;
  for (const RangeSpan& span : spans) {
    if (joined.empty() || joined.back().end < span.start) {
      joined.push_back(span);
    } else if (joined.back().end < span.end) {
      joined.back().end = span.end;
      joined.back().sequence = std::min(joined.back().sequence, span.sequence);
    }
  }
  return joined;
}

bool CoversWhole(const RangeSpan& range, const TableProperties& table) {
  return range.start <= Slice(table.key_first) && EndsBefore(table, range.end) &&
         range.sequence > table.sequence_last;
}

RangeLists ListsOfMemtables(const View& view) {
  RangeLists lists;
  view.memtable()->ranges().CollectLists(kSequenceMax, &lists);
  for (const auto& memtable : view.frozen()) memtable->ranges().CollectLists(kSequenceMax, &lists);
  return lists;
}

}  // namespace

Status FindCoveredTables(const View& view, const GarbageFacts& facts, uint64_t seed,
                         std::map<uint64_t, TableCoverage>* covered) {
  covered->clear();
  RangeLists above = facts.with_memtables ? ListsOfMemtables(view) : RangeLists();
  std::vector<std::pair<const TableReader*, RangeSpan>> parts;
  for (const TableRun run : SortedRunsOf(view)) {
    RangeLists own;
    for (const auto& table : run) {
      if (!table->range_tombstones().empty()) own.push_back(&table->range_tombstones());
      for (const RangeSpan& range : RangesOver(table->properties(), above, facts.snapshots)) {
        if (CoversWhole(range, table->properties())) {
          (*covered)[table->number()] = {true, static_cast<double>(table->properties().data_bytes)};
        } else if (!facts.damaged.contains(table->number())) {
          parts.emplace_back(table.get(), range);
        }
      }
    }
    above.insert(above.end(), own.begin(), own.end());
  }
  const size_t stride = 1 + parts.size() / kMeasuredRangesMax;
  for (size_t at = seed % stride; at < parts.size(); at += stride) {
    const auto& [table, range] = parts[at];
    uint64_t start = 0, end = 0;
    VARVE_TRY(table->ApproximateOffset(range.start, ReadTier::kMayBlock, &start));
    VARVE_TRY(table->ApproximateOffset(range.end, ReadTier::kMayBlock, &end));
    if (start < end)
      (*covered)[table->number()].bytes += static_cast<double>((end - start) * stride);
  }
  return Status::Ok();
}

}  // namespace varve
