// Arena: alignment, large and empty requests, the reserved bytes, and the reuse of blocks.
#include "core/memtable/arena.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "core/util/poison.h"
#include "seed.h"

namespace varve::arena_test {
namespace {

TEST(Arena, AlignedAndDisjoint) {
  Arena arena(4096);
  std::vector<std::pair<char*, size_t>> pieces;
  for (size_t i = 0; i < 2000; ++i) {
    const size_t size = 1 + i * 7919 % (i % 100 == 0 ? 20000 : 200);
    char* const piece = arena.Allocate(size);
    ASSERT_NE(piece, nullptr);
    ASSERT_EQ(reinterpret_cast<uintptr_t>(piece) % 8, 0u);
    std::memset(piece, static_cast<int>(i % 251), size);
    pieces.emplace_back(piece, size);
  }
  for (size_t i = 0; i < pieces.size(); ++i) {
    for (size_t j = 0; j < pieces[i].second; ++j) {
      ASSERT_EQ(static_cast<uint8_t>(pieces[i].first[j]), i % 251);
    }
  }
}

TEST(Arena, EmptyRequestsGetDistinctAddresses) {
  Arena arena(4096);
  char* const first = arena.Allocate(0);
  EXPECT_NE(first, nullptr);
  EXPECT_NE(arena.Allocate(0), first);
}

TEST(Arena, LargeRequestsDoNotReplaceTheCurrentBlock) {
  Arena arena(4096);
  char* const before = arena.Allocate(8);
  EXPECT_NE(arena.Allocate(5000), nullptr);
  EXPECT_EQ(arena.Allocate(8), before + (kHasAddressSanitizer ? 16 : 8));
}

TEST(Arena, CountsWhatItReserves) {
  Arena arena(4096);
  EXPECT_EQ(arena.bytes_reserved(), 0u);
  EXPECT_NE(arena.Allocate(1), nullptr);
  const size_t one = arena.bytes_reserved();
  EXPECT_GE(one, 4096u);
  EXPECT_NE(arena.Allocate(1), nullptr);
  EXPECT_EQ(arena.bytes_reserved(), one);
  EXPECT_NE(arena.Allocate(10000), nullptr);
  EXPECT_GE(arena.bytes_reserved(), one + 10000);
}

// Together the arenas free more blocks than are kept for reuse.
TEST(Arena, ReusedBlocksBelongToOneArena) {
  constexpr size_t kPieceBytes = 60 << 10;
  struct Filled {
    Arena arena;
    std::vector<char*> pieces;
  };
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  std::mt19937_64 random(seed);
  std::array<std::unique_ptr<Filled>, 4> all;
  for (int round = 1; round <= 12; ++round) {
    for (size_t i = 0; i < all.size(); ++i) {
      std::unique_ptr<Filled>& one = all[i];
      if (one == nullptr) {
        one = std::make_unique<Filled>();
        one->pieces.resize(random() % 500);
        for (char*& piece : one->pieces) {
          piece = one->arena.Allocate(kPieceBytes);
          piece[0] = piece[kPieceBytes - 1] = static_cast<char>(i + 1);
        }
      }
    }
    for (size_t i = 0; i < all.size(); ++i) {
      for (const char* piece : all[i]->pieces) {
        ASSERT_EQ(static_cast<size_t>(piece[0]), i + 1);
        ASSERT_EQ(static_cast<size_t>(piece[kPieceBytes - 1]), i + 1);
      }
      if (random() % 3 != 0) all[i].reset();
    }
  }
}

}  // namespace
}  // namespace varve::arena_test
