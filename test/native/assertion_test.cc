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
#include "core/util/poison.h"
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

#if defined(VARVE_ADDRESS_SANITIZER)
using PoisonDeathTest = AssertionDeathTest;

char Read(const char* at) { return *static_cast<const volatile char*>(at); }
bool IsPoisoned(const char* at) { return __asan_address_is_poisoned(at) != 0; }

TEST_F(PoisonDeathTest, AReadBehindAValueOfTheMemtableIsReported) {
  Memtable memtable(4096);
  ASSERT_OK(memtable.Add(1, Kind::kPut, "key1", "1234", 0));
  ASSERT_OK(memtable.Add(2, Kind::kPut, "key2", "5678", 0));
  const auto cursor = memtable.NewCursor();
  cursor->SeekToFirst();
  const char* const value = cursor->value().data();
  EXPECT_EQ(Read(value + 3), '4');
  EXPECT_DEATH(Read(value + 4), "use-after-poison");
}

TEST(Poison, OnlyTheRequestedBytesOfAnArenaAreAccessible) {
  Arena arena(4096);
  std::vector<std::pair<char*, size_t>> pieces;
  for (size_t i = 0; i < 3000; ++i) {
    const size_t size = i < 2000 ? i % 9 : i * 7919 % 6000;
    pieces.emplace_back(arena.Allocate(size), size);
  }
  for (const auto& [piece, size] : pieces) {
    ASSERT_EQ(__asan_region_is_poisoned(piece, size), nullptr) << size;
    ASSERT_TRUE(IsPoisoned(piece - 1) && IsPoisoned(piece + size)) << size;
  }
}

TEST(Poison, RedZonesDoNotCountAsReserved) {
  Arena arena(4096);
  ASSERT_NE(arena.Allocate(8), nullptr);
  const size_t one_block = arena.bytes_reserved();
  for (int i = 1; i < 4096 / 8; ++i) std::memset(arena.Allocate(8), 0, 8);
  EXPECT_EQ(arena.bytes_reserved(), one_block);
  EXPECT_LT(one_block, 2 * 4096u);
}

TEST(Poison, ASpareBlockIsNotAccessible) {
  const Arena keeps_spare_blocks;
  auto arena = std::make_unique<Arena>();
  const char* const piece = arena->Allocate(100);
  EXPECT_FALSE(IsPoisoned(piece));
  arena.reset();
  EXPECT_TRUE(IsPoisoned(piece));
}

TEST(Poison, ABlockOfATableHasRedZones) {
  for (const BlockLife life : {BlockLife::kShort, BlockLife::kCached}) {
    const BlockMemory block = AllocateBlock(100, life);
    EXPECT_EQ(__asan_region_is_poisoned(block.get(), 100), nullptr);
    EXPECT_TRUE(IsPoisoned(block.get() - 1) && IsPoisoned(block.get() + 100));
  }
}
#endif

}  // namespace
}  // namespace varve::assertion_test
