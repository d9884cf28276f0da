// TableWriter: refused entries, failing disks, writes and compression. TableIndex: separators.
#include "core/table/index.h"
#include "table_support.h"
#include "testing/seeded_random.h"

namespace varve::table_writer_test {
namespace {

TEST(TableWriterTest, RefusesEntriesOutOfOrderAndUnknownKinds) {
  MemoryFileSystem fs;
  const uint64_t put = PackTrailer(5, Kind::kPut);
  for (const TableEntry& second : {TableEntry{"b", put, ""}, TableEntry{"a", put, ""},
                                   TableEntry{"c", PackTrailer(1, Kind::kRangeTombstone), "d"},
                                   TableEntry{"c", PackTrailer(1, Kind::kPutExpiring), "d"}}) {
    EXPECT_EQ(WriteTable(&fs, {}, {{"b", put, ""}, second}).code(), Code::kInvalidArgument);
  }
}

TEST(TableWriterTest, EveryFaultIsReported) {
  for (uint64_t call = 1;; ++call) {
    MemoryFileSystem fs;
    FaultPlan plan;
    plan.at_call = call;
    plan.short_write = true;
    fs.SetFaults(plan);
    const Status status = WriteTable(&fs, {}, MakeEntries(3000, 200));
    if (fs.calls() < call) {
      ASSERT_OK(status);
      break;
    }
    EXPECT_EQ(status.code(), Code::kIoError) << call;
  }
}

// The end of the file moves over the end of a write, byte by byte.
TEST(TableWriterTest, WritesWholePiecesOf64KiB) {
  constexpr size_t kPieceBytes = 64 << 10;
  bool has_ended_with_a_piece = false;
  for (size_t size = 2 * kPieceBytes - 1200; size < 2 * kPieceBytes - 200; ++size) {
    MemoryFileSystem fs;
    FaultPlan writes;
    writes.operations = 4;
    fs.SetFaults(writes);
    TableProperties properties;
    const TableEntry entry{"key", PackTrailer(5, Kind::kPut), std::string(size, 'v')};
    ASSERT_OK(WriteTable(&fs, {}, {entry}, {}, &properties));
    ASSERT_EQ(fs.calls(), (properties.file_bytes + kPieceBytes - 1) / kPieceBytes) << size;
    has_ended_with_a_piece |= properties.file_bytes % kPieceBytes == 0;
    std::shared_ptr<TableReader> table;
    ASSERT_OK(OpenTable(&fs, nullptr, &table, std::make_shared<ReadCounters>()));
    ASSERT_OK(table->Verify(nullptr, nullptr));
  }
  EXPECT_TRUE(has_ended_with_a_piece);
}

// Each value fills a block: first 100 random ones, then 100 that compress well.
TEST(TableWriterTest, CompressionResumesWhenBlocksShrinkAgain) {
  SeededRandom random(3);
  std::vector<TableEntry> entries;
  for (int i = 0; i < 200; ++i) {
    std::string value(5000, 'v');
    if (i < 100) {
      for (char& byte : value) byte = static_cast<char>(random.Below(256));
    }
    entries.push_back({std::to_string(1000 + i), PackTrailer(5, Kind::kPut), value});
  }
  MemoryFileSystem fs;
  TableOptions options;
  options.compression = Compression::kLz4;
  TableProperties properties;
  ASSERT_OK(WriteTable(&fs, options, entries, {}, &properties));
  EXPECT_EQ(properties.blocks, 200u);
  EXPECT_GE(properties.compressed_blocks, 84u);
  EXPECT_LE(properties.compressed_blocks, 100u);
  options.compression = Compression::kNone;
  ASSERT_OK(WriteTable(&fs, options, entries, {}, &properties));
  EXPECT_EQ(properties.compressed_blocks, 0u);
}

TEST(TableIndexTest, SeparatorsAreShortAndBetween) {
  EXPECT_EQ(ShortestSeparator("abcdef", "abz"), "abd");
  EXPECT_EQ(ShortestSeparator("abc", "abcd"), "abc");
  EXPECT_EQ(ShortestSeparator("abcdef", "abd"), "abce");
  EXPECT_EQ(ShortestSeparator("ab", "ac"), "ab");
  EXPECT_EQ(ShortestSeparator("abcdef", "abdx"), "abd");
  EXPECT_EQ(ShortestSeparator("ab\xff\xff\x01x", "ac"), "ab\xff\xff\x02");
  EXPECT_EQ(ShortestSeparator("", "a"), "");
}

TEST(TableIndexTest, PrefixesAreTheBytesAfterTheCommonStart) {
  const std::string text =
      "ab\x80"
      "defghij\xfe"
      "lmnopqrstuvwxyz";
  for (size_t size = 0; size <= 18; ++size) {
    const std::string common = text.substr(0, size);
    for (size_t length = 0; length <= text.size(); ++length) {
      uint64_t wanted = 0;
      for (size_t at = size; at < size + 8; ++at) {
        wanted = wanted << 8 | (at < length ? static_cast<uint8_t>(text[at]) : 0u);
      }
      ASSERT_EQ(KeyPrefix(text.substr(0, length), common), wanted);
    }
    for (size_t at = 0; at < size; ++at) {
      ASSERT_EQ(KeyPrefix(std::string(text).replace(at, 1, "\x01"), common), uint64_t{0});
      ASSERT_EQ(KeyPrefix(std::string(text).replace(at, 1, "\xff"), common), ~uint64_t{0});
    }
  }
}

TEST(TableIndexTest, FindsKeysWithLongCommonStarts) {
  std::vector<std::string> keys, separators;
  for (const std::string& start :
       {std::string("a"), std::string("user:00000000"), std::string("user:0000000000000000000"),
        std::string(9, '\xff')}) {
    for (int i = 0; i < 200; ++i) keys.push_back(start + std::to_string(i * 37));
  }
  std::sort(keys.begin(), keys.end());
  TableIndexBuilder builder;
  for (size_t i = 1; i + 1 < keys.size(); i += 3) {
    builder.Add(100 * separators.size(), keys[i], kTrailerLast);
    separators.push_back(keys[i]);
  }
  std::string section;
  ASSERT_OK(builder.Finish(100 * separators.size(), &section));
  TableIndex index;
  ASSERT_OK(TableIndex::Parse(section, 0, 100 * separators.size(), &index));
  EXPECT_GT(index.own_bytes(), 0u);
  for (const std::string& whole : keys) {
    for (size_t size = 0; size <= whole.size(); ++size) {
      const std::string key = whole.substr(0, size);
      const auto found = std::lower_bound(separators.begin(), separators.end(), key);
      ASSERT_EQ(index.Find(key, kTrailerFirst), static_cast<uint32_t>(found - separators.begin()))
          << key;
    }
  }
}

}  // namespace
}  // namespace varve::table_writer_test
