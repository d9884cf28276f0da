// The only place that calls mincore.
#include "core/util/residency.h"

#if defined(__linux__)
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#endif

namespace varve {

#if defined(__linux__)

namespace {

// systemd's usual filter of system calls lacks mincore, and by default ends the process at a call
// that it lacks. A process cannot read its filter, so the unit has to say that the call is allowed.
bool MayCallMincore() {
  const bool is_filtered_unit = getenv("INVOCATION_ID") != nullptr && prctl(PR_GET_SECCOMP) > 0;
  const char* const setting = getenv("VARVE_MINCORE");
  return setting != nullptr ? *setting == '1' : !is_filtered_unit;
}

}  // namespace

Residency ResidencyOf(const void* data, uint64_t size) {
  static const bool may_call = MayCallMincore();
  static const auto page_bytes = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  if (!may_call) return Residency::kUnknown;
  unsigned char states[1024];
  const auto start = reinterpret_cast<uintptr_t>(data);
  const uintptr_t end = start + size, step_max = sizeof states * page_bytes;
  for (uintptr_t at = start - start % page_bytes; at < end; at += step_max) {
    const uintptr_t step = std::min(end - at, step_max);
    if (mincore(reinterpret_cast<void*>(at), step, states) == -1) return Residency::kUnknown;
    for (uintptr_t page = 0; page * page_bytes < step; ++page) {
      if ((states[page] & 1) == 0) return Residency::kMissing;
    }
  }
  return Residency::kCached;
}

#else

Residency ResidencyOf(const void*, uint64_t) { return Residency::kUnknown; }

#endif

}  // namespace varve
