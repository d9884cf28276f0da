// ReadAhead: which bytes are started, and when.
#include "core/file/read_ahead.h"

#include <algorithm>

namespace varve {
namespace {

// To read this many unneeded bytes costs less than another request.
constexpr uint64_t kSkippedBytesMax = 64 << 10;

}  // namespace

void ReadAhead::Cover(const File& file, uint64_t start, uint64_t end) {
  if (start >= end) return;
  const uint64_t near = reverse_ ? end : start;
  if (near < covered_start_ || near > covered_end_) covered_start_ = covered_end_ = near;
  const uint64_t covered = reverse_ ? end - covered_start_ : covered_end_ - start;
  if (covered + std::min((end - start + 1) / 2, kRequestBytes) > end - start) return;
  uint64_t size = end - start - covered;
  if (size >= kRequestBytes) {
    // The last request is a whole one too, and the next begins at a page.
    const uint64_t edge = (reverse_ ? 0 - covered_start_ : covered_end_) % DirectWrite::kBlockBytes;
    size -= (size + edge) % kRequestBytes;
  }
  if (reverse_) {
    covered_start_ -= size;
    file.StartRead(covered_start_, size);
  } else {
    file.StartRead(covered_end_, size);
    covered_end_ += size;
  }
}

void ReadAhead::Follow(const File& file, uint64_t start, uint64_t end, uint64_t distance_max) {
  if (place_ == (reverse_ ? start : end)) return;  // the reader tries the same range again
  // A step against the direction wraps around, and so counts as a jump.
  const uint64_t skipped = reverse_ ? place_ - end : start - place_;
  passed_bytes_ = skipped <= kSkippedBytesMax ? passed_bytes_ + skipped + (end - start) : 0;
  place_ = reverse_ ? start : end;
  const uint64_t distance = std::min(2 * passed_bytes_, distance_max);
  if (distance == 0) return;
  if (reverse_) {
    Cover(file, start - std::min(start, distance), end);
  } else {
    Cover(file, start, end + distance);
  }
}

}  // namespace varve
