// VARVE_ASSERT: checks a precondition or an invariant in the builds for tests.
//
// A failed assertion is a fault of this code. Whatever the bytes of a file or the arguments from
// JavaScript can violate is an error instead, and returns a Status.
#pragma once

#include <mutex>

#if defined(VARVE_ASSERTIONS)
#include <cstdio>
#include <cstdlib>
#if defined(__GLIBC__)
#include <sys/syscall.h>
#include <unistd.h>
#endif
#endif

namespace varve {

#if defined(VARVE_ASSERTIONS)

[[noreturn]] inline void FailAssertion(const char* condition, const char* file, int line) {
  std::fprintf(stderr, "varve: %s:%d: assertion failed: %s\n", file, line, condition);
  std::abort();
}

// The condition must have no side effects, and may read only what its function may read without a
// data race.
#define VARVE_ASSERT(condition) \
  ((condition) ? static_cast<void>(0) : ::varve::FailAssertion(#condition, __FILE__, __LINE__))

#else

// The condition is compiled, but not evaluated.
#define VARVE_ASSERT(condition) static_cast<void>(sizeof((condition) ? 1 : 0))

#endif

// For assertions: whether the calling thread has locked the mutex. Only glibc records the owner of
// a mutex; with other C libraries the result is always true.
inline bool IsHeld([[maybe_unused]] const std::mutex& mutex) {
#if defined(VARVE_ASSERTIONS) && defined(__GLIBC__)
  return const_cast<std::mutex&>(mutex).native_handle()->__data.__owner == syscall(SYS_gettid);
#else
  return true;
#endif
}

}  // namespace varve
