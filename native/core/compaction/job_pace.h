// JobPace: divides a job into pieces of about half a millisecond. Between them the job reports its
// progress, rests if it is throttled, ends if it is cancelled, and changes its thread if it is starved.
#pragma once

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
  Status Rest() {
    VARVE_TRY(Report());
    const uint32_t rest_us = progress_->rest_us.load(std::memory_order_relaxed);
    if (rest_us > 0) std::this_thread::sleep_for(std::chrono::microseconds(rest_us));
    return Status::Ok();
  }

  static constexpr uint64_t kPieceEntries = 1024, kPieceBytes = 512 << 10;

  JobProgress* const progress_;
  uint64_t entries_ = 0, bytes_ = 0, bytes_reported_ = 0;
};

}  // namespace varve
