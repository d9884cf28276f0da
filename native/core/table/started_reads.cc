// StartedReads: decides whether a read is started or waited for.
#include "core/table/started_reads.h"

#include <algorithm>
#include <utility>

#include "core/util/assertion.h"

namespace varve {
namespace {

// The rest of a larger read keeps the disk busy by itself.
constexpr size_t kStartedBytesMax = 1 << 20;
// An attempt that has read more waits for its further reads, because the next one would have to
// repeat too much.
constexpr size_t kRepeatedBytesMax = 256 << 10;

thread_local StartedReads* reads_of_thread = nullptr;

}  // namespace

StartedReads::Attempt::Attempt(StartedReads* reads, ReadTraffic* traffic) {
  VARVE_ASSERT(reads_of_thread == nullptr);
  reads->missing_ = Range();
  reads->attempt_bytes_ = 0;
  reads->traffic_ = traffic;
  reads_of_thread = reads;
}

StartedReads::Attempt::~Attempt() { reads_of_thread = nullptr; }

StartedReads* StartedReads::OfThisThread() { return reads_of_thread; }

Status StartedReads::Read(const File& file, uint64_t offset, size_t size, bool may_wait, char* to,
                          size_t* read) {
  const Range range{&file, offset, size};
  const bool is_small = size <= kSmallBytesMax;
  const bool is_far = std::exchange(attempt_bytes_, attempt_bytes_ + size) > kRepeatedBytesMax;
  if (may_wait) {
    const bool is_alone = traffic_ && traffic_->queued.load(std::memory_order_relaxed) == 0;
    if ((is_small && is_alone) || is_far || FindStart(range) != nullptr) {
      if (traffic_ == nullptr) return file.ReadAt(offset, size, to, read);
      traffic_->waiting.fetch_add(1, std::memory_order_relaxed);
      Status status = file.ReadAt(offset, size, to, read);
      traffic_->waiting.fetch_sub(1, std::memory_order_relaxed);
      return status;
    }
  }
  if (is_small || !may_wait) {
    Status status = file.ReadAtNoWait(offset, size, to, read);
    if (!status.IsWouldBlock()) return status;
  }
  missing_ = range;
  if (may_wait) {
    file.StartRead(offset, std::min(size, kStartedBytesMax));
    started_.push_back({range, range == cached_});
  }
  return Status::WouldBlock();
}

bool StartedReads::WasKnownCached(const File& file, uint64_t offset, size_t size) {
  const Range range{&file, offset, size};
  if (const Start* const start = FindStart(range)) return start->was_cached;
  cached_ = file.IsKnownCached(offset, size) ? range : Range();
  return cached_ == range;
}

const StartedReads::Start* StartedReads::FindStart(const Range& range) const {
  const auto found = std::find_if(started_.begin(), started_.end(),
                                  [&](const Start& start) { return start.range == range; });
  return found == started_.end() ? nullptr : &*found;
}

bool StartedReads::IsStillMissing() const {
  VARVE_ASSERT(missing_.file != nullptr);
  char first = 0;
  size_t read = 0;
  return missing_.file->ReadAtNoWait(missing_.offset, 1, &first, &read).IsWouldBlock();
}

}  // namespace varve
