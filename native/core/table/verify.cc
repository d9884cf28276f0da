// TableReader::Verify: reads and checks the whole file, from its first byte to its last.
#include "core/table/verify.h"

#include <algorithm>
#include <utility>

#include "core/file/read_ahead.h"
#include "core/table/entry.h"
#include "core/table/reader.h"
#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {

class TableVerifier {
 public:
  TableVerifier(const TableReader& table, const std::atomic<bool>* cancelled,
                std::atomic<uint64_t>* bytes_done)
      : table_(table), cancelled_(cancelled), bytes_done_(bytes_done) {}

  Status Run() {
    VARVE_TRY(CheckOuter());
    VARVE_TRY(CheckSections());
    VARVE_TRY(table_.parts_.Verify([this](const IndexPart& part) { return CheckPart(part); }));
    CountRanges();
    return CheckProperties().InFile(table_.path());
  }

  Status RunStretch(uint64_t from, uint64_t to) {
    VARVE_TRY(table_.Load(ReadTier::kMayBlock));
    const bool is_last = to >= table_.layout_.file_bytes;
    if (from == 0 && is_last) return Run();
    IndexPins pins;
    uint32_t first = 0, end = 0;
    VARVE_TRY(FindBlockFrom(from, &pins, &first));
    VARVE_TRY(FindBlockFrom(to, &pins, &end));
    while (first < end) {
      VARVE_TRY(table_.parts_.Enter(first, ReadTier::kMayBlock, CacheFill::kNever, &pins));
      const IndexPart& index = *pins.part;
      uint32_t batch_end = first;
      VARVE_TRY(ReadBatch(index, first, &batch_end));
      for (; first < batch_end; ++first) {
        Block block;
        VARVE_TRY(AdoptBlock(index, first, &block).At(table_.path(), index.block_offset(first)));
      }
    }
    if (!is_last) return Status::Ok();
    VARVE_TRY(CheckOuter());
    VARVE_TRY(CheckSections());
    return table_.parts_.Verify([](const IndexPart&) { return Status::Ok(); });
  }

 private:
  static constexpr uint64_t kBatchBytes = 256 << 10;

  bool IsCancelled() const {
    return cancelled_ != nullptr && cancelled_->load(std::memory_order_relaxed);
  }
  void Done(uint64_t bytes) {
    if (bytes_done_ != nullptr) bytes_done_->fetch_add(bytes, std::memory_order_relaxed);
  }

  // Sets *block to the first block that begins at or after the offset, or to the number of blocks.
  Status FindBlockFrom(uint64_t offset, IndexPins* pins, uint32_t* block) const {
    *block = 0;
    for (uint32_t end = table_.parts_.blocks(); *block < end;) {
      const uint32_t middle = *block + (end - *block) / 2;
      VARVE_TRY(table_.parts_.Enter(middle, ReadTier::kMayBlock, CacheFill::kNever, pins));
      if (pins->part->block_offset(middle) < offset) {
        *block = middle + 1;
      } else {
        end = middle;
      }
    }
    return Status::Ok();
  }

  Status CheckOuter() {
    TableLayout layout;
    VARVE_TRY(ReadTableLayout(*table_.file_, table_.id_, &layout));
    if (layout.file_bytes != table_.layout_.file_bytes ||
        layout.directory_offset != table_.layout_.directory_offset ||
        layout.data_end() != table_.layout_.data_end()) {
      return Status::Corruption("the table changed since it was opened").InFile(table_.path());
    }
    Done(kTableHeaderBytes + kTableFooterBytes + layout.directory_size + kTableChecksumBytes);
    return Status::Ok();
  }

  // Only the filter stays in memory. PartReader::Verify checks the index, part by part.
  Status CheckSections() {
    for (size_t i = 0; i < table_.layout_.sections.size(); ++i) {
      if (IsCancelled()) return Status::Aborted();
      const TableSection& section = table_.layout_.sections[i];
      if (section.name == "filter") {
        VARVE_TRY(ReadTableSection(*table_.file_, table_.seed_, table_.layout_, static_cast<int>(i),
                                   &filter_bytes_));
        VARVE_TRY(Filter::Parse(filter_bytes_.bytes(section.size), &filter_)
                      .At(table_.path(), section.offset));
      } else if (section.name != "index") {
        VARVE_TRY(table_.parts_.VerifySection(static_cast<int>(i)));
      }
      Done(section.size + kTableChecksumBytes);
    }
    return Status::Ok();
  }

  Status CheckPart(const IndexPart& index) {
    for (uint32_t first = index.first(); first < index.end();) {
      const uint64_t offset = index.block_offset(first);
      ahead_.Cover(*table_.file_, offset,
                   std::min(offset + ReadAhead::kDistanceMax, table_.layout_.data_end()));
      uint32_t end = first;
      VARVE_TRY(ReadBatch(index, first, &end));
      for (; first < end; ++first) {
        VARVE_TRY(CheckBlock(index, first).At(table_.path(), index.block_offset(first)));
        separator_key_.assign(index.separator_key(first));
        separator_trailer_ = index.separator_trailer(first);
      }
    }
    return Status::Ok();
  }

  Status ReadBatch(const IndexPart& index, uint32_t first, uint32_t* end) {
    if (IsCancelled()) return Status::Aborted();
    batch_offset_ = index.block_offset(first);
    *end = first + 1;
    while (*end < index.end() && index.block_offset(*end + 1) - batch_offset_ <= kBatchBytes) {
      ++*end;
    }
    const size_t size = index.block_offset(*end) - batch_offset_;
    if (size > capacity_) {
      batch_ = AllocateBlock(size, BlockLife::kShort);
      capacity_ = size;
    }
    VARVE_TRY(table_.ReadRange(batch_offset_, size, ReadTier::kMayBlock, batch_.get()));
    Done(size);
    return Status::Ok();
  }

  Status AdoptBlock(const IndexPart& index, uint32_t number, Block* block) {
    const size_t size = index.block_bytes(number);
    const uint64_t offset = index.block_offset(number);
    const Slice bytes(batch_.get() + (offset - batch_offset_), size);
    if (bytes[size - kBlockTrailerBytes] != 0) ++seen_.compressed_blocks;
    // A block that fills the buffer takes it over, so that a long value is not in memory twice.
    BlockMemory owner;
    if (size == capacity_) {
      capacity_ = 0;
      owner = std::move(batch_);
    }
    return table_.AdoptBlock(offset, bytes, std::move(owner), ReadTier::kMayBlock,
                             CacheFill::kNever, block);
  }

  Status CheckBlock(const IndexPart& index, uint32_t number) {
    Block block;
    VARVE_TRY(AdoptBlock(index, number, &block));
    BlockWalker walker;
    walker.Attach(&block);
    bool first = true;
    for (walker.SeekToFirst(); walker.valid(); walker.Next()) {
      if (first && number > 0 &&
          CompareEntries(separator_key_, separator_trailer_, walker.key(), walker.trailer()) >= 0) {
        return Status::Corruption("a block's first entry is not above the separator");
      }
      first = false;
      VARVE_TRY(CheckEntry(walker));
      VARVE_TRY(CheckHashIndex(block, walker));
    }
    if (walker.damaged() || first) return table_.DamagedBlock(index.block_offset(number));
    const int order = CompareEntries(last_key_, last_trailer_, index.separator_key(number),
                                     index.separator_trailer(number));
    if (order > 0) return Status::Corruption("a block's last entry is above its separator");
    if (seen_.values > 0 && (order != 0 || seen_.entries != number + 1)) {
      return Status::Corruption("the index of a value file does not list a value");
    }
    return Status::Ok();
  }

  Status CheckEntry(const BlockWalker& entry) {
    if (seen_.entries > 0 &&
        CompareEntries(last_key_, last_trailer_, entry.key(), entry.trailer()) >= 0) {
      return Status::Corruption("entries are out of order");
    }
    const Kind kind = TrailerKind(entry.trailer());
    if (!IsTableKind(kind)) {
      return Status::Corruption("an entry is of no known kind");
    }
    if (!filter_.MayContain(Hash64(entry.key()))) {
      return Status::Corruption("the filter lacks a key of the table");
    }
    if (!IsWellFormed(kind, entry.value())) {
      return Status::Corruption("an entry lacks its expiry or the size of its value");
    }
    CountEntry(entry.key(), entry.trailer(), entry.value(), &seen_);
    last_key_.assign(entry.key());
    last_trailer_ = entry.trailer();
    return Status::Ok();
  }

  static Status CheckHashIndex(const Block& block, const BlockWalker& entry) {
    uint64_t trailer;
    Slice value;
    const Block::Found found =
        block.Get(entry.key(), Hash64(entry.key()), entry.trailer(), &trailer, &value);
    if (found != Block::Found::kFound || trailer != entry.trailer()) {
      return Status::Corruption("a lookup in a block misses one of its entries");
    }
    return Status::Ok();
  }

  void CountRanges() {
    if (seen_.entries > 0) seen_.key_last = last_key_;
    for (const auto& fragment : table_.range_tombstones_.fragments()) {
      const bool none = seen_.entries == 0 && seen_.range_tombstones == 0;
      if (none || fragment.start < seen_.key_first) seen_.key_first = fragment.start;
      if (none || fragment.end > seen_.key_last) {
        seen_.key_last = fragment.end;
        seen_.bound_is_range_end = 1;
      }
      for (size_t i = 0; i < fragment.count(); ++i) {
        CountSequence(fragment.sequence(i), &seen_);
        ++seen_.range_tombstones;
      }
    }
  }

  // Compares the encoded properties. Fields that entries cannot confirm are taken from the table.
  Status CheckProperties() {
    const TableProperties& kept = table_.properties_;
    const auto bytes_of = [this](Slice name) {
      const int number = table_.layout_.Find(name);
      return number < 0 ? 0 : table_.layout_.sections[static_cast<size_t>(number)].size;
    };
    seen_.snapshot_sequence_last = kept.snapshot_sequence_last;
    seen_.data_bytes = table_.layout_.data_end() - kTableHeaderBytes;
    seen_.index_bytes = bytes_of("index");
    seen_.filter_bytes = bytes_of("filter");
    seen_.file_bytes = table_.layout_.file_bytes;
    seen_.blocks = table_.parts_.blocks();
    if (EncodeProperties(seen_) == EncodeProperties(kept)) return Status::Ok();
    const int section = table_.layout_.Find("props");
    return Status::Corruption("the table's properties do not match its entries")
        .At(table_.path(), table_.layout_.sections[static_cast<size_t>(section)].offset);
  }

  const TableReader& table_;
  AlignedBytes filter_bytes_;
  Filter filter_;
  const std::atomic<bool>* const cancelled_;
  std::atomic<uint64_t>* const bytes_done_;
  uint64_t batch_offset_ = 0;
  ReadAhead ahead_;
  BlockMemory batch_;
  size_t capacity_ = 0;
  TableProperties seen_;
  std::string last_key_;
  uint64_t last_trailer_ = 0;
  std::string separator_key_;  // of the block before
  uint64_t separator_trailer_ = 0;
};

Status TableReader::Verify(const std::atomic<bool>* cancelled,
                           std::atomic<uint64_t>* bytes_done) const {
  VARVE_TRY(Load(ReadTier::kMayBlock));
  return TableVerifier(*this, cancelled, bytes_done).Run();
}

Status VerifyStretch(const TableReader& table, uint64_t from, uint64_t to,
                     const std::atomic<bool>* cancelled, std::atomic<uint64_t>* bytes_done) {
  return TableVerifier(table, cancelled, bytes_done).RunStretch(from, to);
}

}  // namespace varve
