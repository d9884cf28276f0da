// Preloader: when a table is preloaded, and the steps.
#include "core/table/preloader.h"

#include <algorithm>
#include <utility>

#include "core/block/memory.h"
#include "core/table/reader.h"

namespace varve {

bool MissCount::Add(uint32_t block, uint32_t blocks) {
  if (blocks < kBlocksMin || is_decided_.load(std::memory_order_relaxed)) return false;
  const uint32_t part = uint32_t{1} << (uint64_t{block} * 32 / blocks);
  const uint32_t parts = parts_.fetch_or(part, std::memory_order_relaxed) | part;
  const uint32_t misses = misses_.fetch_add(1, std::memory_order_relaxed) + 1;
  return misses >= blocks / kBlocksPerMiss && parts == UINT32_MAX && !is_decided_.exchange(true);
}

void Preloader::Add(const TableReader* table) {
  const std::shared_ptr<Executor> executor = executor_.lock();
  if (executor == nullptr) return;
  std::unique_lock lock(mutex_);
  waiting_.push_back({table, 0});
  if (std::exchange(has_task_, true)) return;
  lock.unlock();
  SubmitStep(executor.get());
}

void Preloader::Remove(const TableReader* table) {
  std::unique_lock lock(mutex_);
  std::erase_if(waiting_, [table](const Waiting& one) { return one.table == table; });
  step_ended_.wait(lock, [&] { return reading_ != table; });
}

// The task does not own the executor, whose destructor waits for it.
void Preloader::SubmitStep(Executor* executor) {
  executor->Submit(Lane::kRead, [self = shared_from_this(), executor] {
    if (self->Step()) self->SubmitStep(executor);
  });
}

bool Preloader::Step() {
  std::unique_lock lock(mutex_);
  if (!waiting_.empty()) {
    auto [table, block] = waiting_.front();
    reading_ = table;
    lock.unlock();
    if (!buffer_) buffer_ = std::make_unique_for_overwrite<char[]>(kStepBytes);
    PrepareBlockMemory();
    const bool goes_on = table->Preload(&block, buffer_.get(), kStepBytes);
    lock.lock();
    reading_ = nullptr;
    step_ended_.notify_all();
    if (!waiting_.empty() && waiting_.front().table == table) {
      waiting_.front().next_block = block;
      if (!goes_on) waiting_.pop_front();
    }
  }
  has_task_ = !waiting_.empty();
  if (!has_task_) buffer_.reset();
  return has_task_;
}

}  // namespace varve
