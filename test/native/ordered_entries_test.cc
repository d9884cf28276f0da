// OrderedEntries: readers find every entry, whichever thread links it, and also if none can.
#include "core/memtable/ordered_entries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <new>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "seed.h"

namespace varve::ordered_entries_test {
thread_local bool has_no_memory = false;
}

// Arenas take their blocks from this function.
void* operator new(size_t size, const std::nothrow_t&) noexcept {
  return varve::ordered_entries_test::has_no_memory ? nullptr : ::operator new(size);
}

namespace varve::ordered_entries_test {
namespace {

using Entry = EntryTree::Entry;

struct WithoutMemory {
  WithoutMemory() { has_no_memory = true; }
  ~WithoutMemory() { has_no_memory = false; }
};

class OrderedEntriesTest : public testing::Test {
 protected:
  OrderedEntriesTest() { Add(1000); }

  const Entry* NewEntry(const std::string& prefix = "") {
    const std::string key = prefix + std::to_string(random_() % 3000);
    return Entry::New(&arena_, key, PackTrailer(++sequence_, Kind::kPut), "", "value");
  }
  void Add(uint64_t count, const std::string& prefix = "") {
    for (uint64_t i = 0; i < count; ++i) {
      added_.push_back(NewEntry(prefix));
      ASSERT_TRUE(ordered_.Add(added_.back()));
    }
  }

  void Check(Cursor* cursor) {
    std::sort(added_.begin(), added_.end(), [](const Entry* a, const Entry* b) {
      return a->CompareTo(b->key(), b->trailer) < 0;
    });
    const auto trailer = [&] { return cursor->valid() ? cursor->trailer() : 0; };
    cursor->SeekToFirst();
    for (const Entry* entry : added_) {
      ASSERT_EQ(trailer(), entry->trailer);
      cursor->Next();
    }
    ASSERT_FALSE(cursor->valid());
    cursor->SeekToLast();
    for (auto entry = added_.rbegin(); entry != added_.rend(); ++entry) {
      ASSERT_EQ(trailer(), (*entry)->trailer);
      cursor->Prev();
    }
    ASSERT_FALSE(cursor->valid());
    for (size_t at = 1; at < added_.size(); at += 97) {
      const Entry* const entry = added_[at];
      ASSERT_EQ(ordered_.SeekAtOrAfter(entry->key(), entry->trailer), entry);
      cursor->Seek(entry->key(), entry->trailer);
      ASSERT_EQ(trailer(), entry->trailer);
      ASSERT_EQ(cursor->value(), "value");
      if (added_[at - 1]->key() == entry->key()) continue;
      cursor->SeekBefore(entry->key());
      ASSERT_EQ(trailer(), added_[at - 1]->trailer);
    }
  }
  void Check() { Check(ordered_.NewCursor().get()); }

  const uint64_t seed_ = TestSeed();
  const testing::ScopedTrace trace_{__FILE__, __LINE__, seed_};
  std::mt19937_64 random_{seed_};
  Sequence sequence_ = 0;
  Arena arena_{16 << 10};
  OrderedEntries ordered_{&arena_};
  Backlog* const backlog_ = ordered_.backlog();
  std::vector<const Entry*> added_;
};

TEST_F(OrderedEntriesTest, AWriterThatDoesNotDeferNeedsNoBacklog) {
  EXPECT_FALSE(backlog_->is_open());
  EXPECT_EQ(ordered_.bytes_reserved(), 0u);
  Check();
}

TEST_F(OrderedEntriesTest, ReadersLinkTheBacklog) {
  ordered_.Defer(true);
  Add(1000);
  EXPECT_EQ(backlog_->size(), 1000u);
  EXPECT_EQ(ordered_.SeekAtOrAfter(added_.back()->key(), added_.back()->trailer), added_.back());
  EXPECT_EQ(backlog_->size(), 0u);
  Add(1000);
  Check();
  EXPECT_EQ(backlog_->size(), 0u);
  EXPECT_GT(ordered_.bytes_reserved(), 0u);
}

TEST_F(OrderedEntriesTest, TheWriterLinksAFullBacklog) {
  ordered_.Defer(true);
  Add(Backlog::kSlots);
  EXPECT_EQ(backlog_->size(), Backlog::kSlots);
  Add(1);
  EXPECT_EQ(backlog_->size(), 0u);
  EXPECT_FALSE(ordered_.is_deferring());
  Check();
}

TEST_F(OrderedEntriesTest, FewLongKeysFillTheBacklog) {
  ordered_.Defer(true);
  const Backlog::Claim stalled(backlog_);
  Add(17, std::string(65'000, 'k'));
  EXPECT_FALSE(ordered_.is_deferring());
  Check();
}

TEST_F(OrderedEntriesTest, NoThreadNeedsTheOneThatHasTheClaim) {
  ordered_.Defer(true);
  {
    const Backlog::Claim stalled(backlog_);
    ASSERT_TRUE(stalled.is_held());
    Add(100);
    Check();
    Add(2 * Backlog::kSlots);
    EXPECT_EQ(backlog_->size(), Backlog::kSlots);
    Check();
  }
  Add(100);
  Check();
  EXPECT_EQ(backlog_->size(), 0u);
}

TEST_F(OrderedEntriesTest, AnEntryThatIsLinkedAfterItWasCopiedIsReturnedOnce) {
  ordered_.Defer(true);
  Backlog::Claim slow(backlog_);
  Add(1000);
  const std::unique_ptr<Cursor> cursor = ordered_.NewCursor();
  ASSERT_TRUE(slow.Link(500));
  Check(cursor.get());
}

TEST_F(OrderedEntriesTest, EntriesStayWhileTheTreeGetsNoMemory) {
  ordered_.Defer(true);
  Add(Backlog::kSlots);
  {
    const WithoutMemory without;
    EXPECT_FALSE(backlog_->LinkAll());
    EXPECT_GT(backlog_->size(), 1000u);
    EXPECT_EQ(ordered_.SeekAtOrAfter(added_.back()->key(), added_.back()->trailer), added_.back());
    const std::unique_ptr<Cursor> cursor = ordered_.NewCursor();
    cursor->SeekToFirst();
    EXPECT_FALSE(cursor->valid());
    EXPECT_EQ(cursor->status().code(), Code::kIoError);
  }
  Check();
}

TEST_F(OrderedEntriesTest, AnEntryThatIsRefusedForLackOfMemoryLeavesNoTrace) {
  ordered_.Defer(true);
  Add(1);
  std::vector<const Entry*> entries(3 * Backlog::kSlots);
  for (const Entry*& entry : entries) entry = NewEntry();
  {
    const WithoutMemory without;
    for (const Entry* entry : entries) {
      if (ordered_.Add(entry)) added_.push_back(entry);
    }
  }
  EXPECT_LT(added_.size(), sequence_);
  Add(100);
  Check();
}

// The linker keeps its claim at times until the writer has filled the backlog. Meant for
// ThreadSanitizer.
TEST_F(OrderedEntriesTest, ReadersFindEveryEntryBesideAWriterAndALinker) {
  ordered_.Defer(true);
  constexpr size_t kEntries = 10 * Backlog::kSlots;
  const size_t before = added_.size();
  while (added_.size() < kEntries) added_.push_back(NewEntry());
  std::atomic<size_t> visible{before};
  std::vector<std::thread> threads;
  threads.emplace_back([&] {
    for (size_t stall_at = 3 * Backlog::kSlots; visible < kEntries; std::this_thread::yield()) {
      Backlog::Claim claim(backlog_);
      if (!claim.is_held()) continue;
      if (visible >= stall_at) {
        const size_t end = std::min(kEntries, visible + Backlog::kSlots + 500);
        while (visible < end) std::this_thread::yield();
        stall_at = end + 2 * Backlog::kSlots;
      }
      ASSERT_TRUE(claim.Link(backlog_->pushed()));
    }
  });
  threads.emplace_back([&] {
    for (size_t count = 0; count < kEntries; std::this_thread::yield()) {
      count = visible;
      const Entry* const entry = added_[count - 1];
      ASSERT_EQ(ordered_.SeekAtOrAfter(entry->key(), entry->trailer), entry);
    }
  });
  threads.emplace_back([&] {
    for (size_t count = 0; count < kEntries;) {
      count = visible;
      size_t found = 0;
      const std::unique_ptr<Cursor> cursor = ordered_.NewCursor();
      for (cursor->SeekToFirst(); cursor->valid(); cursor->Next()) {
        found += cursor->sequence() <= count;
      }
      ASSERT_EQ(found, count);
    }
  });
  for (size_t at = before; at < kEntries; ++at) {
    if (at % 500 == 0) ordered_.Defer(at % 2000 != 0);
    EXPECT_TRUE(ordered_.Add(added_[at]));
    visible = at + 1;
  }
  for (std::thread& thread : threads) thread.join();
  Check();
}

}  // namespace
}  // namespace varve::ordered_entries_test
