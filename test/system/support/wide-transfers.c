// Preloaded, this imitates a file system of 1000 blocks of 4 KiB, of which 250 are free, that prefers transfers of 1 MiB.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#define IMITATE(name, From, Result)                                                 \
  int name(From from, struct Result* to) {                                          \
    if (((int (*)(From, struct Result*))dlsym(RTLD_NEXT, #name))(from, to)) return -1; \
    to->f_bsize = 1 << 20;                                                          \
    to->f_frsize = 4096;                                                            \
    to->f_blocks = 1000;                                                            \
    to->f_bfree = to->f_bavail = 250;                                               \
    return 0;                                                                       \
  }

IMITATE(statfs, const char*, statfs)
IMITATE(statfs64, const char*, statfs64)
IMITATE(fstatvfs, int, statvfs)
IMITATE(fstatvfs64, int, statvfs64)
