// ExpirySample: takes samples at random distances, so that a pattern in the entries causes no bias.
#include "core/table/expiry_sample.h"

#include <algorithm>

#include "core/table/entry.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"

namespace varve {
namespace {

// Half as many are left after Halve, which gives an error of about 2 % of the expiring bytes.
constexpr size_t kExpirySamplesMax = 1024;

}  // namespace

void ExpirySample::Add(Slice key, Kind kind, Slice value) {
  VARVE_ASSERT(HasExpiry(kind) && IsWellFormed(kind, value));
  bytes_ += key.size() + value.size() + (IsReference(kind) ? ReferredBytes(value) : 0);
  while (next_byte_ < bytes_) {
    times_ms_.push_back(DecodeFixed64(value.data()));
    if (times_ms_.size() == kExpirySamplesMax) Halve();
    next_byte_ += 1 + NextRandom() % (2 * step_bytes_ - 1);
  }
}

// The linear congruential generator of Knuth's MMIX. Only its high bits are good.
uint64_t ExpirySample::NextRandom() {
  random_ = random_ * 6364136223846793005u + 1442695040888963407u;
  return random_ >> 32;
}

void ExpirySample::Halve() {
  const size_t half = times_ms_.size() / 2;
  for (size_t i = 0; i < half; ++i) times_ms_[i] = times_ms_[2 * i + (NextRandom() >> 31)];
  times_ms_.resize(half);
  step_bytes_ *= 2;
}

std::vector<uint64_t> ExpirySample::PartsMs(const TableProperties& properties) const {
  std::vector<uint64_t> parts_ms;
  if (times_ms_.empty()) return parts_ms;
  std::vector<uint64_t> sorted = times_ms_;
  std::sort(sorted.begin(), sorted.end());
  const uint64_t total = properties.key_bytes + properties.value_bytes + properties.referred_bytes;
  for (uint64_t part = 1; part <= kParts && part * total <= kParts * bytes_; ++part) {
    parts_ms.push_back(sorted[(part * total * sorted.size() - 1) / (kParts * bytes_)]);
  }
  return parts_ms;
}

}  // namespace varve
