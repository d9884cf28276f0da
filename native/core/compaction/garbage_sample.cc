// Takes blocks at even distances from the bytes of all files, and looks up their keys.
#include "core/compaction/garbage_sample.h"

#include <memory>
#include <vector>

#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {
namespace {

constexpr uint64_t kSampledBlocks = 128;

class GarbageSampler {
 public:
  GarbageSampler(const View& view, Sequence sequence, uint64_t now_ms)
      : view_(view), sequence_(sequence), now_ms_(now_ms) {}

  Status ShareOfBlock(TableReader* table, const IndexPins& pins, uint32_t block,
                      double* share) const {
    const IndexPart& part = *pins.part;
    const Slice last_key = part.separator_key(block);
    const uint64_t last_trailer = part.separator_trailer(block);
    bool is_visible = false;
    if (table->properties().values > 0) {
      VARVE_TRY(IsVisible(last_key, TrailerSequence(last_trailer), &is_visible));
      *share = is_visible ? 0 : 1;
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
      if (!is_visible) hidden_bytes += size;
    }
    *share = bytes == 0 ? 0 : hidden_bytes / bytes;
    return cursor->status();
  }

 private:
  Status IsVisible(Slice key, Sequence sequence, bool* is_visible) const {
    LookupResult found;
    VARVE_TRY(view_.Get({.key = key, .hash = Hash64(key), .sequence = sequence_},
                        ReadTier::kMayBlock, &found));
    *is_visible = found.state == LookupResult::State::kFound && found.sequence == sequence &&
                  !(HasExpiry(found.kind) && DecodeFixed64(found.value.data()) <= now_ms_);
    return Status::Ok();
  }

  const View& view_;
  const Sequence sequence_;
  const uint64_t now_ms_;
};

}  // namespace

Status SampleGarbage(const View& view, Sequence sequence, uint64_t now_ms,
                     const std::atomic<bool>& cancelled, double* share) {
  View::Tables files = view.values().files();
  for (const View::Tables& level : view.levels()) {
    files.insert(files.end(), level.begin(), level.end());
  }
  uint64_t total = 0;
  for (const auto& file : files) total += file->properties().data_bytes;
  const GarbageSampler sampler(view, sequence, now_ms);
  *share = 0;
  if (total == 0) return Status::Ok();
  uint64_t taken = 0, start = 0;
  // The samples up to this offset of the current file. They lie in the middles of equal shares of
  // all bytes, and a long block may have several.
  const auto due_at = [&](uint64_t offset) {
    return ((start + offset - kTableHeaderBytes) * kSampledBlocks + total / 2) / total;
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
      double of_block = 0;
      VARVE_TRY(sampler.ShareOfBlock(file.get(), pins, block, &of_block));
      *share += of_block * static_cast<double>(due - taken) / kSampledBlocks;
      taken = due;
    }
    start += file->properties().data_bytes;
  }
  return Status::Ok();
}

}  // namespace varve
