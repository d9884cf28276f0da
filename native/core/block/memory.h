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
// back to the system, except for one spare. A few small blocks can keep large ones out of a region,
// so the pages between them are given back when the heap has to grow for a large one.
class BlockHeap {
 public:
  // glibc gives each larger allocation a mapping of its own, which no thread keeps after its use.
  static constexpr size_t kBytesMax = 32 << 20;
  static constexpr size_t kSmallBytesMax = 64 << 10;

  BlockHeap() = default;
  BlockHeap(const BlockHeap&) = delete;
  BlockHeap& operator=(const BlockHeap&) = delete;
  ~BlockHeap();  // REQUIRES: everything was freed

  // Above kSmallBytesMax it returns null if no region can be mapped, as on all systems but Linux.
  // REQUIRES: size <= kBytesMax.
  char* Allocate(size_t size);
  void Free(char* bytes);
  // Provides the next region of a large heap, so that the calling thread waits for its pages and
  // not the one that allocates.
  void PrepareSpare();
  size_t region_bytes() const;

 private:
  struct Chunk;
  static constexpr size_t kUnitBytes = 32;
  // Up to kSmallBytesMax, list n has the free chunks of n units. Above, each doubling of the size
  // is divided into steps, with a list for each. The last list has all larger chunks too.
  static constexpr size_t kSmallLists = kSmallBytesMax / kUnitBytes, kDoublings = 9, kSteps = 32;
  static constexpr size_t kLists = kSmallLists + kDoublings * kSteps + 2;
  static_assert(kSmallBytesMax << kDoublings == kBytesMax);

  // The size of the chunk for an allocation. No chunk in the list of that size is smaller.
  static size_t ChunkBytesFor(size_t size);
  static size_t ListOf(size_t chunk_bytes);
  static Chunk* AsRegion(void* memory, size_t size);
  static Chunk* NewRegion(size_t heap_bytes);
  // For a chunk above kSmallBytesMax. Returns null if nothing can be mapped.
  static Chunk* NewWideRegion(size_t heap_bytes, size_t chunk_bytes);
  static void DeleteRegion(Chunk* region);
  void Link(Chunk* chunk);
  void Unlink(Chunk* chunk);
  Chunk* TakeFitting(size_t size);
  Chunk* TakeRegion(size_t size, std::unique_lock<std::mutex>* lock);
  Chunk* JoinNeighbours(Chunk* chunk);
  // Gives the pages of about this many bytes of free chunks back, if many are unused.
  // REQUIRES: the mutex is not held.
  void DiscardGaps(size_t bytes_max);

  mutable std::mutex mutex_;
  std::array<Chunk*, kLists> lists_{};
  std::array<uint64_t, kLists / 64 + 1> filled_{};  // a bit for each list that is not empty
  Chunk* spare_ = nullptr;
  size_t used_region_bytes_ = 0;  // without the spare
};

}  // namespace varve
