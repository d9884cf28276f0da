// DeriveSummary: reads the four arrays of an index side by side, and joins their checksums.
#include "core/table/derived_summary.h"

#include <algorithm>
#include <array>

#include "core/util/coding.h"

namespace varve {
namespace {

constexpr uint64_t kStreamBytes = 64 << 10;
constexpr uint64_t kOffsetBytes = sizeof(uint64_t), kEndBytes = sizeof(uint32_t);

// A section with its checksum. Its start stays in memory. Offsets count from that start.
class StreamedSection {
 public:
  StreamedSection(const SummarySource& source, int number)
      : source_(source),
        section_(source.layout->sections[static_cast<size_t>(number)]),
        kind_(static_cast<uint8_t>(KindOf(TablePart::kSection) + number)) {}

  Status Open() {
    start_.resize(std::min(size() + kTableChecksumBytes, 2 * kStreamBytes));
    return Read(0, &start_);
  }
  const TableSection& section() const { return section_; }
  uint64_t size() const { return section_.size; }
  Slice start() const { return start_; }
  Status Read(uint64_t offset, std::string* to) const {
    return source_.read({section_.offset + offset, to->size()}, to->data());
  }
  uint32_t empty_checksum() const { return source_.seed->Of(kind_, section_.offset, "", 0); }
  Status Damaged(const std::string& what) const {
    return Status::Corruption(what).At(*source_.path, section_.offset);
  }

 private:
  const SummarySource& source_;
  const TableSection& section_;
  const uint8_t kind_;
  std::string start_;
};

// Reads the bytes [start, end) of a section in order.
class SectionStream {
 public:
  SectionStream(const StreamedSection& section, uint64_t start, uint64_t end)
      : section_(section), start_(start), at_(start), end_(end) {
    if (start < section.start().size()) ready_ = section.start().substr(start);
  }

  uint64_t left() const { return end_ - at_; }
  // *bytes is valid until the next call. REQUIRES: size <= left().
  Status Take(uint64_t size, Slice* bytes) {
    VARVE_ASSERT(size <= left());
    if (size > ready_.size()) {
      buffer_.resize(std::max(size, std::min(kStreamBytes, left())));
      VARVE_TRY(section_.Read(at_, &buffer_));
      ready_ = buffer_;
    }
    *bytes = ready_.substr(0, size);
    ready_.remove_prefix(size);
    at_ += size;
    checksum_ = crc32c::Extend(checksum_, bytes->data(), size);
    return Status::Ok();
  }
  Status TakeOnto(uint64_t size, std::string* to) {
    Slice bytes;
    VARVE_TRY(Take(size, &bytes));
    to->append(bytes);
    return Status::Ok();
  }
  // Extends a checksum by the bytes that were taken. A CRC is linear, so the effect of its first
  // value is the same for any bytes of one length.
  uint32_t Extend(uint32_t checksum) const {
    static constexpr std::array<char, 4096> kZeros{};
    uint32_t from_zero = 0;
    for (uint64_t at = start_; at < at_; at += kZeros.size()) {
      const auto size = static_cast<size_t>(std::min<uint64_t>(kZeros.size(), at_ - at));
      checksum = crc32c::Extend(checksum, kZeros.data(), size);
      from_zero = crc32c::Extend(from_zero, kZeros.data(), size);
    }
    return checksum ^ from_zero ^ checksum_;
  }

 private:
  const StreamedSection& section_;
  const uint64_t start_;
  uint64_t at_;
  const uint64_t end_;
  std::string buffer_;
  Slice ready_;
  uint32_t checksum_ = 0;
};

// REQUIRES: the streams cover the section, in order.
Status CheckStreams(const StreamedSection& section, std::initializer_list<SectionStream*> streams) {
  uint32_t checksum = section.empty_checksum();
  Slice bytes;
  for (SectionStream* stream : streams) {
    while (stream->left() > 0) {
      VARVE_TRY(stream->Take(std::min(stream->left(), kStreamBytes), &bytes));
    }
    checksum = stream->Extend(checksum);
  }
  SectionStream stored(section, section.size(), section.size() + kTableChecksumBytes);
  VARVE_TRY(stored.Take(kTableChecksumBytes, &bytes));
  if (checksum == DecodeFixed32(bytes.data())) return Status::Ok();
  return section.Damaged("bad checksum of section \"" + section.section().name + "\"");
}

// Most malformed sections are damaged ones, and those are reported by their checksum.
Status MalformedSection(const StreamedSection& section, const char* what) {
  SectionStream all(section, 0, section.size());
  VARVE_TRY(CheckStreams(section, {&all}));
  return section.Damaged(what);
}

constexpr char kMalformedIndex[] = "the table's index is malformed";

// The places of the arrays in the section "index".
struct IndexArrays {
  // Returns false if they do not fit into the section.
  bool Find(const StreamedSection& index) {
    const Slice start = index.start().substr(0, index.size());
    Slice rest = start;
    if (!GetFixed32(&rest, &blocks) || !GetVarint32(&rest, &common_bytes)) return false;
    common = start.size() - rest.size();
    prefixes = (common + common_bytes + kOffsetBytes - 1) / kOffsetBytes * kOffsetBytes;
    offsets = prefixes + blocks * sizeof(uint64_t);
    ends = offsets + (uint64_t{blocks} + 1) * kOffsetBytes;
    separators = ends + (uint64_t{blocks} + 1) * kEndBytes;
    return separators <= index.size();
  }

  uint32_t blocks = 0, common_bytes = 0;
  uint64_t common = 0, prefixes = 0, offsets = 0, ends = 0, separators = 0;
};

// Makes the checks of TableIndex::Parse and Check, block by block.
class IndexCutter {
 public:
  IndexCutter(const SummarySource& source, const StreamedSection& index, const IndexArrays& at,
              SummaryBuilder* summary)
      : source_(source),
        index_(index),
        at_(at),
        summary_(summary),
        header_(index, 0, at.prefixes),
        prefixes_(index, at.prefixes, at.offsets),
        offsets_(index, at.offsets, at.ends),
        ends_(index, at.ends, at.separators),
        separators_(index, at.separators, index.size()) {}

  Status Run() {
    Slice header;
    VARVE_TRY(header_.Take(at_.prefixes, &header));
    common_ = header.substr(at_.common, at_.common_bytes);
    VARVE_TRY(offsets_.TakeOnto(kOffsetBytes, &part_.offsets));
    VARVE_TRY(ends_.TakeOnto(kEndBytes, &part_.ends));
    if (last_offset() != kTableHeaderBytes || last_end() != 0) return Malformed();
    for (; block_ < at_.blocks; ++block_) VARVE_TRY(AddBlock());
    if (last_offset() != source_.layout->data_end() || separators_.left() != 0) return Malformed();
    if (block_ > first_) EndPart();
    summary_->EndParts(last_end(), at_.blocks);
    return CheckStreams(index_, {&header_, &prefixes_, &offsets_, &ends_, &separators_});
  }

 private:
  Status Malformed(const char* what = kMalformedIndex) const {
    return MalformedSection(index_, what);
  }
  uint64_t first_offset() const { return DecodeFixed64(part_.offsets.data()); }
  uint64_t last_offset() const { return DecodeFixed64(&*(part_.offsets.end() - kOffsetBytes)); }
  uint32_t last_end() const { return DecodeFixed32(&*(part_.ends.end() - kEndBytes)); }

  Status AddBlock() {
    Slice prefix, offset, end, separator;
    VARVE_TRY(prefixes_.Take(sizeof(uint64_t), &prefix));
    VARVE_TRY(offsets_.Take(kOffsetBytes, &offset));
    VARVE_TRY(ends_.Take(kEndBytes, &end));
    const uint64_t from = last_offset(), to = DecodeFixed64(offset.data());
    if (to < from || to - from <= kBlockTrailerBytes || to - from > UINT32_MAX) return Malformed();
    const int64_t size = int64_t{DecodeFixed32(end.data())} - last_end();
    if (size < int64_t{sizeof(uint64_t)} || static_cast<uint64_t>(size) > separators_.left()) {
      return Malformed();
    }
    VARVE_TRY(separators_.Take(static_cast<uint64_t>(size), &separator));
    const Slice key = separator.substr(0, separator.size() - sizeof(uint64_t));
    const uint64_t trailer = DecodeFixed64(separator.data() + key.size());
    if (KeyPrefix(key, common_) != DecodeFixed64(prefix.data())) {
      return Malformed("a prefix in the table's index does not match its separator");
    }
    if (block_ > 0 && CompareEntries(last_key_, last_trailer_, key, trailer) >= 0) {
      return Malformed("the table's separators are out of order");
    }
    const uint32_t blocks = block_ - first_;
    const size_t key_bytes = part_.separators.size() - blocks * sizeof(uint64_t);
    if (IsPartFull(blocks, key_bytes, to - first_offset())) EndPart();
    part_.offsets.append(offset);
    part_.ends.append(end);
    part_.separators.append(separator);
    last_key_.assign(key);
    last_trailer_ = trailer;
    return Status::Ok();
  }

  void EndPart() {
    const uint64_t offset = index_.section().offset + at_.offsets + first_ * kOffsetBytes;
    uint32_t checksum = PartChecksum(*source_.seed, offset, part_.offsets);
    checksum = crc32c::Extend(checksum, part_.ends.data(), part_.ends.size());
    checksum = crc32c::Extend(checksum, part_.separators.data(), part_.separators.size());
    summary_->AddPart({DecodeFixed32(part_.ends.data()), first_, checksum}, first_offset(),
                      last_key_, last_trailer_);
    part_.offsets.erase(0, part_.offsets.size() - kOffsetBytes);
    part_.ends.erase(0, part_.ends.size() - kEndBytes);
    part_.separators.clear();
    first_ = block_;
  }

  const SummarySource& source_;
  const StreamedSection& index_;
  const IndexArrays at_;
  SummaryBuilder* const summary_;
  SectionStream header_, prefixes_, offsets_, ends_, separators_;
  Slice common_;
  uint32_t first_ = 0, block_ = 0;
  struct {
    std::string offsets, ends, separators;
  } part_;  // the PlainRanges of the blocks [first_, block_)
  std::string last_key_;
  uint64_t last_trailer_ = 0;
};

Status CutIndex(const SummarySource& source, SummaryBuilder* summary) {
  StreamedSection index(source, source.index_at);
  VARVE_TRY(index.Open());
  IndexArrays arrays;
  if (!arrays.Find(index)) return MalformedSection(index, kMalformedIndex);
  return IndexCutter(source, index, arrays, summary).Run();
}

Status CutFilter(const SummarySource& source, SummaryBuilder* summary, uint32_t* probes) {
  StreamedSection filter(source, source.filter_at);
  VARVE_TRY(filter.Open());
  SectionStream stream(filter, 0, filter.size());
  if (filter.size() == 0) return CheckStreams(filter, {&stream});
  Slice bytes;
  VARVE_TRY(stream.Take(std::min<uint64_t>(Filter::kHeaderBytes, filter.size()), &bytes));
  if (const Status parsed = Filter::ParseHeader(bytes, filter.size(), probes); !parsed.ok()) {
    VARVE_TRY(CheckStreams(filter, {&stream}));
    return Status(parsed).At(*source.path, filter.section().offset);
  }
  const FilterShape shape(filter.section());
  for (uint32_t part = 0; part < shape.parts(); ++part) {
    const FileRange range = shape.RangeOf(part);
    VARVE_TRY(stream.Take(range.size, &bytes));
    summary->AddFilterPart(PartChecksum(*source.seed, range.offset, bytes));
  }
  return CheckStreams(filter, {&stream});
}

}  // namespace

Status VerifyStreamed(const SummarySource& source, int number) {
  StreamedSection section(source, number);
  VARVE_TRY(section.Open());
  SectionStream all(section, 0, section.size());
  return CheckStreams(section, {&all});
}

Status DeriveSummary(const SummarySource& source, std::string* summary) {
  SummaryBuilder builder;
  VARVE_TRY(CutIndex(source, &builder));
  uint32_t probes = 0;
  if (source.filter_at >= 0) VARVE_TRY(CutFilter(source, &builder, &probes));
  return builder.Finish(probes, source.layout->data_end(), summary);
}

}  // namespace varve
