// For LD_PRELOAD: a disk whose syncs wait while the file $STALL_FILE exists.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
  while (access(getenv("STALL_FILE"), F_OK) == 0) usleep(5000);
  return syscall(SYS_fdatasync, file);
}

// Direct writes are refused, because they would be durable without a sync.
int openat64(int at, const char* path, int flags, ...) {
  if (flags & O_DIRECT) return errno = EINVAL, -1;
  va_list list;
  va_start(list, flags);
  const int mode = flags & O_CREAT ? va_arg(list, int) : 0;
  va_end(list);
  return syscall(SYS_openat, at, path, flags, mode);
}
