// ValueFiles: the search for a value's file and block.
#include "core/table/value_files.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/table/started_reads.h"

namespace varve {
namespace {

// What one reader has under way in all files together. More might leave the page cache unused.
constexpr uint64_t kValuesAheadBytesMax = 16 << 20;
// Values with so few bytes between them are read in one request.
constexpr uint64_t kValueGapBytesMax = 8 << 10;

struct ValueSpan {
  const TableReader* file;
  uint64_t start, end;
};

std::vector<ValueSpan> JoinNeighbours(std::vector<ValueSpan> spans) {
  std::sort(spans.begin(), spans.end(), [](const ValueSpan& a, const ValueSpan& b) {
    return std::tuple(a.file->number(), a.start) < std::tuple(b.file->number(), b.start);
  });
  std::vector<ValueSpan> joined;
  for (const ValueSpan& span : spans) {
    if (!joined.empty() && joined.back().file == span.file &&
        span.start <= joined.back().end + kValueGapBytesMax) {
      joined.back().end = span.end;
    } else {
      joined.push_back(span);
    }
  }
  return joined;
}

}  // namespace

void ValueFiles::Ahead::Follow(const Place& place) {
  const IndexPart& part = *place.pins.part;
  ReadAhead& ahead = files_.try_emplace(place.file->number(), reverse_).first->second;
  ahead.Follow(place.file->file(), part.block_offset(place.block),
               part.block_offset(place.block + 1),
               std::min(ReadAhead::kDistanceMax, kValuesAheadBytesMax / files_.size()));
}

ValueFiles::ValueFiles(std::vector<std::shared_ptr<TableReader>> files) : files_(std::move(files)) {
  const auto is_before = [](const auto& a, const auto& b) {
    return a->properties().sequence_first < b->properties().sequence_first;
  };
  if (!std::is_sorted(files_.begin(), files_.end(), is_before)) {
    std::stable_sort(files_.begin(), files_.end(), is_before);
  }
  first_.reserve(files_.size());
  reach_.reserve(files_.size());
  for (const auto& file : files_) {
    first_.push_back(file->properties().sequence_first);
    const Sequence before = reach_.empty() ? 0 : reach_.back();
    reach_.push_back(std::max(before, file->properties().sequence_last));
  }
}

Status ValueFiles::Locate(Slice key, Sequence sequence, ReadTier tier, Place* place) const {
  const uint64_t trailer = PackTrailer(sequence, Kind::kValue);
  auto end = static_cast<size_t>(std::upper_bound(first_.begin(), first_.end(), sequence) -
                                 first_.begin());
  for (; end > 0 && reach_[end - 1] >= sequence; --end) {
    const TableReader& file = *files_[end - 1];
    uint32_t& block = place->block;
    VARVE_TRY(file.parts().Seek(key, trailer, tier, CacheFill::kAlways, &place->pins, &block));
    if (block < file.parts().blocks() && place->pins.part->separator_trailer(block) == trailer &&
        place->pins.part->separator_key(block) == key) {
      place->file = &file;
      return Status::Ok();
    }
    place->pins.Release();
  }
  return Status::Ok();
}

Status ValueFiles::Read(Slice key, Sequence sequence, size_t size, ReadTier tier, CacheFill fill,
                        BlockPin* pin, Slice* value, Ahead* ahead) const {
  Place place;
  VARVE_TRY(Locate(key, sequence, tier, &place));
  if (place.file == nullptr) {
    return Status::Corruption("no value file has the value of sequence " +
                              std::to_string(sequence));
  }
  if (ahead != nullptr) ahead->Follow(place);
  VARVE_TRY(place.file->ReadValue(*place.pins.part, place.block, tier, fill, pin, value));
  if (value->size() == size) return Status::Ok();
  return Status::Corruption("the size of a value does not match its reference")
      .At(place.file->path(), place.pins.part->block_offset(place.block));
}

void ValueFiles::Fetch(const std::vector<Reference>& references) const {
  std::vector<ValueSpan> spans;
  std::vector<std::pair<const Reference*, StartedReads>> sought;
  for (const Reference& reference : references) sought.emplace_back(&reference, StartedReads());
  for (int i = 0; i < StartedReads::kSeekAttempts; ++i) {
    std::vector<std::pair<const Reference*, StartedReads>> blocked;
    for (auto& [reference, reads] : sought) {
      const StartedReads::Attempt attempt(&reads);
      Place place;
      const Status status =
          Locate(reference->key, reference->sequence, ReadTier::kMayBlock, &place);
      if (status.IsWouldBlock()) blocked.emplace_back(reference, reads);
      if (place.file == nullptr || place.pins.part->slots().Has(place.block)) continue;
      const IndexPart& part = *place.pins.part;
      spans.push_back(
          {place.file, part.block_offset(place.block), part.block_offset(place.block + 1)});
    }
    sought = std::move(blocked);
  }
  spans = JoinNeighbours(std::move(spans));
  for (const ValueSpan& span : spans)
    span.file->file().StartRead(span.start, span.end - span.start);
  // Without this wait, each value that arrives late would cost the caller another job.
  for (const ValueSpan& span : spans) {
    char last;
    size_t read;
    if (!span.file->file().ReadAt(span.end - 1, 1, &last, &read).ok()) return;
  }
}

}  // namespace varve
