// TableReader: opens tables, looks up keys and reads blocks.
#include "core/table/reader.h"

#include <algorithm>
#include <utility>

#include "core/block/entry.h"
#include "core/table/block.h"
#include "core/util/coding.h"

namespace varve {
namespace {

constexpr size_t kFilterLead = 8;  // aligns the filter's lines to cache lines
constexpr size_t kStackBlockBytesMax = 16 << 10;

void Increment(std::atomic<uint64_t>* counter, uint64_t by = 1) {
  counter->fetch_add(by, std::memory_order_relaxed);
}

bool IsKnownSection(Slice name) {
  return name == "index" || name == "filter" || name == "refers" || name == "heads" ||
         name == "ranges" || name == "props";
}

}  // namespace

TableReader::TableReader(Key, std::string path, uint64_t number, const FileId& id)
    : path_(std::move(path)), number_(number), id_(id), seed_(id) {}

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
  auto opened = std::make_shared<TableReader>(Key{}, file->path(), number, id);
  opened->file_ = std::move(file);
  opened->counters_ = counters ? std::move(counters) : std::make_shared<ReadCounters>();
  Status loaded = opened->Load(std::move(cache));
  VARVE_TRY(loaded.InFile(opened->path_));
  *table = std::move(opened);
  return Status::Ok();
}

Status TableReader::Load(std::shared_ptr<BlockCache> cache) {
  VARVE_TRY(ReadTableLayout(*file_, id_, &layout_));
  for (const TableSection& section : layout_.sections) {
    if ((section.flags & kSectionRequired) == 0 || IsKnownSection(section.name)) continue;
    return Status::Unsupported("a table needs section \"" + section.name + "\"")
        .At(path_, layout_.directory_offset);
  }
  VARVE_TRY(LoadSections());
  cache_ = std::move(cache);
  // Databases that share the cache have tables with the same numbers.
  const uint64_t identity = number_ ^ DecodeFixed64(reinterpret_cast<const char*>(id_.data()));
  slots_ = std::make_unique<BlockSlots>(cache_.get(), identity, index_.blocks());
  return Status::Ok();
}

Status TableReader::LoadSections() {
  const int index = layout_.Find("index"), properties = layout_.Find("props");
  if (index < 0 || properties < 0) {
    return Status::Corruption("a table without index or properties")
        .At(path_, layout_.directory_offset);
  }
  const auto section = [this](int number) -> const TableSection& {
    return layout_.sections[static_cast<size_t>(number)];
  };
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, index, 0, &index_bytes_));
  VARVE_TRY(TableIndex::Parse(index_bytes_.bytes(section(index).size), kTableHeaderBytes,
                              layout_.data_end(), &index_)
                .At(path_, section(index).offset));
  AlignedBytes bytes;
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, properties, 0, &bytes));
  VARVE_TRY(DecodeProperties(bytes.bytes(section(properties).size), &properties_)
                .At(path_, section(properties).offset));
  if (const int ranges = layout_.Find("ranges"); ranges >= 0) VARVE_TRY(LoadRanges(ranges));
  if (const int filter = layout_.Find("filter"); filter >= 0) VARVE_TRY(LoadFilter(filter));
  return Status::Ok();
}

Status TableReader::LoadFilter(int number) {
  const TableSection& section = layout_.sections[static_cast<size_t>(number)];
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, number, kFilterLead, &filter_bytes_));
  has_filter_ = section.size > 0;
  return Filter::Parse(filter_bytes_.bytes(section.size), &filter_).At(path_, section.offset);
}

Status TableReader::LoadRanges(int number) {
  const TableSection& section = layout_.sections[static_cast<size_t>(number)];
  AlignedBytes bytes;
  VARVE_TRY(ReadTableSection(*file_, seed_, layout_, number, 0, &bytes));
  return RangeTombstones::Decode(bytes.bytes(section.size), &range_tombstones_)
      .At(path_, section.offset);
}

bool TableReader::MayHold(const LookupKey& key, LookupResult* result) const {
  if (!range_tombstones_.empty()) {
    result->covering =
        std::max(result->covering, range_tombstones_.Covering(key.key, key.sequence));
  }
  if (!has_filter_) return true;
  Increment(&counters_->filter_checks);
  if (filter_.MayContain(key.hash)) return true;
  Increment(&counters_->filter_negatives);
  return false;
}

uint32_t TableReader::FindBlock(Slice key, uint64_t trailer) const {
  const TableIndex::Near group = index_.Approach(key);
  slots_->PrefetchSlots(group.first, TableIndex::kGroupBlocks);
  const uint32_t block = index_.Find(group, key, trailer);
  if (block < index_.blocks()) slots_->PrefetchBlock(block);
  return block;
}

Status TableReader::Get(const LookupKey& key, ReadTier tier, LookupResult* result) const {
  if (!MayHold(key, result)) return Status::Ok();
  const uint32_t block = FindBlock(key.key, SeekTrailer(key.sequence));
  return GetFrom(block, BlockPin(), key, tier, result);
}

Status TableReader::GetFrom(uint32_t block, BlockPin pin, const LookupKey& key, ReadTier tier,
                            LookupResult* result) const {
  const uint64_t seek = SeekTrailer(key.sequence);
  for (uint32_t at = block; at < index_.blocks(); ++at, pin.Release()) {
    if (!pin) VARVE_TRY(ReadBlock(at, tier, CacheFill::kAlways, &pin));
    uint64_t trailer;
    Slice value;
    const Block::Found found = pin.get()->Get(key.key, key.hash, seek, &trailer, &value);
    if (found == Block::Found::kDamaged) return DamagedBlock(at);
    if (found == Block::Found::kFound) {
      result->Decide(trailer, value);
      result->pin = std::move(pin);
      return Status::Ok();
    }
    // The versions of a key continue in the next block only if the separator has this key too.
    if (found == Block::Found::kAbsent || index_.separator_key(at) != key.key) break;
  }
  if (has_filter_) Increment(&counters_->filter_false_positives);
  return Status::Ok();
}

bool TableReader::MayReferTo(const LookupKey& key) const {
  return properties_.referred_bytes > 0 && key.sequence >= properties_.sequence_first &&
         key.sequence <= properties_.sequence_last &&
         (!has_filter_ || filter_.MayContain(key.hash));
}

Status TableReader::ReadValue(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin,
                              Slice* value) const {
  VARVE_TRY(ReadBlock(block, tier, fill, pin));
  const char* const start = pin->get()->contents().data();
  BlockEntry entry;
  if (DecodeEntry(start, start + pin->get()->entries_end(), &entry) == nullptr ||
      entry.trailer != index_.separator_trailer(block)) {
    return DamagedBlock(block);
  }
  *value = entry.value;
  return Status::Ok();
}

Status TableReader::ReadBlock(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin) const {
  *pin = slots_->Find(block);
  return *pin ? Status::Ok() : FetchBlock(block, tier, fill, pin);
}

Status TableReader::FetchBlock(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin) const {
  const size_t size = index_.block_bytes(block);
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
  VARVE_TRY(ReadRange(index_.block_offset(block), size, tier, bytes));
  Increment(tier == ReadTier::kNoWait ? &counters_->blocks_from_page_cache
                                      : &counters_->blocks_from_disk);
  Block parsed;
  VARVE_TRY(AdoptBlock(block, bytes, std::move(owner), tier, fill, &parsed));
  *pin = slots_->Insert(block, std::move(parsed), fill);
  CountMiss(block, fill);
  return Status::Ok();
}

// A value file is not preloaded: its blocks serve one key each, and many of them may be garbage.
void TableReader::CountMiss(uint32_t block, CacheFill fill) const {
  if (fill != CacheFill::kAlways || !preloader_ || properties_.values > 0) return;
  if (!misses_.Add(block, index_.blocks())) return;
  const CacheStats cache = cache_->Stats();
  const uint64_t bytes =
      std::max(properties_.data_bytes, properties_.key_bytes + properties_.value_bytes);
  if (cache.used_bytes + bytes <= cache.capacity_bytes) preloader_->Add(this);
}

bool TableReader::Preload(uint32_t* next, char* buffer, size_t buffer_bytes) const {
  const uint32_t first = *next;
  const uint64_t start = index_.block_offset(first);
  uint32_t end = first;
  while (end < index_.blocks() && index_.block_offset(end + 1) - start <= buffer_bytes) ++end;
  *next = std::max(end, first + 1);  // skips a block that is larger than the buffer
  if (!ReadRange(start, index_.block_offset(end) - start, ReadTier::kNoWait, buffer).ok()) {
    return false;
  }
  for (uint32_t block = first; block < end; ++block) {
    if (slots_->Has(block)) continue;
    const char* const bytes = buffer + (index_.block_offset(block) - start);
    Block parsed;
    if (!AdoptBlock(block, bytes, nullptr, ReadTier::kNoWait, CacheFill::kIfRoom, &parsed).ok()) {
      return false;
    }
    Increment(&counters_->blocks_from_page_cache);
    slots_->Insert(block, std::move(parsed), CacheFill::kIfRoom);
    if (!slots_->Has(block)) return false;
  }
  return *next < index_.blocks();
}

Status TableReader::ReadRange(uint64_t offset, size_t size, ReadTier tier, char* to) const {
  size_t read = 0;
  Status status = tier == ReadTier::kNoWait ? file_->ReadAtNoWait(offset, size, to, &read)
                                            : file_->ReadAt(offset, size, to, &read);
  if (status.IsWouldBlock()) {
    Increment(&counters_->would_block);
    return status;
  }
  if (status.ok() && read != size) status = Status::Corruption("the table is cut short");
  if (!status.ok()) return status.At(path_, offset);
  Increment(&counters_->block_bytes_read, size);
  return status;
}

Status TableReader::AdoptBlock(uint32_t block, const char* bytes, BlockMemory owner, ReadTier tier,
                               CacheFill fill, Block* parsed) const {
  const uint64_t offset = index_.block_offset(block);
  const size_t size = index_.block_bytes(block) - kTableChecksumBytes;
  const uint32_t checksum = seed_.Of(static_cast<uint8_t>(TablePart::kBlock), offset, bytes, size);
  if (checksum != DecodeFixed32(bytes + size)) {
    return Status::Corruption("bad checksum of a block").At(path_, offset);
  }
  const Slice stored(bytes, size);
  if (tier == ReadTier::kNoWait && ContentsBytes(stored) > kNoWaitBytesMax) {
    Increment(&counters_->would_block);
    return Status::WouldBlock();
  }
  return ParseTableBlock(stored, std::move(owner), LifeOf(fill), parsed).At(path_, offset);
}

Status TableReader::DamagedBlock(uint32_t block) const {
  return Status::Corruption("a block is malformed").At(path_, index_.block_offset(block));
}

size_t TableReader::pinned_bytes() const {
  return properties_.index_bytes + index_.own_bytes() + properties_.filter_bytes +
         range_tombstones_.bytes() + (cache_ == nullptr ? 0 : index_.blocks() * sizeof(CacheSlot));
}

uint64_t TableReader::ApproximateOffset(Slice key) const {
  return index_.block_offset(index_.Find(key, kTrailerFirst)) - kTableHeaderBytes;
}

}  // namespace varve
