// PartReader: provides the parts of one table's index and filter (table/parts.h). They come from the
// cache, the page cache or the disk, as the tier allows.
//
// Thread safety: any thread, after Attach. It must outlive the pins that it has filled.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>

#include "core/block/cache.h"
#include "core/entry/cursor.h"
#include "core/file/file.h"
#include "core/table/derived_summary.h"
#include "core/table/parts.h"
#include "core/util/prefetch.h"

namespace varve {

// What a reader holds of the index of one table. While the next block is in the same part, nothing
// is looked up or read again.
struct IndexPins {
  void Release() {
    part.Release();
    summary.Release();
  }

  PartPin<TableSummary> summary;
  PartPin<IndexPart> part;
};

class TableReader;

class PartReader {
 public:
  // The limit for one read with kNoWait. It is lower than that for a block, because a lookup may
  // need parts of many tables.
  static constexpr size_t kNoWaitBytesMax = 128 << 10;

  // Everything must outlive the reader. `cache` may be null.
  struct Table {
    const TableReader* reader;  // is loaded before the first part is read
    const File* file;
    const crc32c::Seed* seed;
    const TableLayout* layout;
    BlockCache* cache;
    uint64_t identity;  // differs among the tables of the cache
    std::atomic<uint64_t>* would_block;
  };

  PartReader() = default;
  PartReader(const PartReader&) = delete;
  PartReader& operator=(const PartReader&) = delete;
  ~PartReader();  // removes the parts from the cache
  // The layout may still be empty.
  void Attach(const Table& table, uint32_t blocks);
  // The last step of loading the table. Reads nothing. REQUIRES: the layout has the section "index".
  Status FindSections();

  uint32_t blocks() const { return blocks_; }

  // Sets *block to the first block whose separator is >= (key, trailer) and pins its part, or sets
  // it to blocks(). Starts loading the block if it is cached.
  Status Seek(Slice key, uint64_t trailer, ReadTier tier, CacheFill fill, IndexPins* pins,
              uint32_t* block) const;
  // Pins the part of the block. REQUIRES: block < blocks().
  Status Enter(uint32_t block, ReadTier tier, CacheFill fill, IndexPins* pins) const {
    if (pins->part && pins->part->Has(block)) return Status::Ok();
    return EnterAnother(block, tier, fill, pins);
  }
  // Pins the part in which Seek would search, if it is cached. REQUIRES: `pins` is empty.
  bool PinCached(Slice key, uint64_t trailer, IndexPins* pins) const {
    return pins->summary.Find(&summary_) &&
           pins->part.Find(pins->summary->slot(pins->summary->PartFor(key, trailer)));
  }
  // REQUIRES: blocks() > 0.
  Status PinSummary(ReadTier tier, CacheFill fill, IndexPins* pins) const {
    if (pins->summary || pins->summary.Find(&summary_)) return Status::Ok();
    return LoadSummary(tier, fill, pins);
  }
  // For a sequential reader: starts the read of the kGroupParts index parts that include this one.
  static constexpr uint32_t kGroupParts = 32;
  void StartGroup(const TableSummary& summary, uint32_t number) const;

  // False until the table is loaded.
  bool has_filter() const { return has_filter_.load(std::memory_order_acquire); }
  enum class Match : uint8_t { kNo, kMaybe, kNotCached };
  // The next three REQUIRE has_filter().
  Match MatchCached(uint64_t hash) const {
    const uint32_t line = Filter::LineOf(hash, filter_.lines);
    PartPin<FilterPart> part;
    if (!part.Find(&filter_slots_[line >> filter_.shift])) return Match::kNotCached;
    return Matches(*part, line, hash) ? Match::kMaybe : Match::kNo;
  }
  // Reads and caches the filter part. It is called after kNotCached.
  Status LoadAndMatch(uint64_t hash, ReadTier tier, bool* may_contain) const;
  // Starts loading the key's line, if its part is cached.
  void PrefetchLine(uint64_t hash) const {
    const uint32_t line = Filter::LineOf(hash, filter_.lines);
    const PartSlot& slot = filter_slots_[line >> filter_.shift];
    PrefetchAddress(FilterPart::LinesOf(slot.part.load(std::memory_order_relaxed)) +
                    filter_.OffsetOf(line));
  }

  // Caches the parts of a new table as far as there is free room. It gives up on an error.
  void Warm() const;
  // Verifies the sections "index" and "filter", and that the stored parts say the same. It takes
  // nothing from the cache, and passes each part of the index to `visit`.
  Status Verify(const std::function<Status(const IndexPart&)>& visit) const;
  // Verifies the checksum of any section, without holding it whole.
  Status VerifySection(int number) const;

 private:
  SummarySource SourceFor(ReadTier tier) const;
  const TableSection& section(int number) const {
    return table_.layout->sections[static_cast<size_t>(number)];
  }
  bool Matches(const FilterPart& part, uint32_t line, uint64_t hash) const {
    return Filter::LineMayContain(part.lines() + filter_.OffsetOf(line), hash,
                                  probes_.load(std::memory_order_relaxed));
  }
  Status EnterAnother(uint32_t block, ReadTier tier, CacheFill fill, IndexPins* pins) const;
  Status PinPart(uint32_t number, ReadTier tier, CacheFill fill, IndexPins* pins) const;
  Status LoadSummary(ReadTier tier, CacheFill fill, IndexPins* pins) const;
  Status LoadPart(uint32_t number, ReadTier tier, CacheFill fill, IndexPins* pins) const;
  Status LoadFilterPart(const TableSummary& summary, uint32_t number, ReadTier tier, CacheFill fill,
                        PartPin<FilterPart>* pin) const;
  Status ReadSummary(ReadTier tier, BlockLife life, std::unique_ptr<TableSummary>* summary) const;
  Status ReadPlainSummary(ReadTier tier, BlockLife life,
                          std::unique_ptr<TableSummary>* summary) const;
  Status ParseSummary(Slice bytes, int from, BlockLife life,
                      std::unique_ptr<TableSummary>* summary) const;
  // Compares the blocks of `plain` with those of the stored parts. *part is the last one read.
  Status CompareStored(const IndexPart& plain, const TableSummary& stored,
                       std::unique_ptr<IndexPart>* part) const;
  Status StoredPartsDiffer() const;
  Status ReadPart(const IndexPart::Source& source, ReadTier tier,
                  std::unique_ptr<IndexPart>* part) const;
  Status ReadPlainPart(const IndexPart::Source& source, ReadTier tier,
                       std::unique_ptr<IndexPart>* part) const;
  Status ReadSection(int number, ReadTier tier, AlignedBytes* bytes) const;
  // kWouldBlock if the tier does not allow to read this many bytes. Called before they are allocated.
  Status Allow(uint64_t bytes, ReadTier tier) const;
  Status Read(FileRange range, ReadTier tier, char* to) const;

  FilterShape filter_;
  std::unique_ptr<PartSlot[]> filter_slots_;
  mutable std::atomic<uint32_t> probes_{0};  // set before the first filter part is cached
  uint32_t blocks_ = 0;
  std::atomic<bool> has_filter_{false};
  mutable PartSlot summary_;
  mutable std::mutex summary_mutex_;  // lets one waiting reader at a time load the summary
  Table table_{};
  // The numbers of the sections, or -1.
  int index_at_ = -1, filter_at_ = -1, parts_at_ = -1, summary_at_ = -1;
};

}  // namespace varve
