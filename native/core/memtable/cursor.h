// MemtableCursor: iterates over an EntryTree, one leaf at a time.
//
// The cursor may miss entries that were added to a leaf after it was read. Their sequences are
// above the one up to which its reader may see entries.
#pragma once

#include <algorithm>

#include "core/entry/cursor.h"
#include "core/memtable/entry_tree.h"
#include "core/util/assertion.h"
#include "core/util/prefetch.h"

namespace varve {

class MemtableCursor final : public Cursor {
 public:
  // `tree` must outlive the cursor.
  explicit MemtableCursor(const EntryTree* tree) : tree_(tree) {}

  void SeekToFirst() override {
    has_ahead_ = false;
    tree_->First(&batch_);
    StartForward(0);
  }
  void SeekToLast() override {
    tree_->Last(&batch_);
    StartBackward(batch_.count);
  }
  void Seek(Slice key, uint64_t trailer) override;
  void SeekBefore(Slice key) override { StartBackward(tree_->Seek(key, kTrailerFirst, &batch_)); }
  void Next() override {
    VARVE_ASSERT(valid_);
    if (++at_ == batch_.count) return StartForward(at_);
    CopyEntry();
    // The next value is probably as long as this one.
    if (at_ + 1 < batch_.count)
      PrefetchBytes(batch_.entries[at_ + 1], std::min<size_t>(key_.size() + value_.size(), 1024));
    if (at_ == batch_.count / 2) ReadAhead();
  }
  void Prev() override {
    VARVE_ASSERT(valid_);
    if (--at_ >= 0) {
      CopyEntry();
    } else {
      StartBackward(tree_->Seek(key_, trailer_, &batch_));
    }
  }

 private:
  void StartForward(int at);
  void ReadAhead();
  void StartBackward(int end);
  void CopyEntry() {
    const EntryTree::Entry* const entry = batch_.entries[at_];
    trailer_ = entry->trailer;
    key_ = entry->key();
    value_ = entry->value();
  }

  const EntryTree* const tree_;
  EntryTree::Batch batch_{};
  EntryTree::Batch ahead_{};  // when moving forward: the next leaf, if it was read already
  bool has_ahead_ = false;
  int at_ = 0;
};

}  // namespace varve
