// TableReader: opens tables, looks up keys and reads blocks.
#include "core/table/reader.h"

#include <algorithm>
#include <utility>

#include "core/block/entry.h"
#include "core/table/block.h"
#include "core/table/started_reads.h"
#include "core/util/coding.h"

namespace varve {
namespace {

constexpr size_t kStackBlockBytesMax = 16 << 10;
// The usual memory of a file object, and the usual room for sections in a layout.
constexpr size_t kFileBytes = 256, kSections = 8;
// With these steps the score stays high only if over four in five keys are found. Then a filter
// part costs more reads than it saves.
constexpr int kScoreOfFound = 1, kScoreOfAbsent = -4, kScoreToSkipFilter = 8, kScoreMax = 32;

void Increment(std::atomic<uint64_t>* counter, uint64_t by = 1) {
  counter->fetch_add(by, std::memory_order_relaxed);
}

bool IsKnownSection(Slice name) {
  return name == "index" || name == "filter" || name == "refers" || name == "heads" ||
         name == "ranges" || name == "props";
}

// The place of the key between the bounds, from 0 to 1, if keys were spread evenly.
double ShareBefore(const TableProperties& table, Slice key) {
  const Slice common = CommonStart(table.key_first, table.key_last);
  const uint64_t first = KeyPrefix(table.key_first, common);
  const uint64_t last = KeyPrefix(table.key_last, common);
  if (first >= last) return 0;
  const uint64_t at = std::clamp(KeyPrefix(key, common), first, last);
  return static_cast<double>(at - first) / static_cast<double>(last - first);
}

}  // namespace

TableReader::TableReader(Key, std::unique_ptr<File> file, uint64_t number, const FileId& id,
                         std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters)
    : number_(number),
      id_(id),
      seed_(id),
      file_(std::move(file)),
      cache_(std::move(cache)),
      counters_(counters ? std::move(counters) : std::make_shared<ReadCounters>()) {
  file_->AdviseRandom();
}

TableReader::~TableReader() {
  if (preloader_) preloader_->Remove(this);
}

Status TableReader::Open(FileSystem* fs, const std::string& path, uint64_t number, const FileId& id,
                         std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                         std::shared_ptr<TableReader>* table) {
  std::unique_ptr<File> file;
  VARVE_TRY(fs->Open(path, OpenMode::kRead, &file));
  return Open(std::move(file), number, id, std::move(cache), std::move(counters), table);
}

Status TableReader::Open(std::unique_ptr<File> file, uint64_t number, const FileId& id,
                         std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                         std::shared_ptr<TableReader>* table) {
  auto opened = std::make_shared<TableReader>(Key{}, std::move(file), number, id, std::move(cache),
                                              std::move(counters));
  Status loaded = opened->LoadUnlisted();
  VARVE_TRY(loaded.InFile(opened->path()));
  *table = std::move(opened);
  return Status::Ok();
}

std::shared_ptr<TableReader> TableReader::Listed(std::unique_ptr<File> file, uint64_t number,
                                                 const FileId& id, TableProperties listed,
                                                 std::shared_ptr<BlockCache> cache,
                                                 std::shared_ptr<ReadCounters> counters) {
  VARVE_ASSERT(listed.range_tombstones == 0 && listed.blocks < UINT32_MAX);
  auto table = std::make_shared<TableReader>(Key{}, std::move(file), number, id, std::move(cache),
                                             std::move(counters));
  table->properties_ = std::move(listed);
  table->AttachParts();
  return table;
}

void TableReader::AttachParts() {
  // Databases that share the cache have tables with the same numbers.
  const uint64_t identity = number_ ^ DecodeFixed64(reinterpret_cast<const char*>(id_.data()));
  parts_.Attach(
      {this, file_.get(), &seed_, &layout_, cache_.get(), identity, &counters_->would_block},
      static_cast<uint32_t>(properties_.blocks));
}

Status TableReader::Load(ReadTier tier) const {
  if (is_loaded_.load(std::memory_order_acquire)) return Status::Ok();
  if (tier != ReadTier::kMayBlock) {
    Increment(&counters_->would_block);
    return Status::WouldBlock();
  }
  const std::lock_guard lock(load_mutex_);
  if (is_loaded_.load(std::memory_order_relaxed)) return Status::Ok();
  // No reader is created as a constant, and no other thread uses what this writes.
  Status loaded = const_cast<TableReader*>(this)->LoadListed();
  return loaded.InFile(path());
}

Status TableReader::LoadUnlisted() {
  VARVE_TRY(ReadProperties(&properties_));
  if (const int ranges = layout_.Find("ranges"); ranges >= 0) VARVE_TRY(LoadRanges(ranges));
  if (properties_.blocks >= UINT32_MAX) {
    return Status::Corruption("the table's number of blocks is impossible")
        .At(path(), layout_.directory_offset);
  }
  AttachParts();
  VARVE_TRY(parts_.FindSections());
  is_loaded_.store(true, std::memory_order_release);
  return Status::Ok();
}

Status TableReader::LoadListed() {
  TableProperties stored;
  VARVE_TRY(ReadProperties(&stored));
  if (layout_.Find("ranges") >= 0 || !CompleteProperties(stored, &properties_)) {
    return Status::Corruption("the table's properties do not match the manifest")
        .At(path(), layout_.directory_offset);
  }
  VARVE_TRY(parts_.FindSections());
  is_loaded_.store(true, std::memory_order_release);
  return Status::Ok();
}

Status TableReader::ReadProperties(TableProperties* stored) {
  VARVE_TRY(ReadTableLayout(*file_, id_, &layout_));
  for (const TableSection& section : layout_.sections) {
    if ((section.flags & kSectionRequired) == 0 || IsKnownSection(section.name)) continue;
    return Status::Unsupported("a table needs section \"" + section.name + "\"")
        .At(path(), layout_.directory_offset);
  }
  const int number = layout_.Find("props");
  if (layout_.Find("index") < 0 || number < 0) {
    return Status::Corruption("a table without index or properties")
        .At(path(), layout_.directory_offset);
  }
  const TableSection& section = layout_.sections[static_cast<size_t>(number)];
  AlignedBytes bytes;
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, number, &bytes));
  return DecodeProperties(bytes.bytes(section.size), stored).At(path(), section.offset);
}

Status TableReader::LoadRanges(int number) {
  const TableSection& section = layout_.sections[static_cast<size_t>(number)];
  AlignedBytes bytes;
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, number, &bytes));
  return RangeTombstones::Decode(bytes.bytes(section.size), &range_tombstones_)
      .At(path(), section.offset);
}

inline void TableReader::CountFilterCheck(bool may_contain, uint64_t work) const {
  Increment(&counters_->filter_checks);
  if (may_contain) return;
  Increment(&counters_->filter_negatives);
  AddReadWork(work);
}

PartReader::Match TableReader::MayHold(const LookupKey& key, LookupResult* result) const {
  using enum PartReader::Match;
  if (!range_tombstones_.empty()) {
    result->covering =
        std::max(result->covering, range_tombstones_.Covering(key.key, key.sequence));
  }
  if (!parts_.has_filter()) return is_loaded_.load(std::memory_order_acquire) ? kMaybe : kNotCached;
  const PartReader::Match match = parts_.MatchCached(key.hash);
  if (match != kNotCached) CountFilterCheck(match == kMaybe, kFilterWork);
  return match;
}

Status TableReader::Get(const LookupKey& key, ReadTier tier, LookupResult* result) const {
  const PartReader::Match match = MayHold(key, result);
  if (match == PartReader::Match::kNo) return Status::Ok();
  if (match == PartReader::Match::kNotCached) return GetWithoutCachedFilter(key, tier, result);
  return Search(key, parts_.has_filter(), tier, result);
}

Status TableReader::GetWithoutCachedFilter(const LookupKey& key, ReadTier tier,
                                           LookupResult* result) const {
  VARVE_TRY(Load(tier));
  if (!parts_.has_filter()) return Search(key, false, tier, result);
  const bool skips_filter = found_score_.load(std::memory_order_relaxed) >= kScoreToSkipFilter &&
                            cache_ != nullptr && cache_->IsShortOfParts();
  bool may_contain = true;
  if (!skips_filter) {
    VARVE_TRY(parts_.LoadAndMatch(key.hash, tier, &may_contain));
    CountFilterCheck(may_contain, kBlockWork);
  }
  if (may_contain) VARVE_TRY(Search(key, !skips_filter, tier, result));
  // A step that another thread overwrites does no harm.
  const int score = found_score_.load(std::memory_order_relaxed) +
                    (result->decided() ? kScoreOfFound : kScoreOfAbsent);
  found_score_.store(std::clamp(score, 0, kScoreMax), std::memory_order_relaxed);
  return Status::Ok();
}

Status TableReader::Search(const LookupKey& key, bool is_matched, ReadTier tier,
                           LookupResult* result) const {
  IndexPins pins;
  uint32_t block;
  VARVE_TRY(
      parts_.Seek(key.key, SeekTrailer(key.sequence), tier, CacheFill::kAlways, &pins, &block));
  return GetFrom(&pins, block, BlockPin(), key, is_matched, tier, result);
}

Status TableReader::GetFrom(IndexPins* pins, uint32_t block, BlockPin pin, const LookupKey& key,
                            bool is_matched, ReadTier tier, LookupResult* result) const {
  const uint64_t seek = SeekTrailer(key.sequence);
  for (uint32_t at = block; at < parts_.blocks(); ++at, pin.Release()) {
    if (at != block) VARVE_TRY(parts_.Enter(at, tier, CacheFill::kAlways, pins));
    const IndexPart& part = *pins->part;
    if (!pin) VARVE_TRY(ReadBlock(part, at, tier, CacheFill::kAlways, &pin));
    uint64_t trailer;
    Slice value;
    const Block::Found found = pin.get()->Get(key.key, key.hash, seek, &trailer, &value);
    if (found == Block::Found::kDamaged) return DamagedBlock(part.block_offset(at));
    if (found == Block::Found::kFound) {
      result->Decide(trailer, value);
      result->pin = std::move(pin);
      return Status::Ok();
    }
    // The versions of a key continue in the next block only if the separator has this key too.
    if (found == Block::Found::kAbsent || part.separator_key(at) != key.key) break;
  }
  if (is_matched) Increment(&counters_->filter_false_positives);
  return Status::Ok();
}

Status TableReader::MatchFilter(uint64_t hash, bool* may_contain) const {
  *may_contain = true;
  VARVE_TRY(Load(ReadTier::kMayBlock));
  if (!parts_.has_filter()) return Status::Ok();
  const PartReader::Match match = parts_.MatchCached(hash);
  *may_contain = match != PartReader::Match::kNo;
  if (match != PartReader::Match::kNotCached) return Status::Ok();
  return parts_.LoadAndMatch(hash, ReadTier::kMayBlock, may_contain);
}

Status TableReader::MayReferTo(const LookupKey& key, bool* may_refer) const {
  *may_refer = properties_.referred_bytes > 0 && key.sequence >= properties_.sequence_first &&
               key.sequence <= properties_.sequence_last;
  if (!*may_refer) return Status::Ok();
  VARVE_TRY(Load(ReadTier::kMayBlock));
  if (!parts_.has_filter()) return Status::Ok();
  const PartReader::Match match = parts_.MatchCached(key.hash);
  *may_refer = match != PartReader::Match::kNo;
  // Keys come in order, so that neighbours share a block, but hardly ever a part of the filter.
  if (match != PartReader::Match::kNotCached || cache_ == nullptr || cache_->IsShortOfParts()) {
    return Status::Ok();
  }
  return parts_.LoadAndMatch(key.hash, ReadTier::kMayBlock, may_refer);
}

Status TableReader::ReadValue(const IndexPart& part, uint32_t block, ReadTier tier, CacheFill fill,
                              BlockPin* pin, Slice* value) const {
  VARVE_TRY(ReadBlock(part, block, tier, fill, pin));
  const char* const start = pin->get()->contents().data();
  BlockEntry entry;
  if (DecodeEntry(start, start + pin->get()->entries_end(), &entry) == nullptr ||
      entry.trailer != part.separator_trailer(block)) {
    return DamagedBlock(part.block_offset(block));
  }
  *value = entry.value;
  return Status::Ok();
}

inline Status TableReader::ReadBlock(const IndexPart& part, uint32_t block, ReadTier tier,
                                     CacheFill fill, BlockPin* pin) const {
  *pin = part.slots().Find(block);
  return *pin ? Status::Ok() : FetchBlock(part, block, tier, fill, pin);
}

Status TableReader::FetchBlock(const IndexPart& part, uint32_t block, ReadTier tier, CacheFill fill,
                               BlockPin* pin) const {
  const uint64_t offset = part.block_offset(block);
  const size_t size = part.block_bytes(block);
  if (tier == ReadTier::kCacheOnly || (tier == ReadTier::kNoWait && size > kNoWaitBytesMax)) {
    Increment(&counters_->would_block);
    return Status::WouldBlock();
  }
  // Compressed bytes are needed only for a moment. On the heap they would leave gaps between cached blocks.
  char stack[kStackBlockBytesMax];
  BlockMemory owner;
  if (size > sizeof(stack) || properties_.compressed_blocks * 2 < properties_.blocks) {
    owner = AllocateBlock(size, LifeOf(fill));
  }
  char* const bytes = owner ? owner.get() : stack;
  VARVE_TRY(ReadRange(offset, size, tier, bytes, 1));
  Block parsed;
  VARVE_TRY(AdoptBlock(offset, Slice(bytes, size), std::move(owner), tier, fill, &parsed));
  *pin = part.slots().Insert(block, std::move(parsed), fill);
  CountMiss(block, fill);
  return Status::Ok();
}

// A value file is not preloaded: its blocks serve one key each, and many of them may be garbage.
void TableReader::CountMiss(uint32_t block, CacheFill fill) const {
  if (fill != CacheFill::kAlways || !preloader_ || properties_.values > 0) return;
  if (!misses_.Add(block, parts_.blocks())) return;
  const CacheStats cache = cache_->Stats();
  const uint64_t bytes =
      std::max(properties_.data_bytes, properties_.key_bytes + properties_.value_bytes);
  if (cache.used_bytes + bytes <= cache.capacity_bytes) preloader_->Add(this);
}

bool TableReader::Preload(uint32_t* next, char* buffer, size_t buffer_bytes) const {
  const uint32_t first = *next;
  IndexPins pins;
  if (!parts_.Enter(first, ReadTier::kNoWait, CacheFill::kIfRoom, &pins).ok()) return false;
  const IndexPart& part = *pins.part;
  const uint64_t start = part.block_offset(first);
  uint32_t end = first;
  while (end < part.end() && part.block_offset(end + 1) - start <= buffer_bytes) ++end;
  *next = std::max(end, first + 1);  // skips a block that is larger than the buffer
  if (!ReadRange(start, part.block_offset(end) - start, ReadTier::kNoWait, buffer).ok()) {
    return false;
  }
  for (uint32_t block = first; block < end; ++block) {
    if (part.slots().Has(block)) continue;
    const uint64_t offset = part.block_offset(block);
    const Slice bytes(buffer + (offset - start), part.block_bytes(block));
    Block parsed;
    if (!AdoptBlock(offset, bytes, nullptr, ReadTier::kNoWait, CacheFill::kIfRoom, &parsed).ok()) {
      return false;
    }
    Increment(&counters_->blocks_from_page_cache);
    part.slots().Insert(block, std::move(parsed), CacheFill::kIfRoom);
    if (!part.slots().Has(block)) return false;
  }
  return *next < parts_.blocks();
}

Status TableReader::ReadRange(uint64_t offset, size_t size, ReadTier tier, char* to,
                              uint32_t blocks) const {
  const bool may_wait = tier != ReadTier::kNoWait;
  std::atomic<uint64_t>* source = &counters_->blocks_from_page_cache;
  if (may_wait && blocks > 0) {
    StartedReads* const started = StartedReads::OfThisThread();
    const bool is_cached = started ? started->WasKnownCached(*file_, offset, size)
                                   : file_->IsKnownCached(offset, size);
    source = is_cached ? &counters_->blocks_known_cached : &counters_->blocks_from_disk;
  }
  Status status = ReadTableBytes(*file_, offset, size, may_wait, to);
  if (status.IsWouldBlock() && !may_wait) Increment(&counters_->would_block);
  if (!status.ok()) return status;
  Increment(&counters_->block_bytes_read, size);
  Increment(source, blocks);
  return status;
}

Status TableReader::AdoptBlock(uint64_t offset, Slice bytes, BlockMemory owner, ReadTier tier,
                               CacheFill fill, Block* parsed) const {
  const Slice stored = bytes.substr(0, bytes.size() - kTableChecksumBytes);
  const uint32_t checksum =
      seed_.Of(KindOf(TablePart::kBlock), offset, stored.data(), stored.size());
  if (checksum != DecodeFixed32(bytes.data() + stored.size())) {
    return Status::Corruption("bad checksum of a block").At(path(), offset);
  }
  if (tier == ReadTier::kNoWait && ContentsBytes(stored) > kNoWaitBytesMax) {
    Increment(&counters_->would_block);
    return Status::WouldBlock();
  }
  return ParseTableBlock(stored, std::move(owner), LifeOf(fill), parsed).At(path(), offset);
}

Status TableReader::DamagedBlock(uint64_t offset) const {
  return Status::Corruption("a block is malformed").At(path(), offset);
}

size_t TableReader::pinned_bytes() const {
  TableSection filter;
  filter.size = properties_.filter_bytes;
  return sizeof(TableReader) + kFileBytes + path().size() + kSections * sizeof(TableSection) +
         properties_.key_first.size() + properties_.key_last.size() + range_tombstones_.bytes() +
         FilterShape(filter).parts() * sizeof(PartSlot);
}

Status TableReader::ApproximateOffset(Slice key, ReadTier tier, uint64_t* offset) const {
  const uint64_t data_bytes = properties_.data_bytes;
  *offset = key > properties_.key_last ? data_bytes : 0;
  if (data_bytes == 0 || key <= properties_.key_first || key > properties_.key_last) {
    return Status::Ok();
  }
  IndexPins pins;
  uint32_t block;
  Status status = parts_.Seek(key, kTrailerFirst, tier, CacheFill::kAlways, &pins, &block);
  if (status.ok()) {
    *offset = pins.part->block_offset(block) - kTableHeaderBytes;
  } else if (pins.summary) {
    const TableIndex& index = pins.summary->index();
    const uint32_t part = pins.summary->PartFor(key, kTrailerFirst);
    *offset = index.block_offset(part) + index.block_bytes(part) / 2 - kTableHeaderBytes;
  } else {
    *offset =
        static_cast<uint64_t>(ShareBefore(properties_, key) * static_cast<double>(data_bytes));
  }
  return status;
}

}  // namespace varve
