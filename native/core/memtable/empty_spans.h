// EmptySpans: ranges of keys whose entries are all deleted or expired. A scan that passes many such
// entries records a span, and later scans skip it. So reading the head of a queue takes the same
// time however many entries were removed from it.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "core/entry/format.h"

namespace varve {

class Memtable;

// 1. A reader at or above a span's sequence and time finds nothing visible in it. A put into a span
//    cuts the span (NotePuts) before the put becomes visible.
// 2. A scan watches a range before it reads there. Its cursor finds all entries that were applied
//    before. Entries that are applied later cut the watched range, and only the rest of it becomes
//    a span.
// 3. Spans exist in memory only, and it is always correct to forget one.
// 4. A *mark* is the key of an entry that a scan has passed after many others. Each span contains
//    one, so a cut keeps the sides that save work, however unevenly the keys are spread. If a side
//    without a mark does have many entries, the next scan passes them once and marks them.
class EmptySpans {
 public:
  struct Reader {
    Sequence sequence = 0;
    uint64_t now_ms = 0;
    uint64_t generation = 0;  // of the database's state that it reads
  };

  // A range [start, end) that a scan reads. A put cuts off the part that the scan reaches after the
  // put's key.
  struct Watch {
    std::string start, end;
    bool reverse = false;
    bool is_on = false;
  };

  // A range in which a scan found no visible entry.
  struct Passed {
    Slice start, end;      // nothing is visible in [start, end)
    Slice last;            // the key that was passed last
    uint64_t entries = 0;  // how many entries were passed
    uint64_t time_ms = 0;  // the latest expiry of these entries; 0: none of them expires
    std::span<const std::string> marks;
  };

  // Whether there is no span to skip.
  bool empty() const { return spans_count_.load(std::memory_order_relaxed) == 0; }
  uint64_t generation() const { return generation_.load(std::memory_order_acquire); }

  // Finds the span around `place`, which is exclusive in a reverse scan. *bound is where the scan
  // continues: the span's end, or its start in a reverse scan. Returns false if there is no span
  // for this reader.
  bool Skip(Slice place, const Reader& reader, bool reverse, std::string* bound) const;

  // Starts to watch a range. Returns false if the scan does not see everything that is written,
  // because `memtable` is not the active one or the database's state was replaced.
  bool Begin(const Memtable* memtable, uint64_t generation, Watch* watch);
  // Ends the watch. The range `passed` becomes a span, or extends the spans that it touches.
  // nullptr: no range is recorded.
  void End(const Reader& reader, const Passed* passed, Watch* watch);

  // Called after the operations of a batches payload were applied.
  void NotePuts(Slice payload);
  // Sets the active memtable. Must be called before entries are written to it.
  void SetMemtable(const Memtable* memtable);
  // The whole state of the database is replaced. Scans of the old state find and record no more
  // spans.
  void Renew();

 private:
  struct Span {
    std::string end;
    Sequence sequence = 0;
    uint64_t time_ms = 0;
  };
  using Spans = std::map<std::string, Span, std::less<>>;
  using Marks = std::set<std::string, std::less<>>;

  void Add(const Reader& reader, const Passed& passed, const Watch& watch);
  void Cut(Slice key);
  // Returns spans_.end() if no span contains the key.
  Spans::iterator SpanOf(Slice key);
  void InsertIfMarked(Slice start, Slice end, Sequence sequence, uint64_t time_ms);
  Spans::node_type Extract(Spans::iterator span);
  void AddMark(Slice key);
  void Shrink();
  void UpdateCounts();
  // Orders the beginning of a scan and a put: the later call sees what was written before the
  // earlier one. So either the scan finds the put, or NotePuts finds the watched range and cuts it.
  // ThreadSanitizer does not support fences.
  void Order() { order_.fetch_add(1, std::memory_order_acq_rel); }

  mutable std::mutex mutex_;
  Spans spans_;  // by their start; they neither overlap nor touch
  Marks marks_;
  std::list<Marks::iterator> marks_by_age_;  // the oldest first
  uint64_t unmarked_entries_ = 0;            // passed in short runs since one of those got a mark
  size_t bytes_ = 0;                         // of spans and marks
  std::vector<Watch*> watches_;
  const Memtable* memtable_ = nullptr;
  std::atomic<uint64_t> generation_{0};
  std::atomic<size_t> spans_count_{0};
  std::atomic<bool> is_used_{false};  // there are spans or watched ranges
  std::atomic<uint32_t> order_{0};
};

}  // namespace varve
