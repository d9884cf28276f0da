// What scans and jobs ask of a disk whose page cache is empty: bytes, requests and successive waits.
#include "core/file/reopenable.h"
#include "core/read/scan.h"
#include "core/table/ahead_buffer.h"
#include "core/util/hash.h"
#include "encryption_support.h"
#include "jobs_support.h"

namespace varve::cold_scan_test {
namespace {

constexpr uint64_t kKiB = 1 << 10;
constexpr int kKeys = 8000;
constexpr size_t kValueBytes = 500, kLargeBytes = 5000;

std::string Key(int number) { return "key" + std::to_string(100000 + number); }

struct Cost {
  uint64_t waits, requests, bytes;
};

class ColdScan : public testing::TestWithParam<bool> {  // true: in reverse
 protected:
  // A table with every `step`-th key of [first, end), and a value file if the values are large.
  Tables Write(int first, int end, int step, size_t value_bytes, Kind kind = Kind::kPut) {
    const auto memtable = std::make_shared<Memtable>(1 << 20);
    for (int i = first; i < end; i += step) {
      EXPECT_TRUE(memtable->Add(++sequence_, kind, Key(i), std::string(value_bytes, 'v'), 0).ok());
    }
    MergeFacts facts;
    facts.deeper.emplace_back().emplace_back("", "z");
    FlushJob job = bench_.MakeFlush({memtable}, facts);
    job.table = TableOptions();
    job.values.bytes_min = kLargeBytes;
    job.values.file = bench_.NewOutput();
    EXPECT_TRUE(RunFlush(job, &bench_.progress, &bench_.result).ok());
    Tables tables;
    for (const JobOutput& output : bench_.result.outputs) {
      const OutputFile& file = output.file == 0 ? job.output : job.values.file;
      EXPECT_TRUE(TableReader::Open(&bench_.fs, file.path, ++files_, file.id, cache_, nullptr,
                                    &tables.emplace_back())
                      .ok());
    }
    return tables;
  }
  // Four levels, each with an eighth of the keys of the next.
  void MakeLevels() {
    levels_.resize(4);
    for (int level = 3, step = 1; level >= 0; --level, step *= 8) {
      levels_[static_cast<size_t>(level)] = Write(0, kKeys, step, kValueBytes);
    }
  }
  // Four flushes of large values, whose keys alternate.
  void MakeLargeValues() {
    levels_.resize(2);
    for (int first = 0; first < 4; ++first) {
      const Tables written = Write(first, 2000, 4, kLargeBytes);
      levels_[0].insert(levels_[0].begin(), written[0]);
      levels_[1].push_back(written[1]);
    }
  }

  template <typename Work>
  Cost CostOf(const Work& work, ReadStarts starts = ReadStarts::kHints) {
    bench_.fs.DropPageCache(starts);
    const uint64_t waits = bench_.fs.waits();
    const DiskReads before = bench_.fs.reads();
    work();
    const DiskReads after = bench_.fs.reads();
    return {bench_.fs.waits() - waits, after.requests - before.requests,
            after.bytes - before.bytes};
  }
  std::shared_ptr<const View> MakeView() const {
    return std::make_shared<View>(std::make_shared<Memtable>(1 << 16),
                                  std::vector<std::shared_ptr<Memtable>>(), levels_);
  }
  ScanOptions From(int key, uint64_t limit) const {
    ScanOptions options;
    options.reverse = GetParam();
    options.start = options.reverse ? "" : Key(key);
    options.end = options.reverse ? Key(key + 1) : "z";
    options.limit = limit;
    return options;
  }
  // Takes entries as an iterator does: first without waiting, and then in a job. The keys must
  // begin with `key` and have no gap.
  void Take(const ScanOptions& options, int key, size_t count) {
    Scan scan(MakeView(), options);
    std::string keys(1 << 10, 0), values(8 << 10, 0);
    std::vector<uint32_t> sizes(64);
    ScanPage page{keys.data(), keys.size(), values.data(), values.size(), sizes.data()};
    for (jobs_ = 0; count > 0; count -= page.entries) {
      ASSERT_FALSE(page.done);
      page.entries_max = std::min(count, sizes.size() / 2);
      if (scan.Fill(ReadTier::kNoWait, &page).IsWouldBlock() && page.entries == 0) {
        ++jobs_;
        if (before_job_) before_job_();
        ASSERT_OK(scan.Fill(ReadTier::kMayBlock, &page));
      }
      for (size_t i = 0; i < page.entries; ++i, key += GetParam() ? -1 : 1) {
        ASSERT_EQ(keys.substr(i * Key(0).size(), Key(0).size()), Key(key));
      }
    }
  }
  Cost CostOfRange(int key, uint64_t limit, size_t count, ReadStarts starts = ReadStarts::kHints) {
    return CostOf([&] { Take(From(key, limit), key, count); }, starts);
  }
  // Caches the summaries and the index parts, but no block.
  void CacheIndexes() {
    for (const Tables& level : levels_) {
      for (const auto& table : level) {
        IndexPins pins;
        for (uint32_t block = 0; block < table->parts().blocks(); ++block) {
          ASSERT_OK(table->parts().Enter(block, ReadTier::kMayBlock, CacheFill::kAlways, &pins));
        }
      }
    }
  }
  uint64_t FileBytes() const {
    uint64_t bytes = 0;
    for (const Tables& level : levels_) {
      for (const auto& table : level) bytes += table->properties().file_bytes;
    }
    return bytes;
  }

  JobBench bench_{1};
  std::shared_ptr<BlockCache> cache_ = std::make_shared<BlockCache>(4 << 20);
  std::vector<Tables> levels_;
  Sequence sequence_ = 0;
  uint64_t files_ = 0;
  int jobs_ = 0;
  std::function<void()> before_job_;
};
using ColdJob = ColdScan;

INSTANTIATE_TEST_SUITE_P(Directions, ColdScan, testing::Bool());

TEST(AheadBuffer, AnyNumberThatKeepTheirSharesIsBounded) {
  std::vector<AheadBuffer> buffers(10000);
  size_t bytes = 0;
  for (AheadBuffer& buffer : buffers) {
    const size_t size = std::min<size_t>(buffer.ShareBytes(), 256 * kKiB);
    if (size >= 4 * kKiB) buffer.Reserve(size);
    bytes += buffer.capacity();
  }
  EXPECT_LE(bytes, 4 * AheadBuffer::kSharedBytes);
  buffers.clear();
  EXPECT_EQ(AheadBuffer().ShareBytes(), AheadBuffer::kSharedBytes);
}

TEST_P(ColdScan, ContinuesWhenOtherScansTakeItsShareOfTheBuffers) {
  MakeLevels();
  std::vector<AheadBuffer> others(10000);
  before_job_ = [&] {
    if (jobs_ != 3) return;
    for (AheadBuffer& other : others) other.Reserve(1);
  };
  const Cost cost = CostOfRange(GetParam() ? kKeys - 1 : 0, 0, kKeys);
  EXPECT_GT(jobs_, 3);
  EXPECT_LE(cost.requests, FileBytes() / (32 * kKiB));
}

TEST_P(ColdScan, AShortRangeTakesAboutOneRequestForEachLevelAndOneWait) {
  MakeLevels();
  CacheIndexes();
  for (const ReadStarts starts : {ReadStarts::kHints, ReadStarts::kHintsAndNoWait}) {
    Cost sum{};
    int jobs = 0;
    for (int i = 0; i < 20; ++i) {
      const int key = 100 + i * 389 + (starts == ReadStarts::kHints ? 0 : 190);
      const Cost cost = CostOfRange(key, 20, 20, starts);
      sum = {sum.waits + cost.waits, sum.requests + cost.requests, sum.bytes + cost.bytes};
      jobs += jobs_;
    }
    EXPECT_LE(sum.waits, 20 * 5 / 4);
    EXPECT_LE(jobs, 20 * 5 / 4);
    EXPECT_LE(sum.requests, 20 * 4);
    EXPECT_LE(sum.bytes, 20 * 40 * kKiB);
  }
}

TEST_P(ColdScan, AllLevelsWaitTogetherForSummariesPartsAndBlocks) {
  MakeLevels();
  EXPECT_LE(CostOfRange(3333, 20, 20).waits, 3u);
}

TEST_P(ColdScan, ARangeIsRightWhereNoReadCanBeStartedAndNothingIsCached) {
  cache_ = nullptr;
  MakeLevels();
  EXPECT_LE(CostOfRange(3333, 20, 20, ReadStarts::kNone).requests, 4u * 3 + 1);
}

TEST_P(ColdScan, NothingIsReadAheadBeyondTheBounds) {
  levels_ = {Write(0, kKeys, 1, kValueBytes)};
  CacheIndexes();
  ScanOptions options = From(0, 1000);
  options.start = Key(3300);
  options.end = Key(3340);
  const Cost cost = CostOf([&] { Take(options, GetParam() ? 3339 : 3300, 40); });
  EXPECT_EQ(cost.requests, 1u);
  EXPECT_LE(cost.bytes, 40 * kValueBytes + 12 * kKiB);
}

TEST_P(ColdScan, WithoutALimitTheBytesGrowWithTheEntriesTaken) {
  levels_ = {Write(0, kKeys, 1, kValueBytes)};
  CacheIndexes();
  int key = 1000;
  for (const size_t count : {5, 30, 200}) {
    const Cost cost = CostOfRange(key += 1500, 0, count);
    EXPECT_LE(cost.bytes, 3 * count * kValueBytes + 12 * kKiB) << count;
    EXPECT_LE(cost.requests, 5u) << count;
  }
}

TEST_P(ColdScan, ALongScanHasLargeRequestsUnderWay) {
  levels_ = {Write(0, 4 * kKeys, 1, kValueBytes)};
  for (const uint64_t limit : {0, 4 * kKeys}) {
    const Cost cost = CostOfRange(GetParam() ? 4 * kKeys - 1 : 0, limit, 4 * kKeys);
    EXPECT_LE(cost.requests, FileBytes() / (192 * kKiB));
    EXPECT_LE(cost.waits, FileBytes() / (512 * kKiB));
  }
}

TEST_P(ColdScan, DeletedEntriesAreReadInGrowingRequestsWhateverTheLimitIs) {
  levels_.resize(2);
  levels_[1] = Write(0, kKeys, 1, kValueBytes);
  levels_[0] = Write(1, kKeys - 1, 1, 0, Kind::kTombstone);
  const int from = GetParam() ? kKeys - 2 : 1;
  const Cost cost = CostOf([&] { Take(From(from, 1), GetParam() ? 0 : kKeys - 1, 1); });
  EXPECT_LE(cost.requests, 50u);
}

TEST_P(ColdScan, TheLargeValuesOfARangeAreReadTogether) {
  MakeLargeValues();
  // Three for the keys, and three for the values.
  EXPECT_LE(CostOfRange(700, 20, 20).waits, 6u);
  CacheIndexes();
  const Cost cost = CostOfRange(1300, 20, 20);
  EXPECT_LE(cost.waits, 2u);
  EXPECT_EQ(jobs_, 1);
  EXPECT_LE(cost.requests, 4u + 4);
  EXPECT_LE(cost.bytes, 20 * kLargeBytes + 4 * 16 * kKiB);
}

TEST_P(ColdScan, OneJobFetchesAllValuesEvenIfTheFirstHasArrivedBeforeIt) {
  MakeLargeValues();
  CacheIndexes();
  ScanCount count;
  ASSERT_OK(Scan(MakeView(), From(1300, 40)).Count(ReadTier::kMayBlock, 40, &count));
  // A wait for other bytes lets the started reads end.
  uint64_t offset = 0;
  before_job_ = [&] {
    char byte;
    size_t read;
    ASSERT_OK(levels_[1][0]->file().ReadAt(offset += 8 * kKiB, 1, &byte, &read));
  };
  CostOfRange(1300, 20, 20, ReadStarts::kHintsAndNoWait);
  EXPECT_EQ(jobs_, 1);
}

TEST_P(ColdScan, ALongScanReadsAheadInEachValueFile) {
  MakeLargeValues();
  const Cost cost = CostOfRange(GetParam() ? 1999 : 0, 0, 2000);
  EXPECT_LE(cost.requests, FileBytes() / (64 * kKiB));
  EXPECT_LE(cost.waits, 40u);
}

TEST_F(ColdJob, ACompactionReadsInLargeRequests) {
  MakeLevels();
  CompactionJob job = bench_.MakeCompaction(levels_, {});
  job.output_bytes_max = 32 << 20;
  const Cost cost =
      CostOf([&] { ASSERT_OK(RunCompaction(job, &bench_.progress, &bench_.result)); });
  EXPECT_LE(cost.requests, FileBytes() / (256 * kKiB) + 4 * 4);
  EXPECT_LE(cost.waits, 20u);
}

TEST_F(ColdJob, VerifyHasReadsUnderWay) {
  levels_ = {Write(0, 4 * kKeys, 1, kValueBytes)};
  const Cost cost = CostOf([&] { ASSERT_OK(levels_[0][0]->Verify(nullptr, nullptr)); });
  EXPECT_LE(cost.waits, FileBytes() / (512 * kKiB));
}

TEST_F(ColdJob, JobsReadValueFilesInLargeRequests) {
  MakeLargeValues();
  std::vector<Tables> runs;
  for (const auto& table : levels_[0]) runs.push_back({table});
  const ValueGcJob collection{&bench_.fs, levels_[1], runs, false, bench_.NewOutput(), {}};
  CompactionJob inlining = bench_.MakeCompaction(runs, {});
  inlining.output_bytes_max = 32 << 20;
  inlining.values = ValueFiles(levels_[1]);
  inlining.inlines_values = true;
  for (const Cost& cost :
       {CostOf([&] { ASSERT_OK(RunValueGc(collection, &bench_.progress, &bench_.result)); }),
        CostOf([&] { ASSERT_OK(RunCompaction(inlining, &bench_.progress, &bench_.result)); })}) {
    EXPECT_LE(cost.requests, FileBytes() / (80 * kKiB));
    EXPECT_LE(cost.waits, 50u);
  }
}

TEST(ColdGet, ABlockIsOneRequestWithoutTheSystemsReadAheadAlsoAfterAReopen) {
  for (const bool is_encrypted : {false, true}) {
    JobBench bench(1);
    TestSalts salts;
    std::shared_ptr<FileSystem> fs(&bench.fs, [](FileSystem*) {});
    if (is_encrypted) fs = Encrypted(&bench.fs, &salts);
    const auto memtable = std::make_shared<Memtable>(1 << 20);
    for (int i = 0; i < 500; ++i) {
      ASSERT_OK(memtable->Add(i + 1u, Kind::kPut, Key(i), std::string(kValueBytes, 'v'), 0));
    }
    FlushJob job = bench.MakeFlush({memtable}, {});
    job.fs = fs.get();
    job.table = TableOptions();
    ASSERT_OK(RunFlush(job, &bench.progress, &bench.result));
    std::unique_ptr<File> file;
    ASSERT_OK(fs->Open(job.output.path, OpenMode::kRead, &file));
    std::shared_ptr<TableReader> table;
    ASSERT_OK(
        TableReader::Open(std::make_unique<ReopenableFile>(fs, std::move(file), OpenMode::kRead), 1,
                          job.output.id, std::make_shared<BlockCache>(4 << 20), nullptr, &table));
    const auto get = [&](int number) {
      const std::string key = Key(number);
      LookupResult result;
      ASSERT_OK(table->Get({key, Hash64(key), kSequenceMax}, ReadTier::kMayBlock, &result));
      EXPECT_EQ(result.value.size(), kValueBytes);
    };
    for (const int first : {0, 250}) {
      get(first);
      bench.fs.DropPageCache(ReadStarts::kHints);
      const DiskReads before = bench.fs.reads();
      get(first + 100);
      EXPECT_EQ(bench.fs.reads().requests, before.requests + 1);
      EXPECT_LE(bench.fs.reads().bytes, before.bytes + 12 * kKiB);
      EXPECT_EQ(bench.fs.reads().with_read_ahead, before.with_read_ahead);
      ASSERT_TRUE(DescriptorPool::Of(*fs)->Relieve());
    }
  }
}

}  // namespace
}  // namespace varve::cold_scan_test
