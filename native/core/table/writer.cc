// TableWriter: cuts entries into blocks, counts them and writes the sections.
#include "core/table/writer.h"

#include <algorithm>
#include <utility>

#include "core/table/entry.h"
#include "core/table/parts.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {
namespace {

// Each write but the last has this size, and so is aligned to it. The page cache can then keep it in
// one piece of memory, which makes writing, reading and removing the file cheaper.
constexpr size_t kWriteBytes = 64 << 10;
constexpr size_t kWritebackBytes = 1 << 20;
// An estimate of the bytes that an entry takes in a block in addition to its key and value.
constexpr size_t kEntryOverhead = 16;
// Compression is given up after this many blocks in a row that did not shrink. Afterwards only one
// block in this many is tried, in case the data changes.
constexpr uint64_t kTriesMax = 16;

}  // namespace

TableWriter::TableWriter(const TableOptions& options, std::unique_ptr<File> file, const FileId& id)
    : options_(options),
      file_(std::move(file)),
      id_(id),
      seed_(id),
      block_(options.restart_interval, options.hash_index),
      filter_(options.filter_bits_per_key),
      compression_(options.compression) {
  Write(EncodeTableHeader(id_));
}

Status TableWriter::Add(Slice key, uint64_t trailer, Slice value) {
  if (status_.ok()) status_ = Check(key, trailer, value);
  if (!status_.ok()) return status_;
  if (!options_.space_compressions.empty()) ChooseCompression(key);
  if (!block_.empty() &&
      block_.SizeEstimate() + key.size() + value.size() + kEntryOverhead + kBlockTrailerBytes >
          options_.block_bytes) {
    FinishBlock();
  }
  if (needs_separator_) AddSeparator(key);
  const uint64_t hash = Hash64(key);
  CountEntry(key, trailer, value, &properties_);
  if (const Kind kind = TrailerKind(trailer); HasExpiry(kind)) expiries_.Add(key, kind, value);
  block_.Add(key, hash, trailer, value);
  if (properties_.values > 0) {
    FinishBlock();
  } else {
    filter_.Add(hash);
  }
  return status_;
}

Status TableWriter::Check(Slice key, uint64_t trailer, Slice value) const {
  const Kind kind = TrailerKind(trailer);
  const bool is_mixed =
      properties_.entries > 0 && (kind == Kind::kValue) != (properties_.values > 0);
  if (!IsTableKind(kind) || is_mixed) {
    return Status::InvalidArgument("a table cannot store an entry of this kind");
  }
  if (!IsWellFormed(kind, value)) {
    return Status::InvalidArgument("an entry lacks its expiry or the size of its value");
  }
  // Offsets in a block have 32 bits. An entry may use half of this range; the rest is for the other
  // parts of the block.
  if (key.size() + value.size() > UINT32_MAX / 2) {
    return Status(Code::kTooLarge, "an entry is too large for a table");
  }
  if (properties_.entries == 0) return Status::Ok();
  const int order = block_.empty()
                        ? CompareEntries(last_block_key_, last_block_trailer_, key, trailer)
                        : CompareEntries(block_.last_key(), block_.last_trailer(), key, trailer);
  return order < 0 ? Status::Ok() : Status::InvalidArgument("entries are out of order");
}

void TableWriter::NoteKeptFor(Sequence snapshot) {
  properties_.snapshot_sequence_last = std::max(properties_.snapshot_sequence_last, snapshot);
}

void TableWriter::SetRangeTombstones(RangeTombstones tombstones) {
  VARVE_ASSERT(ranges_.empty());
  ranges_ = std::move(tombstones);
}

void TableWriter::FinishBlock() {
  VARVE_ASSERT(!block_.empty());
  Slice stored = block_.Finish();
  last_block_offset_ = written_ + buffer_.size();
  const Compression compression = Compress(&stored);
  char trailer[kBlockTrailerBytes] = {static_cast<char>(compression)};
  const uint32_t checksum = seed_.Of(static_cast<uint8_t>(TablePart::kBlock), last_block_offset_,
                                     stored.data(), stored.size());
  EncodeFixed32(trailer + 1, crc32c::Extend(checksum, trailer, 1));
  Write(stored);
  Write(Slice(trailer, sizeof(trailer)));
  needs_separator_ = true;
  last_block_key_.assign(block_.last_key());
  last_block_trailer_ = block_.last_trailer();
  ++properties_.blocks;
  block_.Reset();
}

// Replaces *contents by their compressed form, if the options ask for it and the block shrinks.
Compression TableWriter::Compress(Slice* contents) {
  const bool is_tried = incompressible_ < kTriesMax || incompressible_ % kTriesMax == 0;
  if (is_tried && compressor_.Compress(compression_, *contents, contents)) {
    incompressible_ = 0;
    ++properties_.compressed_blocks;
    return compression_;
  }
  ++incompressible_;
  return Compression::kNone;
}

// Ends the block if the key's space has another compression.
void TableWriter::ChooseCompression(Slice key) {
  const auto& spaces = options_.space_compressions;
  const auto is_passed = [key](Slice prefix) { return prefix < key && !key.starts_with(prefix); };
  while (space_at_ < spaces.size() && is_passed(spaces[space_at_].first)) ++space_at_;
  const bool is_listed = space_at_ < spaces.size() && key.starts_with(spaces[space_at_].first);
  const Compression wanted = is_listed ? spaces[space_at_].second : options_.compression;
  if (wanted == compression_) return;
  if (!block_.empty()) FinishBlock();
  compression_ = wanted;
  incompressible_ = 0;
}

// Adds the separator between the last finished block and `key`.
void TableWriter::AddSeparator(Slice key) {
  needs_separator_ = false;
  if (key == last_block_key_ || properties_.values > 0) {
    index_.Add(last_block_offset_, last_block_key_, last_block_trailer_);
  } else {
    index_.Add(last_block_offset_, ShortestSeparator(last_block_key_, key), kTrailerLast);
  }
}

void TableWriter::CountRanges() {
  for (const RangeTombstones::Fragment& fragment : ranges_.fragments()) {
    for (size_t i = 0; i < fragment.count(); ++i) {
      CountSequence(fragment.sequence(i), &properties_);
      ++properties_.range_tombstones;
    }
  }
}

void TableWriter::SetBounds() {
  TableProperties& bounds = properties_;
  if (bounds.entries > 0) bounds.key_last = last_block_key_;
  if (ranges_.empty()) return;
  const Slice first = ranges_.fragments().front().start;
  const Slice last = ranges_.fragments().back().end;
  if (bounds.entries == 0 || first < bounds.key_first) bounds.key_first = first;
  if (bounds.entries == 0 || last > bounds.key_last) {
    bounds.key_last = last;
    bounds.bound_is_range_end = 1;
  }
}

Status TableWriter::Finish() {
  if (!status_.ok()) return status_;
  if (!block_.empty()) FinishBlock();
  if (needs_separator_) index_.Add(last_block_offset_, last_block_key_, last_block_trailer_);
  needs_separator_ = false;
  CountRanges();
  SetBounds();
  const uint64_t data_end = written_ + buffer_.size();
  properties_.data_bytes = data_end - kTableHeaderBytes;
  if (Status added = AddIndexAndFilter(data_end); !added.ok()) status_ = std::move(added);
  if (!status_.ok()) return status_;
  if (properties_.referred_bytes > 0) AddSection("refers", kSectionRequired, "\x01");
  if (properties_.heads > 0) AddSection("heads", kSectionRequired, "\x01");
  if (!ranges_.empty()) {
    std::string ranges;
    ranges_.EncodeTo(&ranges);
    AddSection("ranges", kSectionRequired, ranges);
  }
  AddProperties();
  FinishFile();
  VARVE_ASSERT(!status_.ok() || written_ == properties_.file_bytes);
  if (status_.ok()) status_ = file_->SyncData();
  if (!status_.ok()) return status_;
  // Returned if the caller uses the writer again.
  status_ = Status::InvalidArgument("the table is finished");
  return Status::Ok();
}

Status TableWriter::AddIndexAndFilter(uint64_t data_end) {
  VARVE_TRY(status_);
  std::string index;
  VARVE_TRY(index_.Finish(data_end, &index));
  const std::string filter = filter_.Finish();
  properties_.index_bytes = index.size();
  properties_.filter_bytes = filter.size();
  WholeSections whole;
  whole.index_bytes = index;
  whole.filter_bytes = filter;
  AddSection("index", kSectionRequired, index);
  if (!filter.empty()) {
    AddSection("filter", 0, filter);
    whole.filter_section = layout_.sections.back();
  }
  VARVE_TRY(status_);
  VARVE_TRY(whole.Parse(data_end));
  if (!HasSeveralParts(whole.index)) return Status::Ok();
  std::string parts, summary;
  VARVE_TRY(EncodeSummary(whole, seed_, written_ + buffer_.size(), &parts, &summary));
  AddSection("parts", 0, parts);
  AddSection("summary", 0, summary);
  return Status::Ok();
}

void TableWriter::AddSection(const char* name, uint8_t flags, Slice bytes) {
  const auto kind =
      static_cast<uint8_t>(static_cast<size_t>(TablePart::kSection) + layout_.sections.size());
  const uint64_t offset = written_ + buffer_.size();
  layout_.sections.push_back({name, flags, offset, bytes.size()});
  char checksum[kTableChecksumBytes];
  // cppcheck-suppress invalidLifetime ; the strings of the callers outlive this call
  EncodeFixed32(checksum, seed_.Of(kind, offset, bytes.data(), bytes.size()));
  Write(bytes);
  Write(Slice(checksum, sizeof(checksum)));
}

void TableWriter::AddProperties() {
  std::vector<TableSection> sections = layout_.sections;
  sections.push_back({"props", kSectionRequired, 0, 0});
  const uint64_t around = written_ + buffer_.size() + EncodeTableDirectory(sections).size() +
                          2 * kTableChecksumBytes + kTableFooterBytes;
  // The properties contain the file's size, which depends on their own size. The loop ends soon,
  // because the size only changes when a number needs more bytes.
  std::string encoded;
  do {
    properties_.file_bytes = around + encoded.size();
    encoded = EncodeProperties(properties_);
  } while (properties_.file_bytes != around + encoded.size());
  AddSection("props", kSectionRequired, encoded);
}

void TableWriter::FinishFile() {
  std::string directory = EncodeTableDirectory(layout_.sections);
  layout_.directory_offset = written_ + buffer_.size();
  layout_.directory_size = directory.size();
  layout_.file_bytes = properties_.file_bytes;
  PutTableChecksum(seed_, static_cast<uint8_t>(TablePart::kDirectory), layout_.directory_offset,
                   &directory);
  Write(directory);
  Write(EncodeTableFooter(layout_, id_));
  WriteOut();
}

void TableWriter::Write(Slice bytes) {
  while (status_.ok() && !bytes.empty()) {
    const Slice part = bytes.substr(0, kWriteBytes - buffer_.size());
    buffer_.append(part);
    bytes.remove_prefix(part.size());
    if (buffer_.size() == kWriteBytes) WriteOut();
  }
}

void TableWriter::WriteOut() {
  if (!status_.ok() || buffer_.empty()) return;
  status_ = file_->WriteAt(written_, buffer_);
  if (!status_.ok()) return;
  written_ += buffer_.size();
  buffer_.clear();
  if (written_ - written_back_ < kWritebackBytes) return;
  file_->StartWriteback(written_back_, written_ - written_back_);
  written_back_ = written_;
}

uint64_t TableWriter::file_bytes_estimate() const {
  uint64_t bytes = written_ + buffer_.size();
  if (!block_.empty()) bytes += block_.SizeEstimate() + kBlockTrailerBytes;
  const double filter_bits = static_cast<double>(filter_.keys()) * options_.filter_bits_per_key;
  return bytes + index_.SizeEstimate() + static_cast<uint64_t>(filter_bits / 8) + kTableFooterBytes;
}

}  // namespace varve
