// Verifies a table in several steps, for a copy that reads it at the same time.
#pragma once

#include <atomic>
#include <cstdint>

#include "core/table/reader.h"

namespace varve {

// Verifies the checksums of the blocks that begin in [from, to). The stretch that reaches the end
// of the file also verifies all that is no block. For a whole file this is TableReader::Verify.
Status VerifyStretch(const TableReader& table, uint64_t from, uint64_t to,
                     const std::atomic<bool>* cancelled, std::atomic<uint64_t>* bytes_done);

}  // namespace varve
