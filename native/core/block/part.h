// CachedPart: a part of a table's index or filter in the block cache.
//
// Every lookup uses several parts, so a hit takes no lock: the slot counts the pins, and a part is
// evicted only while it has none.
//
// Thread safety: slots and pins may be used by any thread. A slot must outlive its pins.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "core/block/memory.h"

namespace varve {

class CachedPart;

struct PartSlot {
  static constexpr uint32_t kFilled = uint32_t{1} << 31;
  // After a hit, a part is passed over this many times when room is needed.
  static constexpr uint8_t kChances = 2;

  std::atomic<uint32_t> state{0};  // kFilled, plus the number of pins
  std::atomic<uint8_t> chances{0};
  std::atomic<CachedPart*> part{nullptr};
};

// The bytes of a part follow the object, in the same allocation.
class CachedPart {
 public:
  struct Room {
    size_t bytes;
    BlockLife life;
  };
  static void* operator new(size_t size, Room room) {
    return AllocateBlock(size + room.bytes, room.life).release();
  }
  static void operator delete(void* part) { FreeBlockMemory()(static_cast<char*>(part)); }
  static void operator delete(void* part, Room) { operator delete(part); }

  CachedPart() = default;
  CachedPart(const CachedPart&) = delete;
  CachedPart& operator=(const CachedPart&) = delete;
  virtual ~CachedPart() = default;

  size_t charge() const { return charge_; }

 protected:
  size_t charge_ = 0;  // all memory of the part
  bool is_costly_ =
      false;  // it takes long to make again, so it is evicted only if no other is found

 private:
  friend class PartQueue;

  CachedPart* previous_ = nullptr;
  CachedPart* next_ = nullptr;
  PartSlot* slot_ = nullptr;
  PartSlot* parent_ = nullptr;  // the slot of the part that contains slot_, or null
};

// Keeps a part readable. It either counts in the part's slot, or owns a part that is not cached.
template <class Part>
class PartPin {
 public:
  PartPin() = default;
  explicit PartPin(std::unique_ptr<Part> uncached) : part_(uncached.release()) {}
  PartPin(PartPin&& other) noexcept
      : part_(std::exchange(other.part_, nullptr)), slot_(std::exchange(other.slot_, nullptr)) {}
  PartPin& operator=(PartPin&& other) noexcept {
    std::swap(part_, other.part_);
    std::swap(slot_, other.slot_);
    other.Release();
    return *this;
  }
  ~PartPin() { Release(); }

  // Pins the part of the slot. Returns false if it has none. REQUIRES: this pin is empty.
  bool Find(PartSlot* slot) {
    if ((slot->state.fetch_add(1, std::memory_order_acquire) & PartSlot::kFilled) == 0) {
      slot->state.fetch_sub(1, std::memory_order_relaxed);
      return false;
    }
    slot->chances.store(PartSlot::kChances, std::memory_order_relaxed);
    Adopt(slot);
    return true;
  }
  // Takes over a pin that the slot has counted already. REQUIRES: this pin is empty.
  void Adopt(PartSlot* slot) {
    part_ = static_cast<Part*>(slot->part.load(std::memory_order_relaxed));
    slot_ = slot;
  }
  void Release() {
    if (slot_ != nullptr) {
      slot_->state.fetch_sub(1, std::memory_order_release);
    } else if (part_ != nullptr) {
      const std::unique_ptr<Part> uncached(part_);
    }
    part_ = nullptr;
    slot_ = nullptr;
  }

  const Part& operator*() const { return *part_; }
  const Part* operator->() const { return part_; }
  explicit operator bool() const { return part_ != nullptr; }
  bool is_cached() const { return slot_ != nullptr; }

 private:
  Part* part_ = nullptr;
  PartSlot* slot_ = nullptr;
};

// The cached parts, in the order in which the CLOCK algorithm visits them. Its user locks it.
class PartQueue {
 public:
  // Parts that have left the queue. They are destroyed after the lock is released.
  using Removed = std::vector<std::unique_ptr<CachedPart>>;

  // Fills the slot and counts one pin for the caller. The part pins `parent` until it is removed.
  // REQUIRES: the slot is empty; `parent` is null or pinned.
  void Add(PartSlot* slot, PartSlot* parent, std::unique_ptr<CachedPart> part);
  // Evicts parts until at most `limit` bytes are left. Returns false if too many are pinned.
  bool Shrink(size_t limit, Removed* removed);
  // Visits one part, and evicts it if it was not used for some rounds.
  void Age(Removed* removed);
  // Empties the slot. Returns false if it is empty already or pinned.
  bool Remove(PartSlot* slot, Removed* removed);
  size_t bytes() const { return bytes_; }

 private:
  // Evicts the first part, or moves it to the end with one chance less. Returns whether it is evicted.
  bool Visit(bool is_urgent, Removed* removed);
  void Link(CachedPart* part);
  void Unlink(CachedPart* part);

  CachedPart* front_ = nullptr;
  CachedPart* back_ = nullptr;
  size_t bytes_ = 0;
  size_t parts_ = 0;
};

}  // namespace varve
