// ColdCopy: copies a value whose source and target are probably not in the processor's caches.
//
// The processor's own prefetching stops at the end of each page, so memcpy waits for memory there.
// With several parts copied side by side, these waits overlap.
#pragma once

#include <cstring>

#include "core/util/prefetch.h"
#include "core/util/status.h"

namespace varve {

class ColdCopy {
 public:
  // Starts loading the source, while the caller allocates the target.
  explicit ColdCopy(Slice source) : source_(source) {
    if (source.size() < kBytesMin || source.size() > kBytesMax) return;
    part_bytes_ = source.size() / (kParts * kCacheLineBytes) * kCacheLineBytes;
    for (size_t part = 0; part < kParts; ++part) {
      PrefetchBytes(source.data() + part * part_bytes_, kAheadBytes / 2);
    }
  }

  void To(char* target) const {
    const char* const source = source_.data();
    const size_t part_bytes = part_bytes_;
    for (size_t line = 0; line < part_bytes; line += kCacheLineBytes) {
      for (size_t part = 0; part < kParts; ++part) {
        const size_t at = part * part_bytes + line;
        PrefetchAddress(reinterpret_cast<uintptr_t>(source + at) + kAheadBytes);
        PrefetchAddress(reinterpret_cast<uintptr_t>(target + at) + kAheadBytes);
        std::memcpy(target + at, source + at, kCacheLineBytes);
      }
    }
    const size_t done = kParts * part_bytes;
    if (done < source_.size()) std::memcpy(target + done, source + done, source_.size() - done);
  }

 private:
  static constexpr size_t kParts = 4, kAheadBytes = 512;
  // Other sizes are left to memcpy.
  static constexpr size_t kBytesMin = 8 << 10, kBytesMax = 64 << 10;

  const Slice source_;
  size_t part_bytes_ = 0;
};

}  // namespace varve
