// Tells AddressSanitizer which parts of a pool's memory are not in use, so that it reports an access
// to them. By itself it knows only the bounds of what the system's allocator returns. In other
// builds these functions do nothing.
#pragma once

#include <cstddef>

#if defined(__SANITIZE_ADDRESS__)
#define VARVE_ADDRESS_SANITIZER
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define VARVE_ADDRESS_SANITIZER
#endif
#endif

#if defined(VARVE_ADDRESS_SANITIZER)
#include <sanitizer/asan_interface.h>
#endif

namespace varve {

#if defined(VARVE_ADDRESS_SANITIZER)

inline constexpr bool kHasAddressSanitizer = true;

// `start` is aligned to 8 bytes. Poisoned memory may be freed.
inline void PoisonMemory(const void* start, size_t size) {
  __asan_poison_memory_region(start, size);
}
inline void UnpoisonMemory(const void* start, size_t size) {
  __asan_unpoison_memory_region(start, size);
}

#else

inline constexpr bool kHasAddressSanitizer = false;

inline void PoisonMemory(const void*, size_t) {}
inline void UnpoisonMemory(const void*, size_t) {}

#endif

}  // namespace varve
