// OrderedEntries: reads that combine the tree, the overflow and the backlog.
#include "core/memtable/ordered_entries.h"

#include <vector>

#include "core/memtable/cursor.h"

namespace varve {
namespace {

constexpr size_t kCopyBlockBytes = 16 << 10;

// Iterates over several trees, and over a copy of a backlog. Unlike a merging cursor it may change
// its direction with each seek, and returns an entry once if two of its sources have it.
class UnionCursor final : public Cursor {
 public:
  void AddTree(const EntryTree* tree) {
    sources_.push_back(std::make_unique<MemtableCursor>(tree));
  }
  void AddCopyOf(const Backlog& backlog) {
    EntryTree* const copy = &copy_.emplace(&arena_.emplace(kCopyBlockBytes));
    bool has_memory = true;
    backlog.Visit([&](const auto* entry) { has_memory = has_memory && copy->Insert(entry); });
    if (has_memory) return AddTree(copy);
    Fail(Status(Code::kIoError, "the system has no memory to order the entries of a memtable"));
  }

  void SeekToFirst() override {
    Move(kForward, [](Cursor* source) { source->SeekToFirst(); });
  }
  void SeekToLast() override {
    Move(kBackward, [](Cursor* source) { source->SeekToLast(); });
  }
  void Seek(Slice key, uint64_t trailer) override {
    Move(kForward, [&](Cursor* source) { source->Seek(key, trailer); });
  }
  void SeekBefore(Slice key) override {
    Move(kBackward, [&](Cursor* source) { source->SeekBefore(key); });
  }
  void Next() override {
    VARVE_ASSERT(valid_);
    Move(kForward, [this](Cursor* source) {
      if (IsAtEntry(*source)) source->Next();
    });
  }
  void Prev() override {
    VARVE_ASSERT(valid_);
    Move(kBackward, [this](Cursor* source) {
      if (IsAtEntry(*source)) source->Prev();
    });
  }

 private:
  static constexpr int kForward = 1, kBackward = -1;

  // An entry never moves, so its address identifies it.
  bool IsAtEntry(const Cursor& source) const {
    return source.valid() && source.key().data() == key_.data();
  }

  template <typename Step>
  void Move(int direction, Step step) {
    if (!status_.ok()) return;
    const Cursor* nearest = nullptr;
    for (const auto& source : sources_) {
      step(source.get());
      if (!source->valid()) continue;
      if (nearest == nullptr || direction * Compare(*source, *nearest) < 0) nearest = source.get();
    }
    valid_ = nearest != nullptr;
    if (!valid_) return;
    key_ = nearest->key();
    trailer_ = nearest->trailer();
    value_ = nearest->value();
  }
  static int Compare(const Cursor& a, const Cursor& b) {
    return CompareEntries(a.key(), a.trailer(), b.key(), b.trailer());
  }

  std::optional<Arena> arena_;
  std::optional<EntryTree> copy_;
  std::vector<std::unique_ptr<MemtableCursor>> sources_;
};

}  // namespace

OrderedEntries::OrderedEntries(Arena* arena)
    : arena_(arena), pages_(arena->block_bytes()), tree_(arena) {}

void OrderedEntries::Defer(bool is_on) {
  if (is_on && !backlog_.is_open() && backlog_.Open(arena_)) tree_.set_arena(&pages_);
  is_deferring_ = is_on && backlog_.is_open();
}

bool OrderedEntries::LinkForReader() const {
  // Without the check, readers on several threads would take the cache line from each other.
  if (!was_read_.load(std::memory_order_relaxed)) was_read_.store(true, std::memory_order_relaxed);
  return backlog_.LinkAll();
}

bool OrderedEntries::AddToOverflow(const Entry* entry) {
  if (overflow() != nullptr) return overflow_->Insert(entry);
  if (!overflow_.emplace(arena_).Insert(entry)) return false;
  has_overflow_.store(true, std::memory_order_release);
  return true;
}

const EntryTree::Entry* OrderedEntries::SeekAtOrAfter(Slice key, uint64_t trailer) const {
  const Entry* first = nullptr;
  const auto consider = [&](const Entry* entry) {
    if (entry == nullptr) return;
    if (first == nullptr || entry->CompareTo(first->key(), first->trailer) < 0) first = entry;
  };
  if (!LinkForReader()) {
    backlog_.Visit([&](const Entry* entry) {
      if (entry->CompareTo(key, trailer) >= 0) consider(entry);
    });
  }
  consider(tree_.SeekAtOrAfter(key, trailer));
  if (const EntryTree* const tree = overflow()) consider(tree->SeekAtOrAfter(key, trailer));
  return first;
}

std::unique_ptr<Cursor> OrderedEntries::NewCursor() const {
  const bool is_linked = LinkForReader();
  if (is_linked && overflow() == nullptr) return std::make_unique<MemtableCursor>(&tree_);
  auto cursor = std::make_unique<UnionCursor>();
  if (!is_linked) cursor->AddCopyOf(backlog_);
  cursor->AddTree(&tree_);
  if (const EntryTree* const tree = overflow()) cursor->AddTree(tree);
  return cursor;
}

}  // namespace varve
