// Packing and unpacking of the records in the log objects of an archive.
#include "core/archive/packed_records.h"

#include <algorithm>
#include <cstring>

#include "core/block/compression.h"
#include "core/util/coding.h"
#include "core/util/crc32c.h"

namespace varve {
namespace {

constexpr size_t kPackedBlockHeaderBytes = 5;
constexpr size_t kPackedRecordHeaderBytes = 40;
// Both stay in the processor's cache from the read to the compression.
constexpr size_t kPackedBlockBytes = 32 << 10;
constexpr size_t kPackWindowBytes = 256 << 10;

class RecordPacker {
 public:
  RecordPacker(const PackRequest& request, PackedRecords* packed)
      : request_(request), packed_(packed) {
    Reserve(request.room_bytes + kPackedBlockBytes);
    std::memset(packed->bytes.get(), 0, request.room_bytes);
    packed->size = request.room_bytes;
  }

  void Add(const RecordHeader& header, Slice payload) {
    PutFixed32(&contents_, static_cast<uint32_t>(payload.size()));
    PutFixed32(&contents_, header.count);
    for (const uint64_t field :
         {header.term, header.index, header.first_sequence, header.time_ms}) {
      PutFixed64(&contents_, field);
    }
    contents_.append(payload);
    if (packed_->contents_bytes == 0) packed_->first_time_ms = header.time_ms;
    packed_->contents_bytes += kPackedRecordHeaderBytes + payload.size();
    packed_->last = header.position();
    if (contents_.size() >= kPackedBlockBytes) EndBlock();
  }

  void EndBlock() {
    if (contents_.empty()) return;
    packed_->contents_crc =
        crc32c::Extend(packed_->contents_crc, contents_.data(), contents_.size());
    Slice stored = contents_;
    const bool is_compressed = compressor_.Compress(Compression::kLz4, contents_, &stored);
    const size_t bytes = kPackedBlockHeaderBytes + stored.size();
    // Memory that is never written costs nothing, so the buffer grows in one step.
    if (packed_->size + bytes > capacity_) Reserve(packed_->size + bytes + request_.bytes_max);
    char* const to = packed_->bytes.get() + packed_->size;
    EncodeFixed32(to, static_cast<uint32_t>(stored.size()));
    to[4] = static_cast<char>(is_compressed ? Compression::kLz4 : Compression::kNone);
    std::memcpy(to + kPackedBlockHeaderBytes, stored.data(), stored.size());
    packed_->body_crc = crc32c::Extend(packed_->body_crc, to, bytes);
    packed_->size += bytes;
    contents_.clear();
  }

 private:
  void Reserve(size_t capacity) {
    auto bytes = std::make_unique_for_overwrite<char[]>(capacity);
    if (packed_->size > 0) std::memcpy(bytes.get(), packed_->bytes.get(), packed_->size);
    packed_->bytes = std::move(bytes);
    capacity_ = capacity;
  }

  const PackRequest& request_;
  PackedRecords* const packed_;
  Compressor compressor_;
  std::string contents_;
  size_t capacity_ = 0;
};

Status TakePackedBlock(Slice* body, BlockMemory* memory, Slice* contents) {
  uint32_t size = 0;
  if (!GetFixed32(body, &size) || size >= body->size()) {
    return Status::Corruption("a block goes beyond the end");
  }
  const auto compression = static_cast<Compression>(body->front());
  *contents = body->substr(1, size);
  body->remove_prefix(size_t{1} + size);
  if (compression == Compression::kNone) return Status::Ok();
  const size_t contents_bytes = DecompressedSize(*contents);
  if (compression != Compression::kLz4 || contents_bytes > kCompressedContentsMax) {
    return Status::Corruption("a block has an unknown compression or size");
  }
  VARVE_TRY(Decompress(compression, *contents, BlockLife::kShort, memory));
  *contents = Slice(memory->get(), contents_bytes);
  return Status::Ok();
}

Status TakePackedRecord(Slice* contents, RecordHeader* header, Slice* payload) {
  bool is_valid =
      GetFixed32(contents, &header->payload_bytes) && GetFixed32(contents, &header->count);
  for (uint64_t* field :
       {&header->term, &header->index, &header->first_sequence, &header->time_ms}) {
    is_valid = is_valid && GetFixed64(contents, field) && *field <= kSequenceMax;
  }
  if (!is_valid || header->payload_bytes > contents->size() ||
      header->last_sequence() > kSequenceMax) {
    return Status::Corruption("a record is malformed");
  }
  *payload = contents->substr(0, header->payload_bytes);
  contents->remove_prefix(header->payload_bytes);
  return Status::Ok();
}

}  // namespace

Status PackRecords(const Wal& wal, const PackRequest& request, PackedRecords* packed) {
  RecordPacker packer(request, packed);
  const auto add = [&](const RecordHeader& header, Slice record, bool* go_on) {
    const size_t bytes = header.kind == RecordKind::kBatches ? header.payload_bytes : 0;
    packer.Add(header, record.substr(kRecordHeaderBytes, bytes));
    *go_on = packed->contents_bytes < request.bytes_max;
    return Status::Ok();
  };
  VARVE_TRY(wal.Visit(request.first_index, request.last_index, kPackWindowBytes, add));
  packer.EndBlock();
  return Status::Ok();
}

Status UnpackRecords(const UnpackRequest& request, UnpackedRecords* unpacked) {
  Slice body = request.body, contents, payload;
  if (crc32c::Value(body.data(), body.size()) != request.body_crc) {
    return Status::Corruption("the records do not match their checksum");
  }
  unpacked->last = request.after;
  BlockMemory memory;
  while (!body.empty() || !contents.empty()) {
    if (contents.empty()) {
      VARVE_TRY(TakePackedBlock(&body, &memory, &contents));
      if (request.contents) request.contents->append(contents);
    }
    RecordHeader header;
    VARVE_TRY(TakePackedRecord(&contents, &header, &payload));
    if (header.index <= request.after.index) continue;
    if (header.index != unpacked->last.index + 1 ||
        header.first_sequence <= unpacked->last.sequence) {
      return Status::Corruption("a record does not follow the one before");
    }
    unpacked->is_at_limit =
        header.last_sequence() > request.sequence_max || header.time_ms > request.time_ms_max;
    if (unpacked->is_at_limit) break;
    VARVE_TRY(ApplyBatches(payload, header.first_sequence, header.count, request.memtable));
    unpacked->last = header.position();
  }
  return Status::Ok();
}

}  // namespace varve
