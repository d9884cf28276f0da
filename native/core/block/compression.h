// Compression of the blocks of tables. A compressed block is
//   fixed32 size of the contents · an LZ4 block or a Zstandard frame
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/block/memory.h"
#include "core/util/status.h"

struct ZSTD_CCtx_s;

namespace varve {

// The last byte of a block says how it is compressed (table/format.h).
enum class Compression : uint8_t { kNone = 0, kLz4 = 1, kZstd = 2 };

// Longer contents stay uncompressed, so that they are not in memory once more.
inline constexpr size_t kCompressedContentsMax = 16 << 20;

// Thread safety: one thread at a time.
class Compressor {
 public:
  // Returns false unless compression saves at least an eighth. *stored is valid until the next call.
  bool Compress(Compression compression, Slice contents, Slice* stored);

 private:
  struct FreeContext {
    void operator()(ZSTD_CCtx_s* context) const;
  };

  // Returns 0 if the result does not fit.
  size_t Encode(Compression compression, Slice contents, char* to, size_t room);
  size_t EncodeLz4(Slice contents, char* to, size_t room);

  uint64_t blocks_ = 0;
  bool is_quick_ = false;
  std::string buffer_;
  std::unique_ptr<ZSTD_CCtx_s, FreeContext> zstd_;
};

// The size that a compressed block states for its contents; 0 if it is too short for that.
size_t DecompressedSize(Slice stored);

// kCorruption if the bytes do not decompress to the size that they state.
Status Decompress(Compression compression, Slice stored, BlockLife life, BlockMemory* contents);

}  // namespace varve
