// BlockHeap: chunks with boundary tags, and the regions that they divide.
#include "core/block/memory.h"

#if defined(__linux__)
#include <sys/mman.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <bit>
#include <new>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/huge_pages.h"
#include "core/util/immortal.h"
#include "core/util/poison.h"
#include "core/util/residency.h"
#include "core/util/spare_blocks.h"

namespace varve {

// Precedes the bytes of every allocation.
struct alignas(16) ChunkHeader {
  uint32_t size = 0;           // with the header; 0: not a part of a region
  uint32_t previous_size = 0;  // 0: the first chunk of its region
  bool is_last = false;
  bool is_free = false;
  bool is_mapped = false;     // its region is from MapRegion
  bool is_discarded = false;  // its pages were given back
};

namespace {

constexpr size_t kHugePageBytes = 2 << 20;
// Regions are small until they add up to a huge page, so that a small cache takes little memory.
constexpr size_t kSmallRegionBytes = SpareBlocks::kBytes;
// Each region may be a mapping of its own, and their number is limited for a process. So regions
// grow with the heap.
constexpr size_t kRegionGrowthDivisor = 128, kRegionBytesMax = 1 << 30;
// A region for large blocks has room for several, so that little of it is left over.
constexpr size_t kWideRegionBlocks = 8, kWideRegionBytesMax = 2 * BlockHeap::kBytesMax;
// Gaps of at least this size lose their pages, if they are more than an eighth of the heap. One new
// region causes that for a few times its own size.
constexpr size_t kGapBytesMin = 16 << 10, kGapsDivisor = 8, kDiscardedRegions = 4;
// The caller may be the event loop, and each gap takes system calls.
constexpr size_t kDiscardedGapsMax = 256;

size_t MappedRegionBytes(size_t heap_bytes, size_t bytes_min) {
  const size_t share = std::clamp(heap_bytes / kRegionGrowthDivisor, bytes_min, kRegionBytesMax);
  return (share / kHugePageBytes + 1) * kHugePageBytes;
}

// Large regions bypass the system's allocator. It would keep a freed one for the thread that
// allocated it, while another thread fills the cache again.
#if defined(__linux__)

// Returns nullptr if there is no memory. The start is aligned to a huge page.
void* MapRegion(size_t size) {
  void* const mapped = mmap(nullptr, size + kHugePageBytes, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  const size_t after = reinterpret_cast<uintptr_t>(mapped) % kHugePageBytes;
  char* const start = static_cast<char*>(mapped) + kHugePageBytes - after;
  munmap(mapped, kHugePageBytes - after);
  if (after != 0) munmap(start + size, after);
  PreferHugePages(start, size);
  return start;
}

void UnmapRegion(void* start, size_t size) { munmap(start, size); }

// Gives back the pages that lie wholly in the range.
void DiscardPages(void* from, void* to, bool is_mapped) {
  static const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  const uintptr_t start = (reinterpret_cast<uintptr_t>(from) + page - 1) / page * page;
  const uintptr_t end = reinterpret_cast<uintptr_t>(to) / page * page;
  if (start >= end) return;
  if (is_mapped) {
    // Otherwise the kernel would fill the gap again, to restore the huge page.
    const uintptr_t first = start / kHugePageBytes * kHugePageBytes;
    const uintptr_t last = (end - 1) / kHugePageBytes * kHugePageBytes;
    madvise(reinterpret_cast<void*>(first), last + kHugePageBytes - first, MADV_NOHUGEPAGE);
  }
  madvise(reinterpret_cast<void*>(start), end - start, MADV_DONTNEED);
}

// Whether a small region has its pages already, judging by the one in its middle.
bool IsResident(void* region) {
  return ResidencyOf(static_cast<char*>(region) + kSmallRegionBytes / 2, 1) == Residency::kCached;
}

#else

// Elsewhere all regions are small.
void* MapRegion(size_t) { return nullptr; }
void UnmapRegion(void*, size_t) {}
void DiscardPages(void*, void*, bool) {}
bool IsResident(void*) { return true; }

#endif

ChunkHeader* HeaderOf(char* bytes) { return reinterpret_cast<ChunkHeader*>(bytes) - 1; }

BlockHeap* SharedBlockHeap() {
  static Immortal<BlockHeap> heap;
  return heap.get();
}

// AddressSanitizer knows only the bounds of what the system's allocator returns.
constexpr bool kUsesBlockHeap = !kHasAddressSanitizer;

}  // namespace

struct BlockHeap::Chunk : ChunkHeader {
  Chunk* At(ptrdiff_t offset) {
    return reinterpret_cast<Chunk*>(reinterpret_cast<char*>(this) + offset);
  }
  void Resize(size_t bytes, bool ends_region) {
    size = static_cast<uint32_t>(bytes);
    is_last = ends_region;
    is_discarded = false;
    if (!is_last) At(size)->previous_size = size;
  }

  // Only in a free chunk; otherwise the caller's bytes begin here.
  Chunk* before = nullptr;
  Chunk* after = nullptr;
};

BlockMemory AllocateBlock(size_t size, BlockLife life) {
  if (kUsesBlockHeap && life == BlockLife::kCached && size <= BlockHeap::kBytesMax) {
    if (char* const bytes = SharedBlockHeap()->Allocate(size)) return BlockMemory(bytes);
  }
  auto* const header = static_cast<ChunkHeader*>(::operator new(sizeof(ChunkHeader) + size));
  char* const bytes = reinterpret_cast<char*>(std::construct_at(header) + 1);
  PoisonMemory(header, sizeof(ChunkHeader));
  PreferHugePages(bytes, size);
  return BlockMemory(bytes);
}

void PrepareBlockMemory() { SharedBlockHeap()->PrepareSpare(); }

void FreeBlockMemory::operator()(char* bytes) const {
  UnpoisonMemory(HeaderOf(bytes), sizeof(ChunkHeader));
  if (HeaderOf(bytes)->size != 0) return SharedBlockHeap()->Free(bytes);
  ::operator delete(HeaderOf(bytes));
}

BlockHeap::~BlockHeap() {
  VARVE_ASSERT(used_region_bytes_ == 0);
  DeleteRegion(spare_);
}

char* BlockHeap::Allocate(size_t size) {
  static_assert(sizeof(Chunk) == kUnitBytes);
  VARVE_ASSERT(size <= kBytesMax);
  const size_t needed = ChunkBytesFor(size);
  std::unique_lock lock(mutex_);
  Chunk* chunk = TakeFitting(needed);
  if (chunk == nullptr) chunk = TakeRegion(needed, &lock);
  if (chunk == nullptr) return nullptr;
  VARVE_ASSERT(chunk->size >= needed);
  if (chunk->size > needed) {
    Chunk* const rest = std::construct_at(chunk->At(static_cast<ptrdiff_t>(needed)));
    rest->Resize(chunk->size - needed, chunk->is_last);
    rest->is_mapped = chunk->is_mapped;
    rest->is_discarded = chunk->is_discarded;
    chunk->Resize(needed, false);
    Link(rest);
  }
  chunk->is_discarded = false;
  return reinterpret_cast<char*>(chunk) + sizeof(ChunkHeader);
}

void BlockHeap::Free(char* bytes) {
  std::unique_lock lock(mutex_);
  VARVE_ASSERT(!HeaderOf(bytes)->is_free);
  Chunk* const chunk = JoinNeighbours(static_cast<Chunk*>(HeaderOf(bytes)));
  if (chunk->previous_size != 0 || !chunk->is_last) return Link(chunk);
  // Without a spare, one block that comes and goes could cost a new region each time.
  used_region_bytes_ -= chunk->size;
  Chunk* const old_spare = std::exchange(spare_, chunk);
  const bool is_too_large = used_region_bytes_ == 0 && chunk->size > kSmallRegionBytes;
  if (is_too_large) spare_ = nullptr;
  lock.unlock();
  DeleteRegion(old_spare);
  if (is_too_large) DeleteRegion(chunk);
}

void BlockHeap::PrepareSpare() {
  std::unique_lock lock(mutex_);
  const size_t heap_bytes = used_region_bytes_;
  if (spare_ != nullptr || heap_bytes < kHugePageBytes) return;
  lock.unlock();
  Chunk* region = NewRegion(heap_bytes);
  PopulatePages(region, region->size);
  lock.lock();
  if (used_region_bytes_ > 0) std::swap(spare_, region);
  lock.unlock();
  DeleteRegion(region);
}

size_t BlockHeap::region_bytes() const {
  const std::lock_guard lock(mutex_);
  return used_region_bytes_ + (spare_ == nullptr ? 0 : spare_->size);
}

size_t BlockHeap::ChunkBytesFor(size_t size) {
  const size_t bytes = sizeof(ChunkHeader) + size;
  const size_t step = bytes <= kSmallBytesMax ? kUnitBytes : std::bit_floor(bytes) / kSteps;
  return (bytes + step - 1) & ~(step - 1);
}

size_t BlockHeap::ListOf(size_t chunk_bytes) {
  if (chunk_bytes < kSmallBytesMax) return chunk_bytes / kUnitBytes;
  const auto doublings = static_cast<size_t>(std::bit_width(chunk_bytes / kSmallBytesMax)) - 1;
  const size_t step = (chunk_bytes >> doublings) / (kSmallBytesMax / kSteps) - kSteps;
  return std::min(kSmallLists + doublings * kSteps + step, kLists - 1);
}

void BlockHeap::DeleteRegion(Chunk* region) {
  if (region != nullptr && region->size > kSmallRegionBytes)
    return UnmapRegion(region, region->size);
  ::operator delete(region);
}

void BlockHeap::Link(Chunk* chunk) {
  VARVE_ASSERT(IsHeld(mutex_) && !chunk->is_free);
  const size_t list = ListOf(chunk->size);
  chunk->is_free = true;
  chunk->before = nullptr;
  chunk->after = std::exchange(lists_[list], chunk);
  if (chunk->after != nullptr) chunk->after->before = chunk;
  filled_[list / 64] |= uint64_t{1} << list % 64;
}

void BlockHeap::Unlink(Chunk* chunk) {
  VARVE_ASSERT(IsHeld(mutex_) && chunk->is_free);
  const size_t list = ListOf(chunk->size);
  chunk->is_free = false;
  (chunk->before == nullptr ? lists_[list] : chunk->before->after) = chunk->after;
  if (chunk->after != nullptr) chunk->after->before = chunk->before;
  if (lists_[list] == nullptr) filled_[list / 64] &= ~(uint64_t{1} << list % 64);
}

BlockHeap::Chunk* BlockHeap::TakeFitting(size_t size) {
  const size_t first = ListOf(size);
  uint64_t wanted = ~uint64_t{0} << first % 64;
  for (size_t word = first / 64; word < filled_.size(); ++word, wanted = ~uint64_t{0}) {
    const uint64_t found = filled_[word] & wanted;
    if (found == 0) continue;
    Chunk* const chunk = lists_[word * 64 + static_cast<size_t>(std::countr_zero(found))];
    Unlink(chunk);
    return chunk;
  }
  return nullptr;
}

// The memory of flushed memtables, and what the system's allocator has kept of freed memory, is
// used up first. It needs no page faults, and does not enlarge the process.
BlockHeap::Chunk* BlockHeap::NewRegion(size_t heap_bytes) {
  size_t size = kSmallRegionBytes;
  void* memory = SpareBlocks::OfProcess()->Release();
  if (memory == nullptr) memory = ::operator new(size);
  UnpoisonMemory(memory, size);
  if (heap_bytes >= kHugePageBytes && !IsResident(memory)) {
    const size_t large = MappedRegionBytes(heap_bytes, 0);
    if (void* const mapped = MapRegion(large); mapped != nullptr) {
      ::operator delete(std::exchange(memory, mapped));
      size = large;
    }
  }
  return AsRegion(memory, size);
}

BlockHeap::Chunk* BlockHeap::NewWideRegion(size_t heap_bytes, size_t chunk_bytes) {
  const size_t size =
      MappedRegionBytes(heap_bytes, std::min(kWideRegionBlocks * chunk_bytes, kWideRegionBytesMax));
  void* const memory = MapRegion(size);
  return memory == nullptr ? nullptr : AsRegion(memory, size);
}

BlockHeap::Chunk* BlockHeap::AsRegion(void* memory, size_t size) {
  Chunk* const region = std::construct_at(static_cast<Chunk*>(memory));
  region->Resize(size, true);
  region->is_mapped = size > kSmallRegionBytes;
  return region;
}

BlockHeap::Chunk* BlockHeap::TakeRegion(size_t size, std::unique_lock<std::mutex>* lock) {
  const bool fits_spare = spare_ != nullptr && spare_->size >= size;
  Chunk* region = fits_spare ? std::exchange(spare_, nullptr) : nullptr;
  if (region == nullptr) {
    const size_t heap_bytes = used_region_bytes_;
    lock->unlock();  // the fault of a huge page can take milliseconds
    const bool is_small = size <= ChunkBytesFor(kSmallBytesMax);
    region = is_small ? NewRegion(heap_bytes) : NewWideRegion(heap_bytes, size);
    if (!is_small && region != nullptr) DiscardGaps(kDiscardedRegions * region->size);
    lock->lock();
  }
  if (region != nullptr) used_region_bytes_ += region->size;
  return region;
}

void BlockHeap::DiscardGaps(size_t bytes_max) {
  std::unique_lock lock(mutex_);
  const size_t tolerated = used_region_bytes_ / kGapsDivisor;
  const size_t enough = std::max(tolerated, bytes_max);
  std::vector<Chunk*> gaps;
  size_t bytes = 0;
  for (size_t list = kLists - 1; list >= ListOf(kGapBytesMin); --list) {
    for (Chunk* gap = lists_[list]; gap != nullptr && bytes <= enough; gap = gap->after) {
      if (gap->is_discarded) continue;
      if (bytes < bytes_max && gaps.size() < kDiscardedGapsMax) gaps.push_back(gap);
      bytes += gap->size;
    }
  }
  if (bytes <= tolerated) return;
  // The gaps count as allocated during the system calls, so that other threads need not wait.
  for (Chunk* const gap : gaps) Unlink(gap);
  lock.unlock();
  for (Chunk* const gap : gaps) {
    DiscardPages(gap + 1, gap->At(gap->size), gap->is_mapped);
    gap->is_discarded = true;
    Free(reinterpret_cast<char*>(gap) + sizeof(ChunkHeader));
  }
}

BlockHeap::Chunk* BlockHeap::JoinNeighbours(Chunk* chunk) {
  if (!chunk->is_last && chunk->At(chunk->size)->is_free) {
    Chunk* const next = chunk->At(chunk->size);
    Unlink(next);
    chunk->Resize(chunk->size + next->size, next->is_last);
  }
  Chunk* const previous = chunk->At(-static_cast<ptrdiff_t>(chunk->previous_size));
  if (previous == chunk || !previous->is_free) return chunk;
  Unlink(previous);
  previous->Resize(previous->size + chunk->size, chunk->is_last);
  return previous;
}

}  // namespace varve
