// Takes blocks from equal shares of the bytes of the files, and applies the rules of a merge to them.
#include "core/compaction/garbage_sample.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/compaction/merge_rules.h"
#include "core/table/entry.h"
#include "core/table/expiry_sample.h"
#include "core/util/hash.h"

namespace varve {
namespace {

using GarbageByTable = std::map<uint64_t, TableGarbage>;

// This many deleted or expired entries in a row are dense.
constexpr int kDenseEntries = 32;
// After this many tombstones in a row that hide entries, the rest of the block is taken to do so too.
constexpr int kNeededTombstonesMax = 8;
// About what a block stores for an entry besides its key and value.
constexpr size_t kStoredEntryBytes = 8;

// A place in entry order.
struct EntryBound {
  std::string key;
  uint64_t trailer = kTrailerFirst;
};

// The entries after `after`, up to and including `last`, which stand for `bytes` of a file.
struct SampledEntries {
  EntryBound after, last;
  double bytes = 0;
  double stored_bytes =
      0;  // the size of their block; 0: the only entry is the reference of a value
};

// Judges samples of one table. They have to be passed in entry order.
class TableSampler {
 public:
  TableSampler(const View& view, const std::vector<TableRun>& runs, size_t run, TableReader* table,
               const GarbageFacts& facts, GarbageByTable* garbage)
      : view_(view),
        facts_(facts),
        number_(table->number()),
        // The surroundings decide which tombstones go, so the rules have to keep all.
        merge_facts_{facts.snapshots, facts.expired_ms, false, {{BoundsOf(*table)}}},
        rules_(merge_facts_, RangesOf(*table)),
        surroundings_(runs, run, &facts.damaged),
        cursor_(table->NewCursor({.fill_cache = false})),
        garbage_(garbage) {}

  Status Add(const SampledEntries& sample) {
    block_ = {};
    surroundings_.TrustNextFilter();
    // The rules need the newer versions of the first key.
    cursor_->Seek(sample.after.key, kTrailerFirst);
    std::optional<std::string> key;
    for (; cursor_->valid() && Compare(sample.last) <= 0; cursor_->Next()) {
      const bool newest = !key || Slice(*key) != cursor_->key();
      if (newest) key = cursor_->key();
      const auto verdict = rules_.Decide(*key, newest, cursor_->trailer(), cursor_->value());
      if (Compare(sample.after) > 0) VARVE_TRY(Count(verdict));
    }
    VARVE_TRY(cursor_->status());
    if (block_.bytes > 0) Scale(sample);
    return Status::Ok();
  }

 private:
  using Hiding = Surroundings::Hiding;

  // The sums for one sample.
  struct Block {
    double bytes = 0, garbage_bytes = 0, overwritten_bytes = 0, referred_bytes = 0;
    int entries = 0, dense_entries = 0;
    int deleted_in_row = 0, needed_in_row = 0;
    const TableReader* holder = nullptr;  // of the last tombstone
    std::map<uint64_t, int> hidden_entries;
  };

  static std::pair<std::string, std::string> BoundsOf(const TableReader& table) {
    return {table.properties().key_first, table.properties().key_last};
  }
  static std::vector<RangeSpan> RangesOf(const TableReader& table) {
    std::vector<RangeSpan> spans;
    table.range_tombstones().AppendTo(&spans);
    return spans;
  }
  int Compare(const EntryBound& bound) const {
    return CompareEntries(cursor_->key(), cursor_->trailer(), bound.key, bound.trailer);
  }

  Hiding HidingInMemtables(Sequence stripe_end) const {
    const LookupKey key{cursor_->key(), Hash64(cursor_->key()), stripe_end};
    LookupResult found;
    view_.memtable()->Get(key, &found);
    for (const auto& memtable : view_.frozen()) {
      if (!found.Conclude()) memtable->Get(key, &found);
    }
    if (found.covering > 0) return Hiding::kRangeTombstone;
    if (!found.decided()) return Hiding::kNothing;
    return IsTombstone(found.kind) ? Hiding::kTombstone : Hiding::kPut;
  }

  Status FindHiding(Hiding* hiding) {
    const Sequence stripe_end = StripeEnd(facts_.snapshots, cursor_->sequence());
    *hiding = facts_.with_memtables ? HidingInMemtables(stripe_end) : Hiding::kNothing;
    if (*hiding != Hiding::kNothing) return Status::Ok();
    return surroundings_.FindHiding(cursor_->key(), cursor_->sequence(), stripe_end, hiding);
  }

  Status IsTombstoneNeeded(bool* is_needed) {
    *is_needed = true;
    if (!facts_.snapshots.empty() && facts_.snapshots[0] < cursor_->sequence()) return Status::Ok();
    if (block_.needed_in_row < kNeededTombstonesMax) {
      VARVE_TRY(surroundings_.FindHolder(cursor_->key(), &block_.holder));
    }
    *is_needed = block_.holder != nullptr;
    block_.needed_in_row = *is_needed ? block_.needed_in_row + 1 : 0;
    if (*is_needed) ++block_.hidden_entries[block_.holder->number()];
    return Status::Ok();
  }

  Status Count(const MergeRules::Verdict& verdict) {
    const Slice value = cursor_->value();
    const Kind kind = cursor_->kind();
    Hiding hiding = Hiding::kNothing;
    if (verdict.is_kept) VARVE_TRY(FindHiding(&hiding));
    bool is_kept = verdict.is_kept && hiding == Hiding::kNothing;
    const bool is_deleted = IsTombstone(kind) || verdict.becomes_tombstone;
    if (is_kept && is_deleted) VARVE_TRY(IsTombstoneNeeded(&is_kept));
    const size_t bytes = cursor_->key().size() + value.size() + kStoredEntryBytes;
    const size_t freed = !is_kept ? bytes : verdict.becomes_tombstone ? value.size() : 0;
    block_.bytes += static_cast<double>(bytes);
    block_.garbage_bytes += static_cast<double>(freed);
    if (hiding == Hiding::kPut) block_.overwritten_bytes += static_cast<double>(freed);
    if (freed > 0 && IsReference(kind) && IsWellFormed(kind, value)) {
      block_.referred_bytes += static_cast<double>(ReferredBytes(value));
    }
    ++block_.entries;
    if (!is_kept && (is_deleted || hiding == Hiding::kTombstone)) {
      ++block_.deleted_in_row;
    } else {
      EndRow();
    }
    return Status::Ok();
  }

  // A row that fills its block probably goes on in the next ones.
  void EndRow() {
    const int row = std::exchange(block_.deleted_in_row, 0);
    if (row >= kDenseEntries || row == block_.entries) block_.dense_entries += row;
  }

  void Scale(const SampledEntries& sample) {
    TableGarbage& garbage = (*garbage_)[number_];
    if (sample.stored_bytes == 0) {
      if (block_.referred_bytes > 0) garbage.value_bytes += sample.bytes;
      return;
    }
    EndRow();
    const double blocks = sample.bytes / sample.stored_bytes;
    garbage.sampled_bytes += sample.bytes;
    garbage.table_bytes += sample.bytes * block_.garbage_bytes / block_.bytes;
    garbage.overwritten_bytes += sample.bytes * block_.overwritten_bytes / block_.bytes;
    garbage.dense_entries += blocks * block_.dense_entries;
    garbage.referred_bytes += blocks * block_.referred_bytes;
    for (const auto& [holder, entries] : block_.hidden_entries) {
      (*garbage_)[holder].hidden_entries += blocks * entries;
    }
  }

  const View& view_;
  const GarbageFacts& facts_;
  const uint64_t number_;
  const MergeFacts merge_facts_;
  MergeRules rules_;
  Surroundings surroundings_;
  const std::unique_ptr<Cursor> cursor_;
  GarbageByTable* const garbage_;
  Block block_;
};

// Calls `visit` with the index of the file, the pins and the number of each sampled block, and with
// the bytes that it stands for.
template <class Visit>
Status VisitSampledBlocks(const std::vector<TableReader*>& files, uint64_t blocks,
                          const std::atomic<bool>& cancelled, const Visit& visit) {
  uint64_t total = 0;
  for (const TableReader* file : files) total += file->properties().data_bytes;
  const double step = static_cast<double>(total) / static_cast<double>(blocks);
  if (total == 0) return Status::Ok();
  uint64_t taken = 0, start = 0;
  // The samples up to this offset of the current file. A long block may have several. Their places
  // within the shares follow the golden ratio, so that garbage with a period causes no bias.
  const auto due_at = [&](uint64_t offset) {
    const double at = static_cast<double>(start + offset - kTableHeaderBytes) / step;
    const double whole = std::floor(at);
    const bool is_past = at - whole > std::fmod(0.5 + whole * 0.6180339887, 1.0);
    return static_cast<uint64_t>(whole) + (is_past ? 1 : 0);
  };
  for (size_t file = 0; file < files.size(); ++file) {
    const PartReader& parts = files[file]->parts();
    const uint64_t data_end = kTableHeaderBytes + files[file]->properties().data_bytes;
    IndexPins pins;
    for (uint32_t block = 0; block < parts.blocks() && due_at(data_end) > taken; ++block) {
      VARVE_TRY(parts.PinSummary(ReadTier::kMayBlock, CacheFill::kNever, &pins));
      const uint32_t next_part = pins.summary->PartOf(block) + 1;
      if (due_at(pins.summary->index().block_offset(next_part)) == taken) {
        block = pins.summary->first_block(next_part) - 1;
        continue;
      }
      VARVE_TRY(parts.Enter(block, ReadTier::kMayBlock, CacheFill::kNever, &pins));
      const uint64_t due = due_at(pins.part->block_offset(block + 1));
      if (due == taken) continue;
      if (cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
      VARVE_TRY(visit(file, pins, block, step * static_cast<double>(due - taken)));
      taken = due;
    }
    start += files[file]->properties().data_bytes;
  }
  return Status::Ok();
}

EntryBound SeparatorOf(const IndexPart& part, uint32_t block) {
  return {std::string(part.separator_key(block)), part.separator_trailer(block)};
}

// The separator of the block before this one.
EntryBound BoundBefore(const IndexPins& pins, uint32_t block) {
  if (block == 0) return {};
  if (block > pins.part->first()) return SeparatorOf(*pins.part, block - 1);
  const TableIndex& summary = pins.summary->index();
  const uint32_t before = pins.part->number() - 1;
  return {std::string(summary.separator_key(before)), summary.separator_trailer(before)};
}

bool MayReferTo(const TableProperties& table, const TableProperties& values) {
  return table.referred_bytes > 0 && table.sequence_first <= values.sequence_last &&
         values.sequence_first <= table.sequence_last && table.key_first <= values.key_last &&
         values.key_first <= table.key_last;
}

class GarbageSampler {
 public:
  GarbageSampler(const View& view, const GarbageFacts& facts, const TableNumbers& numbers)
      : view_(view), facts_(facts), runs_(SortedRunsOf(view)) {
    for (size_t run = 0; run < runs_.size(); ++run) {
      for (const auto& table : runs_[run]) {
        if (facts.damaged.contains(table->number())) continue;
        if (!numbers.empty() && !numbers.contains(table->number())) continue;
        tables_.push_back(table.get());
        run_of_.push_back(run);
      }
    }
  }

  Status SampleTables(uint64_t blocks, const std::atomic<bool>& cancelled,
                      GarbageByTable* garbage) {
    Samples samples;
    const auto visit = [&](size_t table, const IndexPins& pins, uint32_t block, double bytes) {
      samples[table].push_back({BoundBefore(pins, block), SeparatorOf(*pins.part, block), bytes,
                                static_cast<double>(pins.part->block_bytes(block))});
      return Status::Ok();
    };
    VARVE_TRY(VisitSampledBlocks(tables_, blocks, cancelled, visit));
    return Judge(samples, cancelled, garbage);
  }

  // A sampled value is garbage if its reference is. Each table that may have the reference is searched.
  Status SampleValues(uint64_t blocks, const std::atomic<bool>& cancelled,
                      GarbageByTable* garbage) {
    Samples samples;
    const auto visit = [&](size_t, const IndexPins& pins, uint32_t block, double bytes) {
      const Slice key = pins.part->separator_key(block);
      const Sequence sequence = TrailerSequence(pins.part->separator_trailer(block));
      for (size_t at = 0; at < tables_.size(); ++at) {
        const TableProperties& table = tables_[at]->properties();
        if (key < Slice(table.key_first) || EndsBefore(table, key)) continue;
        bool may_refer = false;
        VARVE_TRY(tables_[at]->MayReferTo({key, Hash64(key), sequence}, &may_refer));
        if (!may_refer) continue;
        samples[at].push_back(
            {{std::string(key), SeekTrailer(sequence)}, {std::string(key), sequence << 8}, bytes});
      }
      return Status::Ok();
    };
    VARVE_TRY(VisitSampledBlocks(ValueFilesOfTables(), blocks, cancelled, visit));
    for (auto& [table, entries] : samples) {
      std::ranges::sort(entries, [](const SampledEntries& a, const SampledEntries& b) {
        return CompareEntries(a.last.key, a.last.trailer, b.last.key, b.last.trailer) < 0;
      });
    }
    return Judge(samples, cancelled, garbage);
  }

 private:
  using Samples = std::map<size_t, std::vector<SampledEntries>>;  // by the index of their table

  std::vector<TableReader*> ValueFilesOfTables() const {
    std::vector<TableReader*> files;
    for (const auto& file : view_.values().files()) {
      const auto refers = [&](const TableReader* table) {
        return MayReferTo(table->properties(), file->properties());
      };
      if (facts_.damaged.contains(file->number())) continue;
      if (std::ranges::any_of(tables_, refers)) files.push_back(file.get());
    }
    return files;
  }

  Status Judge(const Samples& samples, const std::atomic<bool>& cancelled,
               GarbageByTable* garbage) const {
    for (const auto& [table, entries] : samples) {
      TableSampler sampler(view_, runs_, run_of_[table], tables_[table], facts_, garbage);
      for (const SampledEntries& sample : entries) {
        if (cancelled.load(std::memory_order_relaxed)) return Status::Aborted();
        VARVE_TRY(sampler.Add(sample));
      }
    }
    return Status::Ok();
  }

  const View& view_;
  const GarbageFacts& facts_;
  const std::vector<TableRun> runs_;
  std::vector<TableReader*> tables_;
  std::vector<size_t> run_of_;  // for each of the tables
};

}  // namespace

Status SampleGarbage(const View& view, const GarbageFacts& facts, const TableNumbers& tables,
                     uint64_t blocks, const std::atomic<bool>& cancelled,
                     std::map<uint64_t, TableGarbage>* garbage) {
  garbage->clear();
  GarbageSampler sampler(view, facts, tables);
  VARVE_TRY(sampler.SampleTables(blocks, cancelled, garbage));
  return sampler.SampleValues(blocks, cancelled, garbage);
}

std::vector<uint64_t> SampleExpiries(const Memtable& memtable) {
  TableProperties counts;
  ExpirySample sample;
  const std::unique_ptr<Cursor> cursor = memtable.NewCursor();
  for (cursor->SeekToFirst(); cursor->valid(); cursor->Next()) {
    CountEntry(cursor->key(), cursor->trailer(), cursor->value(), &counts);
    const Kind kind = TrailerKind(cursor->trailer());
    if (HasExpiry(kind)) sample.Add(cursor->key(), kind, cursor->value());
  }
  return sample.PartsMs(counts);
}

}  // namespace varve
