// SpareBlocks: a stack whose limit follows the number of blocks in use.
#include "core/util/spare_blocks.h"

#include <algorithm>
#include <new>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/immortal.h"

namespace varve {

SpareBlocks* SpareBlocks::OfProcess() {
  static Immortal<SpareBlocks> spares;
  return spares.get();
}

char* SpareBlocks::Take() {
  const std::lock_guard lock(mutex_);
  ++used_;
  return count_ == 0 ? nullptr : std::exchange(blocks_[--count_], nullptr);
}

void SpareBlocks::Return(char* block) {
  std::unique_lock lock(mutex_);
  VARVE_ASSERT(used_ > 0);
  const size_t count_max = std::min(kAlwaysKept + --used_, blocks_.size());
  if (block != nullptr && count_ < count_max) blocks_[count_++] = std::exchange(block, nullptr);
  char* const excess = count_ > count_max ? std::exchange(blocks_[--count_], nullptr) : nullptr;
  lock.unlock();
  ::operator delete(block);
  ::operator delete(excess);
}

char* SpareBlocks::Release() {
  const std::lock_guard lock(mutex_);
  return count_ == 0 ? nullptr : std::exchange(blocks_[--count_], nullptr);
}

void SpareBlocks::CountArenas(int change) {
  const std::lock_guard lock(mutex_);
  arenas_ += change;
  VARVE_ASSERT(arenas_ >= 0);
  while (arenas_ == 0 && count_ > 0) ::operator delete(blocks_[--count_]);
}

}  // namespace varve
