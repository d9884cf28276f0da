// Tests LookupQueue and StartedReads with lookups that read a chain of pages.
#include "core/read/lookup_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <future>
#include <string>
#include <thread>

#include "core/table/layout.h"
#include "testing/memory_disk.h"
#include "testing/stepped_executor.h"

namespace varve::lookup_queue_test {
namespace {

constexpr size_t kPage = 4096, kChain = 3;

struct Chain final : QueuedLookup {
  Status Attempt(ReadTier tier) override {
    ++attempts;
    std::string bytes(size, '\0');
    for (size_t i = 0; i < length; ++i) {
      VARVE_TRY(ReadTableBytes(*file, offset + i * size, size, tier == ReadTier::kMayBlock,
                               bytes.data()));
    }
    return Status::Ok();
  }
  size_t HeldBytes() const override { return held; }

  const File* file = nullptr;
  uint64_t offset = 0;
  size_t size = kPage, length = kChain, held = 0, attempts = 0;
};

// Its reads cannot be started, and they block until the test opens it.
class GatedFile final : public File {
 public:
  GatedFile() : File("gated") {}

  Status ReadAt(uint64_t, size_t size, char*, size_t* read) const override {
    ++entered;
    opened_.wait();
    *read = size;
    return Status::Ok();
  }
  Status ReadAtNoWait(uint64_t, size_t, char*, size_t*) const override {
    return Status::WouldBlock();
  }
  void StartRead(uint64_t, uint64_t) const override {}
  Status WriteAt(uint64_t, Slice) override { return Status::Closed(); }
  Status SyncData() override { return Status::Closed(); }
  Status Sync() override { return Status::Closed(); }
  void StartWriteback(uint64_t, uint64_t) override {}
  Status Allocate(uint64_t) override { return Status::Closed(); }
  Status Truncate(uint64_t) override { return Status::Closed(); }
  Status Size(uint64_t*) const override { return Status::Closed(); }

  void Open() { gate_.set_value(); }
  mutable std::atomic<size_t> entered{0};

 private:
  std::promise<void> gate_;
  const std::shared_future<void> opened_ = gate_.get_future().share();
};

class Lookups : public testing::Test {
 protected:
  void Prepare(Executor* executor, size_t count, ReadStarts starts) {
    ASSERT_TRUE(WriteWholeFile(&fs_, "/table", std::string(count * kChain * kPage, 'x')).ok());
    ASSERT_TRUE(fs_.Open("/table", OpenMode::kRead, &file_).ok());
    fs_.DropPageCache(starts);
    chains_.resize(count);
    for (size_t i = 0; i < count; ++i) {
      chains_[i].file = file_.get();
      chains_[i].offset = i * kChain * kPage;
    }
    queue_ = std::make_shared<LookupQueue>(executor, 1, [this](const LookupQueue::Lookups& ended) {
      ++deliveries_;
      delivered_ += ended.size();
    });
  }
  void AddAll() {
    LookupQueue::Lookups all;
    for (Chain& chain : chains_) all.push_back(&chain);
    queue_->Add(all);
  }
  // Does the work of the event loop's timer.
  template <class Condition>
  void CheckUntil(const Condition& is_met) {
    while (!is_met()) {
      queue_->Check();
      std::this_thread::sleep_for(std::chrono::microseconds(200));
    }
  }

  MemoryFileSystem fs_;
  std::unique_ptr<File> file_;
  std::vector<Chain> chains_;
  std::shared_ptr<LookupQueue> queue_;
  std::atomic<size_t> deliveries_{0}, delivered_{0};
};

TEST_F(Lookups, WaitOnceForEachStepAndReturnInGroups) {
  SteppedExecutor executor(0);
  Prepare(&executor, 2 * LookupQueue::kActiveMax, ReadStarts::kHints);
  AddAll();
  executor.Drain();
  EXPECT_EQ(fs_.waits(), 2 * kChain);
  EXPECT_EQ(delivered_, chains_.size());
  EXPECT_EQ(deliveries_, chains_.size() / LookupQueue::kGroupMax);
}

TEST_F(Lookups, ALongChainIsNotRepeatedForEachRead) {
  SteppedExecutor executor(0);
  Prepare(&executor, 400, ReadStarts::kHints);
  chains_.resize(2);
  for (size_t i = 0; i < chains_.size(); ++i) {
    chains_[i].size = 16 * kPage;
    chains_[i].length = 32;
    chains_[i].offset = i * 32 * 16 * kPage;
  }
  AddAll();
  executor.Drain();
  for (const Chain& chain : chains_) {
    EXPECT_TRUE(chain.outcome.ok());
    EXPECT_LE(chain.attempts, 6u);
  }
}

TEST_F(Lookups, AnErrorEndsOnlyItsLookup) {
  SteppedExecutor executor(0);
  Prepare(&executor, 10, ReadStarts::kHints);
  fs_.SetFaults({.at_call = 15});
  AddAll();
  executor.Drain();
  const auto is_ok = [](const Chain& chain) { return chain.outcome.ok(); };
  EXPECT_EQ(std::count_if(chains_.begin(), chains_.end(), is_ok), 9);
  EXPECT_EQ(delivered_, 10u);
}

TEST_F(Lookups, PauseWhileResultsAreNotReleased) {
  SteppedExecutor executor(0);
  Prepare(&executor, 10, ReadStarts::kHints);
  for (Chain& chain : chains_) chain.held = LookupQueue::kHeldBytesMax / 2;
  const auto run = [&] {
    while (executor.Step()) continue;
    return delivered_.load();
  };
  AddAll();
  EXPECT_EQ(run(), 2u);
  queue_->Release(LookupQueue::kHeldBytesMax / 2);
  EXPECT_EQ(run(), 3u);
  queue_->Hurry();
  EXPECT_EQ(run(), 10u);
}

TEST_F(Lookups, AReadThatHangsHoldsNoOther) {
  GatedFile gated;
  const auto executor = NewThreadExecutor({});
  Prepare(executor.get(), 100, ReadStarts::kHints);
  chains_[0].file = &gated;
  AddAll();
  CheckUntil([&] { return delivered_ == 99; });
  gated.Open();
  executor->Drain();
  EXPECT_EQ(delivered_, 100u);
}

TEST_F(Lookups, ThreadsShareReadsThatCannotBeStarted) {
  GatedFile gated;
  const auto executor = NewThreadExecutor({});
  Prepare(executor.get(), 100, ReadStarts::kNone);
  for (Chain& chain : chains_) chain.file = &gated;
  AddAll();
  CheckUntil([&] { return gated.entered >= kLookupThreadsMax; });
  EXPECT_EQ(gated.entered, kLookupThreadsMax);
  gated.Open();
  executor->Drain();
  EXPECT_EQ(delivered_, 100u);
}

TEST_F(Lookups, LargeReadsShareALimitAndLeaveRoomForSmallOnes) {
  GatedFile gated;
  const auto executor = NewThreadExecutor({});
  Prepare(executor.get(), 30, ReadStarts::kHints);
  for (size_t i = 0; i < 20; ++i) {
    chains_[i].file = &gated;
    chains_[i].size = LookupQueue::kLargeReadBytesMax / 2;
    chains_[i].length = 1;
  }
  AddAll();
  CheckUntil([&] { return delivered_ == 10 && gated.entered >= 2; });
  EXPECT_EQ(gated.entered, 2u);
  gated.Open();
  executor->Drain();
  EXPECT_EQ(delivered_, 30u);
}

}  // namespace
}  // namespace varve::lookup_queue_test
