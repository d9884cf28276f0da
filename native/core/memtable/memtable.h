// Memtable: the entries written since the last flush, in memory and in key order.
//
// Thread safety: one writer; any thread reads, and waits for no other one longer than a fraction of
// a millisecond (backlog.h). Readers pass the visible sequence and only see entries up to it.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "core/block/lookup.h"
#include "core/entry/cursor.h"
#include "core/memtable/arena.h"
#include "core/memtable/empty_spans.h"
#include "core/memtable/key_index.h"
#include "core/memtable/ordered_entries.h"
#include "core/memtable/ranges.h"
#include "core/util/executor.h"

namespace varve {

// A tree keeps the entries in order (ordered_entries.h). A hash index leads from a key to its newest
// entry (key_index.h), so that a point lookup costs one or two cache misses, whether it finds the
// key or not. When the index is 7/8 full it accepts no new keys, and lookups that find nothing
// there also search the tree. Range tombstones are stored separately (ranges.h).
class Memtable {
 public:
  // `bytes_expected` determines the size of the hash index and of the arena's blocks.
  explicit Memtable(size_t bytes_expected);
  ~Memtable();

  // Adds an entry. `expires_at` is only used for kPutExpiring. kTooLarge: the key or value is too
  // long. kIoError: the system has no memory. REQUIRES: `sequence` is above those of all entries
  // with the same key; kind is not kRangeTombstone.
  Status Add(Sequence sequence, Kind kind, Slice key, Slice value, uint64_t expires_at);
  // Adds a range tombstone; one with start >= end covers nothing and is ignored. REQUIRES:
  // `sequence` is above those of all earlier range tombstones.
  Status AddRange(Sequence sequence, Slice start, Slice end);

  // The writer calls this after each write. While it is busy and no reader needs the order of its
  // entries, this lets tasks of `executor` link them into the tree.
  static void ShareLinking(const std::shared_ptr<Memtable>& memtable, Executor* executor);
  bool is_sharing_linking() const { return ordered_.is_deferring(); }  // for the writer
  // Links the entries that wait, unless another thread is doing that.
  void Link();

  // Raises result->covering to the newest range tombstone over the key. Then decides the result if
  // the memtable has a version of key.key at or below key.sequence.
  void Get(const LookupKey& key, LookupResult* result) const;

  // Start loading the memory that Get reads for a key with this hash: first its index slot, and
  // when that has arrived, its entry.
  void Prefetch(uint64_t hash) const {
    if (entries() > 0) index_.Prefetch(hash);
  }
  void PrefetchEntry(uint64_t hash) const {
    if (entries() > 0) index_.PrefetchEntry(hash);
  }

  // Iterates over the entries of all sequences, without range tombstones. It may miss those that are
  // added after this call. The memtable must outlive the cursor, which fails with kIoError if the
  // system has no memory to order the entries.
  std::unique_ptr<Cursor> NewCursor() const;
  const MemtableRanges& ranges() const { return ranges_; }
  // The highest sequence of an entry, without range tombstones; 0 if there is none.
  Sequence sequence_last() const { return sequence_last_.load(std::memory_order_acquire); }

  // The spans that puts into this memtable have to cut; may be null. Set before any other thread
  // uses the memtable.
  void set_empty_spans(std::shared_ptr<EmptySpans> spans) { empty_spans_ = std::move(spans); }
  const std::shared_ptr<EmptySpans>& empty_spans() const { return empty_spans_; }

  size_t bytes() const;  // reserved for entries, index and ranges; compared with the size limit
  // The approximate memory in use. It is much less than bytes() while there are few entries.
  size_t used_bytes() const;
  uint64_t entries() const { return entries_.load(std::memory_order_relaxed); }
  uint64_t tombstones() const { return tombstones_.load(std::memory_order_relaxed); }
  uint64_t expiring() const { return expiring_.load(std::memory_order_relaxed); }
  uint64_t value_bytes_max() const { return value_bytes_max_.load(std::memory_order_relaxed); }

 private:
  // The newest version at or below key.sequence, or nullptr.
  const EntryTree::Entry* Find(const LookupKey& key) const;

  Arena arena_;
  KeyIndex index_;
  MemtableRanges ranges_;
  std::shared_ptr<EmptySpans> empty_spans_;
  std::atomic<uint64_t> entries_{0}, tombstones_{0}, expiring_{0}, value_bytes_max_{0};
  std::atomic<uint64_t> entry_bytes_{0};
  std::atomic<Sequence> sequence_last_{0};
  uint64_t next_decision_;  // the number of entries at which ShareLinking decides again
  std::atomic<bool> has_linker_{false};  // a task that links is queued or running
  OrderedEntries ordered_;
};

}  // namespace varve
