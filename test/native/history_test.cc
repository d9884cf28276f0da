// A small database built from parts of the core, with random writes, flushes, compactions, moves,
// rewrites and drops of single tables, and snapshots. Lookups, scans in both directions and counts must
// agree with a model at every sequence and time that can be read.
#include "core/compaction/covered_tables.h"
#include "core/compaction/jobs.h"
#include "core/table/level_cursor.h"
#include "history_model.h"
#include "seed.h"

namespace varve::history_test {
namespace {

using Tables = View::Tables;

constexpr size_t kLevels = 4;

struct Snapshot {
  Sequence sequence = 0;
  uint64_t time_ms = 0;
  Model model;
};

bool Overlap(const TableProperties& table, const std::string& first, const std::string& last) {
  return !EndsBefore(table, first) && table.key_first <= last;
}

class History {
 public:
  explicit History(uint64_t seed) : random_(seed) {}

  void Run(int steps) {
    for (int step = 0; step < steps && !::testing::Test::HasFatalFailure(); ++step) {
      Step();
      if (random_.Below(20) == 0) CheckSomewhere();
    }
    snapshots_.clear();
    CheckAt(sequence_, now_ms_, Replay(writes_, sequence_, now_ms_));
    MergeAll();
    CheckLeftovers();
  }

  int flushes = 0, compactions = 0, moves = 0, drops = 0, cuts = 0;
  uint64_t rewritten_away = 0;  // the entries that rewrites have dropped

 private:
  void Step() {
    const uint64_t what = random_.Below(108);
    if (what < 80) return WriteOne();
    if (what < 84) return Freeze();
    if (what < 88) return Flush();
    if (what < 92) return CompactLevel0();
    if (what < 95) return CompactDeeper();
    if (what < 97) return ChangeSnapshots();
    if (what < 102) return Rewrite();
    if (what < 104) return DropCovered();
    if (what < 105) return Cut();
    now_ms_ += random_.Below(30);
  }

  void WriteOne() {
    static constexpr Kind kKinds[] = {Kind::kPut,       Kind::kPut,         Kind::kPut,
                                      Kind::kTombstone, Kind::kPutExpiring, Kind::kExpire};
    Write write;
    write.sequence = ++sequence_;
    write.key = KeyOf(random_.Below(kKeys));
    if (random_.Below(10) == 0) {
      write.kind = Kind::kRangeTombstone;
      write.value = KeyOf(random_.Below(kKeys));
      ASSERT_OK(memtable_->AddRange(write.sequence, write.key, write.value));
      if (write.key >= write.value) return;
    } else {
      write.kind = kKinds[random_.Below(6)];
      write.expires_at = now_ms_ + random_.Below(100);
      if (!IsTombstone(write.kind)) write.value = std::string(random_.Below(30), 'v');
      ASSERT_OK(
          memtable_->Add(write.sequence, write.kind, write.key, write.value, write.expires_at));
    }
    writes_.push_back(std::move(write));
  }

  void ChangeSnapshots() {
    if (!snapshots_.empty() && random_.Coin()) {
      snapshots_.erase(snapshots_.begin() +
                       static_cast<ptrdiff_t>(random_.Below(snapshots_.size())));
    } else {
      snapshots_.push_back({sequence_, now_ms_, Replay(writes_, sequence_, now_ms_)});
    }
  }

  MergeFacts Facts(size_t output_level) const {
    MergeFacts facts;
    facts.expired_ms = now_ms_;
    for (const Snapshot& snapshot : snapshots_) {
      if (facts.snapshots.empty() || facts.snapshots.back() != snapshot.sequence) {
        facts.snapshots.push_back(snapshot.sequence);
      }
      facts.expired_ms = std::min(facts.expired_ms, snapshot.time_ms);
    }
    for (size_t level = output_level + 1; level < kLevels; ++level) {
      auto& spans = facts.deeper.emplace_back();
      for (const auto& table : levels_[level]) {
        spans.emplace_back(table->properties().key_first, table->properties().key_last);
      }
    }
    facts.bottommost = output_level + 1 == kLevels;
    return facts;
  }

  // An output on level 0 is also above the tables of that level from `first` on.
  void AddLevel0(size_t first, MergeFacts* facts) const {
    for (size_t at = first; at < levels_[0].size(); ++at) {
      const TableProperties& table = levels_[0][at]->properties();
      facts->deeper.push_back({{table.key_first, table.key_last}});
    }
  }

  std::shared_ptr<const View> NewView() const {
    return std::make_shared<const View>(memtable_, frozen_, levels_);
  }

  OutputFile NewOutput() {
    OutputFile output;
    const uint64_t number = ++files_;
    output.path = "/" + std::to_string(number);
    std::memcpy(output.id.data(), &number, sizeof(number));
    return output;
  }

  TableOptions Options() {
    TableOptions options;
    options.block_bytes = 100 + random_.Below(300);
    return options;
  }

  Tables Open(const std::vector<OutputFile>& files, const JobResult& result) {
    Tables tables;
    for (const JobOutput& output : result.outputs) {
      const OutputFile& file = files[output.file];
      const Status status = TableReader::Open(&fs_, file.path, ++tables_, file.id, cache_, nullptr,
                                              &tables.emplace_back());
      EXPECT_TRUE(status.ok()) << status.ToString();
    }
    return tables;
  }

  void Freeze() {
    if (frozen_.size() == 3) return Flush();
    frozen_.insert(frozen_.begin(), std::exchange(memtable_, std::make_shared<Memtable>(1 << 12)));
  }

  // Flushes the oldest frozen memtables, the last ones in the list, to the newest table of level 0.
  void Flush() {
    if (frozen_.empty()) return;
    const auto first = frozen_.end() - static_cast<ptrdiff_t>(1 + random_.Below(frozen_.size()));
    FlushJob job;
    job.fs = &fs_;
    job.memtables.assign(first, frozen_.end());
    job.output = NewOutput();
    job.table = Options();
    job.facts = Facts(0);
    AddLevel0(0, &job.facts);
    JobResult result;
    ASSERT_OK(RunFlush(job, &progress_, &result));
    const Tables tables = Open({job.output}, result);
    levels_[0].insert(levels_[0].begin(), tables.begin(), tables.end());
    frozen_.erase(first, frozen_.end());
    ++flushes;
  }

  // Compacts the oldest tables of level 0, the last ones in the list.
  void CompactLevel0() {
    if (levels_[0].empty()) return;
    const auto first =
        levels_[0].end() - static_cast<ptrdiff_t>(1 + random_.Below(levels_[0].size()));
    Tables inputs(first, levels_[0].end());
    levels_[0].erase(first, levels_[0].end());
    std::vector<Tables> runs;
    for (auto& table : inputs) runs.push_back({table});
    MergeInto(1, std::move(runs));
  }

  void CompactDeeper() {
    const size_t level = 1 + random_.Below(kLevels - 2);
    if (levels_[level].empty()) return;
    const auto at =
        levels_[level].begin() + static_cast<ptrdiff_t>(random_.Below(levels_[level].size()));
    Tables inputs = {*at};
    levels_[level].erase(at);
    MergeInto(level + 1, {inputs});
  }

  // Merges runs with the tables that they overlap in `level`. A single table that overlaps none may
  // be moved instead.
  void MergeInto(size_t level, std::vector<Tables> runs) {
    std::string first = "\xff", last;
    for (const Tables& run : runs) {
      first = std::min(first, run.front()->properties().key_first);
      last = std::max(last, run.back()->properties().key_last);
    }
    Tables below, left;
    for (auto& table : levels_[level]) {
      (Overlap(table->properties(), first, last) ? below : left).push_back(std::move(table));
    }
    const bool move = below.empty() && runs.size() == 1 && runs[0].size() == 1 && random_.Coin();
    if (!below.empty()) runs.push_back(std::move(below));
    Tables outputs = move ? runs[0] : Merge(level, runs);
    moves += move;
    left.insert(left.end(), outputs.begin(), outputs.end());
    std::sort(left.begin(), left.end(), [](const auto& a, const auto& b) {
      return a->properties().key_first < b->properties().key_first;
    });
    for (size_t i = 1; i < left.size(); ++i) {
      ASSERT_TRUE(EndsBefore(left[i - 1]->properties(), left[i]->properties().key_first));
    }
    levels_[level] = std::move(left);
  }

  CompactionJob NewMerge(size_t level, const std::vector<Tables>& runs) {
    CompactionJob job;
    job.fs = &fs_;
    job.runs = runs;
    for (int i = 0; i < 80; ++i) job.outputs.push_back(NewOutput());
    job.output_bytes_max = 300 + random_.Below(3000);
    for (uint64_t key = random_.Below(20); key < kKeys; key += 1 + random_.Below(20)) {
      job.cut_after.push_back(KeyOf(key));
    }
    job.table = Options();
    job.facts = Facts(level);
    return job;
  }

  Tables RunMerge(const CompactionJob& job) {
    JobResult result;
    const Status status = RunCompaction(job, &progress_, &result);
    EXPECT_TRUE(status.ok()) << status.ToString();
    if (job.surroundings) rewritten_away += result.entries_dropped;
    return Open(job.outputs, result);
  }

  Tables Merge(size_t level, const std::vector<Tables>& runs) {
    ++compactions;
    return RunMerge(NewMerge(level, runs));
  }

  void Replace(size_t level, size_t at, const Tables& outputs) {
    Tables& tables = levels_[level];
    const auto next = tables.erase(tables.begin() + static_cast<ptrdiff_t>(at));
    tables.insert(next, outputs.begin(), outputs.end());
    for (size_t i = 1; level > 0 && i < tables.size(); ++i) {
      ASSERT_TRUE(EndsBefore(tables[i - 1]->properties(), tables[i]->properties().key_first));
    }
  }

  // Rewrites one table in its place. The job has to take some of the other tables for damaged.
  void Rewrite() {
    const size_t level = random_.Below(kLevels);
    if (levels_[level].empty()) return;
    const size_t at = random_.Below(levels_[level].size());
    CompactionJob job = NewMerge(level, {{levels_[level][at]}});
    job.surroundings = NewView();
    job.damaged = SomeTables();
    job.damaged.erase(levels_[level][at]->number());
    if (level == 0) {
      job.output_bytes_max = ~uint64_t{0} >> 1;
      AddLevel0(at + 1, &job.facts);
    }
    Replace(level, at, RunMerge(job));
  }

  TableNumbers SomeTables() {
    TableNumbers numbers;
    for (const Tables& tables : levels_) {
      for (const auto& table : tables) {
        if (random_.Below(10) == 0) numbers.insert(table->number());
      }
    }
    return numbers;
  }

  // Drops some of the covered tables, because they have to be independent of each other.
  void DropCovered() {
    const GarbageFacts facts = {Facts(0).snapshots, 0, SomeTables()};
    std::map<uint64_t, TableCoverage> covered;
    ASSERT_OK(FindCoveredTables(*NewView(), facts, sequence_, &covered));
    for (Tables& tables : levels_) {
      drops += static_cast<int>(std::erase_if(tables, [&](const auto& table) {
        return covered[table->number()].is_whole && random_.Below(4) > 0;
      }));
    }
  }

  // Cuts a table into pieces, none of which may reach across one of the keys.
  void Cut() {
    const size_t level = 1 + random_.Below(kLevels - 1);
    if (levels_[level].empty()) return;
    const size_t at = random_.Below(levels_[level].size());
    CompactionJob job = NewMerge(level, {{levels_[level][at]}});
    job.cuts_always = true;
    const Tables pieces = RunMerge(job);
    for (const auto& piece : pieces) {
      for (const std::string& key : job.cut_after) {
        const TableProperties& table = piece->properties();
        ASSERT_TRUE(table.key_first > key || EndsBefore(table, key + '\0')) << key;
      }
    }
    cuts += pieces.size() > 1;
    Replace(level, at, pieces);
  }

  void MergeAll() {
    while (!frozen_.empty()) Flush();
    Freeze();
    Flush();
    for (size_t level = 1; level < kLevels; ++level) {
      std::vector<Tables> runs;
      if (level == 1) {
        for (auto& table : levels_[0]) runs.push_back({table});
      } else if (!levels_[level - 1].empty()) {
        runs.push_back(levels_[level - 1]);
      }
      levels_[level - 1].clear();
      if (!levels_[level].empty()) runs.push_back(std::exchange(levels_[level], {}));
      if (!runs.empty()) levels_[level] = Merge(level, runs);
    }
  }

  // After a merge to the lowest level without snapshots only visible entries are left.
  void CheckLeftovers() {
    const Model model = Replay(writes_, sequence_, now_ms_);
    uint64_t entries = 0;
    for (const auto& table : levels_[kLevels - 1]) {
      entries += table->properties().entries;
      EXPECT_TRUE(table->range_tombstones().empty());
      EXPECT_EQ(table->properties().tombstones, 0u);
      EXPECT_EQ(table->properties().snapshot_sequence_last, 0u);
    }
    EXPECT_EQ(entries, model.size());
    CheckAt(sequence_, now_ms_, model);
  }

  void CheckSomewhere() {
    const uint64_t at = random_.Below(snapshots_.size() + 1);
    if (at < snapshots_.size()) {
      const Snapshot& snapshot = snapshots_[at];
      return CheckAt(snapshot.sequence, snapshot.time_ms, snapshot.model);
    }
    CheckAt(sequence_, now_ms_, Replay(writes_, sequence_, now_ms_));
  }

  void CheckAt(Sequence sequence, uint64_t now_ms, const Model& model) {
    const auto view = NewView();
    CheckGets(*view, sequence, now_ms, model);
    for (const bool reverse : {false, true}) {
      ScanOptions options;
      options.start = random_.Coin() ? "\x01" : KeyOf(random_.Below(kKeys));
      options.end = random_.Coin() ? "\x02" : KeyOf(random_.Below(kKeys));
      options.reverse = reverse;
      options.fill_cache = random_.Coin();
      options.sequence = sequence;
      options.now_ms = now_ms;
      CheckScan(view, options, model, &random_);
      CheckCount(view, options, model);
    }
  }

  SeededRandom random_;
  MemoryFileSystem fs_;
  std::shared_ptr<BlockCache> cache_ = std::make_shared<BlockCache>(8192);
  JobProgress progress_;
  uint64_t files_ = 0, tables_ = 0;
  std::shared_ptr<Memtable> memtable_ = std::make_shared<Memtable>(1 << 12);
  std::vector<std::shared_ptr<Memtable>> frozen_;  // from new to old
  std::vector<Tables> levels_ = std::vector<Tables>(kLevels);
  Writes writes_;
  Sequence sequence_ = 0;
  uint64_t now_ms_ = 1000;
  std::vector<Snapshot> snapshots_;  // in ascending order
};

TEST(History, ReadsAgreeWithAModelWhateverIsFlushedCompactedMovedAndDropped) {
  int flushes = 0, compactions = 0, moves = 0, drops = 0, cuts = 0;
  uint64_t rewritten_away = 0;
  const int seeds = static_cast<int>(SeedCount(30));
  for (int seed = 1; seed <= seeds; ++seed) {
    SCOPED_TRACE(seed);
    History history(seed);
    ASSERT_NO_FATAL_FAILURE(history.Run(2200));
    flushes += history.flushes;
    compactions += history.compactions;
    moves += history.moves;
    drops += history.drops;
    cuts += history.cuts;
    rewritten_away += history.rewritten_away;
  }
  EXPECT_GT(flushes, 27 * seeds);
  EXPECT_GT(compactions, 27 * seeds);
  EXPECT_GT(moves, 10);
  EXPECT_GT(drops, 10);
  EXPECT_GT(cuts, 10);
  EXPECT_GT(rewritten_away, 100u);
}

}  // namespace
}  // namespace varve::history_test
