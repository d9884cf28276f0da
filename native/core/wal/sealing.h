// The log in a file that has a cipher. A tag takes the place of each checksum of wal/format.h:
//
//   header  its first 144 bytes · the padded membership, sealed as kSegmentHeader
//   record  its first 72 bytes · the padded payload, sealed as kRecord with the record's offset
//
// The first bytes stay readable, with zeros in place of the checksum, and the tag covers them. The
// sizes that they state are the plain ones. A wrong tag counts as a wrong checksum.
//
// The functions for headers work on plain files, too.
#pragma once

#include <string>

#include "core/encryption/cipher.h"
#include "core/file/file.h"
#include "core/wal/format.h"

namespace varve {

// A header or record in this file is this much longer than a plain one.
inline size_t SealBytesIn(const File& file) { return file.cipher() ? kSealBytes : 0; }

// The offset of the first record.
inline uint64_t StoredHeaderBytes(const File& file, const SegmentHeader& header) {
  return SegmentHeaderBytes(header) + SealBytesIn(file);
}
inline constexpr size_t kStoredHeaderBytesMax = kSegmentHeaderBytesMax + kSealBytes;

// The first bytes of the file, as far as they are the same whenever this header is written.
std::string StartOfSegment(const File& file, const SegmentHeader& header);
Status WriteSegmentHeader(File* file, const SegmentHeader& header);
// DecodeSegmentHeader for the first bytes of the file.
Status DecodeStoredHeader(const File& file, Slice stored, SegmentHeader* header,
                          HeaderState* state);

// `record` has no checksum. `to` has room for kSealBytes more.
Status SealRecord(const Cipher& cipher, uint64_t offset, Slice record, char* to);
// `to` may be where `stored` begins. Returns false if the record is not authentic.
bool UnsealRecord(const Cipher& cipher, uint64_t offset, Slice stored, char* to);

}  // namespace varve
