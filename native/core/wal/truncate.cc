// Wal: removal of entries, from its end and from its beginning.
#include <algorithm>

#include "core/util/assertion.h"
#include "core/wal/wal.h"

namespace varve {

void Wal::TruncateTo(const LogPosition& last) {
  VARVE_ASSERT(IsHeld(mutex_));
  index_.TruncateAfter(last.index);
  position_ = last;
  last_index_.store(last.index, std::memory_order_release);
  sync_target_ = std::min(sync_target_, last.index);
  if (last.index < synced_index_.load(std::memory_order_relaxed)) {
    synced_index_.store(last.index, std::memory_order_release);
  }
}

Status Wal::TruncateAfter(uint64_t index) {
  if (index >= position_.index) return Status::Ok();
  if (index < index_.base().index) {
    return Status::InvalidArgument("the wal begins after entry " +
                                   std::to_string(index_.base().index));
  }
  LogPosition last;
  VARVE_TRY(PositionAt(index, &last));
  std::lock_guard<std::mutex> lock(mutex_);
  TruncateTo(last);
  return Status::Ok();
}

void Wal::Reset(const LogPosition& position, std::string membership) {
  std::lock_guard<std::mutex> lock(mutex_);
  TruncateTo(index_.base());
  index_.Reset(position, std::move(membership));
  position_ = position;
  last_index_.store(position.index, std::memory_order_release);
  synced_index_.store(position.index, std::memory_order_release);
  sync_target_ = 0;
  sealed_ = Status::InvalidArgument("the wal was reset and waits for a new segment");
}

std::vector<std::string> Wal::DropBefore(uint64_t index) {
  std::vector<std::string> paths;
  while (segments_.size() > 1) {
    const auto front = segments_.begin();
    // Replay will begin with the next segment, so that segment must not start beyond `index`.
    const LogPosition& previous = std::next(front)->second->header().previous;
    if (previous.index > index) break;
    // The segment's hard state has to be in the header of a later segment that is on disk.
    const bool followed = std::any_of(std::next(front), segments_.end(), [](const auto& later) {
      return !later.second->read_only_ && later.second->synced_bytes_.load() > 0;
    });
    if (!followed) break;
    const uint64_t held = index_.LastInSlot(front->first);
    // The file may be recycled. If its next header is torn, replay cannot distinguish the old
    // records from new ones. So the old records must only mention entries that are in tables.
    if (front->second->max_synced_index_ > index) break;
    if (held > index) break;
    // `previous` is the position of the segment's last entry, unless entries were truncated. The
    // record is read only in that case, because reading a large record takes long.
    LogPosition base = previous;
    if (held != base.index && !PositionAt(held, &base).ok()) break;
    std::lock_guard<std::mutex> lock(mutex_);
    index_.DropThrough(base);
    paths.push_back(front->second->path());
    segments_.erase(front);
  }
  return paths;
}

}  // namespace varve
