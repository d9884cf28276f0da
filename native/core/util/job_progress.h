// JobProgress: lets other threads watch, slow down and cancel a long job.
#pragma once

#include <atomic>
#include <cstdint>

namespace varve {

struct JobProgress {
  std::atomic<bool> cancelled{false};
  // The job reads at most this many bytes a millisecond, to leave the disk and the processors to
  // other work. 0: no limit.
  std::atomic<uint64_t> bytes_per_ms{0};
  std::atomic<uint64_t> bytes_read{0}, bytes_written{0}, entries_read{0};
};

}  // namespace varve
