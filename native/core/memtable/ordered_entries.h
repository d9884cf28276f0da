// OrderedEntries: the entries of a memtable in order. A busy writer leaves the ordering to
// another thread.
//
// Thread safety: Add, Defer and is_deferring by the writer; everything else by any thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "core/entry/cursor.h"
#include "core/memtable/arena.h"
#include "core/memtable/backlog.h"
#include "core/memtable/entry_tree.h"

namespace varve {

// The writer links each entry into the tree at once, unless it *defers*. Then its entries wait in
// the backlog (backlog.h) for another thread. A reader first links what is left there, and so does
// the writer when it stops deferring, as it does at a full backlog.
//
// Both go on if they cannot link, because the thread that does so has lost its core, or the system
// has no memory for the tree. A reader then orders a copy of the backlog for itself. The writer
// links its entry into a second tree, the *overflow*, which no other thread changes.
class OrderedEntries {
 public:
  using Entry = EntryTree::Entry;

  // `arena` belongs to the writer.
  explicit OrderedEntries(Arena* arena);

  // Returns false if the system has no memory; readers then see no change. REQUIRES: no entry has
  // this key and trailer.
  bool Add(const Entry* entry) {
    if (is_deferring_ && !backlog_.HasRoom(*entry)) is_deferring_ = false;
    if (!is_deferring_ && backlog_.LinkAll()) return tree_.Insert(entry);
    if (!backlog_.HasRoom(*entry)) return AddToOverflow(entry);
    backlog_.Push(entry);
    return true;
  }
  // Starts or stops deferring. Does not start if the system has no memory for the backlog.
  void Defer(bool is_on);
  bool is_deferring() const { return is_deferring_; }
  // Whether a reader has needed the order since the last call.
  bool TakeWasRead() { return was_read_.exchange(false, std::memory_order_relaxed); }

  // These find all entries that were added before the call. The cursor fails with kIoError if the
  // system has no memory for it.
  const Entry* SeekAtOrAfter(Slice key, uint64_t trailer) const;
  std::unique_ptr<Cursor> NewCursor() const;

  Backlog* backlog() const { return &backlog_; }
  // The memory that does not come from the writer's arena.
  size_t bytes_reserved() const { return pages_.bytes_reserved(); }

 private:
  bool LinkForReader() const;
  bool AddToOverflow(const Entry* entry);
  const EntryTree* overflow() const {
    return has_overflow_.load(std::memory_order_acquire) ? &*overflow_ : nullptr;
  }

  Arena* const arena_;
  bool is_deferring_ = false;
  mutable std::atomic<bool> was_read_{false};
  std::atomic<bool> has_overflow_{false};
  std::optional<EntryTree> overflow_;
  Arena pages_;  // of the tree, once other threads may link
  mutable Backlog backlog_{&tree_};
  EntryTree tree_;
};

}  // namespace varve
