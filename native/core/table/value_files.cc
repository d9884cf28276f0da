// ValueFiles: the search for a value's file and block.
#include "core/table/value_files.h"

#include <algorithm>
#include <utility>

namespace varve {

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
                        BlockPin* pin, Slice* value) const {
  Place place;
  VARVE_TRY(Locate(key, sequence, tier, &place));
  if (place.file == nullptr) {
    return Status::Corruption("no value file has the value of sequence " +
                              std::to_string(sequence));
  }
  VARVE_TRY(place.file->ReadValue(*place.pins.part, place.block, tier, fill, pin, value));
  if (value->size() == size) return Status::Ok();
  return Status::Corruption("the size of a value does not match its reference")
      .At(place.file->path(), place.pins.part->block_offset(place.block));
}

}  // namespace varve
