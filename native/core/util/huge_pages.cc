// The requests for huge and for populated pages, which only Linux knows.
#include "core/util/huge_pages.h"

#if defined(__linux__)
#include <sys/mman.h>

#include <cstdint>
#endif

namespace varve {

#if defined(__linux__)

namespace {

void AdvisePages(const void* data, size_t size, int advice) {
  constexpr uintptr_t kPage = 4096;
  // Rounded to whole pages, because the first and the last page may hold other data too.
  const uintptr_t start = (reinterpret_cast<uintptr_t>(data) + kPage - 1) / kPage * kPage;
  const uintptr_t end = (reinterpret_cast<uintptr_t>(data) + size) / kPage * kPage;
  // Kernels with larger pages refuse an address that is not aligned to them. That does no harm.
  madvise(reinterpret_cast<void*>(start), end - start, advice);
}

}  // namespace

void PreferHugePages(const char* data, size_t size) {
  if (size >= kHugePagesMin) AdvisePages(data, size, MADV_HUGEPAGE);
}

void PopulatePages(const void* data, size_t size) {
  constexpr int kPopulateWrite = 23;  // MADV_POPULATE_WRITE of Linux 5.14, which older headers lack
  constexpr size_t kBytesMin = 64 << 10;
  if (size >= kBytesMin) AdvisePages(data, size, kPopulateWrite);
}

#else

void PreferHugePages(const char*, size_t) {}
void PopulatePages(const void*, size_t) {}

#endif

}  // namespace varve
