// MD5 (RFC 1321), which S3 takes as the checksum of an upload. Node.js computes it only on the
// event loop.
#pragma once

#include <span>
#include <string>

#include "core/util/status.h"

namespace varve {

// Returns the 16 bytes of the digest of all pieces, one after the other.
std::string Md5(std::span<const Slice> pieces);

}  // namespace varve
