// The format of a table file (.sst): a sorted file of entries that never changes.
//
//   header     64 bytes: magic "VARVESST" · fixed32 format version (1) · fixed32 zero ·
//              file id [16] · zero [28] ·
//              fixed32 checksum of the 60 bytes before it (kind kHeader, offset 0)
//   block*     contents · u8 compression (compression.h) · fixed32 checksum
//              of the stored contents and the compression byte (kind kBlock, offset of the block)
//   section*   bytes · fixed32 checksum (kind kSection + section number, offset of the section)
//   directory  fixed32 count, then for each section: length-prefixed name · u8 flags
//              (1: required) · fixed64 offset · fixed64 size (without checksum);
//              then fixed32 checksum (kind kDirectory, offset of the directory)
//   footer     64 bytes: fixed64 directory offset · fixed64 directory size (without checksum) ·
//              fixed64 file size · file id [16] · fixed32 format version · zero [8] ·
//              fixed32 checksum of the 52 bytes before it (kind kFooter, offset of the footer) ·
//              magic "TSSEVRAV"
//
// Checksums are CRC-32C and include the file id, the kind and the offset (crc32c::Seed).
//
// Sections of version 1. A table with an unknown required section cannot be opened; an unknown
// optional section is ignored.
//   "index"   required               see below
//   "filter"  optional               filter.h
//   "parts"   optional               parts.h: the index once more, in parts that take one read each
//   "summary" optional               parts.h
//   "refers"  required when present  one byte, 1: the table has references (table/entry.h)
//   "heads"   required when present  one byte, 1: the table has heads of collections
//   "ranges"  required when present  range_tombstones.h
//   "props"   required               TableProperties
//
// Index section: fixed32 number of blocks n · length-prefixed common prefix of all separators ·
// padding to a multiple of 8 bytes · n × fixed64 KeyPrefix(separator key, common prefix) ·
// (n+1) × fixed64 block offset (the last one is the end of the last block) ·
// (n+1) × fixed32 offset into the following bytes · separators (key, then fixed64 trailer).
// Separator i is >= the last entry of block i and < the first entry of block i + 1.
#pragma once

#include <cstdint>
#include <string>

#include "core/entry/format.h"
#include "core/util/crc32c.h"

namespace varve {

inline constexpr char kTableMagic[] = "VARVESST";
inline constexpr char kTableEndMagic[] = "TSSEVRAV";
inline constexpr uint32_t kTableFormatVersion = 1;
inline constexpr size_t kTableHeaderBytes = 64;
inline constexpr size_t kTableFooterBytes = 64;
inline constexpr size_t kBlockTrailerBytes = 5;

enum class TablePart : uint8_t {
  kHeader = 1,
  kBlock = 2,
  kDirectory = 3,
  kFooter = 4,
  kPart = 5,
  kSection = 16
};

// Facts about a table, collected while it is written. The "props" section contains
//   varint64 number of fields, then for each: length-prefixed name · varint64 value,
//   then the same for byte strings: length-prefixed name · length-prefixed bytes.
// The names are those of the members below. Unknown names are ignored, missing ones are zero.
struct TableProperties {
  uint64_t entries = 0;           // all versions with tombstones, but without range tombstones
  uint64_t tombstones = 0;        // point tombstones (kTombstone, kExpire)
  uint64_t range_tombstones = 0;  // number of fragments × sequences
  uint64_t expiring = 0;          // entries with an expiry
  uint64_t expires_first_ms = 0;  // earliest and latest expiresAt among them
  uint64_t expires_last_ms = 0;
  uint64_t sequence_first = 0;  // lowest and highest sequence in the table
  uint64_t sequence_last = 0;
  // The newest snapshot because of which the table keeps an entry or range tombstone that could
  // otherwise be dropped; 0 if there is none. Once every live snapshot is newer, a merge of the
  // table frees space.
  uint64_t snapshot_sequence_last = 0;
  uint64_t key_bytes = 0, value_bytes = 0;  // uncompressed sizes of all entries
  uint64_t data_bytes = 0, index_bytes = 0, filter_bytes = 0, file_bytes = 0;
  uint64_t blocks = 0;
  // Only in databases of format version 2:
  uint64_t compressed_blocks = 0;
  uint64_t values = 0;          // entries of kind kValue; not 0 in a value file
  uint64_t referred_bytes = 0;  // uncompressed size of the values that references stand for
  // Only in databases of format version 3:
  uint64_t heads = 0;  // entries of kind kPutTyped or kPutTypedExpiring
  // Bounds of all keys, with those of range tombstones. key_last is inclusive, unless it is the end
  // of a range tombstone (bound_is_range_end = 1). That key is not in the table, so tables that
  // touch there do not overlap.
  std::string key_first, key_last;
  uint64_t bound_is_range_end = 0;
};

std::string EncodeProperties(const TableProperties& properties);
Status DecodeProperties(Slice input, TableProperties* properties);

// The *listed* properties are those that the manifest has, and that are used before a table is
// loaded: these numbers, and the bounds.
inline constexpr uint64_t TableProperties::*kListedNumbers[] = {
    &TableProperties::entries,
    &TableProperties::range_tombstones,
    &TableProperties::sequence_first,
    &TableProperties::sequence_last,
    &TableProperties::data_bytes,
    &TableProperties::filter_bytes,
    &TableProperties::file_bytes,
    &TableProperties::blocks,
    &TableProperties::values,
    &TableProperties::referred_bytes,
    &TableProperties::bound_is_range_end};
// Copies the other properties from `stored`, and writes no listed one. Returns false, and copies
// nothing, if a listed one differs.
bool CompleteProperties(const TableProperties& stored, TableProperties* listed);

}  // namespace varve
