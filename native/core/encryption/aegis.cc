// Compiles libaegis into the addon, and chooses its implementation for the processor.
#include "core/encryption/aegis.h"

#if defined(__GNUC__)
#pragma GCC diagnostic ignored "-Wunused-function"
#pragma GCC diagnostic ignored "-Wignored-qualifiers"
#if defined(__clang__)
#pragma clang diagnostic ignored "-Wdeprecated-volatile"
#else
#pragma GCC diagnostic ignored "-Wvolatile"
#endif
#endif

#define AEGIS_API
#define AEGIS_PRIVATE static
#define AEGIS_OMIT_INCREMENTAL
#define AEGIS_OMIT_MAC_API
#include "vendor/aegis/common.c"

// C++ needs the members in the order of their declaration. The omitted ones do not authenticate.
#undef AEGIS_API_IMPL_LIST_STD
#define AEGIS_API_IMPL_LIST_STD \
  AEGIS_encrypt_detached, AEGIS_decrypt_detached, nullptr, nullptr, nullptr

// The library turns on the AES instructions for the rest of the file, unless they are turned off here.
#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC push_options
#endif
#include "vendor/aegis/aegis256.c"
#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC pop_options
#endif

// The library's aegis_init refers to these. It is never called.
static int aegis128l_pick_best_implementation() { return 0; }
static int aegis128x2_pick_best_implementation() { return 0; }
static int aegis128x4_pick_best_implementation() { return 0; }
static int aegis256_pick_best_implementation() { return 0; }
static int aegis256x2_pick_best_implementation() { return 0; }
static int aegis256x4_pick_best_implementation() { return 0; }

namespace varve::aegis {
namespace {

const aegis256_implementation* Choose() {
  aegis_runtime_get_cpu_features();
#if HAS_AEGIS_AES_HARDWARE == AEGIS_AES_HARDWARE_NI
  if (aegis_runtime_has_aesni() && aegis_runtime_has_avx()) return &aegis256_aesni_implementation;
#elif HAS_AEGIS_AES_HARDWARE == AEGIS_AES_HARDWARE_NEON
  if (aegis_runtime_has_armcrypto()) return &aegis256_armcrypto_implementation;
#endif
  return &aegis256_soft_implementation;
}

const aegis256_implementation* Of(Variant variant) {
  static const aegis256_implementation* const best = Choose();
  return variant == Variant::kBest ? best : &aegis256_soft_implementation;
}

const uint8_t* In(const char* bytes) { return reinterpret_cast<const uint8_t*>(bytes); }
uint8_t* Out(char* bytes) { return reinterpret_cast<uint8_t*>(bytes); }

}  // namespace

bool IsAccelerated() { return Of(Variant::kBest) != Of(Variant::kPortable); }

void Encrypt(const char* key, const char* nonce, Slice associated, Slice text, char* to, char* tag,
             Variant variant) {
  Of(variant)->encrypt_detached(Out(to), Out(tag), kTagBytes, In(text.data()), text.size(),
                                In(associated.data()), associated.size(), In(nonce), In(key));
}

bool Decrypt(const char* key, const char* nonce, Slice associated, Slice text, const char* tag,
             char* to, Variant variant) {
  return Of(variant)->decrypt_detached(Out(to), In(text.data()), text.size(), In(tag), kTagBytes,
                                       In(associated.data()), associated.size(), In(nonce),
                                       In(key)) == 0;
}

}  // namespace varve::aegis
