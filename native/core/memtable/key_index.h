// KeyIndex: a hash index that leads from a key to its newest entry in a memtable.
//
// Thread safety: Put by one thread at a time; everything else by any thread. A slot is stored with
// release after its entry was written, and is never emptied.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <memory>

#include "core/memtable/entry_tree.h"

namespace varve {

// Open addressing with linear probing. A slot is a 16-bit tag << 48 | a pointer; 0 is an empty
// slot. The low bits of the hash select the slot, and the high ones are the tag. At 7/8 full the
// index accepts no new keys, so that every search ends at an empty slot. Known keys are still
// updated.
//
// Each key touches another page of a large array. So the index begins with a small array, and
// moves to larger ones as it fills. If the entries are long, it does not need the largest one. The
// old arrays stay for their readers, which cannot see the sequences of later entries anyway.
class KeyIndex {
 public:
  // One slot per 64 expected bytes, rounded up to a power of two.
  explicit KeyIndex(size_t bytes_expected);

  void Put(uint64_t hash, const EntryTree::Entry* entry);
  // The newest entry of the key, or nullptr.
  const EntryTree::Entry* Find(Slice key, uint64_t hash) const {
    const Slots* const slots = current();
    if (slots == nullptr) return nullptr;
    for (size_t at = hash & slots->mask;; at = (at + 1) & slots->mask) {
      const uint64_t slot = slots->at[at].load(std::memory_order_acquire);
      if (slot == 0) return nullptr;
      if ((slot ^ hash) >> kTagShift != 0) continue;
      const EntryTree::Entry* entry = EntryOf(slot);
      if (entry->key() == key) return entry;
    }
  }
  void Prefetch(uint64_t hash) const {
    if (const Slots* slots = current()) __builtin_prefetch(&slots->at[hash & slots->mask]);
  }
  // Starts loading the entry that Find compares first. Its slot should have been loaded already.
  void PrefetchEntry(uint64_t hash) const {
    const Slots* const slots = current();
    if (slots == nullptr) return;
    const uint64_t slot = slots->at[hash & slots->mask].load(std::memory_order_relaxed);
    if (slot != 0) __builtin_prefetch(EntryOf(slot));
  }
  // False once a key was refused: the tree may contain keys that Find misses. Call this after Find.
  bool complete() const { return complete_.load(std::memory_order_acquire); }
  // The size of the largest array, and that of the present one.
  size_t bytes_max() const { return slots_max_ * sizeof(uint64_t); }
  size_t bytes() const {
    const Slots* const slots = current();
    return slots == nullptr ? 0 : (slots->mask + 1) * sizeof(uint64_t);
  }

 private:
  static constexpr int kTagShift = 48;

  static const EntryTree::Entry* EntryOf(uint64_t slot) {
    constexpr uint64_t kPointerMask = (uint64_t{1} << kTagShift) - 1;
    return reinterpret_cast<const EntryTree::Entry*>(static_cast<uintptr_t>(slot & kPointerMask));
  }

  struct Free {
    void operator()(std::atomic<uint64_t>* slots) const { std::free(slots); }
  };
  struct Slots {
    size_t mask = 0;
    std::unique_ptr<std::atomic<uint64_t>[], Free> at;
  };

  const Slots* current() const { return current_.load(std::memory_order_acquire); }
  // Moves to the next array. Returns false if there is none, or no memory for it.
  bool Grow();
  size_t NextCount() const;

  const size_t slots_max_;
  std::array<Slots, 4> arrays_;
  size_t arrays_used_ = 0;  // used by the writer
  size_t room_ = 0;         // how many more keys the present array accepts; used by the writer
  std::atomic<const Slots*> current_{nullptr};
  std::atomic<bool> complete_{true};
};

}  // namespace varve
