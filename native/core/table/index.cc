// TableIndex: encoding, verification and search.
#include "core/table/index.h"

#include <algorithm>
#include <cstring>

#include "core/entry/prefix_search.h"
#include "core/table/format.h"
#include "core/util/assertion.h"
#include "core/util/coding.h"
#include "core/util/prefetch.h"

namespace varve {
namespace {

constexpr size_t kWord = sizeof(uint64_t);

size_t CommonBytes(Slice a, Slice b) {
  return static_cast<size_t>(
      std::mismatch(a.begin(), a.begin() + std::min(a.size(), b.size()), b.begin()).first -
      a.begin());
}

constexpr uint32_t kLongRun = 16;

// The end of the words from `low` on that equal `word`. Most runs are short, so the steps begin small.
uint32_t RunEnd(const uint64_t* words, uint64_t word, uint32_t low, uint32_t high) {
  if (word == ~uint64_t{0}) return high;
  size_t step = 1;
  for (; step <= high - low && words[low + step - 1] == word; step *= 2)
    low += static_cast<uint32_t>(step);
  return low + static_cast<uint32_t>(
                   CountBelow(words + low, std::min<size_t>(step - 1, high - low), word + 1));
}

// CountBelow for a whole group whose last word is not below `word`. The compiler unrolls it.
inline size_t CountBelowInGroup(const uint64_t* words, uint64_t word) {
  size_t count = 0;
  for (size_t half = TableIndex::kGroupBlocks / 2; half > 0; half /= 2) {
    count += half * static_cast<size_t>(words[count + half - 1] < word);
  }
  return count;
}

}  // namespace

std::string ShortestSeparator(Slice last, Slice next) {
  VARVE_ASSERT(last < next);
  const size_t at = CommonBytes(last, next);
  if (at == last.size()) return std::string(last);
  const auto low = static_cast<uint8_t>(last[at]);
  const auto high = static_cast<uint8_t>(next[at]);
  if (low + 1 < high || next.size() > at + 1) {
    if (last.size() == at + 1) return std::string(last);
    std::string separator(last.substr(0, at));
    separator.push_back(static_cast<char>(low + 1));
    return separator;
  }
  // `next` is the lowest key with this prefix and the greater byte, so the separator keeps the
  // lower byte.
  for (size_t i = at + 1; i + 1 < last.size(); ++i) {
    if (static_cast<uint8_t>(last[i]) == 0xff) continue;
    std::string separator(last.substr(0, i + 1));
    separator[i] = static_cast<char>(static_cast<uint8_t>(last[i]) + 1);
    return separator;
  }
  return std::string(last);
}

void TableIndexBuilder::Add(uint64_t offset, Slice key, uint64_t trailer) {
  VARVE_ASSERT(Follows(offset, key, trailer));
  offsets_.push_back(offset);
  separators_.append(key);
  PutFixed64(&separators_, trailer);
  ends_.push_back(separators_.size());
}

size_t TableIndexBuilder::SizeEstimate() const {
  return separators_.size() + offsets_.size() * (2 * kWord + sizeof(uint32_t)) + 4 * kWord;
}

Status TableIndexBuilder::Finish(uint64_t data_end, std::string* section) {
  if (separators_.size() > UINT32_MAX || offsets_.size() >= UINT32_MAX) {
    return Status(Code::kTooLarge, "the table's index outgrew the format");
  }
  const size_t blocks = offsets_.size();
  const auto key_of = [this](size_t block) {
    const size_t start = block == 0 ? 0 : ends_[block - 1];
    return Slice(separators_).substr(start, ends_[block] - start - kWord);
  };
  Slice common;
  if (blocks > 0) {
    common = key_of(0).substr(0, CommonBytes(key_of(0), key_of(blocks - 1)));
  }
  section->clear();
  PutFixed32(section, static_cast<uint32_t>(blocks));
  PutLengthPrefixed(section, common);
  section->resize((section->size() + kWord - 1) / kWord * kWord);
  for (size_t i = 0; i < blocks; ++i) PutFixed64(section, KeyPrefix(key_of(i), common));
  for (const uint64_t offset : offsets_) PutFixed64(section, offset);
  PutFixed64(section, data_end);
  PutFixed32(section, 0);
  for (const size_t end : ends_) PutFixed32(section, static_cast<uint32_t>(end));
  section->append(separators_);
  return Status::Ok();
}

Status TableIndex::Parse(Slice section, uint64_t data_start, uint64_t data_end, TableIndex* index) {
  const Status malformed = Status::Corruption("the table's index is malformed");
  *index = TableIndex();
  Slice rest = section;
  uint32_t blocks;
  if (!GetFixed32(&rest, &blocks) || !GetLengthPrefixed(&rest, &index->common_)) return malformed;
  const size_t start = (section.size() - rest.size() + kWord - 1) / kWord * kWord;
  const uint64_t arrays = uint64_t{blocks} * kWord + (uint64_t{blocks} + 1) * (kWord + 4);
  if (start > section.size() || arrays > section.size() - start) return malformed;
  const char* const at = section.data() + start;
  index->blocks_ = blocks;
  index->prefixes_ = reinterpret_cast<const uint64_t*>(at);
  index->offsets_ = index->prefixes_ + blocks;
  index->ends_ = reinterpret_cast<const uint32_t*>(index->offsets_ + blocks + 1);
  index->separators_ = at + arrays;
  if (index->offsets_[0] != data_start || index->offsets_[blocks] != data_end) return malformed;
  if (index->ends_[0] != 0 || index->ends_[blocks] != section.size() - start - arrays) {
    return malformed;
  }
  for (uint32_t i = 0; i < blocks; ++i) {
    const uint64_t from = index->offsets_[i], to = index->offsets_[i + 1];
    if (to < from || to - from <= kBlockTrailerBytes || to - from > UINT32_MAX) return malformed;
    if (uint64_t{index->ends_[i]} + kWord > index->ends_[i + 1]) return malformed;
  }
  index->summary_.resize(blocks / kGroupBlocks);
  for (size_t i = 0; i < index->summary_.size(); ++i) {
    index->summary_[i] = index->prefixes_[(i + 1) * kGroupBlocks - 1];
  }
  index->IndexRuns();
  return Status::Ok();
}

uint64_t TableIndex::separator_trailer(uint32_t block) const {
  VARVE_ASSERT(block < blocks_);
  return trailer_bytes_ == 0 ? kTrailerLast : DecodeFixed64(separators_ + ends_[block + 1] - kWord);
}

bool TableIndex::NeedsTrailers() const {
  for (uint32_t i = 0; i < blocks_; ++i) {
    if (separator_trailer(i) != kTrailerLast) return true;
  }
  return false;
}

size_t TableIndex::CompactBytes() const {
  const size_t separators = ends_[blocks_] - (NeedsTrailers() ? 0 : blocks_ * kWord);
  return blocks_ * kWord + (size_t{blocks_} + 1) * sizeof(uint32_t) + separators;
}

void TableIndex::CompactInto(char* to) {
  VARVE_ASSERT(offsets_ != nullptr && blocks_ > 0 && separator_key(0).starts_with(common_));
  const uint32_t trailer_bytes = NeedsTrailers() ? kWord : 0;
  auto* const prefixes = reinterpret_cast<uint64_t*>(to);
  auto* const ends = reinterpret_cast<uint32_t*>(prefixes + blocks_);
  char* const separators = reinterpret_cast<char*>(ends + blocks_ + 1);
  std::copy_n(prefixes_, blocks_, prefixes);
  ends[0] = 0;
  for (uint32_t i = 0; i < blocks_; ++i) {
    const Slice key = separator_key(i);
    std::memcpy(separators + ends[i], key.data(), key.size() + trailer_bytes);
    ends[i + 1] = ends[i] + static_cast<uint32_t>(key.size()) + trailer_bytes;
  }
  trailer_bytes_ = trailer_bytes;
  common_ = Slice(separators, common_.size());
  prefixes_ = prefixes;
  offsets_ = nullptr;
  ends_ = ends;
  separators_ = separators;
}

void TableIndex::IndexRuns() {
  for (uint32_t low = 0, high = 0; low < blocks_; low = high) {
    while (high < blocks_ && prefixes_[high] == prefixes_[low]) ++high;
    if (high - low < kLongRun) continue;
    inner_.resize(blocks_);
    const Slice first = separator_key(low);
    const Slice common = first.substr(0, CommonBytes(first, separator_key(high - 1)));
    runs_.push_back({low, high, static_cast<uint32_t>(common.size())});
    for (uint32_t i = low; i < high; ++i) inner_[i] = KeyPrefix(separator_key(i), common);
  }
}

const TableIndex::Run* TableIndex::RunAt(uint32_t low, uint64_t prefix) const {
  if (blocks_ - low < kLongRun || prefixes_[low + kLongRun - 1] != prefix) return nullptr;
  const auto run = std::lower_bound(runs_.begin(), runs_.end(), low,
                                    [](const Run& one, uint32_t at) { return one.low < at; });
  return run != runs_.end() && run->low == low ? &*run : nullptr;
}

TableIndex::Near TableIndex::Approach(Slice key) const {
  const uint64_t prefix = KeyPrefix(key, common_);
  const auto first =
      static_cast<uint32_t>(CountBelow(summary_.data(), summary_.size(), prefix)) * kGroupBlocks;
  PrefetchBytes(prefixes_ + first, kGroupBlocks * kWord);
  PrefetchBytes(ends_ + first, kGroupBlocks * sizeof(uint32_t));
  return {prefix, first};
}

uint32_t TableIndex::Find(Near group, Slice key, uint64_t trailer) const {
  uint32_t low = group.first;
  low += static_cast<uint32_t>(blocks_ - low >= kGroupBlocks
                                   ? CountBelowInGroup(prefixes_ + low, group.prefix)
                                   : CountBelow(prefixes_ + low, blocks_ - low, group.prefix));
  return FindFrom(low, group.prefix, key, trailer);
}

uint32_t TableIndex::FindInShort(Slice key, uint64_t trailer) const {
  const uint64_t prefix = KeyPrefix(key, common_);
  const auto low = static_cast<uint32_t>(CountBelow(prefixes_, blocks_, prefix));
  return FindFrom(low, prefix, key, trailer);
}

uint32_t TableIndex::FindAmongEqual(uint32_t low, uint64_t prefix, Slice key,
                                    uint64_t trailer) const {
  const Run* run = RunAt(low, prefix);
  uint32_t high = run ? run->high : RunEnd(prefixes_, prefix, low, blocks_);
  if (run) {
    const uint64_t word = KeyPrefix(key, Slice(separator_key(low).data(), run->common_bytes));
    low += static_cast<uint32_t>(CountBelow(inner_.data() + low, high - low, word));
    high = RunEnd(inner_.data(), word, low, high);
  }
  if (low < high && high - low < kLongRun) {
    PrefetchBytes(separators_ + ends_[low],
                  std::min<size_t>(ends_[high] - ends_[low], 8 * kCacheLineBytes));
  }
  while (low < high) {
    const uint32_t middle = low + (high - low) / 2;
    if (Compare(middle, key, trailer) < 0) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

Status TableIndex::Check() const {
  for (uint32_t i = 0; i < blocks_; ++i) {
    if (KeyPrefix(separator_key(i), common_) != prefixes_[i]) {
      return Status::Corruption("a prefix in the table's index does not match its separator");
    }
    if (i > 0 && Compare(i - 1, separator_key(i), separator_trailer(i)) >= 0) {
      return Status::Corruption("the table's separators are out of order");
    }
  }
  return Status::Ok();
}

}  // namespace varve
