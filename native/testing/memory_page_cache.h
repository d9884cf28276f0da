// MemoryPageCache: the page cache and the latency of a MemoryFileSystem, in virtual time.
//
// A read takes one unit of time, and any number of reads can run together. Time passes only while a
// caller waits for a read. So the time is the number of successive waits for the disk.
//
// Thread safety: the mutex of the disk protects it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

namespace varve {

// The calls that start a read without waiting for it.
enum class ReadStarts : uint8_t {
  kNone,            // as on Windows
  kHints,           // StartRead, as on macOS and old Linux kernels
  kHintsAndNoWait,  // also a refused ReadAtNoWait, as on recent Linux kernels
};

// What was asked of the device. Adjacent missing pages of one call are one request.
struct DiskReads {
  uint64_t requests = 0, bytes = 0;
  uint64_t with_read_ahead = 0;  // calls without AdviseRandom, for which a system might read more
};

class MemoryPageCache {
 public:
  struct Range {
    uint64_t file, offset, size;
  };

  // The pages of the files up to this number leave the cache. Later files are always in it.
  void Drop(uint64_t last_file, ReadStarts starts) {
    last_dropped_ = last_file;
    starts_ = starts;
    ready_at_.clear();
  }

  void Wait(const Range& range) { now_ = Start(range); }
  void Hint(const Range& range) {
    if (starts_ != ReadStarts::kNone) Start(range);
  }
  // Whether the range can be read without waiting.
  bool Try(const Range& range) {
    if (starts_ == ReadStarts::kHintsAndNoWait) return Start(range) == now_;
    bool is_ready = true;
    EachPage(range, [&](const Page& page) {
      const auto found = ready_at_.find(page);
      is_ready = is_ready && found != ready_at_.end() && found->second <= now_;
    });
    return is_ready;
  }
  uint64_t waits() const { return now_; }
  void CountReadAhead() { reads_.with_read_ahead += 1; }
  DiskReads reads() const { return reads_; }

 private:
  using Page = std::pair<uint64_t, uint64_t>;  // the numbers of the file and the page
  static constexpr uint64_t kBytes = 4096;

  template <class Visit>
  void EachPage(const Range& range, const Visit& visit) const {
    if (range.file > last_dropped_ || range.size == 0) return;
    const uint64_t last = (range.offset + range.size - 1) / kBytes;
    for (uint64_t page = range.offset / kBytes; page <= last; ++page) visit(Page(range.file, page));
  }

  // Returns the time at which all pages are there.
  uint64_t Start(const Range& range) {
    uint64_t ready = now_;
    bool follows_missing = false;
    EachPage(range, [&](const Page& page) {
      const auto [found, is_missing] = ready_at_.try_emplace(page, now_ + 1);
      ready = std::max(ready, found->second);
      if (is_missing) reads_.bytes += kBytes;
      if (is_missing && !follows_missing) reads_.requests += 1;
      follows_missing = is_missing;
    });
    return ready;
  }

  uint64_t last_dropped_ = 0, now_ = 0;
  DiskReads reads_;
  ReadStarts starts_ = ReadStarts::kNone;
  std::map<Page, uint64_t> ready_at_;
};

}  // namespace varve
