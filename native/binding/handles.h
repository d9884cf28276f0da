// HandleTable: maps the handles of an environment, which are small integers, to C++ objects.
//
// handle = tag of the kind << 27 | generation << 18 | slot, which fits into a small integer of V8. When a
// handle is released, its slot gets the next generation, and is reused only after about 1,000
// others were released, or when the table is full. So a stale handle is practically always
// detected, and a handle of the wrong kind always.
//
// Thread safety: the environment's thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

namespace varve::binding {

enum class HandleKind : uint8_t {
  kFree = 0,
  kFileSystem,
  kExecutor,
  kEngine,
  kMemtable,
  kSorter,
  kTable,
  kSegment,
  kScan,
  kAppendFile,
  kLock,
  kReactor,
  kPort,
  kCache,
  kPositionFile,
  kTail,
  kReadAlarm,
};

// Specialised for each type T that has handles: their kind, and the rule that error messages name.
template <class T>
struct HandleTraits;

class HandleTable {
 public:
  static constexpr uint32_t kSlotsMax = 1 << 18;  // each file of a database takes one
  static constexpr uint32_t kReleasedMin = 1 << 10;

  // Returns the handle; 0 if the table is full.
  template <class T>
  uint32_t Add(std::shared_ptr<T> object) {
    return AddObject(HandleTraits<T>::kKind, std::move(object));
  }

  // nullptr: `handle` does not belong to a T. The pointer is valid until the next Add or Remove.
  template <class T>
  const std::shared_ptr<void>* Find(double handle) const {
    return FindObject(HandleTraits<T>::kKind, handle);
  }

  // Moves the object to *object, so that the caller decides when it is destroyed. False: there is
  // no such handle.
  bool Remove(double handle, std::shared_ptr<void>* object);
  void Clear();

 private:
  struct Slot {
    HandleKind kind = HandleKind::kFree;
    uint16_t generation = 0;
    std::shared_ptr<void> object;
  };

  static constexpr uint32_t kTagShift = 27;
  static constexpr uint32_t kGenerationShift = 18;
  static constexpr uint32_t kGenerationMask = 0x1ff;

  // Kinds may share a tag, because the slot has the kind too. No tag is 0, so no handle is.
  static constexpr uint32_t TagOf(HandleKind kind) {
    return (1 + (static_cast<uint32_t>(kind) - 1) % 15) << kTagShift;
  }
  uint32_t AddObject(HandleKind kind, std::shared_ptr<void> object);
  const std::shared_ptr<void>* FindObject(HandleKind kind, double handle) const {
    if (!(handle >= 1 && handle <= 0x7fffffff)) return nullptr;
    const uint32_t bits = static_cast<uint32_t>(handle);
    const uint32_t index = bits & (kSlotsMax - 1);
    if (bits != handle || index >= slots_.size()) return nullptr;
    const Slot& slot = slots_[index];
    const uint32_t expected = TagOf(kind) | uint32_t{slot.generation} << kGenerationShift | index;
    return bits == expected && slot.kind == kind ? &slot.object : nullptr;
  }

  std::vector<Slot> slots_;
  std::deque<uint32_t> released_;
};

}  // namespace varve::binding
