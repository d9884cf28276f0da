// Compression of blocks by LZ4 and Zstandard.
#include "core/block/compression.h"

#include <mutex>
#include <vector>

#include "core/block/zstd_config.h"
#include "core/util/coding.h"
#include "core/util/immortal.h"
#include "vendor/lz4/lz4.h"
#include "vendor/zstd/lib/zstd.h"

namespace varve {
namespace {

constexpr size_t kSizeBytes = sizeof(uint32_t);
constexpr int kZstdLevel = 3;
constexpr int kLz4Thorough = 1, kLz4Quick = 24;  // accelerations
constexpr uint64_t kBlocksPerTrial = 32;
// LZ4 cannot shrink data to less than one 255th.
constexpr uint64_t kLz4RatioMax = 255;

// A context takes longer to create than a block to decompress, so contexts are reused. There are as
// many as threads have decompressed at the same time.
class ZstdContexts {
 public:
  // Returns nullptr if there is no memory.
  ZSTD_DCtx* Take() {
    const std::lock_guard lock(mutex_);
    if (unused_.empty()) return ZSTD_createDCtx();
    ZSTD_DCtx* const context = unused_.back();
    unused_.pop_back();
    return context;
  }
  void Return(ZSTD_DCtx* context) {
    const std::lock_guard lock(mutex_);
    unused_.push_back(context);
  }

 private:
  std::mutex mutex_;
  std::vector<ZSTD_DCtx*> unused_;
};

Status Malformed() { return Status::Corruption("a compressed block is malformed"); }

// A block that states an impossible size is damaged, and no memory is allocated for it.
bool IsPossible(Compression compression, Slice payload, size_t size) {
  if (compression == Compression::kLz4) {
    return size <= LZ4_MAX_INPUT_SIZE && payload.size() < size &&
           size <= payload.size() * kLz4RatioMax;
  }
  return size <= kCompressedContentsMax &&
         size == ZSTD_getFrameContentSize(payload.data(), payload.size());
}

Status Decode(Compression compression, Slice payload, char* to, size_t size) {
  if (compression == Compression::kLz4) {
    const int expected = static_cast<int>(size);
    const int read =
        LZ4_decompress_safe(payload.data(), to, static_cast<int>(payload.size()), expected);
    return read == expected ? Status::Ok() : Malformed();
  }
  static Immortal<ZstdContexts> contexts;
  ZSTD_DCtx* const context = contexts->Take();
  if (context == nullptr) return Status(Code::kIoError, "there is no memory to decompress a block");
  const size_t read = ZSTD_decompressDCtx(context, to, size, payload.data(), payload.size());
  contexts->Return(context);
  return read == size ? Status::Ok() : Malformed();
}

}  // namespace

void Compressor::FreeContext::operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }

// The quick search takes a fraction of the time but finds only long matches. Some blocks are
// compressed in both ways, and the thorough search is used while it saves another eighth of a block.
size_t Compressor::EncodeLz4(Slice contents, char* to, size_t room) {
  const auto encode = [&](int acceleration) {
    return static_cast<size_t>(LZ4_compress_fast(contents.data(), to,
                                                 static_cast<int>(contents.size()),
                                                 static_cast<int>(room), acceleration));
  };
  const bool is_trial = ++blocks_ % kBlocksPerTrial == 0;
  const size_t quick = is_trial || is_quick_ ? encode(kLz4Quick) : 0;
  if (quick != 0 && !is_trial) return quick;
  const size_t thorough = encode(kLz4Thorough);
  is_quick_ = quick != 0 && quick < thorough + contents.size() / 8;
  return thorough;
}

size_t Compressor::Encode(Compression compression, Slice contents, char* to, size_t room) {
  if (compression == Compression::kLz4) return EncodeLz4(contents, to, room);
  if (!zstd_) zstd_.reset(ZSTD_createCCtx());
  if (!zstd_) return 0;
  const size_t written =
      ZSTD_compressCCtx(zstd_.get(), to, room, contents.data(), contents.size(), kZstdLevel);
  return ZSTD_isError(written) ? 0 : written;
}

bool Compressor::Compress(Compression compression, Slice contents, Slice* stored) {
  const size_t size = contents.size(), room = size - size / 8;
  if (compression == Compression::kNone || size > kCompressedContentsMax || room <= kSizeBytes) {
    return false;
  }
  if (buffer_.size() < room) buffer_.resize(room);
  const size_t written =
      Encode(compression, contents, buffer_.data() + kSizeBytes, room - kSizeBytes);
  if (written == 0) return false;
  EncodeFixed32(buffer_.data(), static_cast<uint32_t>(size));
  *stored = Slice(buffer_.data(), kSizeBytes + written);
  return true;
}

size_t DecompressedSize(Slice stored) {
  return stored.size() <= kSizeBytes ? 0 : DecodeFixed32(stored.data());
}

Status Decompress(Compression compression, Slice stored, BlockLife life, BlockMemory* contents) {
  const size_t size = DecompressedSize(stored);
  if (size == 0 || !IsPossible(compression, stored.substr(kSizeBytes), size)) return Malformed();
  BlockMemory bytes = AllocateBlock(size, life);
  VARVE_TRY(Decode(compression, stored.substr(kSizeBytes), bytes.get(), size));
  *contents = std::move(bytes);
  return Status::Ok();
}

}  // namespace varve
