// Wal: appending of records, each in one write.
#include <algorithm>

#include "core/util/assertion.h"
#include "core/util/coding.h"
#include "core/wal/sealing.h"
#include "core/wal/wal.h"

namespace varve {

Status Wal::CheckEntry(const EntryToAppend& entry, size_t payload_bytes, RecordHeader* header,
                       LogPosition* before) const {
  if (!IsEntry(entry.kind)) return Status::InvalidArgument("only entries can be appended");
  if (payload_bytes > kRecordPayloadBytesMax ||
      (entry.kind == RecordKind::kMembership && payload_bytes > kMembershipBytesMax)) {
    return Status(Code::kTooLarge,
                  "a wal record of " + std::to_string(payload_bytes) + " bytes is too large");
  }
  const uint64_t index = entry.index != 0 ? entry.index : position_.index + 1;
  if (index > position_.index + 1 || index <= index_.base().index) {
    return Status::InvalidArgument(
        "entry " + std::to_string(index) + " cannot follow; the wal holds entries " +
        std::to_string(index_.base().index + 1) + " to " + std::to_string(position_.index));
  }
  VARVE_TRY(PositionAt(index - 1, before));
  const Sequence first = entry.first_sequence != 0 ? entry.first_sequence : before->sequence + 1;
  if (entry.term < before->term || first <= before->sequence) {
    return Status::InvalidArgument("a term or sequence is below that of the entry before");
  }
  if (entry.kind != RecordKind::kBatches && entry.count != 0) {
    return Status::InvalidArgument("only batches count operations");
  }
  if (first + entry.count - 1 > kSequenceMax) {
    return Status(Code::kTooLarge, "the sequences of this database are used up");
  }
  header->payload_bytes = static_cast<uint32_t>(payload_bytes);
  header->kind = entry.kind;
  header->count = entry.count;
  header->term = entry.term;
  header->index = index;
  header->first_sequence = first;
  header->time_ms = std::max(entry.time_ms, before->time_ms);
  return Status::Ok();
}

Status Wal::WriteRecord(RecordHeader* header, char* frame, uint64_t* offset) {
  if (poisoned_.load(std::memory_order_acquire)) return poison();
  if (!sealed_.ok()) return sealed_;
  if (active_ == nullptr) return Status::InvalidArgument("no segment of the wal has begun");
  if (are_files_closed_) VARVE_TRY(active_->file_->Reopen());
  are_files_closed_ = false;
  header->life = active_->header().identity.life;
  // This record may replace entries that were synced, and must not state that they still are.
  const uint64_t kept = header->is_entry() ? header->index - 1 : header->index;
  header->synced_index = std::min(synced_index(), kept);
  header->synced_bytes = active_->synced_bytes_.load(std::memory_order_acquire);
  active_->max_synced_index_ = std::max(active_->max_synced_index_, header->synced_index);
  const Cipher* const cipher = active_->file_->cipher().get();
  EncodeRecord(*header, frame, cipher ? Checksum::kNone : Checksum::kCrc);
  *offset = active_->bytes();
  Slice record(frame, RecordBytes(header->payload_bytes));
  // The frame stays plain, because the caller applies it afterwards.
  char on_stack[2048];
  std::unique_ptr<char[]> on_heap;
  if (cipher) {
    const size_t size = record.size() + kSealBytes;
    if (size > sizeof on_stack) on_heap = std::make_unique_for_overwrite<char[]>(size);
    char* const stored = on_heap ? on_heap.get() : on_stack;
    VARVE_TRY(SealRecord(*cipher, *offset, record, stored));
    record = Slice(stored, size);
  }
  Status status = ChooseHolding(record.size());
  if (status.ok()) status = active_->file_->WriteAt(*offset, record);
  if (status.ok()) return status;
  status.At(active_->path(), *offset);
  if (status.code() != Code::kNoSpace) return Poison(std::move(status));
  std::lock_guard<std::mutex> lock(mutex_);
  sealed_ = status;
  position_.sequence = std::max(position_.sequence, header->last_sequence());
  return status;
}

Status Wal::Append(const EntryToAppend& entry, char* frame, size_t payload_bytes) {
  RecordHeader header;
  LogPosition before;
  VARVE_TRY(CheckEntry(entry, payload_bytes, &header, &before));
  uint64_t offset = 0;
  VARVE_TRY(WriteRecord(&header, frame, &offset));
  const uint64_t bytes = RecordBytes(payload_bytes);
  std::lock_guard<std::mutex> lock(mutex_);
  if (header.index <= position_.index) TruncateTo(before);
  index_.Push(header.term, slot_, offset);
  VARVE_ASSERT(index_.last() == header.index);
  if (header.kind == RecordKind::kMembership) {
    index_.SetMembership(header.index, std::string(frame + kRecordHeaderBytes, payload_bytes));
  }
  position_ = header.position();
  last_index_.store(header.index, std::memory_order_release);
  AdvanceEnd(bytes, true);
  return Status::Ok();
}

void Wal::AdvanceEnd(uint64_t plain_bytes, bool requires_sync) {
  VARVE_ASSERT(IsHeld(mutex_) && !active_->read_only_);
  const uint64_t bytes = plain_bytes + SealBytesIn(*active_->file_);
  const uint64_t end = active_->bytes() + bytes;
  active_->end_.store(end, std::memory_order_relaxed);
  if (requires_sync) active_->requires_sync_below_ = end;
  last_is_sync_mark_ = !requires_sync;
  bytes_appended_.fetch_add(bytes, std::memory_order_relaxed);
}

Status Wal::SetHardState(const HardState& hard_state) {
  char frame[kRecordHeaderBytes + kHardStateBytes];
  EncodeFixed64(frame + kRecordHeaderBytes, hard_state.term);
  EncodeFixed64(frame + kRecordHeaderBytes + 8, hard_state.vote);
  EncodeFixed64(frame + kRecordHeaderBytes + 16, hard_state.commit);
  RecordHeader header = NonEntryHeader(RecordKind::kHardState, kHardStateBytes);
  uint64_t offset = 0;
  VARVE_TRY(WriteRecord(&header, frame, &offset));
  std::lock_guard<std::mutex> lock(mutex_);
  hard_state_ = hard_state;
  AdvanceEnd(sizeof frame, true);
  return Status::Ok();
}

Status Wal::MarkSynced() {
  if (poisoned_.load(std::memory_order_acquire)) return poison();
  if (last_is_sync_mark_ || active_ == nullptr || needs_sync()) return Status::Ok();
  char frame[kRecordHeaderBytes];
  RecordHeader header = NonEntryHeader(RecordKind::kSyncMark, 0);
  uint64_t offset = 0;
  VARVE_TRY(WriteRecord(&header, frame, &offset));
  std::lock_guard<std::mutex> lock(mutex_);
  AdvanceEnd(sizeof frame, false);
  return Status::Ok();
}

RecordHeader Wal::NonEntryHeader(RecordKind kind, size_t payload_bytes) const {
  RecordHeader header;
  header.kind = kind;
  header.payload_bytes = static_cast<uint32_t>(payload_bytes);
  header.index = position_.index;
  header.term = position_.term;
  header.first_sequence = position_.sequence + 1;
  header.time_ms = position_.time_ms;
  return header;
}

}  // namespace varve
