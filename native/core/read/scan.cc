// Scan: fills pages with entries, and counts entries.
#include "core/read/scan.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/read/scan_values.h"
#include "core/read/scan_walk.h"
#include "core/table/entry.h"
#include "core/util/ascii.h"

namespace varve {
namespace {

using Found = ScanWalk::Found;

// The number of entries that one call may visit: about a millisecond of work, or several on a
// thread that may wait.
constexpr int64_t VisitsMax(ReadTier tier) {
  return tier == ReadTier::kMayBlock ? 1 << 14 : 1 << 12;
}

void CopyBytes(Slice bytes, char* to, size_t capacity, size_t* used) {
  if (capacity == 0 || bytes.empty()) return;
  std::memcpy(to + *used, bytes.data(), bytes.size());
  *used += bytes.size();
}

bool IsForSink(const ScanPage& page, size_t size) {
  return page.sink != nullptr && size >= page.sink->size_min && size <= page.sink->size_max;
}

void CopyValue(Slice value, ScanPage* page) {
  if (!IsForSink(*page, value.size())) {
    return CopyBytes(value, page->values, page->values_capacity, &page->values_bytes);
  }
  page->sink->take(value);
  page->sink->room -= std::min(page->sink->room, value.size());
}

bool MoveToNextSlab(size_t value_bytes, ScanPage* page) {
  const ValueSink* const sink = page->sink;
  if (sink == nullptr || value_bytes >= sink->size_min || !sink->next_slab) return false;
  char* const slab = sink->next_slab();
  if (slab == nullptr) return false;
  page->values = slab;
  page->values_capacity = sink->slab_bytes;
  page->values_bytes = 0;
  return true;
}

// Returns false if the entry does not fit into the page.
bool MakeRoom(size_t key_bytes, size_t value_bytes, ScanPage* page) {
  if (page->entries >= page->entries_max) return false;
  if (page->keys_capacity != 0 && key_bytes > page->keys_capacity - page->keys_bytes) return false;
  if (IsForSink(*page, value_bytes)) return page->sink->room > 0 || page->entries == 0;
  return page->values_capacity == 0 || value_bytes <= page->values_capacity - page->values_bytes ||
         MoveToNextSlab(value_bytes, page);
}

}  // namespace

struct Scan::Impl {
  Impl(std::shared_ptr<const View> view, ScanOptions scan_options)
      : walk(std::move(view), std::move(scan_options)), values(walk.options().reverse) {}

  // Heads are passed here and not by the walk, which would record them as empty spans for all scans.
  Found Find(int64_t* visits) {
    for (;; walk.Pass()) {
      const Found found = walk.Find(visits);
      if (found != Found::kEntry || !walk.is_typed() || walk.options().with_heads) return found;
      if (!walk.value().empty() && walk.value()[0] == kPagedStringType) return found;
    }
  }
  Status Fill(ReadTier tier, int64_t* visits, ScanPage* page);
  Status CopyReferred(ReadTier tier, size_t size, ScanPage* page);

  ScanWalk walk;
  ScanValues values;
  ScanExpiries expiries;
};

Status Scan::Impl::CopyReferred(ReadTier tier, size_t size, ScanPage* page) {
  BlockPin pin;
  Slice value;
  VARVE_TRY(values.Read(walk, size, tier, &pin, &value));
  CopyValue(value, page);
  return Status::Ok();
}

Status Scan::Impl::Fill(ReadTier tier, int64_t* visits, ScanPage* page) {
  for (;;) {
    const Found found = Find(visits);
    if (found == Found::kFailed) return walk.TakeStatus();
    page->done = found == Found::kEnd;
    if (found != Found::kEntry) return Status::Ok();
    const bool is_alone =
        walk.is_typed() && !walk.options().with_heads && page->values_capacity != 0;
    if (is_alone && page->entries > 0) return Status::Ok();
    Slice key = walk.key();
    key.remove_prefix(std::min(walk.options().strip, key.size()));
    const size_t size = walk.is_reference() ? ReferredBytes(walk.value()) : walk.value().size();
    if (!MakeRoom(key.size(), size, page)) {
      page->next_key_bytes = page->entries == 0 ? key.size() : 0;
      page->next_value_bytes = page->entries == 0 ? size : 0;
      return Status::Ok();
    }
    if (!walk.is_reference()) {
      CopyValue(walk.value(), page);
    } else if (page->values_capacity != 0) {
      VARVE_TRY(CopyReferred(tier, size, page));
    }
    CopyBytes(key, page->keys, page->keys_capacity, &page->keys_bytes);
    page->sizes[2 * page->entries] =
        static_cast<uint32_t>(key.size()) + (walk.is_typed() ? kHeadMark : 0);
    page->sizes[2 * page->entries + 1] = static_cast<uint32_t>(size);
    page->entries += 1;
    walk.Take();
    if (is_alone) return Status::Ok();
  }
}

Scan::Scan(std::shared_ptr<const View> view, ScanOptions options)
    : impl_(std::make_unique<Impl>(std::move(view), std::move(options))) {}

Scan::~Scan() = default;

Status Scan::Fill(ReadTier tier, ScanPage* page) {
  page->entries = page->keys_bytes = page->values_bytes = 0;
  page->next_key_bytes = page->next_value_bytes = 0;
  page->done = false;
  const int64_t visits_max = VisitsMax(tier);
  int64_t visits = visits_max;
  impl_->walk.MoveToPosition(tier);
  Status status = impl_->Fill(tier, &visits, page);
  if (page->entries > 0 && !status.IsWouldBlock()) status = Status::Ok();
  page->visits = static_cast<uint64_t>(visits_max - visits);
  page->keys_ascii = IsAscii(Slice(page->keys, page->keys_bytes));
  page->values_ascii = IsAscii(Slice(page->values, page->values_bytes));
  return status;
}

void Scan::Seek(Slice key) {
  const ScanOptions& options = impl_->walk.options();
  impl_->walk.NoteSeek();
  impl_->values.Forget();
  if (options.reverse) {
    std::string after(key);
    after.push_back('\0');
    impl_->walk.SetPosition(std::min(Slice(after), Slice(options.end)));
  } else {
    impl_->walk.SetPosition(std::max(key, Slice(options.start)));
  }
}

void Scan::Refresh(std::shared_ptr<const View> view) { impl_->walk.Refresh(std::move(view)); }

Status Scan::Count(ReadTier tier, uint64_t entries_max, ScanCount* count) {
  *count = ScanCount();
  ScanWalk& walk = impl_->walk;
  walk.MoveToPosition(tier);
  const int64_t visits_max = VisitsMax(tier);
  for (int64_t visits = visits_max; count->entries < entries_max;) {
    const Found found = impl_->Find(&visits);
    count->visits = static_cast<uint64_t>(visits_max - visits);
    if (found == Found::kFailed) return walk.TakeStatus();
    count->done = found == Found::kEnd;
    if (found != Found::kEntry) break;
    count->entries += 1;
    count->sequence_last = std::max(count->sequence_last, walk.sequence());
    if (walk.expires_at() != 0) {
      ScanExpiries& expiries = impl_->expiries;
      expiries.entries += 1;
      expiries.first_ms = std::min(expiries.first_ms, walk.expires_at());
      expiries.sum_ms += static_cast<double>(walk.expires_at());
    }
    walk.Take();
  }
  return Status::Ok();
}

ScanExpiries Scan::TakeExpiries() { return std::exchange(impl_->expiries, ScanExpiries()); }

Slice Scan::counted_key() const { return impl_->walk.passed_key(); }

}  // namespace varve
