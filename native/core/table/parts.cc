// The parts of a table's index and filter: cutting, encoding and decoding.
#include "core/table/parts.h"

#include <cstring>
#include <utility>

#include "core/block/entry.h"
#include "core/util/coding.h"

namespace varve {
namespace {

constexpr uint32_t kPartBlocksMax = 128;
// Long keys end a part earlier. It still has several blocks, so that the summary stays small.
constexpr size_t kPartKeyBytes = 4096;
constexpr uint32_t kPartBlocksMin = 16;
constexpr uint32_t kFilterShiftMin = 6;
constexpr uint32_t kFilterPartsMax = 256;
constexpr size_t kSummaryHeaderBytes = 8;

constexpr uint64_t ToWords(uint64_t bytes) { return (bytes + 7) / 8 * 8; }

Status MalformedPart() { return Status::Corruption("a part of the table's index is malformed"); }

uint32_t PartEnd(const TableIndex& index, uint32_t first) {
  uint32_t end = first + 1;
  size_t key_bytes = index.separator_key(first).size();
  for (; end < index.blocks(); ++end) {
    const uint64_t data_bytes = index.block_offset(end + 1) - index.block_offset(first);
    if (IsPartFull(end - first, key_bytes, data_bytes)) break;
    key_bytes += index.separator_key(end).size();
  }
  return end;
}

void EncodePart(const TableIndex& index, uint32_t first, uint32_t end, std::string* to) {
  Slice previous;
  for (uint32_t block = first; block < end; ++block) {
    const Slice key = index.separator_key(block);
    const size_t shared =
        CommonLength(previous.data(), key.data(), std::min(previous.size(), key.size()));
    PutVarint32(to, static_cast<uint32_t>(shared));
    PutLengthPrefixed(to, key.substr(shared));
    PutVarint64(to, index.separator_trailer(block));
    PutVarint32(to, static_cast<uint32_t>(index.block_bytes(block)));
    previous = key;
  }
}

// The blocks [first, end) of an index, and the range of their separators among all separators.
struct PlainSpan {
  uint64_t first, end;
  uint64_t separators_start, separators_end;
};

// The section ends with the block offsets, the separator offsets and the separators of `all`.
std::array<FileRange, 3> RangesOf(const TableSection& index, PlainSpan all, PlainSpan part) {
  const uint64_t separators = index.offset + index.size - all.separators_end;
  const uint64_t ends = separators - (all.end + 1) * sizeof(uint32_t);
  const uint64_t offsets = ends - (all.end + 1) * sizeof(uint64_t);
  const uint64_t count = part.end - part.first + 1;
  return {{{offsets + part.first * sizeof(uint64_t), count * sizeof(uint64_t)},
           {ends + part.first * sizeof(uint32_t), count * sizeof(uint32_t)},
           {separators + part.separators_start, part.separators_end - part.separators_start}}};
}

void PutFilterChecksums(const WholeSections& whole, const crc32c::Seed& seed, SummaryBuilder* to) {
  const FilterShape shape(whole.filter_section);
  for (uint32_t part = 0; part < shape.parts(); ++part) {
    const auto [offset, size] = shape.RangeOf(part);
    const Slice lines = whole.filter_bytes.substr(offset - whole.filter_section.offset, size);
    to->AddFilterPart(PartChecksum(seed, offset, lines));
  }
}

}  // namespace

FilterShape::FilterShape(const TableSection& filter)
    : offset(filter.offset + Filter::kHeaderBytes),
      lines(static_cast<uint32_t>(filter.size / Filter::kLineBytes)),
      shift(kFilterShiftMin) {
  while (parts() > kFilterPartsMax) ++shift;
  mask = (uint32_t{1} << shift) - 1;
}

FileRange FilterShape::RangeOf(uint32_t part) const {
  const uint64_t first = uint64_t{part} << shift;
  const uint64_t count = std::min(uint64_t{1} << shift, lines - first);
  return {offset + first * Filter::kLineBytes, count * Filter::kLineBytes};
}

uint32_t PartChecksum(const crc32c::Seed& seed, uint64_t offset, Slice bytes) {
  return seed.Of(KindOf(TablePart::kPart), offset, bytes.data(), bytes.size());
}

Status WholeSections::Parse(uint64_t data_end) {
  VARVE_TRY(TableIndex::Parse(index_bytes, kTableHeaderBytes, data_end, &index));
  VARVE_TRY(index.Check());
  return Filter::Parse(filter_bytes, &filter);
}

bool IsPartFull(uint32_t blocks, size_t key_bytes, uint64_t data_bytes) {
  // In the summary's index a part stands for one block, whose size has 32 bits.
  return blocks == kPartBlocksMax || (key_bytes >= kPartKeyBytes && blocks >= kPartBlocksMin) ||
         data_bytes > UINT32_MAX;
}

SummaryBuilder::SummaryBuilder() : bytes_(kSummaryHeaderBytes, '\0') {}

void SummaryBuilder::AddPlace(PartPlace place) {
  PutFixed64(&bytes_, place.offset);
  PutFixed32(&bytes_, place.first_block);
  PutFixed32(&bytes_, place.checksum);
}

void SummaryBuilder::AddPart(PartPlace place, uint64_t block_offset, Slice key, uint64_t trailer) {
  AddPlace(place);
  index_.Add(block_offset, key, trailer);
  ++parts_;
}

void SummaryBuilder::EndParts(uint64_t offset, uint32_t blocks) { AddPlace({offset, blocks, 0}); }

void SummaryBuilder::AddFilterPart(uint32_t checksum) { PutFixed32(&bytes_, checksum); }

Status SummaryBuilder::Finish(uint32_t probes, uint64_t data_end, std::string* summary) {
  EncodeFixed32(bytes_.data(), parts_);
  EncodeFixed32(bytes_.data() + 4, probes);
  bytes_.resize(ToWords(bytes_.size()));
  std::string section;
  VARVE_TRY(index_.Finish(data_end, &section));
  *summary = std::move(bytes_.append(section));
  return Status::Ok();
}

bool HasSeveralParts(const TableIndex& index) {
  return index.blocks() > 0 && PartEnd(index, 0) < index.blocks();
}

Status EncodeSummary(const WholeSections& whole, const crc32c::Seed& seed, uint64_t parts_offset,
                     std::string* parts, std::string* summary) {
  const TableIndex& index = whole.index;
  SummaryBuilder builder;
  for (uint32_t first = 0, end = 0; first < index.blocks(); first = end) {
    end = PartEnd(index, first);
    const size_t start = parts->size();
    EncodePart(index, first, end, parts);
    const uint32_t checksum = PartChecksum(seed, parts_offset + start, Slice(*parts).substr(start));
    builder.AddPart({start, first, checksum}, index.block_offset(first),
                    index.separator_key(end - 1), index.separator_trailer(end - 1));
  }
  builder.EndParts(parts->size(), index.blocks());
  PutFilterChecksums(whole, seed, &builder);
  return builder.Finish(whole.filter.probes(), index.block_offset(index.blocks()), summary);
}

Status TableSummary::Parse(Slice bytes, uint32_t blocks, uint64_t data_end, uint32_t filter_parts,
                           BlockLife life, std::unique_ptr<TableSummary>* summary) {
  const auto malformed = [] { return Status::Corruption("the table's summary is malformed"); };
  if (bytes.size() < kSummaryHeaderBytes) return malformed();
  std::unique_ptr<TableSummary> made(new (Room{bytes.size(), life}) TableSummary());
  char* const copy = reinterpret_cast<char*>(made.get()) + sizeof(TableSummary);
  std::memcpy(copy, bytes.data(), bytes.size());
  bytes = Slice(copy, bytes.size());
  const uint32_t parts = DecodeFixed32(bytes.data());
  made->probes_ = DecodeFixed32(bytes.data() + 4);
  const uint64_t checksums_at = kSummaryHeaderBytes + (uint64_t{parts} + 1) * sizeof(Place);
  const uint64_t index_at = ToWords(checksums_at + filter_parts * sizeof(uint32_t));
  if (index_at > bytes.size() || made->probes_ > Filter::kProbesMax) return malformed();
  const auto* const places = reinterpret_cast<const Place*>(bytes.data() + kSummaryHeaderBytes);
  made->places_ = places;
  made->filter_checksums_ = reinterpret_cast<const uint32_t*>(bytes.data() + checksums_at);
  VARVE_TRY(TableIndex::Parse(bytes.substr(index_at), kTableHeaderBytes, data_end, &made->index_));
  VARVE_TRY(made->index_.Check());
  if (made->parts() != parts || places[0].first_block != 0 || places[parts].first_block != blocks) {
    return malformed();
  }
  for (uint32_t i = 0; i < parts; ++i) {
    const Place &place = places[i], &next = places[i + 1];
    if (place.first_block >= next.first_block || place.offset >= next.offset) return malformed();
  }
  made->slots_ = CachedVector<PartSlot>(parts);
  made->charge_ =
      sizeof(TableSummary) + bytes.size() + made->index_.own_bytes() + parts * sizeof(PartSlot);
  *summary = std::move(made);
  return Status::Ok();
}

uint32_t TableSummary::PartOf(uint32_t block) const {
  VARVE_ASSERT(block < first_block(parts()));
  const Place* const after = std::partition_point(
      places_, places_ + parts(), [block](const Place& one) { return one.first_block <= block; });
  return static_cast<uint32_t>(after - places_) - 1;
}

std::array<FileRange, 3> TableSummary::PlainRanges(const TableSection& index, uint32_t part) const {
  const auto span = [this](uint32_t from, uint32_t to) {
    return PlainSpan{first_block(from), first_block(to), offset(from), offset(to)};
  };
  return RangesOf(index, span(0, parts()), span(part, part + 1));
}

Status IndexPart::Decode(const Source& source, Slice bytes, std::unique_ptr<IndexPart>* part) {
  TableIndexBuilder builder;
  uint64_t offset = source.summary->index().block_offset(source.number);
  std::string key;
  for (uint32_t blocks = 0; !bytes.empty(); ++blocks) {
    // Without this limit, shared prefixes could expand to the square of the part's size.
    if (blocks == kPartBlocksMax) return MalformedPart();
    uint32_t shared, size;
    uint64_t trailer;
    Slice rest;
    if (!GetVarint32(&bytes, &shared) || shared > key.size() || !GetLengthPrefixed(&bytes, &rest) ||
        !GetVarint64(&bytes, &trailer) || !GetVarint32(&bytes, &size)) {
      return MalformedPart();
    }
    key.resize(shared);
    key.append(rest);
    if (!builder.Follows(offset, key, trailer)) return MalformedPart();
    builder.Add(offset, key, trailer);
    offset += size;
  }
  return Build(source, &builder, offset, part);
}

// The checksum has shown that these are the bytes from which the summary was derived, and those
// were parsed and checked.
Status IndexPart::DecodePlain(const Source& source, const std::array<Slice, 3>& ranges,
                              std::unique_ptr<IndexPart>* part) {
  const auto& [offsets, ends, separators] = ranges;
  const size_t blocks = ends.size() / sizeof(uint32_t) - 1;
  TableIndexBuilder builder;
  Slice rest = separators;
  for (size_t i = 0; i < blocks; ++i) {
    const char* const end = ends.data() + i * sizeof(uint32_t);
    const size_t size = DecodeFixed32(end + sizeof(uint32_t)) - DecodeFixed32(end);
    if (size < sizeof(uint64_t) || size > rest.size()) return MalformedPart();
    const Slice key = rest.substr(0, size - sizeof(uint64_t));
    const uint64_t offset = DecodeFixed64(offsets.data() + i * sizeof(uint64_t));
    const uint64_t trailer = DecodeFixed64(rest.data() + key.size());
    if (!builder.Follows(offset, key, trailer)) return MalformedPart();
    builder.Add(offset, key, trailer);
    rest.remove_prefix(size);
  }
  return Build(source, &builder, DecodeFixed64(offsets.data() + blocks * sizeof(uint64_t)), part);
}

Status IndexPart::Build(const Source& source, TableIndexBuilder* builder, uint64_t data_end,
                        std::unique_ptr<IndexPart>* part) {
  const TableIndex& top = source.summary->index();
  const uint32_t number = source.number;
  std::string section;
  VARVE_TRY(builder->Finish(data_end, &section));
  TableIndex index;
  VARVE_TRY(
      TableIndex::Parse(section, top.block_offset(number), top.block_offset(number + 1), &index));
  const uint32_t first = source.summary->first_block(number), blocks = index.blocks();
  if (blocks != source.summary->first_block(number + 1) - first ||
      index.separator_key(blocks - 1) != top.separator_key(number) ||
      index.separator_trailer(blocks - 1) != top.separator_trailer(number)) {
    return MalformedPart();
  }
  const size_t index_bytes = ToWords(index.CompactBytes());
  const Room room{index_bytes + (size_t{blocks} + 1) * sizeof(uint32_t), source.life};
  std::unique_ptr<IndexPart> made(new (room) IndexPart());
  char* const memory = reinterpret_cast<char*>(made.get()) + sizeof(IndexPart);
  auto* const offsets = reinterpret_cast<uint32_t*>(memory + index_bytes);
  made->number_ = number;
  made->first_ = first;
  made->start_ = index.block_offset(0);
  // The summary's index has shown that the size of all these blocks has 32 bits.
  for (uint32_t i = 0; i <= blocks; ++i) {
    offsets[i] = static_cast<uint32_t>(index.block_offset(i) - made->start_);
  }
  made->offsets_ = offsets;
  index.CompactInto(memory);
  made->index_ = std::move(index);
  made->RemoveSlots();
  made->charge_ =
      sizeof(IndexPart) + room.bytes + made->index_.own_bytes() + blocks * sizeof(CacheSlot);
  *part = std::move(made);
  return Status::Ok();
}

void IndexPart::AddSlots(BlockCache* cache, uint64_t table_identity) {
  slots_.emplace(cache, table_identity, index_.blocks(), first_);
}

void IndexPart::RemoveSlots() { AddSlots(nullptr, 0); }

std::unique_ptr<FilterPart> FilterPart::New(size_t bytes) {
  const Room room{bytes + Filter::kLineBytes, BlockLife::kCached};
  std::unique_ptr<FilterPart> part(new (room) FilterPart());
  part->charge_ = sizeof(FilterPart) + room.bytes;
  return part;
}

}  // namespace varve
