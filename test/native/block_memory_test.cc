// BlockHeap: allocations never overlap, and freed memory is used again or given back.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "core/block/memory.h"
#include "core/util/residency.h"
#include "testing/seeded_random.h"

namespace varve::block_memory_test {
namespace {

constexpr size_t kMiB = 1 << 20;

// Allocations that are filled with a byte each, which is checked when they are freed.
class Filled {
 public:
  explicit Filled(BlockHeap* heap) : heap_(heap) {}
  ~Filled() {
    while (count() > 0) Free(count() - 1);
  }
  void Add(size_t size) {
    const One one{heap_->Allocate(size), size, static_cast<char>(++added_)};
    EXPECT_EQ(reinterpret_cast<uintptr_t>(one.bytes) % 16, 0u);
    std::memset(one.bytes, one.fill, size);
    all_.push_back(one);
    bytes_ += size;
  }
  void Free(size_t at) {
    const One one = std::exchange(all_[at], all_.back());
    all_.pop_back();
    EXPECT_TRUE(std::string_view(one.bytes, one.size) == std::string(one.size, one.fill));
    heap_->Free(one.bytes);
    bytes_ -= one.size;
  }
  size_t count() const { return all_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  struct One {
    char* bytes;
    size_t size;
    char fill;
  };
  BlockHeap* const heap_;
  std::vector<One> all_;
  size_t bytes_ = 0, added_ = 0;
};

// Replaces random allocations by others, as a full cache does.
void Churn(Filled* filled, SeededRandom* random, size_t capacity, size_t size_max, int rounds) {
  for (int i = 0; i < rounds; ++i) {
    filled->Add(random->Below(size_max + 1));
    while (filled->bytes() > capacity) filled->Free(random->Below(filled->count()));
  }
}

TEST(BlockHeap, EverySizeAtTheEdgesKeepsItsBytes) {
  BlockHeap heap;
  Filled filled(&heap);
  for (size_t size = 0; size <= 70; ++size) {
    filled.Add(size);
    filled.Add(BlockHeap::kSmallBytesMax - size);
  }
}

TEST(BlockHeap, PacksBlocksTightly) {
  BlockHeap heap;
  Filled filled(&heap);
  filled.Add(4000);
  EXPECT_LE(heap.region_bytes(), kMiB / 4);
  // The regions are full whenever the heap grows.
  while (filled.bytes() < 12 * kMiB) {
    const size_t before = heap.region_bytes();
    filled.Add(4000);
    if (heap.region_bytes() == before) continue;
    EXPECT_LE(before, filled.bytes() + filled.bytes() / 50);
  }
}

TEST(BlockHeap, StaysNearWhatIsAllocatedWhileSizesChange) {
  BlockHeap heap;
  Filled filled(&heap);
  SeededRandom random(1);
  // What is allocated, a sixth for gaps, and a region that has just begun.
  constexpr size_t kAllocated = 6 * kMiB, kSteady = kAllocated + kAllocated / 6 + 2 * kMiB;
  Churn(&filled, &random, kAllocated, 8192, 6000);
  EXPECT_LE(heap.region_bytes(), kSteady);
  // Small allocations that stay keep large ones out of their regions for a while.
  for (const size_t size_max : {size_t{2000}, BlockHeap::kSmallBytesMax, size_t{8192}}) {
    Churn(&filled, &random, kAllocated, size_max, static_cast<int>(48 * kMiB / size_max));
    EXPECT_LE(heap.region_bytes(), 2 * kSteady) << size_max;
  }
}

TEST(BlockHeap, GivesEmptyRegionsBack) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    BlockHeap heap;
    Filled filled(&heap);
    SeededRandom random(seed);
    Churn(&filled, &random, 7 * kMiB, 16 << 10, 2000);
    EXPECT_GE(heap.region_bytes(), filled.bytes());
    while (filled.count() > 0) filled.Free(random.Below(filled.count()));
    EXPECT_LE(heap.region_bytes(), kMiB / 4) << seed;
  }
}

TEST(BlockHeap, PreparesOneSpareRegionForALargeHeap) {
  BlockHeap heap;
  Filled filled(&heap);
  heap.PrepareSpare();
  EXPECT_EQ(heap.region_bytes(), 0u);
  while (filled.bytes() < 3 * kMiB) filled.Add(4000);
  const size_t before = heap.region_bytes();
  heap.PrepareSpare();
  const size_t prepared = heap.region_bytes();
  EXPECT_GT(prepared, before);
  heap.PrepareSpare();
  while (filled.bytes() <= before) filled.Add(4000);
  EXPECT_EQ(heap.region_bytes(), prepared);
  heap.PrepareSpare();
  while (filled.count() > 0) filled.Free(0);
  EXPECT_LE(heap.region_bytes(), kMiB / 4);
}

#if defined(__linux__)

TEST(BlockHeap, ALargeBlockTakesAGapOnlyIfItFits) {
  for (size_t edge = BlockHeap::kSmallBytesMax; edge <= BlockHeap::kBytesMax; edge *= 2) {
    BlockHeap heap;
    const size_t size = edge - 16;  // a chunk has a header
    char* const gap = heap.Allocate(size);
    char* const neighbour = heap.Allocate(1);
    heap.Free(gap);
    char* const larger = heap.Allocate(size + 1);
    char* const equal = heap.Allocate(size);
    EXPECT_TRUE(larger != gap && equal == gap) << edge;
    for (char* const bytes : {neighbour, larger, equal}) heap.Free(bytes);
  }
}

TEST(BlockHeap, ALargeBlockPassesASmallSpare) {
  BlockHeap heap;
  Filled filled(&heap);
  filled.Add(1);
  filled.Free(0);
  filled.Add(kMiB);
  EXPECT_GT(heap.region_bytes(), kMiB);
}

TEST(BlockHeap, GivesThePagesBetweenSmallBlocksBackForALargeOne) {
  BlockHeap heap;
  Filled filled(&heap);
  constexpr size_t kGapBytes = 200 << 10;
  std::vector<char*> gaps;
  for (int i = 0; i < 9; ++i) {
    std::memset(gaps.emplace_back(heap.Allocate(kGapBytes)), 1, kGapBytes);
    filled.Add(4000);
  }
  for (char* const gap : gaps) heap.Free(gap);
  filled.Add(kMiB);
  for (char* const gap : gaps) EXPECT_NE(ResidencyOf(gap + kGapBytes / 2, 1), Residency::kCached);
  for (int i = 0; i < 20; ++i) filled.Add(kGapBytes / 2);
}

TEST(BlockHeap, StaysNearWhatIsAllocatedInLargeBlocks) {
  for (const size_t size_max : {kMiB / 4, kMiB}) {
    BlockHeap heap;
    Filled filled(&heap);
    SeededRandom random(1);
    Churn(&filled, &random, 32 * size_max, size_max, 300);
    // A quarter for gaps, and a region that has just begun.
    EXPECT_LE(heap.region_bytes(), (32 + 8 + 8) * size_max + 2 * kMiB);
    while (filled.count() > 0) filled.Free(0);
    EXPECT_LE(heap.region_bytes(), kMiB / 4);
  }
}

#endif

TEST(BlockHeap, ManyThreads) {
  BlockHeap heap;
  std::vector<std::thread> threads;
  for (uint64_t seed = 0; seed < 4; ++seed) {
    threads.emplace_back([&heap, seed] {
      Filled filled(&heap);
      SeededRandom random(seed);
      Churn(&filled, &random, kMiB, 8192, 2000);
#if defined(__linux__)
      Churn(&filled, &random, 2 * kMiB, kMiB / 2, 40);
#endif
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_LE(heap.region_bytes(), kMiB / 4);
}

TEST(BlockMemory, HasAnySizeWithEitherLife) {
  for (const BlockLife life : {BlockLife::kShort, BlockLife::kCached}) {
    for (const size_t size :
         {size_t{0}, BlockHeap::kSmallBytesMax, 3 * kMiB, BlockHeap::kBytesMax + 1}) {
      const BlockMemory one = AllocateBlock(size, life), other = AllocateBlock(size, life);
      std::memset(one.get(), 'a', size);
      std::memset(other.get(), 'b', size);
      EXPECT_TRUE(std::string_view(one.get(), size) == std::string(size, 'a')) << size;
    }
  }
}

}  // namespace
}  // namespace varve::block_memory_test
