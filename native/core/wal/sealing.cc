// Seals and unseals the records and the header of a segment.
#include "core/wal/sealing.h"

#include <cstring>

namespace varve {
namespace {

constexpr SealedPlace kPlaceOfHeader{SealedPlace::kSegmentHeader};

}  // namespace

std::string StartOfSegment(const File& file, const SegmentHeader& header) {
  if (!file.cipher()) return EncodeSegmentHeader(header);
  return EncodeSegmentHeader(header, Checksum::kNone).substr(0, kSegmentHeaderFixedBytes);
}

Status WriteSegmentHeader(File* file, const SegmentHeader& header) {
  if (!file->cipher()) return file->WriteAt(0, EncodeSegmentHeader(header));
  std::string bytes = EncodeSegmentHeader(header, Checksum::kNone);
  const size_t size = bytes.size() - kSegmentHeaderFixedBytes;
  bytes.resize(bytes.size() + kSealBytes);
  char* const rest = bytes.data() + kSegmentHeaderFixedBytes;
  VARVE_TRY(file->cipher()->Seal(kPlaceOfHeader, Slice(bytes.data(), kSegmentHeaderFixedBytes),
                                 Slice(rest, size), rest));
  return file->WriteAt(0, bytes);
}

Status DecodeStoredHeader(const File& file, Slice stored, SegmentHeader* header,
                          HeaderState* state) {
  const auto size = static_cast<size_t>(ClaimedHeaderBytes(stored));
  if (!file.cipher() || size == 0) return DecodeSegmentHeader(stored, header, state);
  *state = HeaderState::kInvalid;
  if (stored.size() < size + kSealBytes) return Status::Ok();
  std::string bytes(stored.substr(0, size + kSealBytes));
  char* const rest = bytes.data() + kSegmentHeaderFixedBytes;
  if (!file.cipher()->Unseal(kPlaceOfHeader, Slice(bytes.data(), kSegmentHeaderFixedBytes),
                             Slice(rest, size + kSealBytes - kSegmentHeaderFixedBytes), rest)) {
    return Status::Ok();
  }
  return DecodeSegmentHeader(bytes, header, state, Checksum::kNone);
}

Status SealRecord(const Cipher& cipher, uint64_t offset, Slice record, char* to) {
  std::memcpy(to, record.data(), kRecordHeaderBytes);
  return cipher.Seal({SealedPlace::kRecord, 0, offset}, Slice(to, kRecordHeaderBytes),
                     record.substr(kRecordHeaderBytes), to + kRecordHeaderBytes);
}

bool UnsealRecord(const Cipher& cipher, uint64_t offset, Slice stored, char* to) {
  std::memmove(to, stored.data(), kRecordHeaderBytes);
  return cipher.Unseal({SealedPlace::kRecord, 0, offset}, Slice(to, kRecordHeaderBytes),
                       stored.substr(kRecordHeaderBytes), to + kRecordHeaderBytes);
}

}  // namespace varve
