// A library for LD_PRELOAD, which measures each version of varve in the same way. It counts the
// syncs of a process, can delay them, and watches the turns of its event loop. It reports what the
// process has used when it exits. probe.mjs sets its variables and reads the reports.
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/fs.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

// The content of the file PROBE_CONTROL, which the benchmark changes while the process runs.
struct Control {
  uint8_t sync_ms;
  uint8_t is_stalled;
  uint8_t watches_turns;
};

constexpr Control kDefaults = {};
const volatile Control* control = &kDefaults;
std::atomic<long> syncs;

// A turn of the event loop lasts from one wait for events to the next. Only the main thread uses
// these.
thread_local bool is_main_thread;
bool is_turn_watched;
long turn_start_us;
long longest_turn_us;
long loop_syncs;

long ThreadProcessorMicros() {
  timespec time;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

void BeforeSync() {
  ++syncs;
  if (is_main_thread && is_turn_watched) ++loop_syncs;
  if (control->sync_ms > 0) usleep(1000 * control->sync_ms);
  while (control->is_stalled) usleep(5000);
}

// Reads the number of the line that matches a format of scanf.
long FieldOf(const char* path, const char* format) {
  FILE* const file = fopen(path, "r");
  long value = 0;
  for (char line[256]; file != nullptr && fgets(line, sizeof line, file) != nullptr;) {
    if (sscanf(line, format, &value) != 1) continue;
    fclose(file);
    return value;
  }
  fprintf(stderr, "%s has no line \"%s\". Use a kernel with I/O accounting.\n", path, format);
  _exit(1);
}

[[gnu::constructor]] void Begin() {
  const int file = open(getenv("PROBE_CONTROL"), O_RDONLY);
  void* const mapped = mmap(nullptr, sizeof(Control), PROT_READ, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) abort();
  close(file);
  control = static_cast<Control*>(mapped);
  is_main_thread = true;
  alarm(atoi(getenv("PROBE_SECONDS_MAX")));
}

[[gnu::destructor]] void Report() {
  FILE* const file = fopen(getenv("PROBE_REPORTS"), "a");
  if (file == nullptr) abort();
  const char* const io = "/proc/self/io";
  fprintf(file, "%ld %ld %ld %ld %ld %ld %ld %ld\n", FieldOf(io, "write_bytes: %ld"),
          FieldOf(io, "rchar: %ld"), FieldOf(io, "read_bytes: %ld"), syncs.load(),
          FieldOf("/proc/self/status", "VmHWM: %ld"), clock() / (CLOCKS_PER_SEC / 1000),
          loop_syncs, longest_turn_us);
  fclose(file);
}

}  // namespace

extern "C" long syscall(long number, ...) noexcept {
  // The guard of a static with a dynamic initializer may call this function.
  static std::atomic<long (*)(long, ...)> real;
  if (real == nullptr) real = reinterpret_cast<long (*)(long, ...)>(dlsym(RTLD_NEXT, "syscall"));
  long args[6];
  va_list list;
  va_start(list, number);
  for (long& arg : args) arg = va_arg(list, long);
  va_end(list);

  // An asynchronous write cannot be delayed here. Without Linux AIO, varve writes in a thread.
  if (number == SYS_io_setup && control->sync_ms > 0) {
    errno = ENOSYS;
    return -1;
  }
  const bool is_synced_write = number == SYS_pwritev2 && (args[5] & RWF_DSYNC) != 0;
  if (is_synced_write || number == SYS_fsync || number == SYS_fdatasync) BeforeSync();
  const long result = real.load()(number, args[0], args[1], args[2], args[3], args[4], args[5]);
  for (long i = 0; number == SYS_io_submit && i < result; ++i) {
    if ((reinterpret_cast<iocb**>(args[2])[i]->aio_rw_flags & RWF_DSYNC) != 0) ++syncs;
  }
  return result;
}

extern "C" int epoll_pwait(int poller, epoll_event* events, int count, int timeout_ms,
                           const sigset_t* signals) {
  static const auto real = reinterpret_cast<decltype(&epoll_pwait)>(dlsym(RTLD_NEXT, "epoll_pwait"));
  if (!is_main_thread) return real(poller, events, count, timeout_ms, signals);
  if (is_turn_watched) {
    longest_turn_us = std::max(longest_turn_us, ThreadProcessorMicros() - turn_start_us);
  }
  const int result = real(poller, events, count, timeout_ms, signals);
  is_turn_watched = control->watches_turns != 0;
  if (is_turn_watched) turn_start_us = ThreadProcessorMicros();
  return result;
}

extern "C" int fsync(int descriptor) { return syscall(SYS_fsync, descriptor); }
extern "C" int fdatasync(int descriptor) { return syscall(SYS_fdatasync, descriptor); }
