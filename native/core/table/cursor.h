// TableCursor: iterates over a table, block by block.
#pragma once

#include <memory>

#include "core/file/read_ahead.h"
#include "core/table/ahead_buffer.h"
#include "core/table/reader.h"

namespace varve {

class TableCursor final : public Cursor {
 public:
  TableCursor(std::shared_ptr<TableReader> table, const TableReader::CursorOptions& options);

  void SeekToFirst() override;
  void SeekToLast() override;
  void Seek(Slice key, uint64_t trailer) override;
  void SeekBefore(Slice key) override;
  void Next() override;
  void Prev() override;
  void set_tier(ReadTier tier) override {
    options_.tier = tier;
    no_wait_bytes_left_ = TableReader::kNoWaitBytesMax;
  }

 private:
  static constexpr uint32_t kNoBlock = UINT32_MAX;
  // The blocks [first, end) that are read together, and how many bytes beyond them are started.
  struct Plan {
    uint32_t first, end;
    uint64_t further_bytes;
  };

  uint32_t blocks() const { return table_->parts_.blocks(); }
  // The part of the index that has the current block.
  const IndexPart& part() const { return *pins_.part; }
  // Sets *block as PartReader::Seek does. Returns false after an error.
  bool FindBlock(Slice key, uint64_t trailer, uint32_t* block);
  // Attaches the walker to a block. Returns false after an error.
  bool EnterBlock(uint32_t block);
  Status Load(uint32_t block);
  Status LoadMissing(uint32_t block);
  bool ExceedsNoWaitLimit(uint32_t block);
  // Returns how many bytes may be read together, and frees a buffer that is larger.
  size_t LimitBuffer();
  Status MakePlan(uint32_t block, Plan* plan);
  // Adds blocks of a part to the plan. Returns false at the bound of the scan.
  bool Extend(const IndexPart& in, uint32_t blocks_max, uint64_t bytes_max, Plan* plan) const;
  Status ReadBlocks(const Plan& plan);
  Status AdoptAhead(uint32_t block);
  // Pins the part that follows the current one in the direction of the scan, if there is one.
  Status PinNextPart();
  // REQUIRES: the block, or the one before it, is in the current or the next part.
  uint64_t OffsetOf(uint32_t block) const;
  void StartFurther(const Plan& plan);
  // The offset at which the blocks within the scan's bounds end, or a later one.
  uint64_t BoundOffset() const;
  double BlocksPerEntry() const;
  double Share() const;
  uint32_t BlocksWanted() const;
  uint64_t ReachBytes() const;
  CacheFill Fill() const;
  bool IsAhead(uint32_t block) const { return block >= ahead_first_ && block < ahead_end_; }
  // Copy the walker's entry, or move to the nearest block with an entry in the given direction.
  void FindForward();
  void FindBackward();
  bool CopyEntry();
  void Clear();

  const std::shared_ptr<TableReader> table_;
  TableReader::CursorOptions options_;
  uint32_t block_ = kNoBlock;
  IndexPins pins_;
  IndexPins next_pins_;  // lets a range that is read ahead reach into the next part
  BlockPin pin_;
  BlockWalker walker_;
  // The last loaded block, and the number of consecutive blocks before it. They are kept after a
  // failure, so that a cursor that would have blocked continues as before.
  uint32_t last_block_ = kNoBlock;
  int consecutive_blocks_ = 0;
  uint64_t taken_before_ = 0;  // by the scan, before the first of the consecutive blocks
  bool is_cold_ = false;       // a read may have needed the disk
  ReadAhead further_;
  uint32_t started_group_ = UINT32_MAX;  // of index parts
  // How many bytes may still be read with kNoWait, until the tier is set again.
  size_t no_wait_bytes_left_ = TableReader::kNoWaitBytesMax;
  // Blocks [ahead_first_, ahead_end_) as they are in the file, from ahead_offset_ on.
  uint32_t ahead_first_ = 0, ahead_end_ = 0;
  uint64_t ahead_offset_ = 0;
  AheadBuffer ahead_;
};

}  // namespace varve
