// PartReader: finds parts in the cache, or reads, verifies and caches them.
#include "core/table/part_reader.h"

#include <string>
#include <utility>

#include "core/table/reader.h"
#include "core/util/coding.h"

namespace varve {
namespace {

// Ranges that lie within this many bytes are read together.
constexpr uint64_t kJoinedReadBytes = 16 << 10;

Status BadPartChecksum(const char* of) {
  return Status::Corruption(std::string("bad checksum of a part of the table's ") + of);
}

// Pins the part, and caches it if `fill` and the room allow. If another thread has cached this part
// in the meantime, that copy is pinned instead.
template <class Part>
void OfferPart(BlockCache* cache, PartSlot* slot, PartSlot* parent, CacheFill fill,
               std::unique_ptr<Part>* part, PartPin<Part>* pin) {
  std::unique_ptr<CachedPart> offered = std::move(*part);
  if (cache != nullptr && cache->InsertPart(slot, parent, fill, &offered)) return pin->Adopt(slot);
  part->reset(static_cast<Part*>(offered.release()));
}

}  // namespace

void PartReader::Attach(const Table& table, uint32_t blocks) {
  table_ = table;
  blocks_ = blocks;
}

Status PartReader::FindSections() {
  const TableLayout& layout = *table_.layout;
  index_at_ = layout.Find("index");
  filter_at_ = layout.Find("filter");
  parts_at_ = layout.Find("parts");
  summary_at_ = parts_at_ < 0 ? -1 : layout.Find("summary");
  const bool has_data = layout.data_end() > kTableHeaderBytes;
  if ((blocks_ > 0) != has_data) {
    return Status::Corruption("the table's number of blocks is impossible")
        .At(table_.file->path(), layout.directory_offset);
  }
  if (filter_at_ < 0 || section(filter_at_).size == 0 || blocks_ == 0) return Status::Ok();
  const FilterShape shape(section(filter_at_));
  const uint64_t bytes = Filter::kHeaderBytes + uint64_t{shape.lines} * Filter::kLineBytes;
  if (shape.lines == 0 || bytes != section(filter_at_).size) {
    return Status::Corruption("the filter's size is impossible")
        .At(table_.file->path(), section(filter_at_).offset);
  }
  filter_ = shape;
  filter_slots_ = std::make_unique<PartSlot[]>(filter_.parts());
  has_filter_.store(true, std::memory_order_release);
  return Status::Ok();
}

PartReader::~PartReader() {
  if (table_.cache == nullptr) return;
  table_.cache->DropParts(filter_slots_.get(), filter_.parts());
  if (PartPin<TableSummary> summary; summary.Find(&summary_)) {
    table_.cache->DropParts(summary->slot(0), summary->parts());
  }
  table_.cache->DropParts(&summary_, 1);
}

Status PartReader::Seek(Slice key, uint64_t trailer, ReadTier tier, CacheFill fill, IndexPins* pins,
                        uint32_t* block) const {
  *block = blocks_;
  if (blocks_ == 0) return Status::Ok();
  VARVE_TRY(PinSummary(tier, fill, pins));
  VARVE_TRY(PinPart(pins->summary->PartFor(key, trailer), tier, fill, pins));
  const IndexPart& part = *pins->part;
  const TableIndex::Near group = part.Approach(key);
  part.slots().PrefetchSlots(part.first() + group.first, TableIndex::kGroupBlocks);
  *block = part.Find(group, key, trailer);
  VARVE_ASSERT(part.Has(*block) || *block == blocks_);
  if (*block < blocks_) part.slots().PrefetchBlock(*block);
  return Status::Ok();
}

void PartReader::StartGroup(const TableSummary& summary, uint32_t number) const {
  const uint32_t first = number - number % kGroupParts;
  const uint32_t end = std::min(first + kGroupParts, summary.parts());
  if (summary_at_ >= 0) {
    return table_.file->StartRead(section(parts_at_).offset + summary.offset(first),
                                  summary.offset(end) - summary.offset(first));
  }
  const auto from = summary.PlainRanges(section(index_at_), first);
  const auto to = summary.PlainRanges(section(index_at_), end - 1);
  for (size_t i = 0; i < from.size(); ++i) {
    table_.file->StartRead(from[i].offset, to[i].offset + to[i].size - from[i].offset);
  }
}

Status PartReader::EnterAnother(uint32_t block, ReadTier tier, CacheFill fill,
                                IndexPins* pins) const {
  VARVE_TRY(PinSummary(tier, fill, pins));
  return PinPart(pins->summary->PartOf(block), tier, fill, pins);
}

inline Status PartReader::PinPart(uint32_t number, ReadTier tier, CacheFill fill,
                                  IndexPins* pins) const {
  if (pins->part) {
    if (pins->part->number() == number) return Status::Ok();
    pins->part.Release();
  }
  if (pins->part.Find(pins->summary->slot(number))) return Status::Ok();
  return LoadPart(number, tier, fill, pins);
}

Status PartReader::LoadSummary(ReadTier tier, CacheFill fill, IndexPins* pins) const {
  VARVE_TRY(table_.reader->Load(tier));
  // Otherwise each long scan would read the whole index again while the cache is full.
  if (summary_at_ < 0 && fill == CacheFill::kIfRoom) fill = CacheFill::kAlways;
  // Concurrent readers share one load, unless it would not be cached.
  std::unique_lock lock(summary_mutex_, std::defer_lock);
  if (tier == ReadTier::kMayBlock && fill == CacheFill::kAlways) {
    lock.lock();
    if (pins->summary.Find(&summary_)) return Status::Ok();
  }
  std::unique_ptr<TableSummary> summary;
  VARVE_TRY(ReadSummary(tier, LifeOf(fill), &summary));
  if (summary_at_ < 0 && summary->parts() > 1) summary->MarkCostly();
  OfferPart(table_.cache, &summary_, nullptr, fill, &summary, &pins->summary);
  if (summary) pins->summary = PartPin(std::move(summary));
  return Status::Ok();
}

Status PartReader::LoadPart(uint32_t number, ReadTier tier, CacheFill fill, IndexPins* pins) const {
  std::unique_ptr<IndexPart> part;
  VARVE_TRY(ReadPart({&*pins->summary, number, LifeOf(fill)}, tier, &part));
  if (fill != CacheFill::kNever && pins->summary.is_cached()) {
    part->AddSlots(table_.cache, table_.identity);
    OfferPart(table_.cache, pins->summary->slot(number), &summary_, fill, &part, &pins->part);
    if (!part) return Status::Ok();
    part->RemoveSlots();
  }
  pins->part = PartPin(std::move(part));
  return Status::Ok();
}

Status PartReader::LoadAndMatch(uint64_t hash, ReadTier tier, bool* may_contain) const {
  const uint32_t line = Filter::LineOf(hash, filter_.lines);
  const uint32_t number = line >> filter_.shift;
  VARVE_TRY(Allow(filter_.RangeOf(number).size, tier));
  IndexPins pins;
  VARVE_TRY(PinSummary(tier, CacheFill::kAlways, &pins));
  PartPin<FilterPart> part;
  VARVE_TRY(LoadFilterPart(*pins.summary, number, tier, CacheFill::kAlways, &part));
  *may_contain = Matches(*part, line, hash);
  return Status::Ok();
}

Status PartReader::LoadFilterPart(const TableSummary& summary, uint32_t number, ReadTier tier,
                                  CacheFill fill, PartPin<FilterPart>* pin) const {
  const FileRange range = filter_.RangeOf(number);
  std::unique_ptr<FilterPart> part = FilterPart::New(range.size);
  VARVE_TRY(Read(range, tier, part->lines()));
  if (PartChecksum(*table_.seed, range.offset, Slice(part->lines(), range.size)) !=
      summary.filter_checksum(number)) {
    return BadPartChecksum("filter").At(table_.file->path(), range.offset);
  }
  probes_.store(summary.probes(), std::memory_order_relaxed);
  OfferPart(table_.cache, &filter_slots_[number], nullptr, fill, &part, pin);
  if (part) *pin = PartPin(std::move(part));
  return Status::Ok();
}

// A table without stored parts has only one, or is not new.
void PartReader::Warm() const {
  constexpr ReadTier kTier = ReadTier::kMayBlock;
  constexpr CacheFill kFill = CacheFill::kIfRoom;
  IndexPins pins;
  if (summary_at_ < 0 || !PinSummary(kTier, kFill, &pins).ok() || !pins.summary.is_cached()) return;
  for (uint32_t number = 0; number < filter_.parts(); ++number) {
    PartPin<FilterPart> part;
    if (!LoadFilterPart(*pins.summary, number, kTier, kFill, &part).ok() || !part.is_cached()) {
      return;
    }
  }
  for (uint32_t number = 0; number < pins.summary->parts(); ++number) {
    if (!PinPart(number, kTier, kFill, &pins).ok() || !pins.part.is_cached()) return;
  }
}

Status PartReader::ParseSummary(Slice bytes, int from, BlockLife life,
                                std::unique_ptr<TableSummary>* summary) const {
  return TableSummary::Parse(bytes, blocks_, table_.layout->data_end(), filter_.parts(), life,
                             summary)
      .At(table_.file->path(), section(from).offset);
}

SummarySource PartReader::SourceFor(ReadTier tier) const {
  const auto read = [this, tier](FileRange range, char* to) { return Read(range, tier, to); };
  return {table_.seed, table_.layout, &table_.file->path(), index_at_, filter_at_, read};
}

Status PartReader::VerifySection(int number) const {
  return VerifyStreamed(SourceFor(ReadTier::kMayBlock), number);
}

Status PartReader::ReadPlainSummary(ReadTier tier, BlockLife life,
                                    std::unique_ptr<TableSummary>* summary) const {
  VARVE_TRY(Allow(section(index_at_).size + (filter_at_ < 0 ? 0 : section(filter_at_).size), tier));
  std::string derived;
  VARVE_TRY(DeriveSummary(SourceFor(tier), &derived));
  return ParseSummary(derived, index_at_, life, summary);
}

Status PartReader::ReadSummary(ReadTier tier, BlockLife life,
                               std::unique_ptr<TableSummary>* summary) const {
  if (summary_at_ < 0) return ReadPlainSummary(tier, life, summary);
  AlignedBytes bytes;
  VARVE_TRY(Allow(section(summary_at_).size, tier));
  VARVE_TRY(ReadSection(summary_at_, tier, &bytes));
  VARVE_TRY(ParseSummary(bytes.bytes(section(summary_at_).size), summary_at_, life, summary));
  if ((*summary)->offset((*summary)->parts()) == section(parts_at_).size) return Status::Ok();
  return Status::Corruption("the table's summary does not fit its parts")
      .At(table_.file->path(), section(summary_at_).offset);
}

Status PartReader::ReadPart(const IndexPart::Source& source, ReadTier tier,
                            std::unique_ptr<IndexPart>* part) const {
  if (summary_at_ < 0) {
    return ReadPlainPart(source, tier, part).At(table_.file->path(), section(index_at_).offset);
  }
  const uint64_t start = source.summary->offset(source.number);
  const FileRange range{section(parts_at_).offset + start,
                        source.summary->offset(source.number + 1) - start};
  VARVE_TRY(Allow(range.size, tier));
  const auto memory = std::make_unique_for_overwrite<char[]>(range.size);
  VARVE_TRY(Read(range, tier, memory.get()));
  const Slice bytes(memory.get(), range.size);
  if (PartChecksum(*table_.seed, range.offset, bytes) != source.summary->checksum(source.number)) {
    return BadPartChecksum("index").At(table_.file->path(), range.offset);
  }
  return IndexPart::Decode(source, bytes, part).At(table_.file->path(), range.offset);
}

Status PartReader::ReadPlainPart(const IndexPart::Source& source, ReadTier tier,
                                 std::unique_ptr<IndexPart>* part) const {
  const auto ranges = source.summary->PlainRanges(section(index_at_), source.number);
  const FileRange all{ranges[0].offset, ranges[2].offset + ranges[2].size - ranges[0].offset};
  const bool is_joined = all.size <= kJoinedReadBytes;
  const uint64_t size = is_joined ? all.size : ranges[0].size + ranges[1].size + ranges[2].size;
  VARVE_TRY(Allow(size, tier));
  const auto memory = std::make_unique_for_overwrite<char[]>(size);
  if (is_joined) VARVE_TRY(Read(all, tier, memory.get()));
  std::array<Slice, 3> bytes;
  uint32_t checksum = PartChecksum(*table_.seed, all.offset, Slice());
  for (size_t i = 0, used = 0; i < ranges.size(); used += ranges[i++].size) {
    char* const to = memory.get() + (is_joined ? ranges[i].offset - all.offset : used);
    if (!is_joined) VARVE_TRY(Read(ranges[i], tier, to));
    bytes[i] = Slice(to, ranges[i].size);
    checksum = crc32c::Extend(checksum, to, ranges[i].size);
  }
  if (checksum != source.summary->checksum(source.number)) return BadPartChecksum("index");
  return IndexPart::DecodePlain(source, bytes, part);
}

Status PartReader::Verify(const std::function<Status(const IndexPart&)>& visit) const {
  constexpr ReadTier kTier = ReadTier::kMayBlock;
  std::unique_ptr<TableSummary> plain, stored;
  VARVE_TRY(ReadPlainSummary(kTier, BlockLife::kShort, &plain));
  if (summary_at_ >= 0) {
    VARVE_TRY(ReadSummary(kTier, BlockLife::kShort, &stored));
    if (stored->probes() != plain->probes()) return StoredPartsDiffer();
    for (uint32_t number = 0; number < filter_.parts(); ++number) {
      if (stored->filter_checksum(number) != plain->filter_checksum(number)) {
        return StoredPartsDiffer();
      }
    }
  }
  std::unique_ptr<IndexPart> part, stored_part;
  for (uint32_t number = 0; number < plain->parts(); ++number) {
    VARVE_TRY(ReadPlainPart({plain.get(), number, BlockLife::kShort}, kTier, &part)
                  .At(table_.file->path(), section(index_at_).offset));
    if (stored) VARVE_TRY(CompareStored(*part, *stored, &stored_part));
    VARVE_TRY(visit(*part));
  }
  return Status::Ok();
}

Status PartReader::CompareStored(const IndexPart& plain, const TableSummary& stored,
                                 std::unique_ptr<IndexPart>* part) const {
  for (uint32_t block = plain.first(); block < plain.end(); ++block) {
    if (!*part || !(*part)->Has(block)) {
      VARVE_TRY(
          ReadPart({&stored, stored.PartOf(block), BlockLife::kShort}, ReadTier::kMayBlock, part));
    }
    if ((*part)->block_offset(block) != plain.block_offset(block) ||
        (*part)->separator_key(block) != plain.separator_key(block) ||
        (*part)->separator_trailer(block) != plain.separator_trailer(block)) {
      return StoredPartsDiffer();
    }
  }
  return Status::Ok();
}

Status PartReader::StoredPartsDiffer() const {
  return Status::Corruption("the table's parts do not match its index and filter")
      .At(table_.file->path(), section(parts_at_).offset);
}

Status PartReader::ReadSection(int number, ReadTier tier, AlignedBytes* bytes) const {
  if (tier == ReadTier::kMayBlock) {
    return ReadTableSection(*table_.file, *table_.seed, *table_.layout, number, bytes);
  }
  const FileRange range{section(number).offset, section(number).size + kTableChecksumBytes};
  bytes->Allocate(range.size);
  VARVE_TRY(Read(range, tier, bytes->data()));
  return CheckTableSection(*table_.file, *table_.seed, *table_.layout, number, bytes->data());
}

Status PartReader::Allow(uint64_t bytes, ReadTier tier) const {
  if (tier == ReadTier::kMayBlock || (tier == ReadTier::kNoWait && bytes <= kNoWaitBytesMax)) {
    return Status::Ok();
  }
  table_.would_block->fetch_add(1, std::memory_order_relaxed);
  return Status::WouldBlock();
}

Status PartReader::Read(FileRange range, ReadTier tier, char* to) const {
  Status status =
      ReadTableBytes(*table_.file, range.offset, range.size, tier == ReadTier::kMayBlock, to);
  if (status.IsWouldBlock() && tier != ReadTier::kMayBlock) {
    table_.would_block->fetch_add(1, std::memory_order_relaxed);
  }
  return status;
}

}  // namespace varve
