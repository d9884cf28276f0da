// Blocks of memory in a linked list, see arena.h.
#include "core/memtable/arena.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <mutex>
#include <new>
#include <utility>

#include "core/util/huge_pages.h"
#include "core/util/immortal.h"

namespace varve {
namespace {

// An arena that holds less may never use the rest of its block.
constexpr size_t kBusyFromBytes = 1 << 20;

// The start of each block. Its 16 bytes keep the alignment of the system's allocator.
struct alignas(16) Link {
  char* previous;
  size_t size;
};

// Blocks of destroyed arenas, for the next ones. The allocator would return them to the system, and
// each memtable would then pay for its page faults again. In a burst of writes one flush frees
// several memtables, so more blocks are kept while more are in use. The last arena of the process
// frees them.
class SpareBlocks {
 public:
  // `will_fill`: all of the block will probably be written.
  char* Take(size_t size, bool will_fill) {
    if (size == kBlockBytes) {
      const std::lock_guard lock(mutex_);
      ++used_;
      if (count_ > 0) return std::exchange(blocks_[--count_], nullptr);
    }
    char* const block = static_cast<char*>(::operator new(sizeof(Link) + size, std::nothrow));
    if (block == nullptr) {
      if (size == kBlockBytes) --used_;
      return nullptr;
    }
    PreferHugePages(block, size);
    if (will_fill) PopulatePages(block, size);
    return block;
  }
  void Return(char* block, size_t size) {
    char* excess = nullptr;
    if (size == kBlockBytes) {
      const std::lock_guard lock(mutex_);
      const size_t count_max = std::min(kAlwaysKept + --used_, blocks_.size());
      if (count_ < count_max) blocks_[count_++] = std::exchange(block, nullptr);
      if (count_ > count_max) excess = std::exchange(blocks_[--count_], nullptr);
    }
    ::operator delete(block);
    ::operator delete(excess);
  }
  void CountArenas(int change) {
    const std::lock_guard lock(mutex_);
    arenas_ += change;
    while (arenas_ == 0 && count_ > 0) ::operator delete(blocks_[--count_]);
  }

 private:
  static constexpr size_t kBlockBytes = 256 << 10;
  static constexpr size_t kAlwaysKept = 64;

  std::mutex mutex_;
  std::array<char*, 256> blocks_{};
  size_t count_ = 0;
  std::atomic<size_t> used_{0};  // blocks of this size in arenas
  int arenas_ = 0;
};

SpareBlocks* Spares() {
  static Immortal<SpareBlocks> spares;
  return spares.get();
}

}  // namespace

Arena::Arena(size_t block_bytes) : block_bytes_((block_bytes + 7) & ~size_t{7}) {
  Spares()->CountArenas(1);
}

Arena::~Arena() {
  while (newest_block_ != nullptr) {
    Link link{};
    std::memcpy(&link, newest_block_, sizeof(link));
    Spares()->Return(std::exchange(newest_block_, link.previous), link.size);
  }
  Spares()->CountArenas(-1);
}

char* Arena::AllocateSlow(size_t size) {
  if (size == 0) size = 8;  // nullptr is reserved for running out of memory
  if (size <= remaining_) return Allocate(size);
  if (size > block_bytes_ / 4) return NewBlock(size);
  char* const block = NewBlock(block_bytes_);
  if (block == nullptr) return nullptr;
  next_ = block + size;
  remaining_ = block_bytes_ - size;
  return block;
}

char* Arena::NewBlock(size_t size) {
  char* const block = Spares()->Take(size, bytes_reserved() >= kBusyFromBytes);
  if (block == nullptr) return nullptr;
  const Link link{newest_block_, size};
  std::memcpy(block, &link, sizeof(link));
  newest_block_ = block;
  bytes_reserved_.fetch_add(sizeof(Link) + size, std::memory_order_relaxed);
  return block + sizeof(Link);
}

}  // namespace varve
