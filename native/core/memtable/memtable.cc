// Memtable: an arena with the entries, a tree over them and a hash index.
#include "core/memtable/memtable.h"

#include <algorithm>
#include <cstring>

#include "core/util/assertion.h"
#include "core/util/coding.h"
#include "core/util/hash.h"

namespace varve {
namespace {

constexpr size_t kArenaBlockBytesMin = 2 << 10, kArenaBlockBytesMax = 256 << 10;
// About what an entry takes besides its key and value, with its place in the tree.
constexpr size_t kEntryOverheadBytes = 48;
// A memtable with fewer entries needs neither a thread nor the memory for a backlog.
constexpr uint64_t kSharedFromEntries = 4096;
// Waking a thread costs the writer as much as linking a few dozen entries. The rest of the backlog
// gives that thread time to start.
constexpr uint64_t kEntriesPerTask = Backlog::kSlots / 4;

// There is only one writer, so no atomic read-modify-write is needed.
void IncrementByWriter(std::atomic<uint64_t>* count, uint64_t by = 1) {
  count->store(count->load(std::memory_order_relaxed) + by, std::memory_order_relaxed);
}

// The memtable counts an arena block as used as soon as it is allocated. So blocks must be small
// compared with the memtable; otherwise a small memtable would be full after its first entry.
size_t ArenaBlockBytes(size_t bytes_expected) {
  return std::clamp(bytes_expected / 16, kArenaBlockBytesMin, kArenaBlockBytesMax);
}

}  // namespace

Memtable::Memtable(size_t bytes_expected)
    : arena_(ArenaBlockBytes(bytes_expected)),
      index_(bytes_expected),
      next_decision_(kSharedFromEntries),
      ordered_(&arena_) {}

Memtable::~Memtable() = default;

Status Memtable::Add(Sequence sequence, Kind kind, Slice key, Slice value, uint64_t expires_at) {
  VARVE_ASSERT(kind != Kind::kRangeTombstone);
  const uint64_t hash = Hash64(key);
  index_.Prefetch(hash);
  if (key.size() > kKeyBytesMax) return Status(Code::kTooLarge, "the key is too large");
  if (value.size() > kValueBytesMax) return Status(Code::kTooLarge, "the value is too large");
  char expiry[8];
  EncodeFixed64(expiry, expires_at);
  const Slice head = HasExpiry(kind) ? Slice(expiry, sizeof(expiry)) : Slice();
  const auto* entry = EntryTree::Entry::New(&arena_, key, PackTrailer(sequence, kind), head, value);
  if (entry == nullptr || !ordered_.Add(entry)) {
    return Status(Code::kIoError, "the system has no memory for the entry");
  }
  index_.Put(hash, entry);
  if (sequence > sequence_last()) sequence_last_.store(sequence, std::memory_order_release);
  IncrementByWriter(&entries_);
  IncrementByWriter(&entry_bytes_, kEntryOverheadBytes + key.size() + value.size());
  if (value.size() > value_bytes_max())
    value_bytes_max_.store(value.size(), std::memory_order_relaxed);
  if (IsTombstone(kind)) IncrementByWriter(&tombstones_);
  if (HasExpiry(kind)) IncrementByWriter(&expiring_);
  return Status::Ok();
}

Status Memtable::AddRange(Sequence sequence, Slice start, Slice end) {
  if (start.size() > kKeyBytesMax || end.size() > kKeyBytesMax) {
    return Status(Code::kTooLarge, "a bound of the range tombstone is too large");
  }
  if (start >= end) return Status::Ok();
  char* const keys = arena_.Allocate(start.size() + end.size());
  if (keys == nullptr) return Status(Code::kIoError, "the system has no memory for the range");
  if (!start.empty()) std::memcpy(keys, start.data(), start.size());
  std::memcpy(keys + start.size(), end.data(), end.size());
  ranges_.Add({Slice(keys, start.size()), Slice(keys + start.size(), end.size()), sequence});
  return Status::Ok();
}

void Memtable::ShareLinking(const std::shared_ptr<Memtable>& memtable, Executor* executor) {
  if (memtable->entries() < memtable->next_decision_) return;
  memtable->next_decision_ = memtable->entries() + kEntriesPerTask;
  OrderedEntries& ordered = memtable->ordered_;
  // Between frequent scans, linking at once is faster.
  ordered.Defer(!ordered.TakeWasRead() && executor->IsSharingWorthwhile());
  if (!ordered.is_deferring() || ordered.backlog()->size() == 0) return;
  if (memtable->has_linker_.exchange(true)) return;
  // A task that waits for a thread does not keep the memory of a flushed memtable.
  executor->Submit(Lane::kLink, [weak = std::weak_ptr(memtable)] {
    const std::shared_ptr<Memtable> self = weak.lock();
    if (!self) return;
    self->Link();
    self->has_linker_.store(false);
  });
}

void Memtable::Link() {
  Backlog* const backlog = ordered_.backlog();
  Backlog::Claim claim(backlog);
  // Entries that arrive meanwhile are linked too, but a few of them are left to the next task.
  while (claim.is_held() && claim.Link(backlog->pushed())) {
    if (backlog->size() < kEntriesPerTask / 4) return;
  }
}

const EntryTree::Entry* Memtable::Find(const LookupKey& key) const {
  const EntryTree::Entry* entry = index_.Find(key.key, key.hash);
  if (entry == nullptr && index_.complete()) return nullptr;
  if (entry != nullptr && TrailerSequence(entry->trailer) <= key.sequence) return entry;
  entry = ordered_.SeekAtOrAfter(key.key, SeekTrailer(key.sequence));
  return entry != nullptr && entry->key() == key.key ? entry : nullptr;
}

void Memtable::Get(const LookupKey& key, LookupResult* result) const {
  if (!ranges_.empty()) {
    result->covering = std::max(result->covering, ranges_.Covering(key.key, key.sequence));
  }
  if (entries() == 0) return;
  const EntryTree::Entry* entry = Find(key);
  if (entry != nullptr) result->Decide(entry->trailer, entry->value());
}

std::unique_ptr<Cursor> Memtable::NewCursor() const { return ordered_.NewCursor(); }

size_t Memtable::bytes() const {
  return arena_.bytes_reserved() + ordered_.bytes_reserved() + index_.bytes_max() + ranges_.bytes();
}

size_t Memtable::used_bytes() const {
  return entry_bytes_.load(std::memory_order_relaxed) + index_.bytes() + ranges_.bytes();
}

}  // namespace varve
