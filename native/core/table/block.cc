// Parses blocks as tables store them.
#include "core/table/block.h"

#include <cstring>
#include <utility>

#include "core/block/compression.h"

namespace varve {

Status ParseTableBlock(Slice stored, BlockMemory owner, BlockLife life, Block* block) {
  const size_t size = ContentsBytes(stored);
  const auto compression = static_cast<Compression>(stored.back());
  stored.remove_suffix(1);
  if (compression > Compression::kZstd) {
    return Status::Unsupported("a block's compression is not known");
  }
  if (compression != Compression::kNone) {
    VARVE_TRY(Decompress(compression, stored, life, &owner));
  } else if (!owner) {
    owner = AllocateBlock(size, life);
    std::memcpy(owner.get(), stored.data(), size);
  }
  return Block::Parse(std::move(owner), size, block);
}

size_t ContentsBytes(Slice stored) {
  const Slice contents = stored.substr(0, stored.size() - 1);
  const bool is_plain = static_cast<Compression>(stored.back()) == Compression::kNone;
  return is_plain ? contents.size() : DecompressedSize(contents);
}

}  // namespace varve
