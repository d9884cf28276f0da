// Returns memory that the allocator has freed to the system.
//
// glibc has a heap for each thread, and shrinks it only at its end. The indexes of new tables lie
// between the buffers of the compaction that has written them, so each heap would stay as large as
// it has ever been. Other allocators need no help.
#pragma once

#include <cstdlib>

#if defined(__GLIBC__)
#include <malloc.h>
#endif

namespace varve {

inline void ReturnFreeMemoryToSystem() {
#if defined(__GLIBC__)
  malloc_trim(0);
#endif
}

}  // namespace varve
