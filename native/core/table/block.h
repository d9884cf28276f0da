// A block as a table stores it: contents · u8 compression · fixed32 checksum (table/format.h).
#pragma once

#include <memory>

#include "core/block/block.h"

namespace varve {

// `stored` is the contents and the compression byte, whose checksum is correct. If `owner` is not
// null, it begins with these bytes, and an uncompressed block takes it over instead of copying them.
Status ParseTableBlock(Slice stored, BlockMemory owner, BlockLife life, Block* block);

// The size of the contents after decompression.
size_t ContentsBytes(Slice stored);

}  // namespace varve
