// Definitions shared by the whole native core: kinds of entries, sequence numbers, the order of
// entries and the identity of files.
//
// Entries are ordered by key bytes, ascending, then by trailer, descending, so that the newest
// version of a key comes first. trailer = sequence << 8 | kind.
//
// An entry of kind kPutExpiring or kPutTypedExpiring stores its value in memtables, tables and
// cursors alike as
//   expiresAt u64 (milliseconds since 1970, little-endian) · value bytes
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>

#include "core/util/file_id.h"
#include "core/util/status.h"

namespace varve {

using Sequence = uint64_t;
// JavaScript's largest safe integer, because JavaScript receives sequence numbers as numbers.
inline constexpr Sequence kSequenceMax = (uint64_t{1} << 53) - 1;

inline constexpr size_t kKeyBytesMax = 65535 + 10;  // the varint of the space and the user's key
inline constexpr size_t kValueBytesMax = size_t{1} << 30;

// Kinds of operations in the write-ahead log and in tables. Files contain these numbers, so they
// must never change.
enum class Kind : uint8_t {
  kPut = 1,
  kPutExpiring = 2,
  kTombstone = 3,
  kRangeTombstone = 4,  // key = first deleted key, value = end of the range (exclusive)
  kExpire = 5,          // a tombstone that is logged when an expired entry is removed
  // Only in tables (table/entry.h, value_files.h):
  kReference = 6,
  kReferenceExpiring = 7,
  kValue = 8,
  // The head of a collection (lib/collections/structures), only in databases of format version 3.
  // Its value is no string, and never goes to a value file.
  kPutTyped = 9,
  kPutTypedExpiring = 10,
};
inline constexpr bool IsTyped(Kind kind) {
  return kind == Kind::kPutTyped || kind == Kind::kPutTypedExpiring;
}
// The first byte of the head of a paged string (lib/collections/structures/bitmaps/pages.ts).
inline constexpr char kPagedStringType = 6;
// Whether the log may contain the kind.
inline constexpr bool IsKnownKind(uint8_t kind) {
  return (kind >= 1 && kind <= 5) || IsTyped(static_cast<Kind>(kind));
}
inline constexpr bool IsTombstone(Kind kind) {
  return kind == Kind::kTombstone || kind == Kind::kExpire;
}
inline constexpr bool IsReference(Kind kind) {
  return kind == Kind::kReference || kind == Kind::kReferenceExpiring;
}
inline constexpr bool HasExpiry(Kind kind) {
  return kind == Kind::kPutExpiring || kind == Kind::kReferenceExpiring ||
         kind == Kind::kPutTypedExpiring;
}
inline constexpr size_t kExpiryBytes = sizeof(uint64_t);

inline constexpr uint64_t PackTrailer(Sequence sequence, Kind kind) {
  return sequence << 8 | static_cast<uint64_t>(kind);
}
inline constexpr Sequence TrailerSequence(uint64_t trailer) { return trailer >> 8; }
inline constexpr Kind TrailerKind(uint64_t trailer) { return static_cast<Kind>(trailer & 0xff); }
// Seeking to (key, SeekTrailer(s)) finds the newest version that is visible at sequence s.
inline constexpr uint64_t SeekTrailer(Sequence sequence) { return sequence << 8 | 0xff; }

inline constexpr uint64_t kTrailerFirst = ~uint64_t{0};  // sorts before every version of a key
inline constexpr uint64_t kTrailerLast = 0;              // sorts after every version of a key

// Compares two entries in the order above. Returns a negative number, 0 or a positive number.
inline int CompareEntries(Slice a, uint64_t a_trailer, Slice b, uint64_t b_trailer) {
  if (int order = a.compare(b); order != 0) return order;
  return a_trailer > b_trailer ? -1 : a_trailer < b_trailer ? 1 : 0;
}

// The smallest key that sorts after `key`.
inline std::string KeyAfter(Slice key) {
  std::string after(key);
  after.push_back('\0');
  return after;
}

// The longest prefix that both keys have.
inline Slice CommonStart(Slice a, Slice b) {
  const auto differ = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  return a.substr(0, static_cast<size_t>(differ.first - a.begin()));
}

// The first eight bytes of `key` after the prefix `common`, big-endian and padded with zeros: a
// number that orders as the keys do. A key that sorts before all keys with this prefix maps to 0, a
// key that sorts after them to the maximum. So a < b implies KeyPrefix(a) <= KeyPrefix(b) for any
// `common`. When the numbers are equal, the keys themselves must be compared.
inline uint64_t KeyPrefix(Slice key, Slice common) {
  // `common` is mostly a few bytes long, for which a call of memcmp takes longer than these loops.
  const size_t shared = key.size() < common.size() ? key.size() : common.size();
  size_t at = 0;
  while (at + 8 <= shared && std::memcmp(key.data() + at, common.data() + at, 8) == 0) at += 8;
  if (at > 0 && at + 8 > shared &&
      std::memcmp(key.data() + shared - 8, common.data() + shared - 8, 8) == 0) {
    at = shared;
  }
  while (at < shared && key[at] == common[at]) ++at;
  if (at < common.size()) {
    if (at == key.size()) return 0;
    return static_cast<uint8_t>(key[at]) > static_cast<uint8_t>(common[at]) ? ~uint64_t{0} : 0;
  }
  const size_t rest = key.size() - at;
  if (rest == 0) return 0;
  uint64_t word = 0;
  if (rest >= 8) {
    std::memcpy(&word, key.data() + at, 8);
  } else if (key.size() >= 8) {
    std::memcpy(&word, key.data() + key.size() - 8, 8);
    word >>= 8 * (8 - rest);
  } else {
    std::memcpy(&word, key.data() + at, rest);
  }
  return __builtin_bswap64(word);
}

// The target of a point lookup.
struct LookupKey {
  Slice key;                         // as stored: varint space id, then the user's key
  uint64_t hash = 0;                 // Hash64(key), for filters and hash indexes
  Sequence sequence = kSequenceMax;  // the newest sequence that is visible
};

}  // namespace varve
