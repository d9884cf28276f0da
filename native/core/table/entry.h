// The entries that tables may contain, and what each adds to a table's properties.
//
// A large value is stored apart from its key, in a value file (value_files.h). The table has a
// reference in its place: an entry of kind kReference or kReferenceExpiring with the value
//   [kReferenceExpiring: fixed64 expiresAt] · fixed32 size of the value
#pragma once

#include <algorithm>

#include "core/table/format.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"

namespace varve {

inline constexpr size_t kReferenceBytes = sizeof(uint32_t);

inline constexpr bool IsTableKind(Kind kind) {
  return kind >= Kind::kPut && kind <= Kind::kPutTypedExpiring && kind != Kind::kRangeTombstone;
}

inline bool IsWellFormed(Kind kind, Slice value) {
  const size_t expiry = HasExpiry(kind) ? kExpiryBytes : 0;
  return IsReference(kind) ? value.size() == expiry + kReferenceBytes : value.size() >= expiry;
}

// REQUIRES: the reference is well formed. It may have lost its expiry.
inline size_t ReferredBytes(Slice reference) {
  VARVE_ASSERT(reference.size() == kReferenceBytes ||
               reference.size() == kExpiryBytes + kReferenceBytes);
  return DecodeFixed32(reference.data() + reference.size() - kReferenceBytes);
}

// Must be called before the entry or range tombstone itself is counted.
inline void CountSequence(Sequence sequence, TableProperties* counts) {
  const bool first = counts->entries == 0 && counts->range_tombstones == 0;
  counts->sequence_first = first ? sequence : std::min(counts->sequence_first, sequence);
  counts->sequence_last = std::max(counts->sequence_last, sequence);
}

// REQUIRES: the entry is well formed.
inline void CountEntry(Slice key, uint64_t trailer, Slice value, TableProperties* counts) {
  const Kind kind = TrailerKind(trailer);
  VARVE_ASSERT(IsWellFormed(kind, value));
  CountSequence(TrailerSequence(trailer), counts);
  if (counts->entries++ == 0) counts->key_first.assign(key);
  counts->key_bytes += key.size();
  counts->value_bytes += value.size();
  if (kind == Kind::kPut) return;
  if (IsTombstone(kind)) ++counts->tombstones;
  if (kind == Kind::kValue) ++counts->values;
  if (IsTyped(kind)) ++counts->heads;
  if (IsReference(kind)) counts->referred_bytes += ReferredBytes(value);
  if (!HasExpiry(kind)) return;
  const uint64_t expires = DecodeFixed64(value.data());
  const bool first = counts->expiring++ == 0;
  counts->expires_first_ms = first ? expires : std::min(counts->expires_first_ms, expires);
  counts->expires_last_ms = std::max(counts->expires_last_ms, expires);
}

}  // namespace varve
