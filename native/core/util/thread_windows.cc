// Threads on Windows.
#include <process.h>
#include <windows.h>

#include <memory>
#include <string>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/thread.h"

namespace varve {
namespace {

constexpr unsigned kStackBytes = 2 << 20;

struct Launch {
  const char* name;
  bool background;
  std::function<void()> body;
};

// Sets the thread's name and priority. Failures are ignored, because the thread works without them.
void Describe(const char* name, bool background) {
  // SetThreadDescription is looked up at run time, because Windows Server 2016 has it only in this
  // library.
  using SetDescription = HRESULT(WINAPI*)(HANDLE, PCWSTR);
  const HMODULE library = GetModuleHandleW(L"kernelbase.dll");
  const FARPROC found = library ? GetProcAddress(library, "SetThreadDescription") : nullptr;
  if (found) {
    const std::string ascii(name);
    const std::wstring wide(ascii.begin(), ascii.end());
    (void)reinterpret_cast<SetDescription>(reinterpret_cast<void*>(found))(GetCurrentThread(),
                                                                           wide.c_str());
  }
  // THREAD_MODE_BACKGROUND_BEGIN is not used, because it also slows down the thread's reads and
  // writes, and a slow flush delays writers.
  if (background) (void)SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_BELOW_NORMAL);
}

unsigned __stdcall Enter(void* argument) {
  const std::unique_ptr<Launch> start(static_cast<Launch*>(argument));
  Describe(start->name, start->background);
  start->body();
  return 0;
}

}  // namespace

bool Thread::Start(const char* name, bool background, std::function<void()> body) {
  auto start = std::make_unique<Launch>(Launch{name, background, std::move(body)});
  const uintptr_t handle = _beginthreadex(nullptr, kStackBytes, Enter, start.get(),
                                          STACK_SIZE_PARAM_IS_A_RESERVATION, nullptr);
  if (handle == 0) return false;
  (void)start.release();  // Enter deletes it
  handle_ = reinterpret_cast<void*>(handle);
  return true;
}

void Thread::Join() {
  VARVE_ASSERT(handle_ != nullptr);
  WaitForSingleObject(handle_, INFINITE);
  CloseHandle(handle_);
}

ThreadTimes TimesOfThisThread() { return {}; }

}  // namespace varve
