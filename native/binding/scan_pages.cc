// Reads the entries of a scan in pages: into buffers of the caller, or in a job.
#include <algorithm>
#include <vector>

#include "binding/answers.h"
#include "binding/arguments.h"
#include "binding/convert.h"
#include "binding/exports.h"
#include "binding/scan_job.h"

namespace varve::binding {

namespace {

constexpr size_t kInfoLength = 5;
constexpr uint32_t kKeysAscii = 2, kValuesAscii = 4;  // beside the flags of scan_job.h
constexpr uint64_t kPageBytesMax = uint64_t{1} << 31;
constexpr uint64_t kPageEntriesMax = 1 << 20;
constexpr size_t kSlabBytes = 8192;  // as in lib/engine/read/slabs.ts
// The caller decodes a page without a pause, and short values take the longest.
constexpr size_t kPageSlabsBytesMax = 64 << 10;

void FillInfo(const ScanPage& page, bool blocks, uint32_t* info) {
  info[0] = static_cast<uint32_t>(page.keys_bytes);
  info[1] = static_cast<uint32_t>(page.values_bytes);
  info[2] = (page.done ? kScanDone : 0) | (page.keys_ascii ? kKeysAscii : 0) |
            (page.values_ascii ? kValuesAscii : 0) | (blocks ? kScanBlocks : 0);
  info[3] = static_cast<uint32_t>(page.next_key_bytes);
  info[4] = static_cast<uint32_t>(page.next_value_bytes);
}

// The Buffers that a page creates: one for each long value, and further slabs for the short ones.
struct PageBuffers {
  char* AddSlab() {
    if (slabs.size() * kSlabBytes >= std::min(room, kPageSlabsBytesMax)) return nullptr;
    void* data = nullptr;
    napi_value slab = nullptr;
    if (napi_create_buffer(env, kSlabBytes, &data, &slab) != napi_ok) return nullptr;
    slabs.push_back(slab);
    return static_cast<char*>(data);
  }

  napi_env env;
  size_t room;  // for each of the two kinds
  std::vector<napi_value> own{}, slabs{};
};

// False: an exception is pending.
bool SetElements(napi_env env, napi_value array, const char* what,
                 const std::vector<napi_value>& elements) {
  for (uint32_t i = 0; i < elements.size(); ++i) {
    if (napi_set_element(env, array, i, elements[i]) == napi_ok) continue;
    ThrowInvalid(env, what, "must be an array");
    return false;
  }
  return true;
}

Status FillWithBuffers(Scan* scan, ReadTier tier, ScanPage* page, PageBuffers* made) {
  const auto take = [made](Slice value) { made->own.push_back(MakeBuffer(made->env, value)); };
  const auto next_slab = [made] { return made->AddSlab(); };
  ValueSink sink{kOwnBytesMin, kOwnBytesMax, made->room, take, next_slab, kSlabBytes};
  if (made->room > 0 && page->values_capacity > 0) page->sink = &sink;
  Status status = scan->Fill(tier, page);
  page->sink = nullptr;
  return status;
}

napi_value Page(napi_env env, napi_callback_info info) {
  Arguments<11> arguments(env, info);
  ScanHandle* scan = ScanArgument(env, &arguments);
  if (!scan) return nullptr;
  ScanPage page;
  size_t sizes = 0, info_length = 0;
  const ReadTier tier = static_cast<ReadTier>(arguments.Integer(1, "tier", 2));
  page.keys = arguments.Bytes(2, "keys", &page.keys_capacity);
  page.values = arguments.Bytes(3, "slab", &page.values_capacity);
  const uint64_t offset = arguments.Integer(4, "slabOffset");
  page.sizes = arguments.Uint32Array(5, "sizes", &sizes);
  page.entries_max = arguments.Integer(6, "entriesMax");
  uint32_t* out = arguments.Uint32Array(7, "info", &info_length);
  const size_t own_bytes = arguments.IsUndefined(8) ? 0 : arguments.Integer(8, "ownBytes");
  if (arguments.failed()) return nullptr;
  if (page.entries_max > sizes / 2) return ThrowInvalid(env, "sizes", "must have two per entry");
  if (info_length < kInfoLength) return ThrowInvalid(env, "info", "must have five elements");
  // An offset at the end of the slab would leave a capacity of 0, which means that values are not
  // wanted.
  if (page.values_capacity != 0 && offset >= page.values_capacity) {
    return ThrowInvalid(env, "slabOffset", "must be within the slab");
  }
  if (page.values_capacity != 0) {
    page.values += offset;
    page.values_capacity -= offset;
  }
  PageBuffers made{env, own_bytes};
  const Status status = FillWithBuffers(&scan->scan, tier, &page, &made);
  CountVisits(*scan->engine, page.visits);
  if (!status.ok() && !status.IsWouldBlock()) return Throw(env, status);
  FillInfo(page, !status.ok(), out);
  // This comes last, because it may run JavaScript.
  if (!SetElements(env, arguments[9], "own", made.own) ||
      !SetElements(env, arguments[10], "slabs", made.slabs)) {
    return nullptr;
  }
  return MakeNumber(env, static_cast<uint32_t>(page.entries));
}

struct PageWork {
  std::shared_ptr<ScanHandle> scan;
  ScanPage page;
  std::unique_ptr<char[]> keys, values;
  std::vector<uint32_t> sizes;

  Status Run(JobProgress*) {
    sizes.resize(page.entries_max * 2);
    page.sizes = sizes.data();
    Status status = Fill();
    // The scan stays at an entry that is too long, so the second call does not wait for the disk.
    if (status.ok() && MakeRoom()) status = Fill();
    return status;
  }

  Status Fill() {
    // Uninitialised memory, so that the system provides no pages for the unused part.
    keys.reset(new (std::nothrow) char[page.keys_capacity]);
    values.reset(new (std::nothrow) char[page.values_capacity]);
    if (!keys || !values) return Status(Code::kIoError, "there is no memory for the page");
    page.keys = keys.get();
    page.values = values.get();
    Status status = scan->scan.Fill(ReadTier::kMayBlock, &page);
    CountVisits(*scan->engine, page.visits);
    return status;
  }

  // Enlarges the page for its first entry. Returns false if that is not what the entry needs.
  bool MakeRoom() {
    const bool key_is_long = page.keys_capacity != 0 && page.next_key_bytes > page.keys_capacity;
    const bool value_is_long =
        page.values_capacity != 0 && page.next_value_bytes > page.values_capacity;
    if (key_is_long) page.keys_capacity = page.next_key_bytes;
    if (value_is_long) page.values_capacity = page.next_value_bytes;
    return key_is_long || value_is_long;
  }

  napi_value Result(Environment* environment) {
    const napi_env env = environment->env();
    uint32_t info[kInfoLength];
    FillInfo(page, false, info);
    const bool with_keys = page.keys_capacity != 0, with_values = page.values_capacity != 0;
    ObjectBuilder result(env);
    result.Set("keys", MakeBuffer(env, std::move(keys), with_keys ? page.keys_bytes : 0));
    result.Set("values", MakeBuffer(env, std::move(values), with_values ? page.values_bytes : 0));
    result.Set("sizes", MakeUint32Array(env, sizes.data(), page.entries * 2));
    result.Set("info", MakeUint32Array(env, info, kInfoLength));
    result.Number("entries", uint64_t{page.entries});
    return result.value();
  }
};

napi_value StartPage(napi_env env, napi_callback_info info) {
  Arguments<4> arguments(env, info);
  if (!ScanArgument(env, &arguments)) return nullptr;
  PageWork work;
  work.scan = arguments.Share<ScanHandle>(0, "scan");
  work.page.keys_capacity = arguments.Integer(1, "keysBytes", kPageBytesMax);
  work.page.values_capacity = arguments.Integer(2, "valuesBytes", kPageBytesMax);
  work.page.entries_max = arguments.Integer(3, "entriesMax", kPageEntriesMax);
  if (arguments.failed()) return nullptr;
  return StartScanJob(&arguments.environment(), std::move(work));
}

constexpr Export kScanPageExports[] = {{"scanPage", Page}, {"scanPageJob", StartPage}};

}  // namespace

Exports ScanPageExports() { return kScanPageExports; }

}  // namespace varve::binding
