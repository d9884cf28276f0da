// The generator of each system, and the salts that are made from it.
#include "binding/random.h"

#include <atomic>
#include <chrono>

#if defined(_WIN32)
#include "binding/libuv.h"
#else
#include <sys/random.h>
#include <unistd.h>
#endif

#include "core/util/coding.h"
#include "core/util/immortal.h"

namespace varve::binding {
namespace {

// A system call would take longer than sealing a short record. So a thread uses its random bits for
// a millisecond, and adds a counter. It also adds the clock, because the clones of a running virtual
// machine have the same bits and the same counter.
class SaltsOfSystem final : public SaltSource {
 public:
  Status Draw(Salt* salt) override {
    constexpr uint64_t kUsedNs = 1'000'000;
    thread_local struct {
      uint64_t bits[2] = {};
      uint64_t drawn_ns = 0;
      bool is_drawn = false;
    } state;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto now_ns = static_cast<uint64_t>(std::chrono::nanoseconds(now).count());
    // The difference is also large if the clock has gone back.
    if (!state.is_drawn || now_ns - state.drawn_ns >= kUsedNs) {
      state.is_drawn = false;
      VARVE_TRY(Fill(state.bits, sizeof state.bits));
      state.is_drawn = true;
      state.drawn_ns = now_ns;
    }
    EncodeFixed64(salt->data(), ++state.bits[0]);
    EncodeFixed64(salt->data() + 8, state.bits[1] + now_ns);
    return Status::Ok();
  }
  Status DrawFileId(uint64_t* id) override { return Fill(id, sizeof *id); }
  void NoteUse(Slice key, Slice nonce) override {
    if (is_audited_.load(std::memory_order_relaxed)) ledger_.Add(key, nonce);
  }
  NonceLedger::Counts Audit() {
    is_audited_.store(true, std::memory_order_relaxed);
    return ledger_.counts();
  }

 private:
  static Status Fill(void* data, size_t size) {
    if (FillFromSystem(static_cast<char*>(data), size)) return Status::Ok();
    return Status(Code::kIoError, "the system gives no random numbers, which encryption needs");
  }

  std::atomic<bool> is_audited_{false};
  NonceLedger ledger_;
};

SaltsOfSystem* TheSalts() {
  static Immortal<SaltsOfSystem> salts;
  return salts.get();
}

}  // namespace

bool FillFromSystem(char* data, size_t size) {
  if (size > 256) return false;
#if defined(_WIN32)
  // This is RtlGenRandom, which has no import library.
  using Generate = BOOLEAN(WINAPI*)(void*, ULONG);
  static const HMODULE library =
      LoadLibraryExW(L"advapi32.dll", nullptr, LOAD_LIBRARY_SEARCH_SYSTEM32);
  static const FARPROC found = library ? GetProcAddress(library, "SystemFunction036") : nullptr;
  const auto generate = reinterpret_cast<Generate>(reinterpret_cast<void (*)()>(found));
  return generate != nullptr && generate(data, static_cast<ULONG>(size));
#elif defined(__linux__)
  return getrandom(data, size, GRND_NONBLOCK) == static_cast<ssize_t>(size);
#else
  return getentropy(data, size) == 0;
#endif
}

SaltSource* SystemSalts() { return TheSalts(); }

NonceLedger::Counts AuditNonces() { return TheSalts()->Audit(); }

}  // namespace varve::binding
