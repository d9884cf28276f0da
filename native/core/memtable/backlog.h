// Backlog: entries of a memtable that are not linked into its tree yet, oldest first.
//
// Thread safety: Open and Push by the writer; everything else by any thread.
#pragma once

#include <atomic>
#include <cstdint>

#include "core/memtable/entry_tree.h"
#include "core/util/assertion.h"
#include "core/util/prefetch.h"

namespace varve {

// A ring of slots. Positions count the slots since the start, and never wrap.
//
// 1. The entries before `linked` are in the tree. Those from there up to `pushed` are in the ring,
//    and some of them may be in the tree already.
// 2. Only the thread that has the claim links. It does not touch the tree while the ring is empty,
//    so the writer may then insert without the claim.
// 3. A thread may lose its core while it has the claim. So no other one waits for it longer than
//    a fraction of a millisecond.
class Backlog {
 public:
  using Entry = EntryTree::Entry;
  // Linking a full ring takes one or two milliseconds.
  static constexpr uint64_t kSlots = 4096;

  // The right to link, if no other thread has it.
  class Claim {
   public:
    explicit Claim(Backlog* backlog)
        : backlog_(backlog),
          is_held_(!backlog->is_claimed_.load(std::memory_order_relaxed) &&
                   !backlog->is_claimed_.exchange(true, std::memory_order_acquire)) {}
    ~Claim() {
      if (is_held_) backlog_->is_claimed_.store(false, std::memory_order_release);
    }
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    bool is_held() const { return is_held_; }
    // Links the entries before the position `end`. Returns false if the system has no memory for
    // all of them; the others stay in the ring. REQUIRES: is_held().
    bool Link(uint64_t end);

   private:
    Backlog* const backlog_;
    const bool is_held_;
  };

  explicit Backlog(EntryTree* tree) : tree_(tree) {}

  // Takes the memory for the ring from `arena`. Returns false if the system has none.
  bool Open(Arena* arena);
  bool is_open() const { return slots_ != nullptr; }  // for the writer

  uint64_t pushed() const { return pushed_.load(std::memory_order_acquire); }
  uint64_t linked() const { return linked_.load(std::memory_order_acquire); }
  uint64_t size() const {
    const uint64_t start = linked();
    return pushed() - start;
  }

  bool HasRoom(const Entry& entry) const { return size() + SlotsOf(entry) <= kSlots; }
  // REQUIRES: is_open() and HasRoom(*entry).
  void Push(const Entry* entry) {
    VARVE_ASSERT(is_open() && HasRoom(*entry));
    uint64_t end = pushed_.load(std::memory_order_relaxed);
    slots_[end++ % kSlots].store(entry, std::memory_order_release);
    for (uint64_t more = SlotsOf(*entry) - 1; more > 0; --more) {
      slots_[end++ % kSlots].store(nullptr, std::memory_order_release);
    }
    pushed_.store(end, std::memory_order_release);
  }

  // Returns true when the entries that were pushed before the call are in the tree. False: the
  // thread with the claim is too slow, or the system has no memory.
  bool LinkAll() {
    const uint64_t end = pushed();
    return linked() >= end || LinkOrWait(end);
  }

  // Visits entries of the ring. Each entry that was pushed before the call is visited, or is in the
  // tree when the call returns, or both.
  template <typename Visitor>
  void Visit(Visitor visit) const {
    const uint64_t end = pushed();
    // A slot is reused only after its entry was linked.
    for (uint64_t at = linked(); at < end; ++at) {
      if (const Entry* const entry = EntryAt(at)) visit(entry);
    }
  }

 private:
  // Long keys take longer to compare. They use several slots, so that the ring bounds the time.
  static uint64_t SlotsOf(const Entry& entry) { return 1 + entry.key_size / 256; }
  const Entry* EntryAt(uint64_t position) const {
    return slots_[position % kSlots].load(std::memory_order_acquire);
  }
  bool LinkOrWait(uint64_t end);

  EntryTree* const tree_;
  std::atomic<const Entry*>* slots_ = nullptr;
  std::atomic<uint64_t> pushed_{0};

  alignas(kCacheLineBytes) std::atomic<uint64_t> linked_{0};
  std::atomic<bool> is_claimed_{false};
  std::atomic<uint64_t> given_up_at_{UINT64_MAX};  // `linked` when a thread last stopped waiting
};

}  // namespace varve
