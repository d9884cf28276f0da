// Blocks of destroyed arenas, for the next ones. The allocator would return them to the system, and
// each memtable would then pay for its page faults again. In a burst of writes one flush frees
// several memtables, so more blocks are kept while more are in use. The last arena of the process
// frees them.
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <cstddef>
#include <mutex>

namespace varve {

class SpareBlocks {
 public:
  // Each block has at least this many bytes and 16 more, comes from operator new, and is poisoned
  // (poison.h).
  static constexpr size_t kBytes = 256 << 10;

  static SpareBlocks* OfProcess();

  // Counts a block as used by an arena. Returns nullptr if the caller has to allocate it.
  char* Take();
  // Ends the use of a block, and keeps or frees it. nullptr: its allocation has failed.
  void Return(char* block);
  // Gives a spare block away for good; nullptr if there is none.
  char* Release();
  void CountArenas(int change);

 private:
  static constexpr size_t kAlwaysKept = 64;

  std::mutex mutex_;
  std::array<char*, 256> blocks_{};
  size_t count_ = 0;
  size_t used_ = 0;
  int arenas_ = 0;
};

}  // namespace varve
