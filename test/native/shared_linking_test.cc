// When an engine lets tasks link the entries of its memtable, and what readers see meanwhile.
#include <gtest/gtest.h>

#include <string>
#include <thread>
#include <utility>

#include "engine_support.h"

namespace varve::shared_linking_test {
namespace {

// Decides about sharing without a clock.
class SharingExecutor final : public Executor {
 public:
  explicit SharingExecutor(std::unique_ptr<Executor> executor) : runner(std::move(executor)) {}
  void Submit(Lane lane, Task task) override { runner->Submit(lane, std::move(task)); }
  bool IsSharingWorthwhile() override { return is_worthwhile; }
  void Drain() override { runner->Drain(); }

  const std::unique_ptr<Executor> runner;
  bool is_worthwhile = true;
};

std::string KeyOf(Sequence sequence) { return "key" + std::to_string(sequence * 7919 % 1000); }

uint64_t CountUpTo(const Memtable& memtable, Sequence sequence) {
  uint64_t count = 0;
  const std::unique_ptr<Cursor> cursor = memtable.NewCursor();
  for (cursor->SeekToFirst(); cursor->valid(); cursor->Next()) {
    count += cursor->sequence() <= sequence;
  }
  return count;
}

LookupResult GetAt(const Memtable& memtable, Sequence written, Sequence visible) {
  const std::string key = KeyOf(written);
  LookupResult result;
  memtable.Get({key, Hash64(key), visible}, &result);
  return result;
}

class SharedLinkingTest : public EngineFixture {
 protected:
  explicit SharedLinkingTest(std::unique_ptr<Executor> runner)
      : EngineFixture(std::make_shared<SharingExecutor>(std::move(runner))) {}

  SharingExecutor& executor() { return static_cast<SharingExecutor&>(*engine_.executor()); }
  void Put(int count) {
    for (int i = 0; i < count; i += 4) {
      const Sequence last = engine_.visible_sequence();
      const Frame frame{{KeyOf(last + 1), "v"},
                        {KeyOf(last + 2), "v"},
                        {KeyOf(last + 3), "v"},
                        {KeyOf(last + 4), "v"}};
      ASSERT_TRUE(Write(frame).ok());
    }
  }
};

class SteppedLinking : public SharedLinkingTest {
 protected:
  SteppedLinking() : SharedLinkingTest(std::make_unique<SteppedExecutor>(0)) {}
  SteppedExecutor& tasks() { return static_cast<SteppedExecutor&>(*executor().runner); }
};

TEST_F(SteppedLinking, ASmallMemtableSubmitsNoTask) {
  Put(4000);
  EXPECT_FALSE(memtable_->is_sharing_linking());
  EXPECT_EQ(tasks().queued(), 0u);
}

TEST_F(SteppedLinking, TheExecutorMayDecline) {
  executor().is_worthwhile = false;
  Put(10'000);
  EXPECT_FALSE(memtable_->is_sharing_linking());
  EXPECT_EQ(tasks().queued(), 0u);
}

TEST_F(SteppedLinking, FrequentScansKeepTheLinkingWithTheWriter) {
  for (int i = 0; i < 20; ++i) {
    Put(500);
    memtable_->NewCursor();
  }
  EXPECT_EQ(tasks().queued(), 0u);
  Put(4000);
  EXPECT_EQ(tasks().queued_lanes(), 1u << static_cast<int>(Lane::kLink));
}

TEST_F(SteppedLinking, OneTaskWaitsAtATime) {
  Put(20'000);
  EXPECT_EQ(tasks().queued(), 1u);
  EXPECT_TRUE(tasks().Step());
  Put(3000);
  EXPECT_EQ(tasks().queued(), 1u);
  EXPECT_EQ(CountUpTo(*memtable_, kSequenceMax), 23'000u);
}

TEST_F(SteppedLinking, SnapshotsAndRangeTombstonesApplyToEntriesThatWait) {
  Put(7000);
  ASSERT_TRUE(memtable_->is_sharing_linking());
  ASSERT_TRUE(memtable_->AddRange(7001, "k", "l").ok());
  EXPECT_EQ(GetAt(*memtable_, 7000, 7001).state, LookupResult::State::kDeleted);
  const LookupResult old = GetAt(*memtable_, 7000, 6999);
  EXPECT_EQ(old.state, LookupResult::State::kFound);
  EXPECT_EQ(old.sequence, 6000u);
}

TEST_F(SteppedLinking, AWaitingTaskDoesNotKeepItsMemtable) {
  Put(7000);
  engine_.SetView(std::make_shared<const View>(std::make_shared<Memtable>(1 << 10),
                                               std::vector<std::shared_ptr<Memtable>>(),
                                               std::vector<View::Tables>()));
  const std::weak_ptr<Memtable> replaced = std::exchange(memtable_, nullptr);
  EXPECT_TRUE(replaced.expired());
  EXPECT_TRUE(tasks().Step());
}

class ThreadedLinking : public SharedLinkingTest {
 protected:
  ThreadedLinking() : SharedLinkingTest(NewThreadExecutor({})) {}
};

// The reader pauses, so that the writer shares its work in between. Meant for ThreadSanitizer.
TEST_F(ThreadedLinking, AnotherThreadSeesEveryVisibleEntry) {
  constexpr Sequence kEntries = 40'000;
  std::thread reader([&] {
    for (Sequence next = 5000; next <= kEntries; next += 5000) {
      while (engine_.visible_sequence() < next) std::this_thread::yield();
      const Sequence visible = engine_.visible_sequence();
      ASSERT_EQ(GetAt(*memtable_, visible, visible - 1).sequence, visible - 1000);
      ASSERT_EQ(CountUpTo(*memtable_, visible), visible);
    }
  });
  Put(kEntries);
  reader.join();
  executor().Drain();
}

}  // namespace
}  // namespace varve::shared_linking_test
