// TableWriter: writes one table (table/format.h) from entries in entry order.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/block/builder.h"
#include "core/block/compression.h"
#include "core/entry/range_tombstones.h"
#include "core/file/file.h"
#include "core/table/expiry_sample.h"
#include "core/table/filter.h"
#include "core/table/format.h"
#include "core/table/index.h"
#include "core/table/layout.h"
#include "core/util/crc32c.h"

namespace varve {

struct TableOptions {
  size_t block_bytes = 4096;
  int restart_interval = 8;
  double filter_bits_per_key = 10;
  bool hash_index = true;
  Compression compression = Compression::kNone;
  // The key prefixes of spaces that have another compression, in key order.
  std::vector<std::pair<std::string, Compression>> space_compressions;
};

// Blocks are collected in a buffer, which is written when it is full. Write-back to the disk is
// started every MiB, so that the final sync is short. After an error all further calls return that
// error, and the caller has to remove the file.
class TableWriter {
 public:
  TableWriter(const TableOptions& options, std::unique_ptr<File> file, const FileId& id);

  // REQUIRES: entries come in entry order; kind != kRangeTombstone. If one has the kind kValue, all have.
  Status Add(Slice key, uint64_t trailer, Slice value);
  // Records that the table contains an entry or range tombstone that is kept only because of this
  // snapshot (TableProperties::snapshot_sequence_last).
  void NoteKeptFor(Sequence snapshot);
  // Sets the table's range tombstones, cut to its bounds. Called at most once, before Finish.
  void SetRangeTombstones(RangeTombstones tombstones);
  // Writes the sections and the footer, and syncs the file, but not its directory.
  Status Finish();

  uint64_t file_bytes_estimate() const;
  uint64_t entries() const { return properties_.entries; }
  const TableProperties& properties() const { return properties_; }  // complete after Finish
  // See ExpirySample::PartsMs. The table does not store them.
  std::vector<uint64_t> ExpiryPartsMs() const { return expiries_.PartsMs(properties_); }

 private:
  Status Check(Slice key, uint64_t trailer, Slice value) const;
  void CountRanges();
  void SetBounds();
  void FinishBlock();
  void ChooseCompression(Slice key);
  Compression Compress(Slice* contents);
  void AddSeparator(Slice key);
  Status AddIndexAndFilter(uint64_t data_end);
  void AddSection(const char* name, uint8_t flags, Slice bytes);
  void AddProperties();
  void FinishFile();
  void Write(Slice bytes);
  void WriteOut();

  TableOptions options_;
  std::unique_ptr<File> file_;
  FileId id_;
  crc32c::Seed seed_;
  TableProperties properties_;
  Status status_;

  BlockBuilder block_;
  TableIndexBuilder index_;
  FilterBuilder filter_;
  ExpirySample expiries_;
  RangeTombstones ranges_;
  TableLayout layout_;
  // The last finished block. Its separator depends on the next key.
  bool needs_separator_ = false;
  uint64_t last_block_offset_ = 0, last_block_trailer_ = 0;
  std::string last_block_key_;
  std::string buffer_;         // not written to the file yet
  uint64_t written_ = 0;       // bytes in the file
  uint64_t written_back_ = 0;  // bytes whose write-back was started
  Compressor compressor_;
  Compression compression_;      // of the current block
  size_t space_at_ = 0;          // the first of space_compressions that is not before the last key
  uint64_t incompressible_ = 0;  // blocks since the last one that was compressed
};

}  // namespace varve
