// Format of the write-ahead log: the contents of a segment file, byte for byte.
//
// segment  header, then records, each aligned to 8 bytes
// header   magic "VARVEWAL" · fixed32 CRC-32C of all header bytes after this field ·
//          fixed32 format version (1) · fixed32 header bytes (a multiple of 8) ·
//          fixed32 membership bytes · file id [16] · fixed64 life id · fixed64 segment number ·
//          log position before the segment: fixed64 index · fixed64 term · fixed64 last used
//          sequence · fixed64 time (ms) · fixed64 synced index ·
//          hard state: fixed64 term · fixed64 vote · fixed64 commit ·
//          previous segment: fixed64 number (0: none) · fixed64 end · fixed64 synced bytes ·
//          membership · zeros up to a multiple of 8
// record   fixed32 CRC-32C of everything after this field, without the padding ·
//          fixed32 payload bytes · u8 kind · u8 format version (1) · fixed16 group (0) ·
//          fixed32 count · fixed64 life id · fixed64 term · fixed64 index ·
//          fixed64 first sequence · fixed64 time (ms) · fixed64 synced index ·
//          fixed64 synced bytes · payload · zeros up to a multiple of 8
// payload  kBatches: batch*
//          kHardState: fixed64 term · fixed64 vote · fixed64 commit
//          kMembership: opaque bytes
//          kNoop, kSyncMark: empty
// batch    fixed32 bytes of all operations · fixed32 number of operations · operation*
// operation  u8 kind · varint32 key bytes · key · [expiring puts, kExpire: fixed64 expiresAt] ·
//          [all puts, kRangeTombstone: varint32 value bytes · value]
//
// Example: the batch {put "a" = "1", tombstone "b"} is
//   08 00 00 00 · 02 00 00 00 · 01 01 'a' 01 '1' · 03 01 'b'
//
// Keys are stored keys: a varint space id, then the user's key. The key of a range tombstone is the
// first deleted key, and its value is the first key after the range, also a stored key. A range
// without an upper bound ends with its space: its value is the space's varint with the last byte
// increased by one. In space 1 the range tombstones {"a" to "c"} and {"x" to the end} are
//   0d 00 00 00 · 02 00 00 00 · 04 02 01 'a' 02 01 'c' · 04 02 01 'x' 01 02
//
// 1. kBatches, kNoop and kMembership records are entries of the log. Their indexes are consecutive.
//    An entry whose index is not above the last one replaces the entry of that index and all later
//    ones.
// 2. kHardState and kSyncMark records are not entries. They carry the last entry's index and term.
// 3. `count` is the number of operations, 0 for kinds without any. Operation i has the sequence
//    first sequence + i. An entry's first sequence is the previous entry's first sequence + count,
//    or higher after a write that failed for lack of space: the sequences of that write are
//    skipped. A segment that begins after such a write includes them in its header's sequence.
// 4. `synced index`: when the record or header was written, all entries up to this index were on
//    disk, in the log or in tables. `synced bytes`: this segment was on disk up to this offset.
//    Unless the offset is 0, all entries of the log before this segment were on disk, too. Both
//    numbers may be too low, but never too high.
// 5. A segment's header names the previous segment and the offset at which the log left it. The
//    bytes of the previous segment from that offset on are not part of the log, and neither are
//    segments with numbers between the two. Entries of the previous segment with an index above the
//    header's stay valid until a record of the new segment replaces them.
// 6. The life id is a random number for one use of a file. It distinguishes the records of a
//    recycled segment from those of the file's earlier uses. A recycled segment that has not begun
//    still contains the header of its earlier use, which has a smaller segment number.
// 7. Recovery copies the entries that are not known to be on disk into a new segment, syncs them
//    and writes the segment's header last. The header names the segment of the last entry before
//    the copied ones as the previous segment, so the new segment replaces everything after that
//    entry. Recovery may also copy entries that are on disk, to replace their segments.
#pragma once

#include <cstdint>
#include <string>

#include "core/entry/format.h"
#include "core/util/status.h"

namespace varve {

enum class RecordKind : uint8_t {
  kBatches = 1,
  kNoop = 2,
  kHardState = 3,
  kMembership = 4,
  kSyncMark = 5,
};
inline constexpr bool IsEntry(RecordKind kind) {
  return kind == RecordKind::kBatches || kind == RecordKind::kNoop ||
         kind == RecordKind::kMembership;
}

inline constexpr size_t kRecordHeaderBytes = 72;
inline constexpr size_t kRecordAlignment = 8;
inline constexpr size_t kHardStateBytes = 24;
inline constexpr uint8_t kRecordFormatVersion = 1;
inline constexpr uint32_t kWalFormatVersion = 1;
inline constexpr uint64_t kRecordPayloadBytesMax = (uint64_t{1} << 30) + (1 << 20);
inline constexpr size_t kMembershipBytesMax = 256 << 10;

// A position in a log, after which the next record follows. `sequence` is the last used one.
struct LogPosition {
  uint64_t index = 0, term = 0, sequence = 0, time_ms = 0;
};

// Raft's hard state. Entries up to `commit` are committed, and later ones may be.
struct HardState {
  uint64_t term = 0, vote = 0, commit = 0;
};

struct RecordHeader {
  uint32_t payload_bytes = 0;
  RecordKind kind = RecordKind::kNoop;
  uint32_t count = 0;
  uint64_t life = 0, term = 0, index = 0, first_sequence = 0, time_ms = 0;
  uint64_t synced_index = 0, synced_bytes = 0;

  bool is_entry() const { return IsEntry(kind); }
  Sequence last_sequence() const { return first_sequence + count - 1; }
  LogPosition position() const { return {index, term, last_sequence(), time_ms}; }
};

// The end of the previous segment, and how much of it was certainly on disk.
struct SegmentEnd {
  uint64_t number = 0, end = 0, synced_bytes = 0;
};

// The identity that the TypeScript code gives a segment. A recycled file gets a new one.
struct SegmentIdentity {
  FileId id{};
  uint64_t life = 0;  // random, never 0
  uint64_t number = 0;
};

struct SegmentHeader {
  SegmentIdentity identity;
  LogPosition previous;
  uint64_t synced_index = 0;
  HardState hard_state;
  SegmentEnd follows;
  std::string membership;
};

inline constexpr uint64_t PaddedPayload(uint64_t payload_bytes) {
  return (payload_bytes + kRecordAlignment - 1) / kRecordAlignment * kRecordAlignment;
}
inline constexpr uint64_t RecordBytes(uint64_t payload_bytes) {
  return kRecordHeaderBytes + PaddedPayload(payload_bytes);
}

// An encrypted segment has zeros in place of its checksums (wal/sealing.h).
enum class Checksum { kCrc, kNone };

// Writes the record's header, checksum and zero padding around the payload, which already stands at
// frame + kRecordHeaderBytes.
void EncodeRecord(const RecordHeader& header, char* frame, Checksum checksum = Checksum::kCrc);
// Decodes the fields without checking them. `from` points to kRecordHeaderBytes bytes.
RecordHeader DecodeRecordHeader(const char* from);
uint32_t RecordCrc(const char* from);
// The checksum that a record with this header and payload must have.
uint32_t ComputeRecordCrc(const char* header, Slice payload);
// Returns kUnsupported for a record of an unknown kind or version. REQUIRES: its checksum is
// correct.
Status CheckRecordKnown(const char* header);
bool DecodeHardState(Slice payload, HardState* hard_state);

std::string EncodeSegmentHeader(const SegmentHeader& header, Checksum checksum = Checksum::kCrc);

enum class HeaderState : uint8_t {
  kValid,
  kBlank,    // nothing was ever written
  kInvalid,  // torn or damaged
};
// The first bytes of every header, as many as ClaimedHeaderBytes needs.
inline constexpr size_t kSegmentHeaderFixedBytes = 144;
inline constexpr size_t kSegmentHeaderBytesMax = kSegmentHeaderFixedBytes + kMembershipBytesMax;
inline uint64_t SegmentHeaderBytes(const SegmentHeader& header) {
  return kSegmentHeaderFixedBytes + PaddedPayload(header.membership.size());
}
// The header's size according to its fixed part; 0 when `fixed` is not the start of a header.
uint64_t ClaimedHeaderBytes(Slice fixed);
// `bytes` contains the whole header. Returns kUnsupported for a valid header of a newer format.
Status DecodeSegmentHeader(Slice bytes, SegmentHeader* header, HeaderState* state,
                           Checksum checksum = Checksum::kCrc);

}  // namespace varve
