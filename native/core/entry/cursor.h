// Cursor: iterates over the entries of one sorted source.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>

#include "core/entry/format.h"
#include "core/util/assertion.h"

namespace varve {

enum class ReadTier : uint8_t {
  kCacheOnly,  // the block cache
  kNoWait,     // also the page cache, if the system can report its contents, up to a limited size
  kMayBlock,   // also the disk
};

// A cursor moves in one direction. A forward cursor supports SeekToFirst, Seek and Next, a reverse
// cursor supports SeekToLast, SeekBefore and Prev.
//
// 1. valid() implies status().ok(). The key, trailer and value stay readable until the cursor
//    moves.
// 2. A cursor that would have to wait for the disk becomes invalid with kWouldBlock. After
//    set_tier(kMayBlock) it can be positioned again, also by another thread.
class Cursor {
 public:
  virtual ~Cursor() = default;

  virtual void SeekToFirst() = 0;
  virtual void SeekToLast() = 0;
  // Moves to the first entry at or after (key, trailer).
  virtual void Seek(Slice key, uint64_t trailer) = 0;
  // Moves to the last entry whose key is < `key`.
  virtual void SeekBefore(Slice key) = 0;
  virtual void Next() = 0;  // REQUIRES: valid()
  virtual void Prev() = 0;  // REQUIRES: valid()
  virtual void set_tier(ReadTier) {}

  bool valid() const { return valid_; }
  // REQUIRES, for the next five: valid()
  Slice key() const {
    VARVE_ASSERT(valid_);
    return key_;
  }
  uint64_t trailer() const {
    VARVE_ASSERT(valid_);
    return trailer_;
  }
  Slice value() const {
    VARVE_ASSERT(valid_);
    return value_;
  }
  Sequence sequence() const { return TrailerSequence(trailer()); }
  Kind kind() const { return TrailerKind(trailer()); }
  const Status& status() const { return status_; }

 protected:
  void Fail(Status status) {
    VARVE_ASSERT(!status.ok());
    status_ = std::move(status);
    valid_ = false;
  }

  bool valid_ = false;
  uint64_t trailer_ = 0;
  Slice key_;
  Slice value_;
  Status status_;
};

}  // namespace varve
