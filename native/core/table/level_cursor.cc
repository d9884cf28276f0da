// LevelCursor: moves from one table of the run to the next.
#include "core/table/level_cursor.h"

#include <algorithm>

#include "core/util/assertion.h"

namespace varve {
namespace {

class LevelCursor final : public Cursor {
 public:
  LevelCursor(TableRun tables, const TableReader::CursorOptions& options)
      : tables_(tables), options_(options) {}

  void SeekToFirst() override {
    if (!Open(0)) return;
    cursor_->SeekToFirst();
    FindForward();
  }
  void SeekToLast() override {
    if (!Open(tables_.size() - 1)) return;
    cursor_->SeekToLast();
    FindBackward();
  }
  void Seek(Slice key, uint64_t trailer) override {
    const auto table = std::partition_point(
        tables_.begin(), tables_.end(),
        [key](const auto& candidate) { return EndsBefore(candidate->properties(), key); });
    if (!Open(static_cast<size_t>(table - tables_.begin()))) return;
    cursor_->Seek(key, trailer);
    FindForward();
  }
  void SeekBefore(Slice key) override {
    const auto after = std::partition_point(
        tables_.begin(), tables_.end(),
        [key](const auto& table) { return Slice(table->properties().key_first) < key; });
    // If all tables begin at or after `key`, the subtraction wraps around, and Open finds no table.
    if (!Open(static_cast<size_t>(after - tables_.begin()) - 1)) return;
    cursor_->SeekBefore(key);
    FindBackward();
  }
  void Next() override {
    VARVE_ASSERT(valid_);
    cursor_->Next();
    FindForward();
  }
  void Prev() override {
    VARVE_ASSERT(valid_);
    cursor_->Prev();
    FindBackward();
  }
  void set_tier(ReadTier tier) override {
    options_.tier = tier;
    if (cursor_) cursor_->set_tier(tier);
  }

 private:
  // Returns false if there is no such table. The cursor is then invalid.
  bool Open(size_t at) {
    valid_ = false;
    status_ = Status();
    if (at >= tables_.size()) return false;
    if (cursor_ && at == at_) return true;
    at_ = at;
    cursor_ = tables_[at]->NewCursor(options_);
    return true;
  }

  void FindForward() {
    while (!CopyEntry() && status_.ok() && Open(at_ + 1)) cursor_->SeekToFirst();
  }
  void FindBackward() {
    while (!CopyEntry() && status_.ok() && Open(at_ - 1)) cursor_->SeekToLast();
  }
  // Returns false if the table's cursor is invalid.
  bool CopyEntry() {
    valid_ = cursor_->valid();
    if (valid_) {
      key_ = cursor_->key();
      trailer_ = cursor_->trailer();
      value_ = cursor_->value();
    } else {
      status_ = cursor_->status();
    }
    return valid_;
  }

  const TableRun tables_;
  TableReader::CursorOptions options_;
  std::unique_ptr<Cursor> cursor_;  // of tables_[at_]
  size_t at_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> NewLevelCursor(TableRun tables, const TableReader::CursorOptions& options) {
  return std::make_unique<LevelCursor>(tables, options);
}

}  // namespace varve
