// Decoding of batches, and their application to a memtable.
#include "core/memtable/operations.h"

#include <string>

#include "core/util/hash.h"

namespace varve {

namespace {

constexpr uint64_t kOperationsPrefetched = 8;

// The first byte is the id of the system space. The second is 1 for a subkey of a collection, and
// 2 for its owner (lib/collections/structures/subkeys.ts).
bool ConcernsOnlySubkeys(const Operation& operation) {
  const Slice first("\0\1", 2), end("\0\3", 2);
  if (operation.key < first) return false;
  return operation.kind == Kind::kRangeTombstone ? operation.value <= end : operation.key < end;
}

}  // namespace

bool OperationReader::NextBatch() {
  if (end_ - at_ < 8) return Fail(Code::kCorruption, "a batch ends within its header");
  const uint64_t bytes = DecodeFixed32(at_);
  const uint32_t operations = DecodeFixed32(at_ + 4);
  at_ += 8;
  batch_end_ = at_;
  if (bytes > static_cast<uint64_t>(end_ - at_)) {
    return Fail(Code::kCorruption, "a batch goes beyond its record");
  }
  batch_end_ = at_ + bytes;
  left_ = operations;
  return true;
}

bool OperationReader::Fail(Code code, const char* message) {
  if (status_.ok()) {
    status_ = Status(code, std::string(message) + ", at byte " + std::to_string(at_ - begin_) +
                               " of a record's payload");
  }
  left_ = 0;
  at_ = batch_end_ = end_;
  return false;
}

Status CheckBatches(Slice payload, uint64_t* operations) {
  OperationReader reader(payload);
  Operation operation;
  while (reader.Next(&operation)) {
  }
  *operations = reader.read();
  return reader.status();
}

bool HoldsHeads(Slice payload) {
  OperationReader reader(payload);
  for (Operation operation; reader.Next(&operation);) {
    if (IsTyped(operation.kind)) return true;
  }
  return false;
}

bool WritesSystemSpace(Slice payload) {
  OperationReader reader(payload);
  for (Operation operation; reader.Next(&operation);) {
    if (operation.key.starts_with('\0') && !ConcernsOnlySubkeys(operation)) return true;
  }
  return false;
}

Status ApplyOperations(OperationReader* reader, Sequence first_sequence, uint64_t operations_max,
                       Memtable* memtable) {
  Operation operation;
  // The search of the tree hides the cache miss in the hash index. Without it, this reader does.
  OperationReader ahead = memtable->is_sharing_linking() ? *reader : OperationReader(Slice());
  for (uint64_t applied = 0; applied < operations_max; ++applied) {
    while (memtable->is_sharing_linking() &&
           ahead.read() < reader->read() + kOperationsPrefetched && ahead.Next(&operation)) {
      memtable->Prefetch(Hash64(operation.key));
    }
    const Sequence sequence = first_sequence + reader->read();
    if (!reader->Next(&operation)) break;
    if (operation.kind == Kind::kRangeTombstone) {
      VARVE_TRY(memtable->AddRange(sequence, operation.key, operation.value));
    } else {
      VARVE_TRY(memtable->Add(sequence, operation.kind, operation.key, operation.value,
                              operation.expires_at));
    }
  }
  return reader->status();
}

Status ApplyBatches(Slice payload, Sequence first_sequence, uint64_t count, Memtable* memtable) {
  uint64_t operations = 0;
  if (memtable == nullptr) {
    VARVE_TRY(CheckBatches(payload, &operations));
  } else {
    OperationReader reader(payload);
    VARVE_TRY(ApplyOperations(&reader, first_sequence, ~uint64_t{0}, memtable));
    operations = reader.read();
    if (memtable->empty_spans()) memtable->empty_spans()->NotePuts(payload);
  }
  if (operations == count) return Status::Ok();
  return Status::Corruption("a record holds " + std::to_string(operations) +
                            " operations; its header says " + std::to_string(count));
}

}  // namespace varve
