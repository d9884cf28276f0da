// Block: a sorted run of entries in a table. This file specifies its format and reads it;
// builder.h writes it.
//
//   entry*       varint32 shared · varint32 unshared · varint32 value_size
//                · key bytes [unshared] · fixed64 trailer · value bytes
//                (shared: bytes taken from the previous entry's key; 0 at restarts)
//   restart*     fixed32 offset of each restart entry
//   tag*         u8 each, the hash index: the low byte of Hash64(key) of every entry, in the
//                entries' order (absent when tags = 0)
//   fixed32 restarts · fixed16 tags · fixed16 interval: entries from one restart to the next
//
// Parse checks the structure once. Iteration checks every entry, so that damaged bytes whose
// checksum matches cannot cause a read outside of the block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/block/memory.h"
#include "core/entry/cursor.h"
#include "core/util/assertion.h"

namespace varve {

inline constexpr size_t kBlockFooterBytes = 8;

class Block {
 public:
  static char TagOf(uint64_t hash) { return static_cast<char>(hash); }

  // Takes over the decompressed contents, without the compression type and the checksum.
  static Status Parse(BlockMemory contents, size_t size, Block* block);

  // Finds the newest version of `key` that is not newer than seek_trailer, with the hash index if
  // there is one. Slices point into the block. kFound: *trailer and *value are set. kAbsent: the
  // key is neither in this block nor in a later one. kNextBlock: the block ends before the key's
  // position, so the next block may have it.
  enum class Found : uint8_t { kFound, kAbsent, kNextBlock, kDamaged };
  Found Get(Slice key, uint64_t hash, uint64_t seek_trailer, uint64_t* trailer, Slice* value) const;

  // The address and the rough layout of the contents in one word. With it, Prefetch starts loading
  // what a search reads first, without waiting for this object, which may even be gone.
  uint64_t Outline() const;
  static void Prefetch(uint64_t outline);
  // Starts loading the entry that Get finds. It reads the hash index.
  void PrefetchEntry(uint64_t hash) const;

  size_t size() const { return size_; }
  Slice contents() const { return Slice(contents_.get(), size_); }
  uint32_t restarts() const { return restarts_; }
  uint32_t restart_offset(uint32_t index) const;
  uint32_t entries_end() const { return entries_end_; }

 private:
  void PrefetchUpTo(uint32_t entry) const;
  // Get with the hash index. kNextBlock: the index leads to no version of the key.
  Found GetTagged(Slice key, uint64_t hash, uint64_t seek_trailer, uint64_t* trailer,
                  Slice* value) const;
  // Searches from a restart on. From `interval_end` on it only continues while the entries belong
  // to the key, whose versions may extend beyond the interval; otherwise it returns kNextBlock
  // there.
  Found Scan(uint32_t restart, uint32_t interval_end, Slice key, uint64_t seek_trailer,
             uint64_t* trailer, Slice* value) const;

  BlockMemory contents_;
  size_t size_ = 0;
  uint32_t entries_end_ = 0;
  uint32_t restarts_ = 0;
  const char* tags_ = nullptr;
  uint32_t tag_count_ = 0;
  uint32_t interval_ = 0;
};

// Iterates over one block in either direction. It has no virtual functions, and table cursors
// contain it as a value. `block` must outlive the iteration.
class BlockWalker {
 public:
  void Attach(const Block* block);
  void Detach();
  void SeekToFirst();
  void SeekToLast();
  void Seek(Slice key, uint64_t trailer);  // to the first entry >= (key, trailer)
  void SeekBefore(Slice key);              // to the last entry with a key < `key`
  void Next();
  void Prev();
  bool valid() const { return valid_; }
  bool damaged() const { return damaged_; }
  Slice key() const {
    VARVE_ASSERT(valid_);
    return Slice(key_.data(), key_.size());
  }
  uint64_t trailer() const {
    VARVE_ASSERT(valid_);
    return trailer_;
  }
  Slice value() const {
    VARVE_ASSERT(valid_);
    return value_;
  }

 private:
  // The position of an entry in the loaded interval, and how much of its key comes from the
  // previous one.
  struct Position {
    uint32_t offset, end, shared, unshared, suffix;
  };
  static constexpr uint32_t kNoPosition = UINT32_MAX;

  bool Reset();  // false: the block is empty
  void Fail();
  uint32_t IntervalEnd(uint32_t restart) const;
  bool LoadInterval(uint32_t restart);
  bool LoadCurrentInterval();
  void MoveTo(uint32_t position, size_t kept);

  const Block* block_ = nullptr;
  bool valid_ = false, damaged_ = false;
  uint32_t offset_ = 0;              // of the current entry
  uint32_t next_ = 0;                // of the next entry
  std::vector<Position> positions_;  // the interval that was loaded to move backward
  uint32_t interval_ = 0;            // the number of its restart
  uint32_t position_ = kNoPosition;  // of the current entry, if it was reached backward
  std::string key_;
  uint64_t trailer_ = 0;
  Slice value_;
};

}  // namespace varve
