// RecordReader: reads the records of one segment through a window of limited size. It does not rely
// on any length before the record's checksum is verified.
//
// Thread safety: one thread at a time.
#pragma once

#include <string>

#include "core/file/file.h"
#include "core/wal/format.h"

namespace varve {

class RecordReader {
 public:
  static constexpr size_t kWindowBytes = 1 << 20;

  // Reads the file's bytes below `limit`. REQUIRES: `limit` is at most the file's size. Only
  // records with this life id are valid (see wal/format.h); 0: any life id.
  RecordReader(const File* file, uint64_t life, uint64_t limit, size_t window_bytes = kWindowBytes);

  struct Found {
    bool valid = false;
    RecordHeader header;
    uint64_t offset = 0, bytes = 0;  // of the record as it is stored
    // Header and padded payload, valid until the next call. Empty for a record that is longer than
    // the window, unless the whole record was requested.
    Slice record;
    const char* reason = "";    // why the record is invalid
    bool of_this_life = false;  // it is invalid, but its header has the expected life id

    Slice payload() const { return record.substr(kRecordHeaderBytes, header.payload_bytes); }
  };

  uint64_t limit() const { return limit_; }
  // Reads the record at `offset`. A record that is longer than the window is kept in memory only if
  // `whole` is true; otherwise it is checksummed in pieces. An error means that the record cannot
  // be read or is of an unknown kind.
  Status At(uint64_t offset, bool whole, Found* found);
  // The size that the header at `offset` states, which is not verified; 0 if it cannot be read.
  uint64_t StatedBytesAt(uint64_t offset);
  // Finds the first valid record at or after `offset`, at any multiple of 8. If there is none,
  // found->valid is false.
  Status FindFrom(uint64_t offset, Found* found);

 private:
  // Makes `size` bytes at `offset` available, or fewer at the limit.
  Status Load(uint64_t offset, size_t size, Slice* bytes);
  Status LoadLong(uint64_t offset, size_t size);
  Status CrcInPieces(const RecordHeader& header, uint64_t offset, uint32_t* crc);
  // These set found->record.
  Status CheckCrc(uint32_t stated, bool whole, Found* found, bool* is_intact);
  Status Unseal(Found* found, bool* is_intact);
  bool LooksLikeRecord(const char* at, uint64_t left) const;

  const File* file_;
  const size_t seal_bytes_;
  const uint64_t life_;
  const uint64_t limit_;
  const size_t window_bytes_;
  std::string window_;
  std::string long_record_;  // or any record that was unsealed
  uint64_t window_offset_ = 0;
  size_t window_filled_ = 0;
};

}  // namespace varve
