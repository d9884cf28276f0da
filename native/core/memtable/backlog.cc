// Backlog: linking, and the short wait for another thread that links.
#include "core/memtable/backlog.h"

#include <algorithm>
#include <chrono>
#include <memory>

namespace varve {
namespace {

// Each store of `linked` takes a cache line from the writer.
constexpr uint64_t kLinkedAtOnce = 64;
constexpr uint64_t kEntriesPrefetched = 8;
// The clock decides only which thread orders an entry, and never what a reader finds.
constexpr std::chrono::microseconds kWaitForClaim{250};

}  // namespace

bool Backlog::Open(Arena* arena) {
  slots_ = reinterpret_cast<std::atomic<const Entry*>*>(arena->Allocate(kSlots * sizeof(*slots_)));
  if (slots_ != nullptr) std::uninitialized_value_construct_n(slots_, kSlots);
  return is_open();
}

bool Backlog::Claim::Link(uint64_t end) {
  VARVE_ASSERT(is_held_ && end <= backlog_->pushed());
  bool has_memory = true;
  for (uint64_t at = backlog_->linked(); at < end && has_memory;) {
    for (const uint64_t stop = std::min(end, at + kLinkedAtOnce); at < stop; ++at) {
      if (at + kEntriesPrefetched < end) {
        PrefetchBytes(backlog_->EntryAt(at + kEntriesPrefetched), kCacheLineBytes);
      }
      const Entry* const entry = backlog_->EntryAt(at);
      has_memory = entry == nullptr || backlog_->tree_->Insert(entry);
      if (!has_memory) break;
    }
    backlog_->linked_.store(at, std::memory_order_release);
  }
  return has_memory;
}

// The wait does not sleep or yield, because the thread might not get its core back soon.
bool Backlog::LinkOrWait(uint64_t end) {
  using Clock = std::chrono::steady_clock;
  for (Clock::time_point deadline;;) {
    if (Claim claim(this); claim.is_held()) return claim.Link(end);
    const uint64_t at = linked();
    if (at >= end) return true;
    if (at == given_up_at_.load(std::memory_order_relaxed)) return false;
    const Clock::time_point now = Clock::now();
    if (deadline == Clock::time_point()) deadline = now + kWaitForClaim;
    if (now < deadline) continue;
    given_up_at_.store(at, std::memory_order_relaxed);
    return false;
  }
}

}  // namespace varve
