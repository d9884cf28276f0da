// MergingCursor: an array of children, sorted by their current entries.
#include "core/entry/merging.h"

#include <algorithm>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

class EmptyCursor final : public Cursor {
 public:
  void SeekToFirst() override {}
  void SeekToLast() override {}
  void Seek(Slice, uint64_t) override {}
  void SeekBefore(Slice) override {}
  void Next() override { VARVE_ASSERT(valid_); }
  void Prev() override { VARVE_ASSERT(valid_); }
};

// There are few children, so a sorted array is faster than a heap. While the entries of one child
// follow each other, each costs only one comparison.
template <bool kReverse>
class MergingCursor final : public Cursor {
 public:
  explicit MergingCursor(std::vector<std::unique_ptr<Cursor>> children)
      : children_(std::move(children)) {
    order_.reserve(children_.size());
  }

  void SeekToFirst() override {
    Start([](Cursor* child) { child->SeekToFirst(); });
  }
  void SeekToLast() override {
    Start([](Cursor* child) { child->SeekToLast(); });
  }
  void Seek(Slice key, uint64_t trailer) override {
    Start([key, trailer](Cursor* child) { child->Seek(key, trailer); });
  }
  void SeekBefore(Slice key) override {
    Start([key](Cursor* child) { child->SeekBefore(key); });
  }
  void Next() override {
    VARVE_ASSERT(valid_ && !kReverse);
    order_.front().cursor->Next();
    Reorder();
  }
  void Prev() override {
    VARVE_ASSERT(valid_ && kReverse);
    order_.front().cursor->Prev();
    Reorder();
  }
  void set_tier(ReadTier tier) override {
    for (const auto& child : children_) child->set_tier(tier);
  }

 private:
  struct Child {
    uint64_t prefix;
    Cursor* cursor;
  };

  static uint64_t PrefixOf(const Cursor& cursor) { return KeyPrefix(cursor.key(), Slice()); }
  // Whether `a` comes before `b` in the direction of the cursor.
  static bool Before(const Child& a, const Child& b) {
    if (a.prefix != b.prefix) return (a.prefix < b.prefix) != kReverse;
    const int order =
        CompareEntries(a.cursor->key(), a.cursor->trailer(), b.cursor->key(), b.cursor->trailer());
    return kReverse ? order > 0 : order < 0;
  }

  template <typename Move>
  void Start(Move move) {
    valid_ = false;
    status_ = Status();
    order_.clear();
    for (const auto& child : children_) {
      move(child.get());
      if (child->valid()) {
        order_.push_back({PrefixOf(*child), child.get()});
      } else if (!child->status().ok()) {
        Fail(child->status());
        // A child that needs the disk does not stop the others, so that they start their reads too.
        if (!status_.IsWouldBlock()) return;
      }
    }
    if (!status_.ok()) return;
    std::sort(order_.begin(), order_.end(), Before);
    CopyEntry();
  }

  // Moves the first child, which has advanced, to its new place in the order.
  void Reorder() {
    Cursor* const moved = order_.front().cursor;
    if (moved->valid()) {
      const Child child = {PrefixOf(*moved), moved};
      size_t at = 0;
      for (; at + 1 < order_.size() && Before(order_[at + 1], child); ++at) {
        order_[at] = order_[at + 1];
      }
      order_[at] = child;
    } else {
      if (!moved->status().ok()) return Fail(moved->status());
      order_.erase(order_.begin());
    }
    CopyEntry();
  }

  void CopyEntry() {
    valid_ = !order_.empty();
    if (!valid_) return;
    const Cursor& first = *order_.front().cursor;
    key_ = first.key();
    trailer_ = first.trailer();
    value_ = first.value();
  }

  const std::vector<std::unique_ptr<Cursor>> children_;
  std::vector<Child> order_;  // the valid children, beginning with the one that has the next entry
};

}  // namespace

std::unique_ptr<Cursor> NewMergingCursor(std::vector<std::unique_ptr<Cursor>> children,
                                         bool reverse) {
  if (children.empty()) return std::make_unique<EmptyCursor>();
  if (children.size() == 1) return std::move(children.front());
  if (reverse) return std::make_unique<MergingCursor<true>>(std::move(children));
  return std::make_unique<MergingCursor<false>>(std::move(children));
}

}  // namespace varve
