// TableIndex: finds the block that may contain a key. table/format.h specifies its bytes. A reader
// has one for each part of a table's index, and one for their summary (table/parts.h).
//
// Thread safety: a TableIndex never changes after Parse; any thread may use it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/block/memory.h"
#include "core/entry/format.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"

namespace varve {

// The shortest key that is >= `last` and < `next`. REQUIRES: last < next.
std::string ShortestSeparator(Slice last, Slice next);

class TableIndexBuilder {
 public:
  // Adds a block at `offset` with the separator (key, trailer). REQUIRES: both ascend.
  void Add(uint64_t offset, Slice key, uint64_t trailer);
  // Returns kTooLarge if the separators exceed the limits of the format.
  Status Finish(uint64_t data_end, std::string* section);
  size_t SizeEstimate() const;
  // Whether this block may be added next.
  bool Follows(uint64_t offset, Slice key, uint64_t trailer) const {
    if (offsets_.empty()) return true;
    const size_t start = ends_.size() == 1 ? 0 : ends_[ends_.size() - 2];
    const size_t end = separators_.size() - sizeof(uint64_t);
    const Slice last_key = Slice(separators_).substr(start, end - start);
    return offset > offsets_.back() &&
           CompareEntries(last_key, DecodeFixed64(separators_.data() + end), key, trailer) < 0;
  }

 private:
  std::vector<uint64_t> offsets_;
  std::vector<size_t> ends_;  // the end of each separator in separators_
  std::string separators_;
};

class TableIndex {
 public:
  // `section` must outlive the index and be aligned to 8 bytes. Verifies that the blocks fill
  // [data_start, data_end) without gaps.
  static Status Parse(Slice section, uint64_t data_start, uint64_t data_end, TableIndex* index);

  // A compact index has no block offsets, and no trailers if all are kTrailerLast.
  size_t CompactBytes() const;
  // Moves the index out of its section. `to` has CompactBytes, and is aligned to 8 bytes.
  void CompactInto(char* to);

  uint32_t blocks() const { return blocks_; }
  // For blocks() it is the end of the last block. These two REQUIRE that the index is not compact.
  uint64_t block_offset(uint32_t block) const {
    VARVE_ASSERT(block <= blocks_ && offsets_ != nullptr);
    return offsets_[block];
  }
  size_t block_bytes(uint32_t block) const {
    VARVE_ASSERT(block < blocks_);
    return offsets_[block + 1] - offsets_[block];
  }
  Slice separator_key(uint32_t block) const {
    VARVE_ASSERT(block < blocks_);
    const uint32_t start = ends_[block];
    return Slice(separators_ + start, ends_[block + 1] - start - trailer_bytes_);
  }
  uint64_t separator_trailer(uint32_t block) const;
  // The first block whose separator is >= (key, trailer), or blocks() if there is none.
  uint32_t Find(Slice key, uint64_t trailer) const { return Find(Approach(key), key, trailer); }
  // Find for an index whose prefixes are in the processor's cache.
  uint32_t FindInShort(Slice key, uint64_t trailer) const;

  // Find in two steps, between which the caller can do other work. Approach reads a summary that is
  // small enough for the processor's cache, and starts loading the part of the index that follows.
  static constexpr uint32_t kGroupBlocks = 16;
  struct Near {
    uint64_t prefix;  // of the key
    uint32_t first;   // the group from this block on has the first prefix that is not lower
  };
  Near Approach(Slice key) const;
  uint32_t Find(Near group, Slice key, uint64_t trailer) const;

  // Verifies that the separators ascend and that the prefixes match them. Takes O(n).
  Status Check() const;
  // The memory besides the section.
  size_t own_bytes() const {
    return (summary_.size() + inner_.size()) * sizeof(uint64_t) + runs_.size() * sizeof(Run);
  }

 private:
  // The separators [low, high) have equal prefixes, and begin with the same `common_bytes`.
  struct Run {
    uint32_t low, high, common_bytes;
  };

  // The rest of a search. `low` is the first block whose prefix is not below that of the key.
  uint32_t FindFrom(uint32_t low, uint64_t prefix, Slice key, uint64_t trailer) const {
    if (low == blocks_ || prefixes_[low] != prefix) return low;
    return FindAmongEqual(low, prefix, key, trailer);
  }
  uint32_t FindAmongEqual(uint32_t low, uint64_t prefix, Slice key, uint64_t trailer) const;
  void IndexRuns();
  bool NeedsTrailers() const;
  // The long run that begins at this block and has this prefix, or null.
  const Run* RunAt(uint32_t low, uint64_t prefix) const;
  int Compare(uint32_t block, Slice key, uint64_t trailer) const {
    return CompareEntries(separator_key(block), separator_trailer(block), key, trailer);
  }

  uint32_t blocks_ = 0;
  uint32_t trailer_bytes_ = sizeof(uint64_t);
  Slice common_;
  const uint64_t* prefixes_ = nullptr;
  const uint64_t* offsets_ = nullptr;
  const uint32_t* ends_ = nullptr;
  const char* separators_ = nullptr;
  CachedVector<uint64_t> summary_;  // the last prefix of each complete group
  // For long runs of equal prefixes: KeyPrefix of each separator after the common start of its run.
  // Such runs arise from keys like "user:0000…" in a table that also has other keys.
  CachedVector<uint64_t> inner_;
  CachedVector<Run> runs_;
};

}  // namespace varve
