// EntryTree: the entries of a memtable in order. One thread inserts, and readers never wait.
//
// Thread safety: Insert and set_arena by one thread at a time; everything else by any thread, also
// during Insert.
#pragma once

#include <atomic>
#include <cstdint>

#include "core/entry/format.h"
#include "core/memtable/arena.h"

namespace varve {

// An entry (key, trailer, value) is written to the arena once and never moves. A B+ tree with
// linked leaves leads to the entries. Its pages have up to 14 slots. Beside the pointer to an
// entry, a slot contains eight bytes of the entry's key, taken after the first `skip` bytes, which
// all keys in the page's range share. So a search rarely has to read an entry, and a scan knows the
// next dozen entries in advance and loads them together. The last page of each level has no upper
// bound, so it is not certain which bytes its keys share. There `skip` is a guess and each key is
// checked, until a split gives the page an upper bound.
//
// A skip list was slower: it takes a cache miss for nearly every step, and random inserts took
// twice as long. bench/native/memtable_bench.cc measures the memtable.
//
// Invariants:
// 1. A page's `order` lists its slots in key order, used ones first. An insert fills a free slot
//    and then stores `order`, so that readers see either all or nothing of it.
// 2. Only a split frees slots. The new right page is reachable from the level above before the left
//    page gives up its upper half. changes_ is incremented between these two steps, and again
//    before a freed slot is filled. A reader that finds changes_ unchanged after its descent has
//    read one consistent state. Otherwise it descends again.
// 3. The first separator of an inner page is never compared: keys below all separators belong to
//    the first child.
class EntryTree {
 public:
  struct Entry {
    uint64_t trailer;
    uint32_t key_size;
    uint32_t value_size;
    // The bytes of the key and of the value follow.

    // The value is `value_head` (an expiry, or nothing) followed by `value`. Returns nullptr if the
    // system has no memory.
    static const Entry* New(Arena* arena, Slice key, uint64_t trailer, Slice value_head,
                            Slice value);
    Slice key() const { return Slice(bytes(), key_size); }
    Slice value() const { return Slice(bytes() + key_size, value_size); }
    int CompareTo(Slice other_key, uint64_t other_trailer) const {
      return CompareEntries(key(), trailer, other_key, other_trailer);
    }

   private:
    const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
  };
  struct Page;
  struct InnerPage;
  static constexpr int kSlots = 14;

  // The entries of one leaf in order, as they were at one moment.
  struct Batch {
    const Entry* entries[kSlots];
    int count = 0;
    const Page* next = nullptr;  // the next leaf
  };

  explicit EntryTree(Arena* arena);
  EntryTree(const EntryTree&) = delete;
  EntryTree& operator=(const EntryTree&) = delete;

  // If a key is near the previous one, the tree is not searched from the root. Returns false if the
  // system has no memory; readers then see no change. REQUIRES: no entry has this key and trailer.
  bool Insert(const Entry* entry);
  // Further pages come from `arena`.
  void set_arena(Arena* arena) { arena_ = arena; }

  // Reads the leaf where (key, trailer) belongs and returns how many of its entries come before it.
  // The result is 0 only if no entry of the tree comes before it.
  int Seek(Slice key, uint64_t trailer, Batch* batch) const;
  void First(Batch* batch) const;
  void Last(Batch* batch) const;
  // Reads the leaf after `batch`; false at the end. Entries that a split has moved there may be
  // returned again.
  bool Next(Batch* batch) const;

  const Entry* SeekAtOrAfter(Slice key, uint64_t trailer) const;

 private:
  static constexpr int kLevelsMax = 24;

  // The target of a descent: a position among the entries, or the first or last leaf.
  struct Target {
    enum class Side : uint8_t { kFirst, kPlace, kLast };
    Slice key;
    uint64_t trailer = 0;
    Side side = Side::kPlace;
  };
  struct Step {
    Page* page;
    int at;  // position of the child that was taken
  };

  // Reading.
  int Read(const Target& target, Batch* batch) const;
  bool ReadLeaf(const Page* leaf, uint64_t changes, uint64_t* order, Batch* batch) const;
  static int Rank(const Page* page, uint64_t order, const Target& target);

  // Inserting.
  bool ReservePages();
  Page* NewPage(int level, uint32_t skip, bool skip_is_guess, const Entry* low, const Entry* base);
  bool IsInLastLeaf(const Target& target) const;
  void FindLeaf(const Target& target);
  const Entry* HighFence(int level) const;
  static void Fill(Page* page, int at, uint64_t prefix, const Entry* entry, Page* child);
  void Add(int level, int at, const Entry* entry, Page* child);
  Page* NewRight(int level, int keep, const Entry* low);
  void Split(int level, int at, const Entry* entry, Page* child);
  void AddAbove(int level, Page* right);
  void RaiseChanges();

  Arena* arena_;
  std::atomic<Page*> root_{nullptr};
  std::atomic<uint64_t> changes_{0};
  // Used by the writer: the path to the last used leaf, that leaf's key range, and memory for
  // pages.
  Step path_[kLevelsMax] = {};
  bool path_valid_ = false;
  bool in_run_ = false;  // the last two entries went to the same leaf, or to one just split from it
  const Page* last_split_ = nullptr;
  const Entry* low_ = nullptr;
  const Entry* high_ = nullptr;
  char* pages_next_ = nullptr;
  size_t pages_room_ = 0;
};

}  // namespace varve
