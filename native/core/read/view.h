// View: the sources of a read: the memtable, the frozen memtables and the tables of every level.
//
// A View never changes. The TypeScript code creates a new one at every change of state, and a read
// that outlives a call keeps its View alive by a shared_ptr.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "core/block/lookup.h"
#include "core/memtable/memtable.h"
#include "core/table/reader.h"
#include "core/table/value_files.h"

namespace varve {

// The tables of level 0 may overlap; the newest comes first. Each deeper level has disjoint tables
// in key order. The constructor takes the value files as a further level after the last one.
class View {
 public:
  using Tables = std::vector<std::shared_ptr<TableReader>>;

  // `earlier` only saves work: the tables that it has in common with this view are not visited.
  View(std::shared_ptr<Memtable> memtable, std::vector<std::shared_ptr<Memtable>> frozen,
       std::vector<Tables> levels, const View* earlier = nullptr);

  // Finds the newest visible version of the key. It searches the memtable, the frozen memtables and
  // level 0, each from the newest to the oldest, then one table of each deeper level. It stops at
  // the first source that has the key or a range tombstone over it, because all later sources are
  // older. The result may be a reference, whose value `values()` reads.
  Status Get(const LookupKey& key, ReadTier tier, LookupResult* result) const;

  // The next tables whose bounds contain a key, from new to old, and where the search continues.
  struct Candidates {
    std::array<const TableReader*, 16> tables;
    size_t count = 0;
    size_t level0_at = 0, level = 1;

    bool is_full() const { return count == tables.size(); }
  };
  // Get in two steps, between which the caller can do other work. The first starts loading memory,
  // and does not use the key's sequence.
  void BeginGet(const LookupKey& key, Candidates* candidates) const;
  Status FinishGet(const LookupKey& key, Candidates* candidates, ReadTier tier,
                   LookupResult* result) const;

  // Looks up `count` keys; results[i] belongs to keys[i]. The keys are visited in key order, so
  // that neighbours share blocks. After kWouldBlock `blocked` (one bool per key) marks the keys
  // without a result; the others have theirs.
  Status GetMany(const LookupKey* keys, size_t count, ReadTier tier, LookupResult* results,
                 bool* blocked) const;

  const std::shared_ptr<Memtable>& memtable() const { return memtable_; }
  const std::vector<std::shared_ptr<Memtable>>& frozen() const { return frozen_; }
  const std::vector<Tables>& levels() const { return levels_; }
  const ValueFiles& values() const { return values_; }
  // False if no table of the level has range tombstones. The first call visits all tables.
  bool HasRanges(size_t level) const {
    uint64_t levels = levels_with_ranges_.load(std::memory_order_relaxed);
    if (levels == 0) levels = FindRanges();
    return (levels & LevelBit(level)) != 0;
  }

 private:
  // The bounds of a level's tables as KeyPrefix numbers, so that a search mostly reads one array.
  struct Bounds {
    Bounds(const Tables& tables, size_t level, const View* earlier);
    std::string common;  // the prefix that all bounds share
    std::vector<uint64_t> first, last;
  };

  // Whether table `at` of the level begins after the key.
  bool BeginsAfter(size_t level, size_t at, Slice key, uint64_t prefix) const;
  // Whether table `at` of the level ends before the key.
  bool EndsBeforeKey(size_t level, size_t at, Slice key, uint64_t prefix) const;
  // Whether the key is within the bounds of a table of level 0.
  bool IsWithin(size_t table, Slice key) const;
  size_t TableFor(size_t level, Slice key) const;
  void FindCandidates(const LookupKey& key, Candidates* candidates) const;
  static uint64_t LevelBit(size_t level) { return level < 63 ? uint64_t{2} << level : 1; }
  uint64_t FindRanges() const;
  struct Group;
  static void GetFromMemtable(const Memtable& memtable, Group* group);
  Status GetFromTables(size_t level, ReadTier tier, Group* group) const;
  Status GetGroup(ReadTier tier, Group* group) const;

  std::vector<Bounds> bounds_;  // one per level
  std::shared_ptr<Memtable> memtable_;
  std::vector<std::shared_ptr<Memtable>> frozen_;
  std::vector<Tables> levels_;
  ValueFiles values_;
  mutable std::atomic<uint64_t> levels_with_ranges_{0};  // their bits and 1; 0: not known yet
};

}  // namespace varve
