// ScanValues: chooses the values that are read together.
#include "core/read/scan_values.h"

#include <algorithm>
#include <vector>

#include "core/table/entry.h"

namespace varve {
namespace {

// After this many large values a scan is long, and its values may not displace others in the cache.
constexpr uint64_t kShortScanValues = 16;
// The limits of the values that are read together, and of the entries that are visited to find them.
constexpr size_t kTogetherValuesMax = 128;
constexpr uint64_t kTogetherBytesMax = 2 << 20;
constexpr int64_t kTogetherVisitsMax = 1024;

// The references among the entries that the scan will probably take, from the current one on.
std::vector<ValueFiles::Reference> NextReferences(const ScanWalk& walk) {
  ScanOptions options = walk.options();
  options.limit = std::clamp<uint64_t>(walk.demand().Left(), 1, kTogetherVisitsMax);
  if (options.reverse) {
    options.end = KeyAfter(walk.key());
  } else {
    options.start = walk.key();
  }
  ScanWalk scout(walk.shared_view(), std::move(options));
  scout.MoveToPosition(ReadTier::kMayBlock);
  std::vector<ValueFiles::Reference> references;
  int64_t visits = kTogetherVisitsMax;
  for (uint64_t bytes = 0; scout.Find(&visits) == ScanWalk::Found::kEntry; scout.Take()) {
    if (scout.is_reference()) {
      bytes += ReferredBytes(scout.value());
      if (bytes > kTogetherBytesMax) break;
      references.push_back({std::string(scout.key()), scout.sequence()});
    }
    if (scout.demand().Left() == 1 || references.size() == kTogetherValuesMax) break;
  }
  return references;
}

}  // namespace

Status ScanValues::Read(const ScanWalk& walk, size_t size, ReadTier tier, BlockPin* pin,
                        Slice* value) {
  CacheFill fill = read_ < kShortScanValues ? CacheFill::kAlways : CacheFill::kIfRoom;
  if (!walk.options().fill_cache) fill = CacheFill::kNever;
  // A long scan also reads ahead in each file, so that the disk works while the caller does.
  const ScanDemand& demand = walk.demand();
  const bool is_long = is_cold_ && demand.taken_since_seek() >= kTogetherValuesMax &&
                       demand.Left() >= kTogetherValuesMax;
  const ValueFiles& files = walk.view().values();
  const auto read = [&](ReadTier in) {
    return files.Read(walk.key(), walk.sequence(), size, in, fill, pin, value,
                      is_long ? &ahead_ : nullptr);
  };
  const bool may_fetch = tier == ReadTier::kMayBlock && fetched_ == 0;
  // The read that an earlier miss has started may be over, but those of the next values are not.
  Status status =
      may_fetch && has_missed_ ? Status::WouldBlock() : read(may_fetch ? ReadTier::kNoWait : tier);
  has_missed_ = has_missed_ || (fetched_ == 0 && status.IsWouldBlock());
  if (may_fetch && has_missed_) {
    has_missed_ = false;
    is_cold_ = true;
    const std::vector<ValueFiles::Reference> references = NextReferences(walk);
    if (references.size() > 1) files.Fetch(references);
    fetched_ = references.size();
    status = read(tier);
  }
  if (!status.ok()) return status;
  read_ += 1;
  if (fetched_ > 0) fetched_ -= 1;
  return status;
}

}  // namespace varve
