// EmptySpans: records, merges and cuts spans.
#include "core/memtable/empty_spans.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/memtable/operations.h"
#include "core/util/assertion.h"

namespace varve {
namespace {

constexpr size_t kWatchesMax = 16;
// This is enough for about 5 000 spans with short keys.
constexpr size_t kSpansAndMarksBytesMax = 2 << 20;
// The memory of a span and of a mark, without their keys.
constexpr size_t kSpanBytes = 144, kMarkBytes = 112;
// This many marks are kept in addition to two for each span.
constexpr size_t kSpareMarksMax = 2048;
// Runs that are too short for a mark of their own get one for this many entries together.
constexpr uint64_t kEntriesPerMark = 1024;

}  // namespace

bool EmptySpans::Skip(Slice place, const Reader& reader, bool reverse, std::string* bound) const {
  std::lock_guard<std::mutex> lock(mutex_);
  auto span = reverse ? spans_.lower_bound(place) : spans_.upper_bound(place);
  if (span == spans_.begin()) return false;
  --span;
  const int order = place.compare(span->second.end);
  if (reverse ? order > 0 : order >= 0) return false;
  if (span->second.sequence > reader.sequence || span->second.time_ms > reader.now_ms) return false;
  if (reader.generation != generation()) return false;
  *bound = reverse ? span->first : span->second.end;
  return true;
}

bool EmptySpans::Begin(const Memtable* memtable, uint64_t generation, Watch* watch) {
  VARVE_ASSERT(!watch->is_on);
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (memtable != memtable_ || generation != this->generation()) return false;
    if (watches_.size() == kWatchesMax) return false;
    watches_.push_back(watch);
    watch->is_on = true;
    UpdateCounts();
  }
  Order();
  return true;
}

void EmptySpans::End(const Reader& reader, const Passed* passed, Watch* watch) {
  std::lock_guard<std::mutex> lock(mutex_);
  VARVE_ASSERT(watch->is_on);
  watches_.erase(std::find(watches_.begin(), watches_.end(), watch));
  watch->is_on = false;
  if (passed != nullptr && reader.generation == generation()) Add(reader, *passed, *watch);
  UpdateCounts();
}

void EmptySpans::Add(const Reader& reader, const Passed& passed, const Watch& watch) {
  VARVE_ASSERT(IsHeld(mutex_));
  std::string start(std::max(passed.start, Slice(watch.start)));
  Span added;
  added.end = std::min(passed.end, Slice(watch.end));
  if (start >= added.end) return;
  added.sequence = reader.sequence;
  added.time_ms = passed.time_ms;
  for (const std::string& mark : passed.marks) AddMark(mark);
  if (passed.marks.empty()) unmarked_entries_ += passed.entries;
  if (unmarked_entries_ >= kEntriesPerMark) {
    unmarked_entries_ = 0;
    AddMark(passed.last);
  }
  // Merges the new span with those that it overlaps or touches.
  auto span = spans_.upper_bound(start);
  if (span != spans_.begin() && std::prev(span)->second.end >= start) --span;
  while (span != spans_.end() && span->first <= added.end) {
    const Span& other = span->second;
    const bool is_inside = span->first >= start && other.end <= added.end;
    if (!is_inside) added.sequence = std::max(added.sequence, other.sequence);
    added.time_ms = std::max(added.time_ms, other.time_ms);
    added.end = std::max(added.end, other.end);
    start = std::min(start, span->first);
    Extract(span++);
  }
  InsertIfMarked(start, added.end, added.sequence, added.time_ms);
  Shrink();
}

EmptySpans::Spans::iterator EmptySpans::SpanOf(Slice key) {
  auto span = spans_.upper_bound(key);
  if (span == spans_.begin()) return spans_.end();
  --span;
  return key < Slice(span->second.end) ? span : spans_.end();
}

void EmptySpans::InsertIfMarked(Slice start, Slice end, Sequence sequence, uint64_t time_ms) {
  const auto mark = marks_.lower_bound(start);
  if (mark == marks_.end() || Slice(*mark) >= end) return;
  spans_.emplace(start, Span{std::string(end), sequence, time_ms});
  bytes_ += kSpanBytes + start.size() + end.size();
}

EmptySpans::Spans::node_type EmptySpans::Extract(Spans::iterator span) {
  bytes_ -= kSpanBytes + span->first.size() + span->second.end.size();
  return spans_.extract(span);
}

void EmptySpans::AddMark(Slice key) {
  const auto [mark, is_new] = marks_.emplace(key);
  if (!is_new) return;
  marks_by_age_.push_back(mark);
  bytes_ += kMarkBytes + key.size();
}

// Drops the oldest marks, and the spans that have no other. It spares those spans while over a
// quarter of the marks can go without one, so that a busy queue does not displace a quiet one.
void EmptySpans::Shrink() {
  while (bytes_ > kSpansAndMarksBytesMax || marks_.size() > 2 * spans_.size() + kSpareMarksMax) {
    const auto mark = marks_by_age_.front();
    const auto span = SpanOf(*mark);
    const bool is_only = span != spans_.end() &&
                         (mark == marks_.begin() || *std::prev(mark) < span->first) &&
                         (std::next(mark) == marks_.end() || *std::next(mark) >= span->second.end);
    if (is_only && 4 * spans_.size() < 3 * marks_.size()) {
      marks_by_age_.splice(marks_by_age_.end(), marks_by_age_, marks_by_age_.begin());
      continue;
    }
    if (is_only) Extract(span);
    bytes_ -= kMarkBytes + mark->size();
    marks_by_age_.pop_front();
    marks_.erase(mark);
  }
}

void EmptySpans::NotePuts(Slice payload) {
  Order();
  if (!is_used_.load(std::memory_order_relaxed)) return;
  std::lock_guard<std::mutex> lock(mutex_);
  OperationReader reader(payload);
  Operation operation;
  while (reader.Next(&operation)) {
    if (IsTombstone(operation.kind) || operation.kind == Kind::kRangeTombstone) continue;
    for (Watch* watch : watches_) {
      if (operation.key < Slice(watch->start) || operation.key >= Slice(watch->end)) continue;
      if (watch->reverse) {
        watch->start = KeyAfter(operation.key);
      } else {
        watch->end = operation.key;
      }
    }
    if (!spans_.empty()) Cut(operation.key);
  }
  UpdateCounts();
}

// Removes the key from the span that contains it, by splitting the span.
void EmptySpans::Cut(Slice key) {
  VARVE_ASSERT(IsHeld(mutex_));
  const auto span = SpanOf(key);
  if (span == spans_.end()) return;
  const Spans::node_type node = Extract(span);
  const Span& whole = node.mapped();
  InsertIfMarked(node.key(), key, whole.sequence, whole.time_ms);
  InsertIfMarked(KeyAfter(key), whole.end, whole.sequence, whole.time_ms);
  Shrink();
}

void EmptySpans::SetMemtable(const Memtable* memtable) {
  std::lock_guard<std::mutex> lock(mutex_);
  memtable_ = memtable;
}

void EmptySpans::Renew() {
  std::lock_guard<std::mutex> lock(mutex_);
  generation_.fetch_add(1, std::memory_order_release);
  spans_.clear();
  marks_by_age_.clear();
  marks_.clear();
  bytes_ = 0;
  UpdateCounts();
}

void EmptySpans::UpdateCounts() {
  VARVE_ASSERT(IsHeld(mutex_));
  VARVE_ASSERT(spans_.size() <= marks_.size() && watches_.size() <= kWatchesMax);
  spans_count_.store(spans_.size(), std::memory_order_relaxed);
  is_used_.store(!spans_.empty() || !watches_.empty(), std::memory_order_relaxed);
}

}  // namespace varve
