// AEGIS-256 with a tag of 128 bits, as libaegis implements it.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>

#include "core/util/status.h"

namespace varve::aegis {

inline constexpr size_t kKeyBytes = 32, kNonceBytes = 32, kTagBytes = 16;

// kBest uses the processor's AES instructions if it has them. Both produce the same bytes.
enum class Variant { kBest, kPortable };
bool IsAccelerated();

// `to` has room for the text. It may be the text itself, but must not overlap it otherwise.
void Encrypt(const char* key, const char* nonce, Slice associated, Slice text, char* to, char* tag,
             Variant variant = Variant::kBest);
// Returns false and fills `to` with zeros if the tag is wrong.
bool Decrypt(const char* key, const char* nonce, Slice associated, Slice text, const char* tag,
             char* to, Variant variant = Variant::kBest);

}  // namespace varve::aegis
