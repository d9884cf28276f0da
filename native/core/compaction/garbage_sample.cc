// Takes blocks from equal shares of the bytes of the files, and looks up their keys.
#include "core/compaction/garbage_sample.h"

#include <cmath>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/table/entry.h"
#include "core/table/expiry_sample.h"
#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {
namespace {

constexpr uint64_t kSampledBlocks = 128;

// The garbage of a block: its share of the block, and the size of the values that it refers to.
struct BlockGarbage {
  double share = 0, referred_bytes = 0;
};

class GarbageSampler {
 public:
  GarbageSampler(const View& view, Sequence sequence, uint64_t now_ms, bool keeps_tombstones)
      : view_(view), sequence_(sequence), now_ms_(now_ms), keeps_tombstones_(keeps_tombstones) {}

  Status OfBlock(TableReader* table, const IndexPins& pins, uint32_t block,
                 BlockGarbage* garbage) const {
    const IndexPart& part = *pins.part;
    const Slice last_key = part.separator_key(block);
    const uint64_t last_trailer = part.separator_trailer(block);
    bool is_visible = false;
    if (table->properties().values > 0) {
      VARVE_TRY(IsVisible(last_key, TrailerSequence(last_trailer), &is_visible));
      garbage->share = is_visible ? 0 : 1;
      return Status::Ok();
    }
    const std::unique_ptr<Cursor> cursor = table->NewCursor({.fill_cache = false});
    if (block == 0) {
      cursor->SeekToFirst();
    } else {
      const TableIndex& summary = pins.summary->index();
      const bool is_first = block == part.first();
      const Slice key =
          is_first ? summary.separator_key(part.number() - 1) : part.separator_key(block - 1);
      const uint64_t trailer = is_first ? summary.separator_trailer(part.number() - 1)
                                        : part.separator_trailer(block - 1);
      cursor->Seek(key, trailer);
      // The last entry of the block before may equal that block's separator.
      if (cursor->valid() && cursor->trailer() == trailer && cursor->key() == key) cursor->Next();
    }
    double bytes = 0, hidden_bytes = 0;
    for (; cursor->valid(); cursor->Next()) {
      if (CompareEntries(cursor->key(), cursor->trailer(), last_key, last_trailer) > 0) break;
      VARVE_TRY(IsVisible(cursor->key(), cursor->sequence(), &is_visible));
      const auto size = static_cast<double>(cursor->key().size() + cursor->value().size());
      bytes += size;
      const Kind kind = TrailerKind(cursor->trailer());
      if (is_visible || (keeps_tombstones_ && IsTombstone(kind))) continue;
      hidden_bytes += size;
      if (IsReference(kind) && IsWellFormed(kind, cursor->value())) {
        garbage->referred_bytes += static_cast<double>(ReferredBytes(cursor->value()));
      }
    }
    garbage->share = bytes == 0 ? 0 : hidden_bytes / bytes;
    return cursor->status();
  }

  Status IsVisible(Slice key, Sequence sequence, bool* is_visible) const {
    LookupResult found;
    VARVE_TRY(view_.Get({.key = key, .hash = Hash64(key), .sequence = sequence_},
                        ReadTier::kMayBlock, &found));
    *is_visible = found.state == LookupResult::State::kFound && found.sequence == sequence &&
                  !(HasExpiry(found.kind) && DecodeFixed64(found.value.data()) <= now_ms_);
    return Status::Ok();
  }

 private:
  const View& view_;
  const Sequence sequence_;
  const uint64_t now_ms_;
  const bool keeps_tombstones_;
};

double SampledBytesOf(const View::Tables& files) {
  uint64_t total = 0;
  for (const auto& file : files) total += file->properties().data_bytes;
  return static_cast<double>(total);
}

// Calls `visit` with the file, the pins and the number of each sampled block, and with the bytes
// that it stands for.
template <class Visit>
Status VisitSampledBlocks(const View::Tables& files, const std::atomic<bool>& cancelled,
                          const Visit& visit) {
  const double step = SampledBytesOf(files) / kSampledBlocks;
  if (step == 0) return Status::Ok();
  uint64_t taken = 0, start = 0;
  // The samples up to this offset of the current file. A long block may have several. Their places
  // within the shares follow the golden ratio, so that garbage with a period causes no bias.
  const auto due_at = [&](uint64_t offset) {
    const double at = static_cast<double>(start + offset - kTableHeaderBytes) / step;
    const double whole = std::floor(at);
    const bool is_past = at - whole > std::fmod(0.5 + whole * 0.6180339887, 1.0);
    return static_cast<uint64_t>(whole) + (is_past ? 1 : 0);
  };
  for (const auto& file : files) {
    const PartReader& parts = file->parts();
    const uint64_t data_end = kTableHeaderBytes + file->properties().data_bytes;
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
      VARVE_TRY(visit(file.get(), pins, block, step * static_cast<double>(due - taken)));
      taken = due;
    }
    start += file->properties().data_bytes;
  }
  return Status::Ok();
}

// Adds the size of the values whose references are in `inputs`, and are garbage there.
Status SampleDroppedValues(const View::Tables& files, const View& inputs,
                           const GarbageSampler& sampler, const std::atomic<bool>& cancelled,
                           double* dropped) {
  const auto visit = [&](TableReader*, const IndexPins& pins, uint32_t block, double bytes) {
    const Slice key = pins.part->separator_key(block);
    const Sequence written = TrailerSequence(pins.part->separator_trailer(block));
    bool was_visible = false, is_visible = false;
    VARVE_TRY(GarbageSampler(inputs, written, 0, false).IsVisible(key, written, &was_visible));
    VARVE_TRY(sampler.IsVisible(key, written, &is_visible));
    if (was_visible && !is_visible) *dropped += bytes;
    return Status::Ok();
  };
  return VisitSampledBlocks(files, cancelled, visit);
}

}  // namespace

Status SampleGarbage(const View& view, Sequence sequence, uint64_t now_ms,
                     const std::atomic<bool>& cancelled, double* share) {
  View::Tables files = view.values().files();
  for (const View::Tables& level : view.levels()) {
    files.insert(files.end(), level.begin(), level.end());
  }
  const double total = SampledBytesOf(files);
  const GarbageSampler sampler(view, sequence, now_ms, false);
  *share = 0;
  const auto visit = [&](TableReader* file, const IndexPins& pins, uint32_t block, double bytes) {
    BlockGarbage found;
    VARVE_TRY(sampler.OfBlock(file, pins, block, &found));
    *share += found.share * bytes / total;
    return Status::Ok();
  };
  return VisitSampledBlocks(files, cancelled, visit);
}

Status SampleMerge(const View& view, Sequence sequence, const SampledMerge& merge,
                   const std::atomic<bool>& cancelled, MergeGarbage* garbage) {
  std::unordered_map<uint64_t, size_t> places;
  for (size_t at = 0; at < merge.tables.size(); ++at) places[merge.tables[at]] = at;
  std::vector<View::Tables> levels;
  View::Tables tables;
  bool has_references = false;
  for (const View::Tables& level : view.levels()) {
    levels.emplace_back();
    for (const auto& table : level) {
      if (!places.contains(table->number())) continue;
      levels.back().push_back(table);
      tables.push_back(table);
      has_references = has_references || table->properties().referred_bytes > 0;
    }
  }
  const View inputs(std::make_shared<Memtable>(1 << 16), {}, std::move(levels));
  const GarbageSampler sampler(inputs, sequence, merge.expired_ms, merge.keeps_tombstones);
  *garbage = {};
  garbage->table_bytes.resize(merge.tables.size());
  const auto visit = [&](TableReader* table, const IndexPins& pins, uint32_t block, double bytes) {
    BlockGarbage found;
    VARVE_TRY(sampler.OfBlock(table, pins, block, &found));
    const TableProperties& properties = table->properties();
    const double of_table = bytes / static_cast<double>(properties.data_bytes);
    const uint64_t stored = pins.part->block_offset(block + 1) - pins.part->block_offset(block);
    garbage->table_bytes[places[table->number()]] +=
        found.share * of_table * static_cast<double>(properties.file_bytes);
    garbage->referred_bytes += found.referred_bytes * bytes / static_cast<double>(stored);
    return Status::Ok();
  };
  VARVE_TRY(VisitSampledBlocks(tables, cancelled, visit));
  if (!has_references) return Status::Ok();
  return SampleDroppedValues(view.values().files(), inputs, sampler, cancelled,
                             &garbage->value_bytes);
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
