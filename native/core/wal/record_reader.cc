// RecordReader: reading, verification and search of records.
#include "core/wal/record_reader.h"

#include <algorithm>

#include "core/util/coding.h"
#include "core/util/crc32c.h"
#include "core/util/huge_pages.h"
#include "core/wal/sealing.h"

namespace varve {

RecordReader::RecordReader(const File* file, uint64_t life, uint64_t limit, size_t window_bytes)
    : file_(file),
      seal_bytes_(SealBytesIn(*file)),
      life_(life),
      limit_(limit),
      window_bytes_(std::min<uint64_t>(std::max(window_bytes, kRecordHeaderBytes), limit)) {}

Status RecordReader::Load(uint64_t offset, size_t size, Slice* bytes) {
  const uint64_t left = offset < limit_ ? limit_ - offset : 0;
  size = static_cast<size_t>(std::min<uint64_t>(size, left));
  if (offset < window_offset_ || offset + size > window_offset_ + window_filled_) {
    // Growing the window fills it with zeros, and most readers want only the last few records.
    const auto wanted = static_cast<size_t>(std::min<uint64_t>(window_bytes_, left));
    if (window_.size() < wanted) window_.resize(wanted);
    window_filled_ = 0;
    window_offset_ = offset;
    if (Status status = file_->ReadAt(offset, wanted, window_.data(), &window_filled_);
        !status.ok()) {
      window_filled_ = 0;
      return status.At(file_->path(), offset);
    }
  }
  const uint64_t start = offset - window_offset_;
  *bytes = Slice(window_.data() + start, std::min<size_t>(size, window_filled_ - start));
  return Status::Ok();
}

// If the file is shorter, the missing part stays zero and the checksum does not match.
Status RecordReader::LoadLong(uint64_t offset, size_t size) {
  long_record_.clear();
  long_record_.reserve(size);
  PreferHugePages(long_record_.data(), long_record_.capacity());
  long_record_.resize(size);
  size_t read = 0;
  Status status = file_->ReadAt(offset, size, long_record_.data(), &read);
  return status.ok() ? status : status.At(file_->path(), offset);
}

Status RecordReader::CrcInPieces(const RecordHeader& header, uint64_t offset, uint32_t* crc) {
  uint64_t at = offset + 4;
  uint64_t left = kRecordHeaderBytes - 4 + uint64_t{header.payload_bytes};
  *crc = 0;
  while (left > 0) {
    Slice piece;
    VARVE_TRY(Load(at, static_cast<size_t>(std::min<uint64_t>(left, window_bytes_)), &piece));
    if (piece.empty()) break;
    *crc = crc32c::Extend(*crc, piece.data(), piece.size());
    at += piece.size();
    left -= piece.size();
  }
  return Status::Ok();
}

uint64_t RecordReader::StatedBytesAt(uint64_t offset) {
  Slice bytes;
  if (!Load(offset, kRecordHeaderBytes, &bytes).ok() || bytes.size() < kRecordHeaderBytes) return 0;
  return RecordBytes(DecodeRecordHeader(bytes.data()).payload_bytes) + seal_bytes_;
}

Status RecordReader::CheckCrc(uint32_t stated, bool whole, Found* found, bool* is_intact) {
  const size_t covered = kRecordHeaderBytes - 4 + found->header.payload_bytes;
  uint32_t crc = 0;
  if (found->bytes <= window_bytes_) {
    Slice bytes;
    VARVE_TRY(Load(found->offset, static_cast<size_t>(found->bytes), &bytes));
    if (bytes.size() < found->bytes) return Status::Ok();
    crc = crc32c::Value(bytes.data() + 4, covered);
    found->record = bytes;
  } else if (whole) {
    VARVE_TRY(LoadLong(found->offset, static_cast<size_t>(found->bytes)));
    crc = crc32c::Value(long_record_.data() + 4, covered);
    found->record = long_record_;
  } else {
    VARVE_TRY(CrcInPieces(found->header, found->offset, &crc));
  }
  *is_intact = crc == stated;
  return Status::Ok();
}

// The window keeps the stored bytes, because a search may look at them again.
Status RecordReader::Unseal(Found* found, bool* is_intact) {
  const auto size = static_cast<size_t>(found->bytes);
  Slice stored;
  if (size <= window_bytes_) {
    VARVE_TRY(Load(found->offset, size, &stored));
    if (stored.size() < size) return Status::Ok();
    if (long_record_.size() < size) long_record_.resize(size);
  } else {
    VARVE_TRY(LoadLong(found->offset, size));
    stored = long_record_;
  }
  *is_intact = UnsealRecord(*file_->cipher(), found->offset, stored, long_record_.data());
  found->record = Slice(long_record_.data(), size - kSealBytes);
  return Status::Ok();
}

Status RecordReader::At(uint64_t offset, bool whole, Found* found) {
  *found = Found();
  found->offset = offset;
  Slice bytes;
  VARVE_TRY(Load(offset, kRecordHeaderBytes, &bytes));
  if (bytes.size() < kRecordHeaderBytes) {
    found->reason = "the segment ends";
    return Status::Ok();
  }
  char fixed[kRecordHeaderBytes];
  std::memcpy(fixed, bytes.data(), kRecordHeaderBytes);
  found->header = DecodeRecordHeader(fixed);
  const RecordHeader& header = found->header;
  if (life_ != 0 && header.life != life_) {
    found->reason = "no record was written here since the segment was begun";
    return Status::Ok();
  }
  found->of_this_life = life_ != 0;
  found->bytes = RecordBytes(header.payload_bytes) + seal_bytes_;
  if (header.payload_bytes > kRecordPayloadBytesMax || found->bytes > limit_ - offset) {
    found->reason = "a record goes beyond the end of its segment";
    found->bytes = 0;
    return Status::Ok();
  }
  bool is_intact = false;
  VARVE_TRY(file_->cipher() ? Unseal(found, &is_intact)
                            : CheckCrc(RecordCrc(fixed), whole, found, &is_intact));
  if (!is_intact) {
    found->record = Slice();
    found->reason = "a record's checksum does not match";
    return Status::Ok();
  }
  if (Status status = CheckRecordKnown(fixed); !status.ok()) {
    return status.At(file_->path(), offset);
  }
  found->valid = true;
  return Status::Ok();
}

bool RecordReader::LooksLikeRecord(const char* at, uint64_t left) const {
  const uint64_t life = DecodeFixed64(at + 16);
  if (life_ != 0) return life == life_;
  const auto kind = static_cast<uint8_t>(at[8]);
  return life != 0 && kind >= 1 && kind <= static_cast<uint8_t>(RecordKind::kSyncMark) &&
         static_cast<uint8_t>(at[9]) == kRecordFormatVersion && DecodeFixed16(at + 10) == 0 &&
         RecordBytes(DecodeFixed32(at + 4)) + seal_bytes_ <= left;
}

Status RecordReader::FindFrom(uint64_t offset, Found* found) {
  *found = Found();
  offset = PaddedPayload(offset);
  // Limits the checksummed bytes, because damaged or malicious data may contain many false headers
  // of long records.
  uint64_t budget = 4 * limit_ + 64 * kWindowBytes;
  while (offset < limit_ && limit_ - offset >= kRecordHeaderBytes) {
    Slice bytes;
    VARVE_TRY(Load(offset, kRecordHeaderBytes, &bytes));
    if (bytes.size() < kRecordHeaderBytes) break;
    const uint64_t window_end = window_offset_ + window_filled_;
    const char* at = bytes.data();
    while (offset + kRecordHeaderBytes <= window_end && !LooksLikeRecord(at, limit_ - offset)) {
      offset += kRecordAlignment;
      at += kRecordAlignment;
    }
    if (offset + kRecordHeaderBytes > window_end) continue;
    VARVE_TRY(At(offset, false, found));
    if (found->valid) return Status::Ok();
    if (found->bytes > budget) {
      return Status::Corruption("too many invalid records follow a damaged one")
          .At(file_->path(), offset);
    }
    budget -= found->bytes;
    offset += kRecordAlignment;
  }
  *found = Found();
  return Status::Ok();
}

}  // namespace varve
