// Blocks of memory in a linked list, see arena.h.
#include "core/memtable/arena.h"

#include <cstring>
#include <new>
#include <utility>

#include "core/util/huge_pages.h"
#include "core/util/poison.h"
#include "core/util/spare_blocks.h"

namespace varve {
namespace {

// An arena that holds less may never use the rest of its block.
constexpr size_t kBusyFromBytes = 1 << 20;

// The start of each block. Its 16 bytes keep the alignment of the system's allocator.
struct alignas(16) Link {
  char* previous;
  size_t size;
};

// The memory of a block. No allocation is shorter than its red zone, so twice the size is enough.
constexpr size_t WholeBlockBytes(size_t size) {
  return sizeof(Link) + (kHasAddressSanitizer ? 2 * size : size);
}

// `will_fill`: all of the block will probably be written.
char* TakeArenaBlock(size_t size, bool will_fill) {
  const bool is_usual = size == SpareBlocks::kBytes;
  if (char* const spare = is_usual ? SpareBlocks::OfProcess()->Take() : nullptr) return spare;
  char* const block = static_cast<char*>(::operator new(WholeBlockBytes(size), std::nothrow));
  if (block == nullptr) {
    if (is_usual) SpareBlocks::OfProcess()->Return(nullptr);
    return nullptr;
  }
  PreferHugePages(block, size);
  if (will_fill) PopulatePages(block, size);
  return block;
}

void ReturnArenaBlock(char* block, size_t size) {
  PoisonMemory(block, WholeBlockBytes(size));
  if (size == SpareBlocks::kBytes) return SpareBlocks::OfProcess()->Return(block);
  ::operator delete(block);
}

}  // namespace

Arena::Arena(size_t block_bytes) : block_bytes_((block_bytes + 7) & ~size_t{7}) {
  SpareBlocks::OfProcess()->CountArenas(1);
}

Arena::~Arena() {
  while (newest_block_ != nullptr) {
    Link link{};
    UnpoisonMemory(newest_block_, sizeof(link));
    std::memcpy(&link, newest_block_, sizeof(link));
    ReturnArenaBlock(std::exchange(newest_block_, link.previous), link.size);
  }
  SpareBlocks::OfProcess()->CountArenas(-1);
}

char* Arena::AllocateSlow(size_t size) {
  if (size == 0) size = 8;  // nullptr is reserved for running out of memory
  if (size <= remaining_) return AllocateAligned(size);
  if (size > block_bytes_ / 4) return NewBlock(size);
  char* const block = NewBlock(block_bytes_);
  if (block == nullptr) return nullptr;
  next_ = block + size + kRedZoneBytes;
  remaining_ = block_bytes_ - size;
  return block;
}

char* Arena::NewBlock(size_t size) {
  char* const block = TakeArenaBlock(size, bytes_reserved() >= kBusyFromBytes);
  if (block == nullptr) return nullptr;
  const Link link{newest_block_, size};
  UnpoisonMemory(block, sizeof(link));
  std::memcpy(block, &link, sizeof(link));
  PoisonMemory(block, WholeBlockBytes(size));
  newest_block_ = block;
  bytes_reserved_.fetch_add(sizeof(Link) + size, std::memory_order_relaxed);
  return block + sizeof(Link);
}

}  // namespace varve
