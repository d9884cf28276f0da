// Filter: construction and search.
#include "core/table/filter.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/util/coding.h"

namespace varve {
namespace {

constexpr uint32_t kUsualProbes = 6;
constexpr double kBitsPerKeyMax = 64;
// How many lines ahead of the current one are loaded during construction.
constexpr size_t kAhead = 16;
constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;

inline size_t LineOffset(uint64_t hash, uint32_t lines) {
  return Filter::LineOf(hash, lines) * Filter::kLineBytes;
}

// Fewer than the usual bits × ln 2, because lines fill unevenly and more probes make full ones
// worse.
uint32_t ProbesFor(double bits_per_key) {
  return std::clamp(static_cast<uint32_t>(std::lround(bits_per_key * 0.6)), 1u, Filter::kProbesMax);
}

void SetBits(char* line, uint64_t hash, uint32_t probes) {
  for (uint32_t i = 0; i < probes; ++i) {
    hash *= kGoldenRatio;
    line[hash >> 58] |= static_cast<char>(1 << (hash >> 55 & 7));
  }
}

// All probes are made, because leaving at the first zero costs more by mispredicted branches.
inline bool HasBits(const char* line, uint64_t hash, uint32_t probes) {
  uint64_t all = 1;
  for (uint32_t i = 0; i < probes; ++i) {
    hash *= kGoldenRatio;
    all &= DecodeFixed64(line + (hash >> 61) * sizeof(uint64_t)) >> (hash >> 55 & 63);
  }
  return (all & 1) != 0;
}

}  // namespace

FilterBuilder::FilterBuilder(double bits_per_key)
    : bits_per_key_(bits_per_key > 0 ? std::min(bits_per_key, kBitsPerKeyMax) : 0) {}

void FilterBuilder::Add(uint64_t hash) {
  if (bits_per_key_ == 0 || (!hashes_.empty() && hashes_.back() == hash)) return;
  if (hashes_.size() == kChunkHashes) {
    full_.push_back(std::exchange(hashes_, {}));
    hashes_.reserve(kChunkHashes);
  }
  hashes_.push_back(hash);
}

std::string FilterBuilder::Finish() {
  std::string section;
  if (hashes_.empty()) return section;
  const double bits = std::ceil(static_cast<double>(keys()) * bits_per_key_);
  const double lines_wanted =
      std::min(std::ceil(bits / (Filter::kLineBytes * 8)), double{UINT32_MAX});
  const auto lines = static_cast<uint32_t>(lines_wanted);
  const uint32_t probes = ProbesFor(bits_per_key_);
  PutFixed32(&section, lines);
  PutFixed32(&section, probes);
  section.resize(Filter::kHeaderBytes + size_t{lines} * Filter::kLineBytes);
  char* const first = section.data() + Filter::kHeaderBytes;
  full_.push_back(std::exchange(hashes_, {}));
  for (const std::vector<uint64_t>& chunk : std::exchange(full_, {})) {
    for (size_t i = 0; i < chunk.size(); ++i) {
      if (i + kAhead < chunk.size()) {
        __builtin_prefetch(first + LineOffset(chunk[i + kAhead], lines), 1);
      }
      SetBits(first + LineOffset(chunk[i], lines), chunk[i], probes);
    }
  }
  return section;
}

Status Filter::ParseHeader(Slice start, uint64_t section_bytes, uint32_t* probes) {
  uint32_t lines;
  if (!GetFixed32(&start, &lines) || !GetFixed32(&start, probes)) {
    return Status::Corruption("the filter is cut short");
  }
  if (lines == 0 || kHeaderBytes + uint64_t{lines} * kLineBytes != section_bytes) {
    return Status::Corruption("the filter's size does not match its header");
  }
  if (*probes == 0 || *probes > kProbesMax) {
    return Status::Corruption("the filter's number of probes is impossible");
  }
  return Status::Ok();
}

Status Filter::Parse(Slice section, Filter* filter) {
  *filter = Filter();
  if (section.empty()) return Status::Ok();
  uint32_t probes;
  VARVE_TRY(ParseHeader(section, section.size(), &probes));
  filter->lines_ = section.data() + kHeaderBytes;
  filter->line_count_ = DecodeFixed32(section.data());
  filter->probes_ = probes;
  return Status::Ok();
}

bool Filter::MayContain(uint64_t hash) const {
  return line_count_ == 0 || LineMayContain(lines_ + LineOffset(hash, line_count_), hash, probes_);
}

bool Filter::LineMayContain(const char* line, uint64_t hash, uint32_t probes) {
  // With a constant, the compiler unrolls the loop.
  return probes == kUsualProbes ? HasBits(line, hash, kUsualProbes) : HasBits(line, hash, probes);
}

}  // namespace varve
