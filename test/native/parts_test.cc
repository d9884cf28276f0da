// Indexes and filters in parts: the bound of memory, the number of reads, tiers, damage and threads.
#include "core/table/parts.h"

#include <numeric>
#include <thread>

#include "core/compaction/garbage_sample.h"
#include "core/table/probes.h"
#include "table_support.h"
#include "testing/seeded_random.h"

namespace varve::parts_test {
namespace {

// The table as an earlier release writes it: without the sections "parts" and "summary".
std::string WithoutParts(MemoryFileSystem* fs, bool states_data_bytes = true) {
  const std::string bytes = Contents(*fs, kTablePath);
  const crc32c::Seed seed(TestId());
  TableLayout old, layout;
  EXPECT_TRUE(ReadTableLayout(*Open(fs, kTablePath), TestId(), &old).ok());
  EXPECT_GE(old.Find("summary"), 0);
  std::erase_if(old.sections,
                [](auto& one) { return one.name == "parts" || one.name == "summary"; });
  std::string plain = bytes.substr(0, old.data_end());
  for (const TableSection& section : old.sections) {
    std::string contents = bytes.substr(section.offset, section.size);
    if (section.name == "props") {
      TableProperties properties;
      EXPECT_TRUE(DecodeProperties(contents, &properties).ok());
      if (!states_data_bytes) properties.data_bytes = 0;
      const uint64_t around = plain.size() + EncodeTableDirectory(old.sections).size() +
                              2 * kTableChecksumBytes + kTableFooterBytes;
      do {
        layout.file_bytes = properties.file_bytes = around + contents.size();
        contents = EncodeProperties(properties);
      } while (layout.file_bytes != around + contents.size());
    }
    const auto kind = static_cast<uint8_t>(KindOf(TablePart::kSection) + layout.sections.size());
    layout.sections.push_back({section.name, section.flags, plain.size(), contents.size()});
    PutTableChecksum(seed, kind, plain.size(), &contents);
    plain += contents;
  }
  std::string directory = EncodeTableDirectory(layout.sections);
  layout.directory_offset = plain.size();
  layout.directory_size = directory.size();
  PutTableChecksum(seed, KindOf(TablePart::kDirectory), plain.size(), &directory);
  return plain + directory + EncodeTableFooter(layout, TestId());
}

class PartsTest : public ::testing::TestWithParam<bool> {  // true: a table of an earlier release
 protected:
  void Make(int keys, size_t block_bytes, double filter_bits = 10) {
    entries_ = MakeEntries(keys, 12);
    TableOptions options;
    options.block_bytes = block_bytes;
    options.filter_bits_per_key = filter_bits;
    ASSERT_OK(WriteTable(&fs_, options, entries_));
    if (GetParam()) {
      ASSERT_OK(fs_.Overwrite(kTablePath, WithoutParts(&fs_)));
    }
    ASSERT_OK(ReadTableLayout(*Open(&fs_, kTablePath), TestId(), &layout_));
  }
  Status Reopen(size_t cache_bytes) {
    table_.reset();
    cache_ = std::make_shared<BlockCache>(cache_bytes, 2);
    return OpenTable(&fs_, cache_, &table_, counters_);
  }
  static LookupKey KeyOf(const TableEntry& entry) {
    return {entry.key, Hash64(entry.key), TrailerSequence(entry.trailer)};
  }
  // A wrong result fails the test.
  Status Get(size_t i, ReadTier tier = ReadTier::kMayBlock) {
    LookupResult result;
    VARVE_TRY(table_->Get(KeyOf(entries_[i]), tier, &result));
    EXPECT_EQ(result.sequence, TrailerSequence(entries_[i].trailer)) << entries_[i].key;
    return Status::Ok();
  }
  Status Walk(TableReader::CursorOptions options) {
    const auto cursor = table_->NewCursor(options);
    size_t seen = 0;
    options.reverse ? cursor->SeekToLast() : cursor->SeekToFirst();
    for (; cursor->valid(); options.reverse ? cursor->Prev() : cursor->Next(), ++seen) {
      if (EntryOf(*cursor) != entries_.at(options.reverse ? entries_.size() - 1 - seen : seen)) {
        ADD_FAILURE() << "a wrong entry after " << seen;
        break;
      }
    }
    VARVE_TRY(cursor->status());
    EXPECT_EQ(seen, entries_.size());
    return Status::Ok();
  }

  MemoryFileSystem fs_;
  std::vector<TableEntry> entries_;
  TableLayout layout_;
  std::shared_ptr<ReadCounters> counters_ = std::make_shared<ReadCounters>();
  std::shared_ptr<BlockCache> cache_;
  std::shared_ptr<TableReader> table_;
};

INSTANTIATE_TEST_SUITE_P(Released, PartsTest, ::testing::Bool());

TEST_P(PartsTest, ReadsAreRightAndWithinACacheOfAnySize) {
  Make(3000, 64, 40);
  for (const size_t capacity : {0, 6 << 10, 30 << 10, 4 << 20}) {
    ASSERT_OK(Reopen(capacity));
    EXPECT_EQ(cache_->Stats().used_bytes, 0u);
    SeededRandom random(capacity);
    for (int i = 0; i < (capacity == 0 ? 30 : 400); ++i) {
      ASSERT_OK(Get(random.Below(entries_.size())));
      ASSERT_LE(cache_->Stats().used_bytes, capacity);
    }
    for (const bool reverse : {false, true}) {
      ASSERT_OK(Walk({.reverse = reverse, .readahead_bytes = 64 << 10}));
      EXPECT_LE(cache_->Stats().used_bytes, capacity);
    }
    table_.reset();
    EXPECT_EQ(cache_->Stats().used_bytes, 0u);
  }
  ASSERT_OK(Reopen(0));
  ASSERT_OK(table_->Verify(nullptr, nullptr));
}

TEST_P(PartsTest, SeeksAndGetsCrossTheBordersOfParts) {
  Make(600, 32);
  ASSERT_OK(Reopen(16 << 10));
  const auto forward = table_->NewCursor({}), reverse = table_->NewCursor({.reverse = true});
  for (size_t i = 0; i < entries_.size(); ++i) {
    forward->Seek(entries_[i].key, entries_[i].trailer - 1);
    ASSERT_EQ(forward->valid(), i + 1 < entries_.size());
    ASSERT_TRUE(!forward->valid() || EntryOf(*forward) == entries_[i + 1]) << i;
    if (i == 0 || entries_[i - 1].key == entries_[i].key) continue;
    reverse->SeekBefore(entries_[i].key);
    ASSERT_TRUE(reverse->valid() && EntryOf(*reverse) == entries_[i - 1]) << i;
  }
  // The cursors have pinned all the room, so that these parts are not cached.
  for (size_t i = 0; i < entries_.size(); ++i) ASSERT_OK(Get(i));
}

TEST_P(PartsTest, BlocksDisplaceOnlyPartsThatAreNotUsed) {
  Make(8000, 512);
  ASSERT_OK(Reopen(80 << 10));
  SeededRandom random(1);
  for (int i = 0; i < 2000; ++i) ASSERT_OK(Get(random.Below(entries_.size())));
  EXPECT_GT(cache_->Stats().evictions, 0u);
  for (size_t i = 0; i < entries_.size(); i += 5) {
    IndexPins pins;
    ASSERT_TRUE(table_->parts().PinCached(entries_[i].key, entries_[i].trailer, &pins));
    ASSERT_EQ(table_->parts().MatchCached(Hash64(entries_[i].key)), PartReader::Match::kMaybe);
  }
  const uint64_t all = cache_->Stats().part_bytes;
  for (int i = 0; i < 8000; ++i) ASSERT_OK(Get(random.Below(entries_.size() / 4)));
  EXPECT_LT(cache_->Stats().part_bytes, all * 3 / 4);
}

TEST_P(PartsTest, ACompactionCachesNoPart) {
  Make(1000, 64);
  ASSERT_OK(Reopen(1 << 20));
  ASSERT_OK(Walk({.fill_cache = false}));
  EXPECT_EQ(cache_->Stats().used_bytes, 0u);
}

TEST_P(PartsTest, AScarceFilterIsSkippedOnlyWhileKeysAreFound) {
  Make(8000, 256, 64);
  ASSERT_OK(Reopen(64 << 10));
  SeededRandom random(1);
  for (int i = 0; i < 100; ++i) ASSERT_OK(Get(random.Below(entries_.size())));
  const uint64_t checks = counters_->filter_checks;
  for (int i = 0; i < 200; ++i) ASSERT_OK(Get(random.Below(entries_.size())));
  EXPECT_LT(counters_->filter_checks - checks, 100u);
  for (int i = 0; i < 200; ++i) {
    const std::string key = entries_[random.Below(entries_.size())].key + "!";
    LookupResult result;
    ASSERT_OK(table_->Get({key, Hash64(key)}, ReadTier::kMayBlock, &result));
    ASSERT_FALSE(result.decided());
  }
  EXPECT_GT(counters_->filter_negatives, 180u);
}

TEST_P(PartsTest, AMissingPartWouldBlock) {
  Make(1000, 64, 64);
  fs_.SetCold(true);
  ASSERT_OK(Reopen(1 << 20));
  const size_t last = entries_.size() - 1;
  // First without the summary, then without the other parts.
  for (const size_t i : {size_t{1}, last}) {
    for (const ReadTier tier : {ReadTier::kCacheOnly, ReadTier::kNoWait}) {
      EXPECT_TRUE(Get(i, tier).IsWouldBlock());
      const auto cursor = table_->NewCursor({.tier = tier});
      cursor->Seek(entries_[i].key, kTrailerFirst);
      EXPECT_TRUE(cursor->status().IsWouldBlock());
      TableProbes probes;
      const LookupKey key = KeyOf(entries_[i]);
      LookupResult result;
      bool is_blocked = false;
      probes.Add(table_.get(), &key, &result, &is_blocked);
      ASSERT_OK(probes.Run(tier));
      EXPECT_TRUE(is_blocked);
      uint64_t offset = 0;
      EXPECT_TRUE(table_->ApproximateOffset(entries_[i].key, tier, &offset).IsWouldBlock());
      EXPECT_EQ(offset > table_->properties().data_bytes / 2, i == last);
    }
    ASSERT_OK(Get(i));
    ASSERT_OK(Get(i, ReadTier::kCacheOnly));
  }
}

TEST_P(PartsTest, DamageOfAPartIsReportedByReadsAndNotByOpen) {
  Make(150, 32);
  const std::string bytes = Contents(fs_, kTablePath);
  const uint64_t end = layout_.sections.back().offset;
  size_t failed_reads = 0;
  for (uint64_t at = layout_.data_end(); at < end; at += 23) {
    std::string damaged = bytes;
    damaged[at] ^= 0x10;
    // The damage also comes after the summary was read, when only the parts' checksums find it.
    for (const bool is_late : {false, true}) {
      ASSERT_OK(fs_.Overwrite(kTablePath, is_late ? bytes : damaged));
      ASSERT_OK(Reopen(12 << 10));
      if (is_late) {
        IndexPins pins;
        ASSERT_OK(table_->parts().PinSummary(ReadTier::kMayBlock, CacheFill::kAlways, &pins));
        ASSERT_OK(fs_.Overwrite(kTablePath, damaged));
      }
      for (const Status& status : {Get(0), Get(entries_.size() - 1), Walk({})}) {
        if (status.ok()) continue;
        ++failed_reads;
        ASSERT_TRUE(status.IsCorruption()) << at << ": " << status.ToString();
        EXPECT_EQ(status.file(), kTablePath);
        EXPECT_LE(status.offset(), at);
      }
    }
    ASSERT_TRUE(table_->Verify(nullptr, nullptr).IsCorruption()) << at;
  }
  EXPECT_GT(failed_reads, 100u);
}

TEST_P(PartsTest, ThreadsEvictEachOthersParts) {
  Make(2000, 64, 64);
  ASSERT_OK(Reopen(40 << 10));
  std::vector<std::thread> threads;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    threads.emplace_back([this, seed] {
      SeededRandom random(seed);
      for (int i = 0; i < 500; ++i) {
        EXPECT_TRUE(Get(random.Below(entries_.size())).ok());
        if (i % 100 != 0) continue;
        cache_->SetCapacity((20 + random.Below(40)) << 10);
        std::shared_ptr<TableReader> other;
        LookupResult result;
        ASSERT_OK(OpenTable(&fs_, cache_, &other));
        ASSERT_OK(other->Get(KeyOf(entries_[0]), ReadTier::kMayBlock, &result));
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  cache_->SetCapacity(0);
  EXPECT_EQ(cache_->Stats().used_bytes, 0u);
}

TEST_P(PartsTest, ALargeIndexIsReadOnceAndInSmallPieces) {
  Make(30000, 32, 64);
  const int index_at = layout_.Find("index"), filter_at = layout_.Find("filter");
  const TableSection& index = layout_.sections[static_cast<size_t>(index_at)];
  const uint64_t bytes = index.size + layout_.sections[static_cast<size_t>(filter_at)].size;
  ASSERT_GT(index.size, 1u << 20);
  std::string file = Contents(fs_, kTablePath), summary;
  const std::string path = kTablePath;
  const crc32c::Seed seed(TestId());
  uint64_t largest = 0, sum = 0;
  const auto read = [&](FileRange range, char* to) {
    largest = std::max(largest, range.size);
    sum += file.copy(to, range.size, range.offset);
    return Status::Ok();
  };
  const SummarySource source{&seed, &layout_, &path, index_at, filter_at, read};
  ASSERT_OK(DeriveSummary(source, &summary));
  EXPECT_LE(largest, 128u << 10);
  EXPECT_LT(sum, bytes * 101 / 100);
  EXPECT_LT(summary.size(), index.size / 32);
  for (uint64_t at = index.offset; at < index.offset + bytes; at += bytes / 20) {
    file[at] ^= 1;
    const Status status = DeriveSummary(source, &summary);
    EXPECT_NE(status.ToString().find("bad checksum of section"), std::string::npos) << at;
    file[at] ^= 1;
  }
  ASSERT_OK(Reopen(64 << 10));
  for (size_t i = 0; i < entries_.size(); i += 499) ASSERT_OK(Get(i));
  EXPECT_LE(cache_->Stats().used_bytes, 64u << 10);
}

TEST_P(PartsTest, PartsTakeTheRoomBeyondTheBlocksAndDoNotAgeThere) {
  Make(8000, 512);
  ASSERT_OK(Reopen(0));
  cache_->SetCapacity(1 << 20, 8 << 10);
  for (size_t i = 0; i < entries_.size(); ++i) ASSERT_OK(Get(i));
  const uint64_t all = cache_->Stats().part_bytes;
  EXPECT_GT(all, 32u << 10);
  SeededRandom random(1);
  for (int i = 0; i < 8000; ++i) ASSERT_OK(Get(random.Below(entries_.size() / 4)));
  EXPECT_EQ(cache_->Stats().part_bytes, all);
  EXPECT_EQ(cache_->Stats().capacity_bytes, all + (8 << 10));
  EXPECT_LE(cache_->Stats().used_bytes, all + (8 << 10));
}

// Decodes a part whose checksum would match. `order` has the numbers of its blocks' separators; the
// summary agrees with their count and with the last one.
Status DecodeCrafted(const std::vector<int>& order) {
  constexpr uint32_t kBlockBytes = 100;
  std::string bytes, key, encoded;
  for (const int number : order) {
    key = std::to_string(1000 + number);
    PutVarint32(&bytes, 0);
    PutLengthPrefixed(&bytes, key);
    PutVarint64(&bytes, kTrailerLast);
    PutVarint32(&bytes, kBlockBytes);
  }
  const auto blocks = static_cast<uint32_t>(order.size());
  const uint64_t data_end = kTableHeaderBytes + blocks * kBlockBytes;
  SummaryBuilder builder;
  builder.AddPart({0, 0, 0}, kTableHeaderBytes, key, kTrailerLast);
  builder.EndParts(bytes.size(), blocks);
  EXPECT_TRUE(builder.Finish(0, data_end, &encoded).ok());
  std::unique_ptr<TableSummary> summary;
  EXPECT_TRUE(TableSummary::Parse(encoded, blocks, data_end, 0, BlockLife::kShort, &summary).ok());
  std::unique_ptr<IndexPart> part;
  return IndexPart::Decode({summary.get(), 0, BlockLife::kShort}, bytes, &part);
}

TEST(IndexPart, RefusesMoreThan128Blocks) {
  std::vector<int> order(128);
  std::iota(order.begin(), order.end(), 0);
  ASSERT_OK(DecodeCrafted(order));
  order.push_back(128);
  EXPECT_TRUE(DecodeCrafted(order).IsCorruption());
}

TEST(IndexPart, RefusesSeparatorsThatDoNotAscend) {
  ASSERT_OK(DecodeCrafted({1, 2, 3}));
  EXPECT_TRUE(DecodeCrafted({2, 1, 3}).IsCorruption());
  EXPECT_TRUE(DecodeCrafted({1, 1, 3}).IsCorruption());
}

TEST(GarbageSample, SurvivesATableThatStatesNoDataBytes) {
  MemoryFileSystem fs;
  TableOptions options;
  options.block_bytes = 32;
  ASSERT_OK(WriteTable(&fs, options, MakeEntries(300, 12)));
  ASSERT_OK(fs.Overwrite(kTablePath, WithoutParts(&fs, false)));
  std::shared_ptr<TableReader> table;
  ASSERT_OK(OpenTable(&fs, nullptr, &table));
  const View view(std::make_shared<Memtable>(1 << 16), {}, {{table}});
  std::map<uint64_t, TableGarbage> garbage;
  ASSERT_OK(SampleGarbage(view, {}, {}, 128, std::atomic<bool>(false), &garbage));
  for (const auto& [number, found] : garbage) EXPECT_EQ(found.table_bytes, 0);
}

TEST(FilterShape, HasAtMost256PartsThatCoverAllLines) {
  for (const uint64_t lines : {1u, 64u, 65u, 16384u, 16385u, UINT32_MAX}) {
    const FilterShape shape({"filter", 0, 100, Filter::kHeaderBytes + lines * Filter::kLineBytes});
    ASSERT_LE(shape.parts(), 256u);
    uint64_t end = 100 + Filter::kHeaderBytes;
    for (uint32_t part = 0; part < shape.parts(); ++part) {
      ASSERT_EQ(shape.RangeOf(part).offset, end);
      end += shape.RangeOf(part).size;
    }
    EXPECT_EQ(end, 100 + Filter::kHeaderBytes + lines * Filter::kLineBytes);
  }
}

}  // namespace
}  // namespace varve::parts_test
