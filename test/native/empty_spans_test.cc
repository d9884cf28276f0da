// Scans that record and skip empty spans return the same entries as scans that read everything.
#include "core/memtable/empty_spans.h"

#include <atomic>
#include <thread>

#include "core/read/scan.h"
#include "read_support.h"
#include "seed.h"
#include "wal_support.h"

namespace varve::empty_spans_test {
namespace {

using Pairs = std::vector<std::pair<std::string, std::string>>;

constexpr uint64_t kKeys = 900;

// A memtable, frozen memtables and empty spans, written to in the same way as by an engine.
class World {
 public:
  World() { Rotate(); }

  void Rotate() {
    if (memtable_) frozen_.insert(frozen_.begin(), memtable_);
    memtable_ = std::make_shared<Memtable>(1 << 16);
    memtable_->set_empty_spans(spans_);
    spans_->SetMemtable(memtable_.get());
  }
  void Write(const std::vector<Operation>& operations) {
    const std::string payload = BatchOf(operations);
    ASSERT_OK(ApplyBatches(payload, sequence_ + 1, operations.size(), memtable_.get()));
    for (const Operation& operation : operations) {
      writes_.push_back({++sequence_, operation.kind, std::string(operation.key),
                         std::string(operation.value), operation.expires_at});
    }
  }
  std::shared_ptr<const View> view() const {
    return std::make_shared<const View>(memtable_, frozen_, std::vector<View::Tables>{});
  }
  Pairs Expected(const ScanOptions& options) const {
    Pairs pairs;
    for (const auto& pair : ModelAt(writes_, options.sequence, options.now_ms)) {
      if (pair.first >= options.start && pair.first < options.end) pairs.push_back(pair);
    }
    if (options.reverse) std::reverse(pairs.begin(), pairs.end());
    return pairs;
  }

  Sequence sequence() const { return sequence_; }
  EmptySpans* spans() const { return spans_.get(); }

 private:
  const std::shared_ptr<EmptySpans> spans_ = std::make_shared<EmptySpans>();
  std::shared_ptr<Memtable> memtable_;
  std::vector<std::shared_ptr<Memtable>> frozen_;
  Writes writes_;
  Sequence sequence_ = 0;
};

// Reads up to `most` entries and adds the number of visited ones to *visits.
Pairs Read(Scan* scan, size_t most, uint64_t* visits = nullptr) {
  Pairs pairs;
  std::vector<char> keys(1 << 14), values(1 << 14);
  std::vector<uint32_t> sizes(2 * 64);
  ScanPage page;
  page.keys = keys.data();
  page.keys_capacity = keys.size();
  page.values = values.data();
  page.values_capacity = values.size();
  page.sizes = sizes.data();
  while (pairs.size() < most && !page.done) {
    page.entries_max = std::min<size_t>(64, most - pairs.size());
    EXPECT_OK(scan->Fill(ReadTier::kNoWait, &page));
    if (visits != nullptr) *visits += page.visits;
    const char *key = keys.data(), *value = values.data();
    for (size_t i = 0; i < page.entries; ++i) {
      pairs.emplace_back(std::string(key, sizes[2 * i]), std::string(value, sizes[2 * i + 1]));
      key += sizes[2 * i];
      value += sizes[2 * i + 1];
    }
  }
  return pairs;
}

ScanOptions Everything(bool reverse, Sequence sequence) {
  ScanOptions options;
  options.start = "\x01";
  options.end = "\x02";
  options.reverse = reverse;
  options.sequence = sequence;
  options.now_ms = 50;
  return options;
}

// A scan that stays open while entries are written.
struct Walk {
  std::unique_ptr<Scan> scan;
  Pairs expected;
};

class Trial {
 public:
  explicit Trial(uint64_t seed) : random_(seed) {}

  void Run() {
    for (int step = 0; step < 1500 && !::testing::Test::HasFatalFailure(); ++step) {
      const uint64_t die = random_.Below(100);
      if (die < 35) {
        WriteSome();
      } else if (die < 45) {
        DeleteRun();
      } else if (die < 47) {
        world_.Rotate();
      } else if (die < 50) {
        held_.push_back(world_.sequence());
      } else if (die < 75) {
        ReadRange();
      } else {
        ReadWalk();
      }
    }
  }

 private:
  std::string Key() { return KeyOf(random_.Below(kKeys)); }

  void WriteSome() {
    std::vector<std::string> keys;
    for (uint64_t i = random_.Below(6); i < 6; ++i) keys.push_back(Key());
    std::vector<Operation> operations;
    for (const std::string& key : keys) {
      const Kind kind = random_.Below(3) == 0 ? Kind::kPutExpiring : Kind::kPut;
      operations.push_back({kind, key, "v", kind == Kind::kPut ? 0 : 1 + random_.Below(100)});
    }
    world_.Write(operations);
  }

  // Deletes many neighbouring keys, one by one or as a range.
  void DeleteRun() {
    const uint64_t first = random_.Below(kKeys), end = first + 1 + random_.Below(300);
    std::vector<std::string> keys;
    for (uint64_t i = first; i <= std::min(end, kKeys); ++i) keys.push_back(KeyOf(i));
    std::vector<Operation> operations;
    if (random_.Below(4) == 0) {
      operations.push_back({Kind::kRangeTombstone, keys.front(), keys.back(), 0});
    } else {
      for (const std::string& key : keys) operations.push_back({Kind::kTombstone, key, "", 0});
    }
    world_.Write(operations);
  }

  ScanOptions Options() {
    const bool is_held = !held_.empty() && random_.Below(3) == 0;
    const Sequence sequence = is_held ? held_[random_.Below(held_.size())] : world_.sequence();
    ScanOptions options = Everything(random_.Coin(), sequence);
    if (random_.Below(3) == 0) options.start = Key();
    if (random_.Below(3) == 0) options.end = Key();
    options.now_ms = random_.Below(100);
    return options;
  }

  void ReadRange() {
    const ScanOptions options = Options();
    Scan scan(world_.view(), options);
    ASSERT_EQ(Read(&scan, SIZE_MAX), world_.Expected(options));
  }

  void ReadWalk() {
    Walk& walk = walks_[random_.Below(4)];
    if (!walk.scan) {
      const ScanOptions options = Options();
      walk.expected = world_.Expected(options);
      walk.scan = std::make_unique<Scan>(world_.view(), options);
    }
    if (random_.Below(6) == 0) walk.scan->Refresh(world_.view());
    const size_t most = 1 + random_.Below(40);
    const Pairs found = Read(walk.scan.get(), most);
    const size_t count = std::min(most, walk.expected.size());
    const auto end = walk.expected.begin() + static_cast<ptrdiff_t>(count);
    ASSERT_EQ(found, Pairs(walk.expected.begin(), end));
    walk.expected.erase(walk.expected.begin(), end);
    if (count < most || random_.Below(10) == 0) walk.scan.reset();
  }

  SeededRandom random_;
  World world_;
  std::vector<Sequence> held_;
  Walk walks_[4];
};

using EmptySpansModel = ::testing::TestWithParam<uint64_t>;

INSTANTIATE_TEST_SUITE_P(Seeds, EmptySpansModel, ::testing::Range<uint64_t>(1, SeedCount(12) + 1));

TEST_P(EmptySpansModel, ScansAgreeWithAModel) { Trial(GetParam()).Run(); }

std::string Digits(uint64_t number) { return "\x01" + std::to_string(1'000'000 + number); }

void Write(World* world, Kind kind, uint64_t from, uint64_t to) {
  std::vector<std::string> keys;
  for (uint64_t i = from; i < to; ++i) keys.push_back(Digits(i));
  std::vector<Operation> operations;
  for (const std::string& key : keys) operations.push_back({kind, key, "", 0});
  world->Write(operations);
}

// The cost of reading one end of the keys does not grow with the number of entries removed there.
TEST(EmptySpans, ReadingAQueueOrAStackStaysEquallyFast) {
  for (const bool reverse : {false, true}) {
    World world;
    constexpr uint64_t kCount = 40'000, kTaken = 50;
    Write(&world, Kind::kPut, 0, kCount);
    uint64_t most = 0;
    for (uint64_t taken = 0; taken + kTaken < kCount; taken += kTaken) {
      uint64_t visits = 0;
      Scan scan(world.view(), Everything(reverse, world.sequence()));
      const Pairs found = Read(&scan, kTaken, &visits);
      ASSERT_EQ(found.front().first, Digits(reverse ? kCount - taken - 1 : taken));
      most = std::max(most, visits);
      const uint64_t from = reverse ? kCount - taken - kTaken : taken;
      Write(&world, Kind::kTombstone, from, from + kTaken);
      // A queue also gets new entries at its other end.
      if (!reverse) Write(&world, Kind::kPut, kCount + taken, kCount + taken + 3);
      if (taken % 5000 == 0) world.Rotate();
    }
    EXPECT_LT(most, 8 * kTaken);
  }
}

// One thread puts keys that were all deleted, while another one scans. Every put is found as soon
// as it is visible.
TEST(EmptySpans, NoPutIsMissedDuringScans) {
  World world;
  constexpr uint64_t kCount = 20'000;
  Write(&world, Kind::kPut, 0, kCount);
  Write(&world, Kind::kTombstone, 0, kCount);
  const Sequence before = world.sequence();
  const auto view = world.view();
  std::atomic<Sequence> visible{before};
  std::thread writer([&] {
    for (uint64_t i = 0; i < kCount; ++i) {
      Write(&world, Kind::kPut, i * 7919 % kCount, i * 7919 % kCount + 1);
      visible.store(before + i + 1, std::memory_order_release);
    }
  });
  for (int round = 0; visible.load() < before + kCount; ++round) {
    const Sequence sequence = visible.load(std::memory_order_acquire);
    Scan scan(view, Everything(round % 2 != 0, sequence));
    ScanCount sum;
    for (uint64_t entries = 0; !sum.done;) {
      ASSERT_OK(scan.Count(ReadTier::kNoWait, ~uint64_t{0}, &sum));
      sum.entries = entries += sum.entries;
    }
    if (sum.entries != sequence - before)
      ADD_FAILURE() << sum.entries << " of " << sequence - before;
  }
  writer.join();
}

TEST(EmptySpans, ReplacingTheStateRemovesAllSpans) {
  World world;
  Write(&world, Kind::kTombstone, 0, 1000);
  const ScanOptions options = Everything(false, world.sequence());
  Scan old(world.view(), options);
  EXPECT_TRUE(Read(&old, 10).empty());
  EXPECT_FALSE(world.spans()->empty());
  Scan late(world.view(), options);
  world.spans()->Renew();
  EXPECT_TRUE(world.spans()->empty());
  EXPECT_TRUE(Read(&late, 10).empty());
  EXPECT_TRUE(world.spans()->empty());
}

}  // namespace
}  // namespace varve::empty_spans_test
