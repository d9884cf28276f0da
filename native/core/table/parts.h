// The parts in which the index and the filter of a table are read, and their formats.
//
// Section "parts": for each block of each index part (at most 128), in order:
//   varint32 bytes shared with the previous separator of the part · length-prefixed rest of the key ·
//   varint64 trailer · varint32 size of the block
//
// Section "summary":
//   fixed32 number of index parts n · fixed32 probes of the filter (0 without one) ·
//   (n+1) × (fixed64 offset in "parts" · fixed32 first block · fixed32 checksum of the part) ·
//   fixed32 checksum of each filter part · padding to a multiple of 8 bytes ·
//   an index (table/format.h) with the offset of each part's first block and its last separator.
//   Entry n has the size of "parts" and the number of blocks.
//
// The lines of the section "filter" are cut into parts of 64 lines. If there would be more than 256
// parts, that number of lines is doubled as often as necessary. The checksum of a part has the kind
// kPart and the part's offset in the file.
//
// For a table without these sections, the same summary is derived (table/derived_summary.h). Its
// offsets then count from the first separator of the section "index", and a checksum covers the
// part's PlainRanges.
//
// Thread safety: a part never changes after it was made; any thread may use it.
#pragma once

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>

#include "core/block/cache.h"
#include "core/block/part.h"
#include "core/table/filter.h"
#include "core/table/index.h"
#include "core/table/layout.h"

namespace varve {

struct FileRange {
  uint64_t offset = 0, size = 0;
};

// How a filter is cut into parts.
struct FilterShape {
  FilterShape() = default;
  explicit FilterShape(const TableSection& filter);

  uint32_t parts() const { return lines == 0 ? 0 : ((lines - 1) >> shift) + 1; }
  FileRange RangeOf(uint32_t part) const;
  // The offset of a line in its part.
  size_t OffsetOf(uint32_t line) const { return size_t{line & mask} * Filter::kLineBytes; }

  uint64_t offset = 0;  // of the first line in the file
  uint32_t lines = 0;
  uint32_t shift = 0, mask = 0;  // a part has 1 << shift lines
};

uint32_t PartChecksum(const crc32c::Seed& seed, uint64_t offset, Slice bytes);

// The sections "index" and "filter" of a table, whole.
struct WholeSections {
  Status Parse(uint64_t data_end);

  TableSection filter_section;      // without a filter, its size is 0
  Slice index_bytes, filter_bytes;  // index_bytes is aligned to 8 bytes
  TableIndex index;
  Filter filter;
};

// Whether a part with this many blocks and bytes of keys ends before the next block. `data_bytes`: the
// size of its blocks and of that one.
bool IsPartFull(uint32_t blocks, size_t key_bytes, uint64_t data_bytes);

struct PartPlace {
  uint64_t offset;
  uint32_t first_block, checksum;
};

// Encodes a summary. The calls come in the order of the methods.
class SummaryBuilder {
 public:
  SummaryBuilder();
  // With the offset of the part's first block, and its last separator.
  void AddPart(PartPlace place, uint64_t block_offset, Slice key, uint64_t trailer);
  void EndParts(uint64_t offset, uint32_t blocks);
  void AddFilterPart(uint32_t checksum);
  Status Finish(uint32_t probes, uint64_t data_end, std::string* summary);

 private:
  void AddPlace(PartPlace place);

  std::string bytes_;
  TableIndexBuilder index_;
  uint32_t parts_ = 0;
};

// Whether the index has several parts. Only then does a table store "parts" and "summary".
bool HasSeveralParts(const TableIndex& index);
// Sets *parts to the section "parts", which is to be written at `parts_offset`.
Status EncodeSummary(const WholeSections& whole, const crc32c::Seed& seed, uint64_t parts_offset,
                     std::string* parts, std::string* summary);

class TableSummary final : public CachedPart {
 public:
  static Status Parse(Slice bytes, uint32_t blocks, uint64_t data_end, uint32_t filter_parts,
                      BlockLife life, std::unique_ptr<TableSummary>* summary);

  void MarkCostly() { is_costly_ = true; }

  uint32_t parts() const { return index_.blocks(); }
  // Has an entry for each index part.
  const TableIndex& index() const { return index_; }
  // The part that has the first separator >= (key, trailer), or the last one. REQUIRES: parts() > 0.
  uint32_t PartFor(Slice key, uint64_t trailer) const {
    return parts() == 1 ? 0 : std::min(index_.FindInShort(key, trailer), parts() - 1);
  }
  uint32_t PartOf(uint32_t block) const;
  // These two also accept parts().
  uint32_t first_block(uint32_t part) const { return places_[part].first_block; }
  uint64_t offset(uint32_t part) const { return places_[part].offset; }
  uint32_t checksum(uint32_t part) const { return places_[part].checksum; }
  // Where the section "index" has the part's block offsets, separator offsets and separators.
  // REQUIRES: the summary was derived.
  std::array<FileRange, 3> PlainRanges(const TableSection& index, uint32_t part) const;
  uint32_t probes() const { return probes_; }
  uint32_t filter_checksum(uint32_t part) const { return filter_checksums_[part]; }
  PartSlot* slot(uint32_t part) const { return slots_.data() + part; }

 private:
  using Place = PartPlace;

  TableIndex index_;
  const Place* places_ = nullptr;
  mutable CachedVector<PartSlot> slots_;
  const uint32_t* filter_checksums_ = nullptr;
  uint32_t probes_ = 0;
};

// The index of consecutive blocks, and their slots in the cache. Block numbers are those of the table.
class IndexPart final : public CachedPart {
 public:
  struct Source {
    const TableSummary* summary;
    uint32_t number;
    BlockLife life;
  };
  // From verified bytes of the section "parts", or of the part's PlainRanges.
  static Status Decode(const Source& source, Slice bytes, std::unique_ptr<IndexPart>* part);
  static Status DecodePlain(const Source& source, const std::array<Slice, 3>& ranges,
                            std::unique_ptr<IndexPart>* part);
  // Lets the blocks be cached. REQUIRES: no other thread knows the part.
  void AddSlots(BlockCache* cache, uint64_t table_identity);
  void RemoveSlots();

  uint32_t number() const { return number_; }
  uint32_t first() const { return first_; }
  uint32_t end() const { return first_ + index_.blocks(); }
  bool Has(uint32_t block) const { return block - first_ < index_.blocks(); }
  // Also accepts end().
  uint64_t block_offset(uint32_t block) const {
    VARVE_ASSERT(block - first_ <= index_.blocks());
    return start_ + offsets_[block - first_];
  }
  size_t block_bytes(uint32_t block) const {
    VARVE_ASSERT(Has(block));
    return offsets_[block - first_ + 1] - offsets_[block - first_];
  }
  Slice separator_key(uint32_t block) const { return index_.separator_key(block - first_); }
  uint64_t separator_trailer(uint32_t block) const {
    return index_.separator_trailer(block - first_);
  }
  // As in TableIndex. Find returns end() if all separators are lower.
  TableIndex::Near Approach(Slice key) const { return index_.Approach(key); }
  uint32_t Find(TableIndex::Near group, Slice key, uint64_t trailer) const {
    return first_ + index_.Find(group, key, trailer);
  }
  BlockSlots& slots() const { return *slots_; }

 private:
  static Status Build(const Source& source, TableIndexBuilder* builder, uint64_t data_end,
                      std::unique_ptr<IndexPart>* part);

  uint32_t number_ = 0, first_ = 0;
  TableIndex index_;  // compact
  mutable std::optional<BlockSlots> slots_;
  uint64_t start_ = 0;                 // the offset of the first block
  const uint32_t* offsets_ = nullptr;  // from start_
};

class FilterPart final : public CachedPart {
 public:
  // The caller fills the lines.
  static std::unique_ptr<FilterPart> New(size_t bytes);

  // The lines are aligned to cache lines. Their address follows from that of the part, which may
  // even be gone.
  static uintptr_t LinesOf(const CachedPart* part) {
    constexpr uintptr_t kMask = Filter::kLineBytes - 1;
    return (reinterpret_cast<uintptr_t>(part) + sizeof(FilterPart) + kMask) & ~kMask;
  }
  char* lines() const { return reinterpret_cast<char*>(LinesOf(this)); }
};

}  // namespace varve
