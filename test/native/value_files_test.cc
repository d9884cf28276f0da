// Value files: flushes write them, compactions count their garbage, and value GC removes it.
#include "core/table/value_files.h"

#include "core/table/entry.h"
#include "jobs_support.h"

namespace varve::value_files_test {
namespace {

constexpr size_t kLargeBytes = 20;

// Two flushes of the same keys, each with a value file.
class ValueFilesTest : public testing::TestWithParam<Compression> {
 protected:
  void SetUp() override {
    last_level_.bottommost = true;
    last_level_.expired_ms = kNowMs;
    for (int i = 0; i < 2; ++i) {
      const FlushJob job = MakeFlush(bench_.Write(300, 100));
      ASSERT_OK(RunFlush(job, &bench_.progress, &bench_.result));
      const Tables written = bench_.Open({job.output, job.values.file}, bench_.result);
      ASSERT_EQ(written.size(), 2u);
      runs_.insert(runs_.begin(), Tables{written[0]});
      files_.push_back(written[1]);
    }
  }

  FlushJob MakeFlush(std::shared_ptr<Memtable> memtable) {
    MergeFacts facts;
    facts.deeper.emplace_back().emplace_back("", "z");
    FlushJob job = bench_.MakeFlush({std::move(memtable)}, facts);
    job.values.bytes_min = kLargeBytes;
    job.values.file = bench_.NewOutput();
    job.values.table.compression = GetParam();
    return job;
  }

  void Compact(bool inlines_values) {
    CompactionJob job = bench_.MakeCompaction(runs_, last_level_);
    job.values = ValueFiles(files_);
    job.inlines_values = inlines_values;
    ASSERT_OK(RunCompaction(job, &bench_.progress, &bench_.result));
    runs_.assign(1, bench_.Open(job.outputs, bench_.result));
  }

  ValueGcJob MakeValueGc() {
    ValueGcJob job{&bench_.fs, files_, runs_, false, bench_.NewOutput(), {}};
    job.table.compression = GetParam();
    return job;
  }

  void CollectGarbage() {
    const ValueGcJob job = MakeValueGc();
    ASSERT_OK(RunValueGc(job, &bench_.progress, &bench_.result));
    files_ = bench_.Open({job.output}, bench_.result);
  }

  TableContents Stored() const {
    TableContents contents;
    for (const Tables& run : runs_) Collect(run, &contents);
    return contents;
  }

  void ExpectHistory() const {
    TableContents contents = Stored();
    const ValueFiles values(files_);
    for (Entry& entry : contents.entries) {
      if (!IsReference(entry.kind)) continue;
      BlockPin pin;
      Slice value;
      ASSERT_OK(values.Read(entry.key, entry.sequence, ReferredBytes(entry.value),
                            ReadTier::kMayBlock, CacheFill::kNever, &pin, &value));
      entry.value.replace(entry.value.size() - kReferenceBytes, kReferenceBytes, value);
      entry.kind = HasExpiry(entry.kind) ? Kind::kPutExpiring : Kind::kPut;
    }
    for (uint64_t i = 0; i < 100; ++i) {
      EXPECT_EQ(contents.Read(JobKeyOf(i), kSequenceMax),
                bench_.history.Read(JobKeyOf(i), kSequenceMax));
    }
  }

  // In run n, call number n to the file system fails.
  template <class Run>
  void ExpectNoFileAfterFailures(const Run& run) {
    const std::vector<std::string> before = bench_.Files();
    FaultPlan plan;
    for (plan.at_call = 1;; ++plan.at_call) {
      bench_.fs.SetFaults(plan);
      const Status status = run();
      bench_.fs.SetFaults({});
      if (status.ok()) break;
      ASSERT_EQ(bench_.Files(), before) << plan.at_call;
      ASSERT_LT(plan.at_call, 10000u);
    }
    EXPECT_GT(plan.at_call, 3u);
  }

  JobBench bench_{1};
  MergeFacts last_level_;
  std::vector<Tables> runs_;
  Tables files_;
};

INSTANTIATE_TEST_SUITE_P(Compressions, ValueFilesTest,
                         testing::Values(Compression::kNone, Compression::kLz4,
                                         Compression::kZstd));

TEST_P(ValueFilesTest, AFlushSeparatesExactlyTheLargeValues) {
  for (const Entry& entry : Stored().entries) {
    if (IsReference(entry.kind)) {
      EXPECT_GE(ReferredBytes(entry.value), kLargeBytes);
    } else {
      EXPECT_LT(entry.value.size(), kLargeBytes + (HasExpiry(entry.kind) ? kExpiryBytes : 0));
    }
  }
  ExpectHistory();
}

TEST_P(ValueFilesTest, ValueGcKeepsWhatACompactionDidNotCountAsGarbage) {
  const uint64_t bytes = files_[0]->properties().data_bytes + files_[1]->properties().data_bytes;
  Compact(false);
  uint64_t garbage = 0;
  for (const auto& of_file : bench_.result.garbage) garbage += of_file.second;
  EXPECT_GT(garbage, 0u);
  CollectGarbage();
  EXPECT_EQ(bench_.result.bytes_in, bytes - garbage);
  ExpectHistory();
}

TEST_P(ValueFilesTest, ValueGcKeepsTheValuesOfHiddenReferences) {
  CollectGarbage();
  EXPECT_EQ(bench_.result.entries_dropped, 0u);
  ExpectHistory();
}

TEST_P(ValueFilesTest, InlinedValuesNeedNoFile) {
  Compact(true);
  CollectGarbage();
  EXPECT_TRUE(files_.empty());
  ExpectHistory();
}

TEST_P(ValueFilesTest, FilesMayOverlapAsAfterARepair) {
  const auto first = files_[0];
  CollectGarbage();
  const uint64_t values = files_.at(0)->properties().values;
  files_.push_back(first);
  ExpectHistory();
  CollectGarbage();
  EXPECT_EQ(files_.at(0)->properties().values, values);
}

TEST_P(ValueFilesTest, AMissingValueOrAnotherSizeIsCorruption) {
  TableContents contents;
  Collect(files_, &contents);
  const Entry& entry = contents.entries.at(0);
  const auto read = [&](Sequence sequence, size_t size) {
    BlockPin pin;
    Slice value;
    return ValueFiles(files_).Read(entry.key, sequence, size, ReadTier::kMayBlock,
                                   CacheFill::kNever, &pin, &value);
  };
  ASSERT_OK(read(entry.sequence, entry.value.size()));
  EXPECT_TRUE(read(entry.sequence - 1, entry.value.size()).IsCorruption());
  EXPECT_TRUE(read(entry.sequence, entry.value.size() + 1).IsCorruption());
}

TEST_P(ValueFilesTest, AFailedFlushLeavesNoFile) {
  const FlushJob job = MakeFlush(bench_.Write(300, 100));
  ExpectNoFileAfterFailures([&] { return RunFlush(job, &bench_.progress, &bench_.result); });
}

TEST_P(ValueFilesTest, AFailedValueGcLeavesNoFile) {
  const ValueGcJob job = MakeValueGc();
  ExpectNoFileAfterFailures([&] { return RunValueGc(job, &bench_.progress, &bench_.result); });
}

}  // namespace
}  // namespace varve::value_files_test
