// Creates memtables and reports their sizes.
#include <thread>

#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/give.h"

namespace varve::binding {

namespace {

constexpr uint64_t kBytesExpectedMax = uint64_t{1} << 32;
// Larger memtables are not freed on the event loop, because that takes about a millisecond per MiB.
constexpr uint64_t kFreedAtOnceMax = uint64_t{1} << 20;

// Deletes a memtable after its last reference is gone. If the event loop released that reference, a
// task of the executor deletes a large memtable.
class MemtableEnd {
 public:
  explicit MemtableEnd(const std::shared_ptr<Executor>& executor) : executor_(executor) {}

  void operator()(Memtable* memtable) const {
    // On other threads the executor is not used: `executor` could become the last reference to it,
    // and the executor's destructor would wait for the task that is calling this function.
    const bool is_owner = std::this_thread::get_id() == owner_;
    const std::shared_ptr<Executor> executor = is_owner ? executor_.lock() : nullptr;
    if (!executor || memtable->used_bytes() <= kFreedAtOnceMax) {
      delete memtable;
    } else {
      executor->Submit(Lane::kFlush, [memtable] { delete memtable; });
    }
  }

 private:
  const std::weak_ptr<Executor> executor_;
  const std::thread::id owner_ = std::this_thread::get_id();
};

napi_value CreateMemtable(napi_env env, napi_callback_info info) {
  Arguments<2> arguments(env, info);
  const Engine* engine = arguments.Handle<Engine>(0, "engine");
  const uint64_t bytes_expected = arguments.Integer(1, "bytesExpected", kBytesExpectedMax);
  if (arguments.failed()) return nullptr;
  std::shared_ptr<Memtable> memtable(new Memtable(bytes_expected), MemtableEnd(engine->executor()));
  return GiveHandle(&arguments.environment(), std::move(memtable));
}

napi_value MemtableStats(napi_env env, napi_callback_info info) {
  Arguments<1> arguments(env, info);
  Memtable* memtable = arguments.Handle<Memtable>(0, "memtable");
  if (arguments.failed()) return nullptr;
  ObjectBuilder stats(env);
  stats.Number("bytes", uint64_t{memtable->bytes()});
  stats.Number("usedBytes", uint64_t{memtable->used_bytes()});
  stats.Number("entries", memtable->entries());
  stats.Number("tombstones", memtable->tombstones());
  stats.Number("rangeTombstones", memtable->ranges().size());
  stats.Number("expiring", memtable->expiring());
  stats.Number("valueBytesMax", memtable->value_bytes_max());
  return stats.value();
}

constexpr Export kMemtableExports[] = {{"createMemtable", CreateMemtable},
                                       {"memtableStats", MemtableStats}};

}  // namespace

Exports MemtableExports() { return kMemtableExports; }

}  // namespace varve::binding
