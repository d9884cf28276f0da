// View: point lookups, for a single key and for many keys together.
#include "core/read/view.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/table/level_cursor.h"
#include "core/table/probes.h"

namespace varve {
namespace {

struct OrderedKey {
  uint64_t prefix;
  size_t index;
};

std::vector<OrderedKey> InKeyOrder(const LookupKey* keys, size_t count) {
  std::vector<OrderedKey> places(count);
  if (count == 0) return places;
  const Slice common = CommonStart(keys[0].key, keys[count - 1].key);
  for (size_t i = 0; i < count; ++i) places[i] = {KeyPrefix(keys[i].key, common), i};
  std::sort(places.begin(), places.end(), [keys](const OrderedKey& a, const OrderedKey& b) {
    return a.prefix != b.prefix ? a.prefix < b.prefix : keys[a.index].key < keys[b.index].key;
  });
  return places;
}

}  // namespace

View::Bounds::Bounds(const Tables& tables, size_t level, const View* earlier)
    : first(tables.size()), last(tables.size()) {
  if (tables.empty()) return;
  Slice shared =
      CommonStart(tables.front()->properties().key_first, tables.back()->properties().key_last);
  for (size_t at = 0; level == 0 && at < tables.size(); ++at) {
    shared = CommonStart(shared, tables[at]->properties().key_first);
    shared = CommonStart(shared, tables[at]->properties().key_last);
  }
  common = shared;
  size_t start = 0, end = tables.size();
  if (earlier != nullptr && level < earlier->bounds_.size() &&
      earlier->bounds_[level].common == common) {
    const Tables& before = earlier->levels_[level];
    const Bounds& known = earlier->bounds_[level];
    for (; start < std::min(end, before.size()) && tables[start] == before[start]; ++start) {
      first[start] = known.first[start];
      last[start] = known.last[start];
    }
    for (size_t at = before.size(); std::min(at, end) > start && tables[end - 1] == before[at - 1];
         --at, --end) {
      first[end - 1] = known.first[at - 1];
      last[end - 1] = known.last[at - 1];
    }
  }
  for (size_t at = start; at < end; ++at) {
    first[at] = KeyPrefix(tables[at]->properties().key_first, common);
    last[at] = KeyPrefix(tables[at]->properties().key_last, common);
  }
}

View::View(std::shared_ptr<Memtable> memtable, std::vector<std::shared_ptr<Memtable>> frozen,
           std::vector<Tables> levels, const View* earlier)
    : memtable_(std::move(memtable)), frozen_(std::move(frozen)), levels_(std::move(levels)) {
  if (!levels_.empty() && !levels_.back().empty() && levels_.back()[0]->properties().values > 0) {
    values_ = ValueFiles(std::move(levels_.back()));
    levels_.pop_back();
  }
  bounds_.reserve(levels_.size());
  for (const Tables& tables : levels_) bounds_.emplace_back(tables, bounds_.size(), earlier);
}

bool View::BeginsAfter(size_t level, size_t at, Slice key, uint64_t prefix) const {
  const uint64_t first = bounds_[level].first[at];
  if (first != prefix) return first > prefix;
  return Slice(levels_[level][at]->properties().key_first) > key;
}

bool View::EndsBeforeKey(size_t level, size_t at, Slice key, uint64_t prefix) const {
  const uint64_t last = bounds_[level].last[at];
  if (last != prefix) return last < prefix;
  return EndsBefore(levels_[level][at]->properties(), key);
}

uint64_t View::FindRanges() const {
  const auto has_ranges = [](const auto& table) { return !table->range_tombstones().empty(); };
  uint64_t found = 1;
  for (size_t level = 0; level < levels_.size(); ++level) {
    const Tables& tables = levels_[level];
    if (std::any_of(tables.begin(), tables.end(), has_ranges)) found |= LevelBit(level);
  }
  levels_with_ranges_.store(found, std::memory_order_relaxed);
  return found;
}

// The table of the level that may contain the key, or the number of tables if there is none.
size_t View::TableFor(size_t level, Slice key) const {
  const size_t tables = levels_[level].size();
  const uint64_t prefix = KeyPrefix(key, bounds_[level].common);
  size_t at = 0;
  for (size_t end = tables; at < end;) {  // the first table that does not end before the key
    const size_t middle = at + (end - at) / 2;
    if (EndsBeforeKey(level, middle, key, prefix)) {
      at = middle + 1;
    } else {
      end = middle;
    }
  }
  return at < tables && !BeginsAfter(level, at, key, prefix) ? at : tables;
}

bool View::IsWithin(size_t table, Slice key) const {
  const uint64_t prefix = KeyPrefix(key, bounds_.front().common);
  return !BeginsAfter(0, table, key, prefix) && !EndsBeforeKey(0, table, key, prefix);
}

// Starts loading the filter line of each candidate, so that the waits for memory overlap.
void View::FindCandidates(const LookupKey& key, Candidates* candidates) const {
  candidates->count = 0;
  if (levels_.empty()) return;
  const auto add = [&](const TableReader& table) {
    table.Prefetch(key.hash);
    candidates->tables[candidates->count++] = &table;
  };
  if (size_t& at = candidates->level0_at; at < levels_[0].size()) {
    const uint64_t prefix = KeyPrefix(key.key, bounds_.front().common);
    for (; at < levels_[0].size() && !candidates->is_full(); ++at) {
      if (BeginsAfter(0, at, key.key, prefix) || EndsBeforeKey(0, at, key.key, prefix)) continue;
      add(*levels_[0][at]);
    }
  }
  for (size_t& level = candidates->level; level < levels_.size() && !candidates->is_full();
       ++level) {
    if (levels_[level].empty()) continue;
    if (const size_t at = TableFor(level, key.key); at < levels_[level].size())
      add(*levels_[level][at]);
  }
}

Status View::Get(const LookupKey& key, ReadTier tier, LookupResult* result) const {
  Candidates candidates;
  BeginGet(key, &candidates);
  return FinishGet(key, &candidates, tier, result);
}

void View::BeginGet(const LookupKey& key, Candidates* candidates) const {
  memtable_->Prefetch(key.hash);
  for (const auto& memtable : frozen_) memtable->Prefetch(key.hash);
  FindCandidates(key, candidates);
}

Status View::FinishGet(const LookupKey& key, Candidates* candidates, ReadTier tier,
                       LookupResult* result) const {
  // *result may contain the state of an earlier attempt that returned kWouldBlock.
  result->state = LookupResult::State::kMissing;
  result->covering = 0;
  memtable_->Get(key, result);
  if (result->Conclude()) return Status::Ok();
  for (const auto& memtable : frozen_) {
    memtable->Get(key, result);
    if (result->Conclude()) return Status::Ok();
  }
  for (; candidates->count > 0; FindCandidates(key, candidates)) {
    for (size_t i = 0; i < candidates->count; ++i) {
      VARVE_TRY(candidates->tables[i]->Get(key, tier, result));
      if (result->Conclude()) return Status::Ok();
    }
  }
  return Status::Ok();
}

// Lookups that no source has decided yet. They proceed as in View::Get, but each source is searched
// for all of them before the next one, so that their waits for memory overlap.
struct View::Group {
  struct Lookup {
    const LookupKey* key;
    LookupResult* result;
    bool* blocked;
  };

  void Add(const LookupKey* key, LookupResult* result, bool* is_blocked) {
    result->state = LookupResult::State::kMissing;
    result->covering = 0;
    *is_blocked = false;
    open[count++] = {key, result, is_blocked};
  }

  // Called after a source was searched. Keeps the lookups that continue with the next source.
  void Conclude() {
    size_t left = 0;
    for (size_t i = 0; i < count; ++i) {
      if (*open[i].blocked) {
        blocked = true;
      } else if (!open[i].result->Conclude()) {
        open[left++] = open[i];
      }
    }
    count = left;
  }

  std::array<Lookup, TableProbes::kMax> open;
  size_t count = 0;
  bool blocked = false;  // at least one lookup is blocked
  TableProbes probes;
};

// Loads the index slots of all keys first, and then the entries that they point to.
void View::GetFromMemtable(const Memtable& memtable, Group* group) {
  for (size_t i = 0; i < group->count; ++i) memtable.Prefetch(group->open[i].key->hash);
  for (size_t i = 0; i < group->count; ++i) memtable.PrefetchEntry(group->open[i].key->hash);
  for (size_t i = 0; i < group->count; ++i) {
    memtable.Get(*group->open[i].key, group->open[i].result);
  }
  group->Conclude();
}

Status View::GetFromTables(size_t level, ReadTier tier, Group* group) const {
  const Tables& tables = levels_[level];
  const auto add = [group](const TableReader* table, const Group::Lookup& lookup) {
    group->probes.Add(table, lookup.key, lookup.result, lookup.blocked);
  };
  if (level > 0) {
    for (size_t i = 0; i < group->count; ++i) {
      const Group::Lookup& lookup = group->open[i];
      const size_t at = TableFor(level, lookup.key->key);
      if (at < tables.size()) add(tables[at].get(), lookup);
    }
    VARVE_TRY(group->probes.Run(tier));
    group->Conclude();
    return Status::Ok();
  }
  for (size_t at = 0; at < tables.size() && group->count > 0; ++at) {
    for (size_t i = 0; i < group->count; ++i) {
      if (IsWithin(at, group->open[i].key->key)) add(tables[at].get(), group->open[i]);
    }
    VARVE_TRY(group->probes.Run(tier));
    group->Conclude();
  }
  return Status::Ok();
}

Status View::GetGroup(ReadTier tier, Group* group) const {
  GetFromMemtable(*memtable_, group);
  for (const auto& memtable : frozen_) {
    if (group->count > 0) GetFromMemtable(*memtable, group);
  }
  for (size_t level = 0; level < levels_.size() && group->count > 0; ++level) {
    if (!levels_[level].empty()) VARVE_TRY(GetFromTables(level, tier, group));
  }
  return Status::Ok();
}

Status View::GetMany(const LookupKey* keys, size_t count, ReadTier tier, LookupResult* results,
                     bool* blocked) const {
  if (count == 1) {
    Status found = Get(keys[0], tier, &results[0]);
    blocked[0] = found.IsWouldBlock();
    return found;
  }
  const std::vector<OrderedKey> places = InKeyOrder(keys, count);
  bool any_blocked = false;
  for (size_t begin = 0; begin < count; begin += TableProbes::kMax) {
    Group group;
    for (size_t at = begin; at < std::min(count, begin + TableProbes::kMax); ++at) {
      const size_t i = places[at].index;
      group.Add(&keys[i], &results[i], &blocked[i]);
    }
    VARVE_TRY(GetGroup(tier, &group));
    any_blocked = any_blocked || group.blocked;
  }
  return any_blocked ? Status::WouldBlock() : Status::Ok();
}

}  // namespace varve
