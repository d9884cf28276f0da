// Preloader: which reads have a table preloaded, and what ends the preloading.
#include "core/table/preloader.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "table_support.h"
#include "testing/stepped_executor.h"

namespace varve::preloader_test {
namespace {

constexpr uint32_t kBlocks = 640;
constexpr uint32_t kStride = MissCount::kBlocksPerMiss;

// Each entry has a block of its own.
class PreloaderTest : public ::testing::Test {
 protected:
  void Write(Compression compression = Compression::kNone, uint32_t blocks = kBlocks,
             Kind kind = Kind::kPut) {
    entries_.clear();
    for (uint32_t i = 0; i < blocks; ++i) {
      const size_t size = i == long_block_ ? Preloader::kStepBytes : 1000;
      entries_.push_back({std::to_string(10'000 + i), PackTrailer(i + 1, kind),
                          std::string(size, static_cast<char>(i))});
    }
    TableOptions options;
    options.block_bytes = 1024;
    options.compression = compression;
    ASSERT_OK(WriteTable(&fs_, options, entries_));
    Open();
  }
  void Open() {
    table_.reset();
    ASSERT_OK(OpenTable(&fs_, cache_, &table_));
    ASSERT_EQ(table_->parts().blocks(), entries_.size());
    table_->set_preloader(preloader_);
  }
  Status Get(size_t i, ReadTier tier = ReadTier::kMayBlock) {
    LookupResult result;
    VARVE_TRY(table_->Get({entries_[i].key, Hash64(entries_[i].key)}, tier, &result));
    EXPECT_TRUE(result.value == entries_[i].value) << i;
    return Status::Ok();
  }
  void GetEvery(size_t stride) {
    for (size_t i = 0; i < entries_.size(); i += stride) ASSERT_OK(Get(i));
  }
  uint64_t CachedAfterSteps() {
    while (executor_->Step()) continue;
    return cache_->Stats().blocks;
  }

  MemoryFileSystem fs_;
  uint32_t long_block_ = UINT32_MAX;
  std::vector<TableEntry> entries_;
  std::shared_ptr<SteppedExecutor> executor_ = std::make_shared<SteppedExecutor>(0);
  std::shared_ptr<Preloader> preloader_ = std::make_shared<Preloader>(executor_);
  std::shared_ptr<BlockCache> cache_ = std::make_shared<BlockCache>(16 << 20, 1);
  std::shared_ptr<TableReader> table_;
};

TEST_F(PreloaderTest, MissesAllOverATableLoadTheRest) {
  for (const Compression compression :
       {Compression::kNone, Compression::kLz4, Compression::kZstd}) {
    Write(compression);
    GetEvery(kStride);
    const uint64_t misses = cache_->Stats().misses;
    EXPECT_EQ(CachedAfterSteps(), kBlocks);
    for (size_t i = 0; i < kBlocks; ++i) ASSERT_OK(Get(i, ReadTier::kCacheOnly));
    EXPECT_EQ(cache_->Stats().misses, misses);
  }
}

TEST_F(PreloaderTest, FewMissesLoadNothing) {
  Write();
  for (int round = 0; round < 4; ++round) GetEvery(2 * kStride);
  EXPECT_EQ(CachedAfterSteps(), kBlocks / kStride / 2);
}

TEST_F(PreloaderTest, MissesInAPartOfTheTableLoadNothing) {
  Write();
  for (size_t i = 0; i < kBlocks * 3 / 4; ++i) ASSERT_OK(Get(i));
  EXPECT_EQ(CachedAfterSteps(), kBlocks * 3 / 4);
}

TEST_F(PreloaderTest, ShortScansCountIfTheyFillTheCache) {
  for (const bool fill_cache : {false, true}) {
    Write();
    for (uint32_t first = 0; first < kBlocks; first += kBlocks / 32) {
      const auto cursor =
          table_->NewCursor({.fill_cache = fill_cache, .readahead_bytes = 32 << 10});
      cursor->Seek(entries_[first].key, kTrailerFirst);
      for (int i = 0; i < 4; ++i) cursor->Next();
      EXPECT_EQ(EntryOf(*cursor), entries_[first + 4]);
    }
    EXPECT_EQ(CachedAfterSteps(), fill_cache ? kBlocks : 0);
  }
}

TEST_F(PreloaderTest, SmallTablesAndValueFilesAreNotLoaded) {
  Write(Compression::kNone, MissCount::kBlocksMin - 1);
  GetEvery(2);
  EXPECT_EQ(executor_->queued(), 0u);
  Write(Compression::kNone, kBlocks, Kind::kValue);
  for (uint32_t block = 0; block < kBlocks; block += 2) {
    BlockPin pin;
    Slice value;
    IndexPins pins;
    ASSERT_OK(table_->parts().Enter(block, ReadTier::kMayBlock, CacheFill::kAlways, &pins));
    ASSERT_OK(table_->ReadValue(*pins.part, block, ReadTier::kMayBlock, CacheFill::kAlways, &pin,
                                &value));
  }
  EXPECT_EQ(executor_->queued(), 0u);
}

TEST_F(PreloaderTest, ATableWithoutRoomIsNotLoaded) {
  Write(Compression::kLz4);
  cache_->SetCapacity(kBlocks * 500);
  GetEvery(kStride);
  EXPECT_EQ(CachedAfterSteps(), kBlocks / kStride);
}

TEST_F(PreloaderTest, EvictsNothingIfTheRoomShrinks) {
  Write();
  GetEvery(kStride);
  cache_->SetCapacity(kBlocks * 500);
  EXPECT_GT(CachedAfterSteps(), kBlocks / kStride);
  EXPECT_EQ(cache_->Stats().evictions, 0u);
}

TEST_F(PreloaderTest, NeverWaitsForTheDisk) {
  Write();
  fs_.SetCold(true);
  GetEvery(kStride);
  EXPECT_EQ(CachedAfterSteps(), kBlocks / kStride);
}

TEST_F(PreloaderTest, SkipsABlockThatIsLargerThanAStep) {
  long_block_ = 301;
  Write();
  GetEvery(kStride);
  EXPECT_EQ(CachedAfterSteps(), kBlocks - 1);
  ASSERT_OK(Get(long_block_));
}

TEST_F(PreloaderTest, LeavesDamageToTheReadThatNeedsTheBlock) {
  constexpr uint32_t kDamaged = 301;
  Write();
  std::string bytes = Contents(fs_, kTablePath);
  IndexPins pins;
  ASSERT_OK(table_->parts().Enter(kDamaged, ReadTier::kMayBlock, CacheFill::kNever, &pins));
  bytes[pins.part->block_offset(kDamaged) + 100] ^= 1;
  ASSERT_OK(fs_.Overwrite(kTablePath, bytes));
  GetEvery(kStride);
  EXPECT_GE(CachedAfterSteps(), kDamaged);
  for (size_t i = 0; i < kBlocks; ++i) EXPECT_EQ(Get(i).IsCorruption(), i == kDamaged) << i;
}

TEST_F(PreloaderTest, EndsAtATruncation) {
  Write();
  GetEvery(kStride);
  ASSERT_OK(fs_.Overwrite(kTablePath, Contents(fs_, kTablePath).substr(0, 400'000)));
  EXPECT_LT(CachedAfterSteps(), kBlocks);
  EXPECT_TRUE(Get(kBlocks - 1).IsCorruption());
}

TEST_F(PreloaderTest, DoesNotKeepATableOpen) {
  Write();
  GetEvery(kStride);
  ASSERT_TRUE(executor_->Step());
  EXPECT_EQ(executor_->queued(), 1u);
  EXPECT_EQ(table_.use_count(), 1);
  Open();
  EXPECT_EQ(cache_->Stats().blocks, 0u);
  GetEvery(kStride);
  EXPECT_EQ(CachedAfterSteps(), kBlocks);
}

TEST_F(PreloaderTest, ReadsGoOnWithoutTheExecutor) {
  Write();
  executor_.reset();
  GetEvery(1);
}

TEST_F(PreloaderTest, TablesAreReadAndClosedWhileAThreadLoadsThem) {
  const std::shared_ptr<Executor> threads = NewThreadExecutor({});
  preloader_ = std::make_shared<Preloader>(threads);
  Write(Compression::kLz4);
  for (size_t round = 0; round < 30; ++round) {
    GetEvery(kStride);
    for (size_t i = 0; i < round * 20; ++i) ASSERT_OK(Get(i));
    Open();
  }
  GetEvery(kStride);
  threads->Drain();
  EXPECT_EQ(cache_->Stats().blocks, kBlocks);
}

}  // namespace
}  // namespace varve::preloader_test
