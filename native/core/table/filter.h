// Filter: a Bloom filter in which all probes of a key are in one 64-byte line.
//
// Format of the section: fixed32 lines · fixed32 probes · lines × 64 bytes. The line is the high
// half of the hash × lines. Each probe takes nine bits of the hash, which is multiplied by the
// golden ratio before each one. 10 bits per key and 6 probes give about 1 % false positives.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/util/status.h"

namespace varve {

class FilterBuilder {
 public:
  explicit FilterBuilder(double bits_per_key);
  // Consecutive equal hashes count once: they are versions of one key.
  void Add(uint64_t hash);
  size_t keys() const { return full_.size() * kChunkHashes + hashes_.size(); }
  // The bytes of the section; empty if there are no keys or bits_per_key is 0.
  std::string Finish();

 private:
  // A single array would need twice its size while it grows.
  static constexpr size_t kChunkHashes = 8192;

  double bits_per_key_;
  std::vector<std::vector<uint64_t>> full_;
  std::vector<uint64_t> hashes_;  // the last chunk
};

// Reads a section, whose bytes must outlive it. An empty section matches every key.
class Filter {
 public:
  static constexpr size_t kHeaderBytes = 8;
  static constexpr size_t kLineBytes = 64;
  static constexpr uint32_t kProbesMax = 16;

  // MayContain in two steps, for a reader that has only some of the lines.
  static uint32_t LineOf(uint64_t hash, uint32_t lines) {
    return static_cast<uint32_t>(((hash >> 32) * lines) >> 32);
  }
  static bool LineMayContain(const char* line, uint64_t hash, uint32_t probes);

  Filter() = default;
  static Status Parse(Slice section, Filter* filter);
  // Checks the first bytes of a section that is not empty.
  static Status ParseHeader(Slice start, uint64_t section_bytes, uint32_t* probes);
  bool MayContain(uint64_t hash) const;
  uint32_t probes() const { return probes_; }

 private:
  const char* lines_ = nullptr;
  uint32_t line_count_ = 0;
  uint32_t probes_ = 0;
};

}  // namespace varve
