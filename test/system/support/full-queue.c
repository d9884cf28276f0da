// For LD_PRELOAD: a paused disk with a full queue, while the file $PAUSE_FILE exists. Each call that would start a read
// of a table then sleeps. The main thread prints "sleeps" instead, and "hit" for each read from the page cache.
// With $MINCORE, that call is "refused", or reports "all" pages as cached, as it does for the files of other owners.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int IsPaused(void) { return access(getenv("PAUSE_FILE"), F_OK) == 0; }
static int IsMain(void) { return REAL(syscall)(SYS_gettid) == getpid(); }

static int NeedsDisk(int file, long offset, long size) {
  char link[64], path[4096] = "";
  struct stat stat;
  sprintf(link, "/proc/self/fd/%d", file);
  if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, ".sst") || fstat(file, &stat) < 0) return 0;
  char* mapped = mmap(NULL, stat.st_size, PROT_NONE, MAP_SHARED, file, 0);
  unsigned char state = 1;
  const long page = getpagesize();
  for (long at = offset - offset % page; (state & 1) && at < offset + size && at < stat.st_size; at += page)
    REAL(mincore)(mapped + at, 1, &state);
  munmap(mapped, stat.st_size);
  return !(state & 1);
}

// Returns whether the request has got a place in the queue.
static int Enqueue(void) {
  if (IsMain() && IsPaused()) return dprintf(1, "sleeps\n"), 0;
  while (IsPaused()) usleep(1000);
  return 1;
}

ssize_t pread64(int file, void* to, size_t size, off64_t offset) {
  if (NeedsDisk(file, offset, size)) Enqueue();
  return REAL(pread64)(file, to, size, offset);
}

int posix_fadvise64(int file, off64_t offset, off64_t size, int advice) {
  if (advice == POSIX_FADV_WILLNEED && NeedsDisk(file, offset, size) && !Enqueue()) return 0;
  return REAL(posix_fadvise64)(file, offset, size, advice);
}

// It provides RWF_NOWAIT on every file system.
long syscall(long number, ...) {
  long a[6];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < 6; i++) a[i] = va_arg(list, long);
  va_end(list);
  if (number != SYS_preadv2) return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
  const struct iovec* to = (const struct iovec*)a[1];
  if (NeedsDisk(a[0], a[3], to->iov_len)) {
    posix_fadvise64(a[0], a[3], to->iov_len, POSIX_FADV_WILLNEED);
    return errno = EAGAIN, -1;
  }
  const long got = REAL(pread64)(a[0], to->iov_base, to->iov_len, a[3]);
  if (got > 0 && IsMain() && IsPaused()) dprintf(1, "hit\n");
  return got;
}

int mincore(void* start, size_t size, unsigned char* states) {
  const char* mode = getenv("MINCORE");
  if (mode == NULL) return REAL(mincore)(start, size, states);
  if (strcmp(mode, "refused") == 0) return errno = EPERM, -1;
  memset(states, 1, (size + getpagesize() - 1) / getpagesize());
  return 0;
}
