// EmptySpans: records, merges and cuts spans.
#include "core/memtable/empty_spans.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/memtable/operations.h"
#include "core/util/assertion.h"

namespace varve {
namespace {

constexpr size_t kSpansMax = 256;
constexpr size_t kWatchesMax = 16;
// Spans with longer keys are not recorded, which limits the memory.
constexpr size_t kBoundBytesMax = 1024;
// Skipping a span costs about as much as passing this many entries.
constexpr uint64_t kEntriesMin = 32;
// A span that was cut this often since a scan recorded it is being filled again, so it is dropped.
constexpr int kCutsMax = 256;

// Estimates the fraction of the keys between `first` and `last` that are below `key`. Assumes that
// they are evenly distributed.
double ShareBelow(Slice key, Slice first, Slice last) {
  if (key <= first) return 0;
  if (key >= last) return 1;
  const auto differ = std::mismatch(first.begin(), first.end(), last.begin(), last.end());
  const Slice common = first.substr(0, static_cast<size_t>(differ.first - first.begin()));
  const auto place = [common](Slice at) { return static_cast<double>(KeyPrefix(at, common)); };
  const double span = place(last) - place(first);
  return span <= 0 ? 0.5 : (place(key) - place(first)) / span;
}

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
  if (watch->start.size() > kBoundBytesMax || watch->end.size() > kBoundBytesMax) return false;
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
  if (start >= added.end || start.size() > kBoundBytesMax || added.end.size() > kBoundBytesMax) {
    return;
  }
  added.first = std::clamp(passed.first, Slice(start), Slice(added.end));
  added.last = std::clamp(passed.last, Slice(start), Slice(added.end));
  added.sequence = reader.sequence;
  added.time_ms = passed.time_ms;
  added.entries = passed.entries;
  // Merges the new span with those that it overlaps or touches.
  auto span = spans_.upper_bound(start);
  if (span != spans_.begin() && std::prev(span)->second.end >= start) --span;
  while (span != spans_.end() && span->first <= added.end) {
    Span& other = span->second;
    const bool is_inside = span->first >= start && other.end <= added.end;
    if (!is_inside) added.sequence = std::max(added.sequence, other.sequence);
    added.time_ms = std::max(added.time_ms, other.time_ms);
    added.entries += other.entries;
    added.first = std::min(added.first, other.first);
    added.last = std::max(added.last, other.last);
    added.end = std::max(added.end, other.end);
    start = std::min(start, span->first);
    span = spans_.erase(span);
  }
  if (added.entries < kEntriesMin) return;
  if (spans_.size() == kSpansMax) DropSmallest();
  spans_.emplace(std::move(start), std::move(added));
}

void EmptySpans::DropSmallest() {
  spans_.erase(std::min_element(spans_.begin(), spans_.end(), [](const auto& a, const auto& b) {
    return a.second.entries < b.second.entries;
  }));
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
  auto span = spans_.upper_bound(key);
  if (span == spans_.begin()) return;
  --span;
  if (key >= Slice(span->second.end)) return;
  Span below = std::move(span->second);
  std::string start(span->first);
  spans_.erase(span);
  if (++below.cuts > kCutsMax) return;
  const double share = ShareBelow(key, below.first, below.last);
  Span above = below;
  above.entries = static_cast<uint64_t>(static_cast<double>(below.entries) * (1 - share));
  below.entries -= above.entries;
  if (above.entries >= kEntriesMin && spans_.size() < kSpansMax) {
    std::string after = KeyAfter(key);
    above.first = std::max(above.first, after);
    if (after < above.end) spans_.emplace(std::move(after), std::move(above));
  }
  if (below.entries >= kEntriesMin && Slice(start) < key && spans_.size() < kSpansMax) {
    below.end = key;
    below.last = std::min(below.last, below.end);
    spans_.emplace(std::move(start), std::move(below));
  }
}

void EmptySpans::SetMemtable(const Memtable* memtable) {
  std::lock_guard<std::mutex> lock(mutex_);
  memtable_ = memtable;
}

void EmptySpans::Renew() {
  std::lock_guard<std::mutex> lock(mutex_);
  generation_.fetch_add(1, std::memory_order_release);
  spans_.clear();
  UpdateCounts();
}

void EmptySpans::UpdateCounts() {
  VARVE_ASSERT(IsHeld(mutex_));
  VARVE_ASSERT(spans_.size() <= kSpansMax && watches_.size() <= kWatchesMax);
  spans_count_.store(spans_.size(), std::memory_order_relaxed);
  is_used_.store(!spans_.empty() || !watches_.empty(), std::memory_order_relaxed);
}

}  // namespace varve
