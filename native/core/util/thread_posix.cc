// Threads on POSIX systems. Signals that are sent to the process are blocked in them from their
// first instruction on.
#include <sched.h>
#include <signal.h>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <utility>

#include "core/util/thread.h"

#if defined(__linux__)
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#elif defined(__APPLE__)
#include <pthread/qos.h>
#endif

#include "core/util/assertion.h"

namespace varve {
namespace {

// Some C libraries give a thread only 128 KiB by default.
constexpr size_t kStackBytes = 2 << 20;

struct Launch {
  const char* name;
  bool background;
  std::function<void()> body;
};

#if defined(__linux__)
// Since Linux 6.12 a thread that wakes up preempts the running thread at once only if its own time
// slice is shorter. Otherwise it waits until the running thread has used up its slice: up to a tick
// (4 ms), even if that thread has a low priority. So background threads ask for long slices, and
// the event loop and the sync thread, with slices of the usual length, preempt them at once.
// Earlier kernels ignore the setting.
void AskForLongSlices(int nice) {
#if defined(SYS_sched_setattr)
  struct {  // struct sched_attr, which older C libraries do not declare
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime, deadline, period;
  } attributes{};
  static_assert(sizeof attributes == 48);
  constexpr uint64_t kSliceNs = 20'000'000;
  attributes.size = sizeof attributes;
  attributes.policy = SCHED_BATCH;
  attributes.nice = nice;
  attributes.runtime = kSliceNs;
  (void)syscall(SYS_sched_setattr, 0, &attributes, 0);
#else
  (void)nice;
#endif
}
#endif

// Sets the thread's name and priority. Failures are ignored, because the thread works without them.
void SetNameAndPriority(const char* name, bool background) {
#if defined(__linux__)
  (void)pthread_setname_np(pthread_self(), name);
  if (!background) return;
  constexpr int kNice = 15;
  (void)setpriority(PRIO_PROCESS, static_cast<id_t>(syscall(SYS_gettid)), kNice);
  const sched_param parameters{};
  (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &parameters);
  AskForLongSlices(kNice);
#elif defined(__APPLE__)
  (void)pthread_setname_np(name);
  if (background) (void)pthread_set_qos_class_self_np(QOS_CLASS_UTILITY, 0);
#else
  (void)name, (void)background;
#endif
}

void* Enter(void* argument) {
  const std::unique_ptr<Launch> start(static_cast<Launch*>(argument));
  SetNameAndPriority(start->name, start->background);
  start->body();
  return nullptr;
}

// All signals except those that a thread raises by its own fault.
sigset_t ProcessSignals() {
  sigset_t signals;
  sigfillset(&signals);
  for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS}) {
    sigdelset(&signals, own);
  }
  return signals;
}

}  // namespace

bool Thread::Start(const char* name, bool background, std::function<void()> body) {
  auto start = std::make_unique<Launch>();
  start->name = name;
  start->background = background;
  start->body = std::move(body);
  pthread_attr_t attributes;
  if (pthread_attr_init(&attributes) != 0) return false;
  (void)pthread_attr_setstacksize(&attributes, kStackBytes);
  // The new thread inherits the signal mask. If it blocked the signals itself, it could receive a
  // signal before it has done so.
  const sigset_t blocked = ProcessSignals();
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const int error = pthread_create(&handle_, &attributes, Enter, start.get());
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_attr_destroy(&attributes);
  if (error != 0) return false;
  (void)start.release();  // Enter deletes it
  return true;
}

void Thread::Join() {
  VARVE_ASSERT(handle_ != pthread_t{});
  pthread_join(handle_, nullptr);
}

ThreadTimes TimesOfThisThread() {
  ThreadTimes times;
#if defined(__linux__)
  const int fd = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return times;
  char text[64] = {};
  if (read(fd, text, sizeof text - 1) > 0) {
    char* rest = nullptr;
    times.running = std::chrono::nanoseconds(std::strtoll(text, &rest, 10));
    times.waiting = std::chrono::nanoseconds(std::strtoll(rest, nullptr, 10));
  }
  close(fd);
#endif
  return times;
}

}  // namespace varve
