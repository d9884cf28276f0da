// The memory of blocks. A cache that fills needs a new page for nearly every block, and the page
// fault takes longer than reading the block. So cached blocks are packed into huge pages.
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <type_traits>
#include <vector>

namespace varve {

struct FreeBlockMemory {
  void operator()(char* bytes) const;
};
using BlockMemory = std::unique_ptr<char[], FreeBlockMemory>;

enum class BlockLife : uint8_t {
  kShort,   // from the system's allocator, so that compactions do not take the heap's mutex
  kCached,  // from a BlockHeap that the process shares, unless the block is very large
};

// The memory is not initialized, and is aligned to 16 bytes.
BlockMemory AllocateBlock(size_t size, BlockLife life);
// BlockHeap::PrepareSpare for the heap of cached blocks.
void PrepareBlockMemory();

// For all other memory that stays in the cache. Any of many threads may allocate it, and glibc has
// a heap for each thread, which would stay as large as that thread's share has ever been.
template <class T>
struct CachedAllocator {
  static_assert(alignof(T) <= 16);
  using value_type = T;
  // Otherwise libc++ would need movable items to assign a vector.
  using propagate_on_container_move_assignment = std::true_type;

  CachedAllocator() = default;
  template <class Other>
  explicit CachedAllocator(const CachedAllocator<Other>&) {}
  static T* allocate(size_t count) {
    return reinterpret_cast<T*>(AllocateBlock(count * sizeof(T), BlockLife::kCached).release());
  }
  static void deallocate(T* items, size_t) { FreeBlockMemory()(reinterpret_cast<char*>(items)); }
  bool operator==(const CachedAllocator&) const = default;
};
template <class T>
using CachedVector = std::vector<T, CachedAllocator<T>>;

// A best-fit allocator within large regions. Free neighbours are joined. An empty region is given
// back to the system, except for one spare.
class BlockHeap {
 public:
  static constexpr size_t kBytesMax = 64 << 10;

  BlockHeap() = default;
  BlockHeap(const BlockHeap&) = delete;
  BlockHeap& operator=(const BlockHeap&) = delete;
  ~BlockHeap();  // REQUIRES: everything was freed

  char* Allocate(size_t size);  // REQUIRES: size <= kBytesMax
  void Free(char* bytes);
  // Provides the next region of a large heap, so that the calling thread waits for its pages and
  // not the one that allocates.
  void PrepareSpare();
  size_t region_bytes() const;

 private:
  struct Chunk;
  static constexpr size_t kUnitBytes = 32;
  // List n has the free chunks of n units. The last one has all larger ones too.
  static constexpr size_t kLists = kBytesMax / kUnitBytes + 2;

  static size_t ListOf(const Chunk& chunk);
  static Chunk* NewRegion(size_t heap_bytes);
  static void DeleteRegion(Chunk* region);
  void Link(Chunk* chunk);
  void Unlink(Chunk* chunk);
  Chunk* TakeFitting(size_t size);
  Chunk* TakeRegion(std::unique_lock<std::mutex>* lock);
  Chunk* JoinNeighbours(Chunk* chunk);

  mutable std::mutex mutex_;
  std::array<Chunk*, kLists> lists_{};
  std::array<uint64_t, kLists / 64 + 1> filled_{};  // a bit for each list that is not empty
  Chunk* spare_ = nullptr;
  size_t used_region_bytes_ = 0;  // without the spare
};

}  // namespace varve
