// HandleTable: allocates and releases slots.
#include "binding/handles.h"

namespace varve::binding {

uint32_t HandleTable::AddObject(HandleKind kind, std::shared_ptr<void> object) {
  uint32_t index = static_cast<uint32_t>(slots_.size());
  if (released_.size() >= kReleasedMin || (index == kSlotsMax && !released_.empty())) {
    index = released_.front();
    released_.pop_front();
  } else if (index < kSlotsMax) {
    slots_.emplace_back();
  } else {
    return 0;
  }
  Slot& slot = slots_[index];
  slot.kind = kind;
  slot.object = std::move(object);
  return TagOf(kind) | uint32_t{slot.generation} << kGenerationShift | index;
}

bool HandleTable::Remove(double handle, std::shared_ptr<void>* object) {
  if (!(handle >= 1 && handle <= 0x7fffffff)) return false;
  const uint32_t bits = static_cast<uint32_t>(handle);
  const uint32_t index = bits & (kSlotsMax - 1);
  const HandleKind kind = index < slots_.size() ? slots_[index].kind : HandleKind::kFree;
  if (kind == HandleKind::kFree || !FindObject(kind, handle)) return false;
  Slot& slot = slots_[index];
  *object = std::move(slot.object);
  slot.object.reset();
  slot.kind = HandleKind::kFree;
  slot.generation = static_cast<uint16_t>((slot.generation + 1) & kGenerationMask);
  released_.push_back(index);
  return true;
}

void HandleTable::Clear() {
  // The table is emptied first, because the destructors of the objects may use it.
  std::vector<Slot> slots;
  slots.swap(slots_);
  released_.clear();
}

}  // namespace varve::binding
