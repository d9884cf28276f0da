// Shared by all functions that read keys: the arguments that determine which entries a read may
// see, and the negative numbers that are returned instead of a value's length.
#pragma once

#include <algorithm>
#include <cstdint>

#include "binding/arguments.h"
#include "core/block/lookup.h"
#include "core/engine.h"
#include "core/table/entry.h"
#include "core/util/coding.h"

namespace varve::binding {

// `enum Answer` of index.d.cts.
inline constexpr int32_t kMissing = -1;
inline constexpr int32_t kWouldBlock = -2;
inline constexpr int32_t kNeedsTime = -3;
inline constexpr int32_t kTyped = -4;
// kTooLong - n: the value has n bytes and does not fit into the caller's buffer.
inline constexpr int32_t kTooLong = -16;
inline constexpr int32_t kFound = 0;

// The sizes of values for which a read can create a Buffer, as in lib/engine/read/slabs.ts.
// JavaScript allocates for longer ones, because a lack of memory is an exception there but ends the
// process here.
inline constexpr size_t kOwnBytesMin = 4097, kOwnBytesMax = 256 << 10;

// Which entries a read may see, and whether it may wait for the disk.
struct ReadContext {
  Sequence sequence = 0;
  uint64_t now_ms = 0;
  ReadTier tier = ReadTier::kCacheOnly;
};

// Reads the newest sequence that a read may see. -1 and sequences that are not visible yet stand
// for the visible sequence.
template <size_t kCount>
Sequence SequenceArgument(const Engine& engine, Arguments<kCount>* arguments, size_t index) {
  const double asked = arguments->Number(index, "sequence");
  const Sequence visible = engine.visible_sequence();
  if (arguments->failed() || asked == -1) return visible;
  return std::min(visible, arguments->Integer(index, "sequence"));
}

template <size_t kCount>
ReadContext ReadContextArguments(const Engine& engine, Arguments<kCount>* arguments, size_t first) {
  ReadContext context;
  context.sequence = SequenceArgument(engine, arguments, first);
  context.now_ms = arguments->Integer(first + 1, "nowMs");
  context.tier = static_cast<ReadTier>(arguments->Integer(first + 2, "tier", 2));
  return context;
}

struct ReadAnswer {
  int32_t code = kMissing;  // kFound, kMissing, kNeedsTime or kWouldBlock
  // Only with kFound:
  size_t size = 0;          // of the user's value
  Slice value;              // the user's value, once LoadValue was called
  uint64_t expires_at = 0;  // 0: never
};

// Checks the expiry of what a lookup has found. kCorruption: the entry is malformed.
inline Status CheckExpiry(const LookupResult& result, uint64_t now_ms, ReadAnswer* answer) {
  *answer = ReadAnswer();
  if (result.state != LookupResult::State::kFound) return Status::Ok();
  answer->value = result.value;
  if (!IsWellFormed(result.kind, result.value)) {
    return Status::Corruption("an entry lacks its expiry or the size of its value");
  }
  if (HasExpiry(result.kind)) {
    answer->expires_at = DecodeFixed64(result.value.data());
    answer->value.remove_prefix(kExpiryBytes);
    if (now_ms == 0) answer->code = kNeedsTime;
    if (now_ms == 0 || answer->expires_at <= now_ms) return Status::Ok();
  }
  answer->code = kFound;
  answer->size = IsReference(result.kind) ? ReferredBytes(answer->value) : answer->value.size();
  return Status::Ok();
}

// What a read reports of an entry besides its value: sequence, expiresAt and isTyped.
inline constexpr size_t kEntryFacts = 3;

inline void WriteFacts(const LookupResult& result, const ReadAnswer& answer, double* facts) {
  facts[0] = static_cast<double>(result.sequence);
  facts[1] = static_cast<double>(answer.expires_at);
  facts[2] = IsTyped(result.kind) ? 1 : 0;
}

// Reads the value from its value file, if the lookup has found a reference. *pin then keeps it
// readable. The answer becomes kWouldBlock if the tier does not allow that.
inline Status LoadValue(const View& view, Slice key, const LookupResult& result, ReadTier tier,
                        BlockPin* pin, ReadAnswer* answer) {
  if (answer->code != kFound || !IsReference(result.kind)) return Status::Ok();
  Status status = view.values().Read(key, result.sequence, answer->size, tier, CacheFill::kAlways,
                                     pin, &answer->value);
  if (!status.IsWouldBlock()) return status;
  answer->code = kWouldBlock;
  return Status::Ok();
}

}  // namespace varve::binding
