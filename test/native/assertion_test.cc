// The checks of the builds for tests end the process: assertions, those of the C++ library, and
// poisoned memory.
#include "core/util/assertion.h"

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "core/block/builder.h"
#include "core/block/memory.h"
#include "core/memtable/arena.h"
#include "core/memtable/memtable.h"
#include "status_helpers.h"

namespace varve::assertion_test {
namespace {

class AssertionDeathTest : public testing::Test {
 protected:
  // A plain fork is not safe while threads of other tests exist. GoogleTest restores the flag.
  void SetUp() override { testing::GTEST_FLAG(death_test_style) = "threadsafe"; }
};

TEST_F(AssertionDeathTest, NamesTheFileTheLineAndTheCondition) {
  const int two = 2;
  VARVE_ASSERT(two == 2);
  EXPECT_DEATH(VARVE_ASSERT(two == 3), "assertion_test.cc:[0-9]+: assertion failed: two == 3");
}

TEST_F(AssertionDeathTest, EntriesOfABlockAscend) {
  BlockBuilder builder;
  builder.Add("b", 0, PackTrailer(1, Kind::kPut), "");
  EXPECT_DEATH(builder.Add("a", 0, PackTrailer(2, Kind::kPut), ""), "builder.cc.*assertion failed");
}

TEST_F(AssertionDeathTest, ACursorAtItsEndDoesNotMove) {
  const Memtable memtable(4096);
  const auto cursor = memtable.NewCursor();
  cursor->SeekToFirst();
  EXPECT_DEATH(cursor->Next(), "assertion failed: valid_");
}

#if defined(__GLIBCXX__)
TEST_F(AssertionDeathTest, TheLibraryChecksIndexes) {
  std::vector<int> numbers(1);
  numbers.reserve(2);
  EXPECT_DEATH(numbers[1] = 0, "Assertion .* failed");
}
#endif

#if defined(__GLIBC__)
TEST(Assertion, AMutexIsHeldOnlyByTheThreadThatLockedIt) {
  std::mutex mutex;
  EXPECT_FALSE(IsHeld(mutex));
  mutex.lock();
  EXPECT_TRUE(IsHeld(mutex));
  std::thread([&] { EXPECT_FALSE(IsHeld(mutex)); }).join();
  mutex.unlock();
  EXPECT_FALSE(IsHeld(mutex));
}
#endif

}  // namespace
}  // namespace varve::assertion_test
