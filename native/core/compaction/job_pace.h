// JobPace: divides a job into pieces of about half a millisecond. Between them the job reports its
// progress, rests if it is throttled, ends if it is cancelled, and changes its thread if it is starved.
#pragma once

#include <algorithm>
#include <chrono>
#include <thread>

#include "core/compaction/jobs.h"
#include "core/util/background.h"

namespace varve {

class JobPace {
 public:
  explicit JobPace(JobProgress* progress) : progress_(progress) {}

  // Counts an entry. Returns true if it ends a piece.
  bool Count(size_t bytes) {
    bytes_ += bytes;
    return ++entries_ % kPieceEntries == 0 || bytes_ - bytes_reported_ >= kPieceBytes;
  }

  Status Report() {
    bytes_reported_ = bytes_;
    progress_->entries_read.store(entries_, std::memory_order_relaxed);
    progress_->bytes_read.store(bytes_, std::memory_order_relaxed);
    return progress_->cancelled.load(std::memory_order_relaxed) ? Status::Aborted() : Status::Ok();
  }

  // Calls `piece(&is_last)` until it fails or sets that flag.
  template <typename Piece>
  Status Run(const Piece& piece) {
    Status status;
    RunInPieces([&] {
      bool is_last = false;
      status = piece(&is_last);
      if (status.ok() && !is_last) status = Rest();
      return status.ok() && !is_last;
    });
    return status;
  }

  uint64_t entries() const { return entries_; }
  uint64_t bytes() const { return bytes_; }

 private:
  using Clock = std::chrono::steady_clock;

  // Waits until the last piece has taken the time that its size allows. Time that a slow piece has
  // lost is made up only briefly, because a burst would fill the disk's queue.
  Status Rest() {
    const uint64_t piece_bytes = bytes_ - bytes_reported_;
    for (;;) {
      VARVE_TRY(Report());
      const uint64_t rate = progress_->bytes_per_ms.load(std::memory_order_relaxed);
      const Clock::time_point now = Clock::now();
      const Clock::time_point due =
          rate == 0 ? now : piece_began_ + std::chrono::microseconds(piece_bytes * 1000 / rate);
      if (due <= now) {
        piece_began_ = std::max<Clock::time_point>(due, now - kMadeUpMax);
        return Status::Ok();
      }
      std::this_thread::sleep_for(std::min<Clock::duration>(due - now, kSleepMax));
    }
  }

  static constexpr std::chrono::milliseconds kSleepMax{4}, kMadeUpMax{20};
  static constexpr uint64_t kPieceEntries = 1024, kPieceBytes = 512 << 10;

  JobProgress* const progress_;
  Clock::time_point piece_began_ = Clock::now();
  uint64_t entries_ = 0, bytes_ = 0, bytes_reported_ = 0;
};

}  // namespace varve
