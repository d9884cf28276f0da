// Packed records: consecutive entries of the write-ahead log, as a log object stores them
// after its header (lib/backup/archive/log/log-object.ts).
//
// body      block*
// block     fixed32 stored bytes · u8 compression (0: none, 1: LZ4) · the contents, or their
//           compressed form (block/compression.h)
// contents  record+
// record    fixed32 payload bytes · fixed32 count · fixed64 term · fixed64 index ·
//           fixed64 first sequence · fixed64 time (ms) · payload
//
// The fields and the payload are those of wal/format.h. An entry without batches has no payload.
// No field depends on a file, so all members of a cluster pack an entry to the same contents.
#pragma once

#include <memory>
#include <string>

#include "core/memtable/memtable.h"
#include "core/wal/wal.h"

namespace varve {

struct PackRequest {
  uint64_t first_index = 0, last_index = 0;
  uint64_t bytes_max = 0;  // the record that reaches this size of the contents is the last one
  size_t room_bytes = 0;   // zeros before the body, for the caller's header
};

struct PackedRecords {
  std::unique_ptr<char[]> bytes;
  size_t size = 0;  // of the room and the body
  uint32_t body_crc = 0, contents_crc = 0;
  uint64_t contents_bytes = 0, first_time_ms = 0;
  LogPosition last;
};

// Any thread. Fails if a segment is dropped and reused meanwhile.
Status PackRecords(const Wal& wal, const PackRequest& request, PackedRecords* packed);

struct UnpackRequest {
  Slice body;
  uint32_t body_crc = 0;
  LogPosition after;  // entries up to its index are skipped
  uint64_t sequence_max = 0, time_ms_max = 0;
  Memtable* memtable = nullptr;     // null: the records are only checked
  std::string* contents = nullptr;  // if not null, it receives the contents of each block
};

struct UnpackedRecords {
  LogPosition last;
  bool is_at_limit = false;  // the next record exceeds sequence_max or time_ms_max
};

// Applies whole records. kCorruption: the body is damaged, or does not continue `after`.
Status UnpackRecords(const UnpackRequest& request, UnpackedRecords* unpacked);

}  // namespace varve
