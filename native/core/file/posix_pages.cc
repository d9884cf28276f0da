// FilePages: the mappings through which it asks for the page cache.
#include "core/file/posix_pages.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <climits>

#include "core/file/posix.h"

namespace varve::posix {
namespace {

constexpr std::chrono::seconds kAllCachedFor{1};
// `Find` asks the kernel whether one block is cached. Asking once for the whole file saves those
// calls, but each 128 KiB of the file costs as much as one call. So a file of 64 MiB is checked as
// a whole only after 512 calls have found their block in the cache.
constexpr uint64_t kCheckedBytesPerHit = 128 << 10;
// The check of a larger file would take several milliseconds.
constexpr uint64_t kCheckedBytesMax = 256 << 20;
// A quarter of the mappings that Linux allows a process by default.
constexpr uint64_t kKeptMappingsMax = 16384;

std::atomic<uint64_t> kept_mappings{0}, kept_mapping_bytes{0};

// The mappings must leave the address space to the heap.
bool MayKeepMapping(uint64_t bytes) {
  rlimit limit{};
  if (getrlimit(RLIMIT_AS, &limit) == -1 || limit.rlim_cur != RLIM_INFINITY) return false;
  // Stacks lie near the end of the address space, which has only 512 GiB on some ARM systems.
  const uint64_t space_bytes = reinterpret_cast<uintptr_t>(&limit);
  return kept_mappings < kKeptMappingsMax && kept_mapping_bytes + bytes < space_bytes / 8;
}

char* MapWithoutAccess(int descriptor, uint64_t offset, uint64_t size) {
  void* const mapped =
      mmap(nullptr, size, PROT_NONE, MAP_SHARED, descriptor, static_cast<off_t>(offset));
  return mapped == MAP_FAILED ? nullptr : static_cast<char*>(mapped);
}

uint64_t SystemPageBytes() {
  static const auto bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return bytes;
}

}  // namespace

FilePages::~FilePages() {
  if (mapping_ != nullptr) {
    munmap(mapping_, file_bytes_);
    kept_mappings -= 1;
    kept_mapping_bytes -= file_bytes_;
  }
  close(descriptor_);
}

void FilePages::Prepare() {
  struct stat stat;
  if (fstat(descriptor_, &stat) == -1) return;
  file_bytes_ = static_cast<uint64_t>(stat.st_size);
  // If the process neither owns the file nor may write it, Linux reports every page as cached, even
  // one far beyond the end.
  const uint64_t beyond = file_bytes_ + (1 << 30);
  can_ask_ = Ask(beyond, beyond + 1) == Residency::kMissing;
  if (!can_ask_ || !MayKeepMapping(file_bytes_)) return;
  mapping_ = MapWithoutAccess(descriptor_, 0, file_bytes_);
  if (mapping_ == nullptr) return;
  kept_mappings += 1;
  kept_mapping_bytes += file_bytes_;
}

Residency FilePages::Ask(uint64_t start, uint64_t end) const {
  start -= start % SystemPageBytes();
  if (mapping_ != nullptr) return ResidencyOf(mapping_ + start, end - start);
  char* const mapped = MapWithoutAccess(descriptor_, start, end - start);
  if (mapped == nullptr) return Residency::kUnknown;
  const Residency residency = ResidencyOf(mapped, end - start);
  munmap(mapped, end - start);
  return residency;
}

void FilePages::PrepareOnce() {
  if (is_prepared_.load(std::memory_order_acquire)) return;
  const std::lock_guard<std::mutex> guard(prepare_mutex_);
  if (!is_prepared_) Prepare();
  is_prepared_ = true;
}

bool FilePages::KeepsMapping() {
  PrepareOnce();
  return mapping_ != nullptr;
}

Residency FilePages::Find(uint64_t offset, uint64_t size) {
  PrepareOnce();
  if (!can_ask_) return Residency::kUnknown;
  if (offset >= file_bytes_ || size == 0) return Residency::kCached;  // no page is needed
  const Residency residency = Ask(offset, offset + std::min(size, file_bytes_ - offset));
  if (residency != Residency::kCached) {
    NoteMiss();
  } else if (file_bytes_ <= kCheckedBytesMax && ++hits_ > 1 + file_bytes_ / kCheckedBytesPerHit) {
    hits_ = 0;
    if (!WasAllCached() && Ask(0, file_bytes_) == Residency::kCached) {
      all_cached_until_ = (Clock::now() + kAllCachedFor).time_since_epoch().count();
    }
  }
  return residency;
}

bool FilePages::WasAllCached() const {
  const Clock::rep until = all_cached_until_.load(std::memory_order_relaxed);
  return until != 0 && Clock::now().time_since_epoch().count() < until;
}

void FilePages::NoteMiss() {
  hits_.store(0, std::memory_order_relaxed);
  all_cached_until_.store(0, std::memory_order_relaxed);
}

void FilePages::Start(uint64_t offset, uint64_t size) const {
#if defined(__linux__)
  // Linux cuts the range off at the larger of the device's read-ahead and its largest request.
  constexpr uint64_t kStepBytes = 256 << 10;
  for (const uint64_t end = offset + size; offset < end;) {
    const uint64_t step = std::min(end - offset, kStepBytes - offset % DirectWrite::kBlockBytes);
    (void)posix_fadvise(descriptor_, static_cast<off_t>(offset), static_cast<off_t>(step),
                        POSIX_FADV_WILLNEED);
    offset += step;
  }
#elif defined(__APPLE__)
  radvisory advice{static_cast<off_t>(offset), static_cast<int>(std::min<uint64_t>(size, INT_MAX))};
  (void)fcntl(descriptor_, F_RDADVISE, &advice);
#else
  (void)offset, (void)size;
#endif
}

void FilePages::Await(uint64_t offset) const {
  char byte = 0;
  Uninterrupted([&] { return pread(descriptor_, &byte, 1, static_cast<off_t>(offset)); });
}

}  // namespace varve::posix
