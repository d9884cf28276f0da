// Sorter: sorts a run in memory, writes its blocks, and finds them again.
#include "core/load/sorter.h"

#include <algorithm>
#include <mutex>
#include <span>

#include "core/compaction/job_pace.h"
#include "core/memtable/operations.h"
#include "core/util/crc32c.h"

namespace varve {
namespace {

constexpr size_t kRunBlockBytes = 32 << 10, kRunWriteBytes = 512 << 10, kRunBlockHeaderBytes = 8;
// A block may become an ordinary write, which has to be short.
constexpr uint32_t kRunBlockOperations = 256;

// An encoded operation in the payload.
struct SortItem {
  uint64_t prefix;
  const char* key_data;
  uint32_t key_bytes;
  uint32_t tail_bytes;  // from the key to the end of the operation

  Slice key() const { return Slice(key_data, key_bytes); }
  Slice encoded() const {
    // The kind and the size of the key.
    const size_t before = key_bytes < (1 << 7) ? 2 : key_bytes < (1 << 14) ? 3 : 4;
    return Slice(key_data - before, before + tail_bytes);
  }
};

Status ListItems(Slice payload, std::vector<SortItem>* items, uint64_t* value_bytes_max) {
  uint64_t count = 0;
  VARVE_TRY(CheckBatches(payload, &count));
  items->reserve(count);
  OperationReader reader(payload);
  for (Operation one; reader.Next(&one);) {
    if (one.kind == Kind::kRangeTombstone || one.kind == Kind::kExpire) {
      return Status::InvalidArgument("a load takes only puts and tombstones");
    }
    const Slice last = one.kind == Kind::kTombstone ? one.key : one.value;
    items->push_back({0, one.key.data(), static_cast<uint32_t>(one.key.size()),
                      static_cast<uint32_t>(last.data() + last.size() - one.key.data())});
    *value_bytes_max = std::max<uint64_t>(*value_bytes_max, one.value.size());
  }
  return reader.status();
}

// Sorts by key, and the latest operation on a key first. A comparison of keys misses the
// processor's cache, so each round sorts by the eight bytes that follow the common prefix.
void SortItems(std::span<SortItem> items, int rounds = 6) {
  if (items.size() < 16 || rounds == 0) {
    std::sort(items.begin(), items.end(), [](const SortItem& a, const SortItem& b) {
      const int order = a.key().compare(b.key());
      return order != 0 ? order < 0 : a.key_data > b.key_data;
    });
    return;
  }
  Slice common = items.front().key();
  for (const SortItem& item : items) common = CommonStart(common, item.key());
  for (SortItem& item : items) item.prefix = KeyPrefix(item.key(), common);
  std::sort(items.begin(), items.end(),
            [](const SortItem& a, const SortItem& b) { return a.prefix < b.prefix; });
  for (size_t start = 0, end = 0; start < items.size(); start = end) {
    while (end < items.size() && items[end].prefix == items[start].prefix) ++end;
    if (end - start > 1) SortItems(items.subspan(start, end - start), rounds - 1);
  }
}

// Appends a block with the items from *at on, and returns the number of its operations.
uint32_t AppendRunBlock(const std::vector<SortItem>& items, size_t* at, std::string* bytes) {
  const size_t end = bytes->size() + kRunBlockBytes;
  bytes->append(kRunBlockHeaderBytes, '\0');
  uint32_t operations = 0;
  while (*at < items.size() && bytes->size() < end && operations < kRunBlockOperations) {
    const SortItem& item = items[*at];
    __builtin_prefetch(items[std::min(*at + 8, items.size() - 1)].key_data);
    bytes->append(item.encoded());
    ++operations;
    ++*at;
    while (*at < items.size() && items[*at].key() == item.key()) ++*at;
  }
  return operations;
}

}  // namespace

Status Sorter::AddRun(Slice payload, JobProgress* progress, Sizes* sizes) {
  const std::unique_lock lock(mutex_);
  std::vector<SortItem> items;
  VARVE_TRY(ListItems(payload, &items, &sizes_.value_bytes_max));
  if (!file_) VARVE_TRY(fs_->Open(path_, OpenMode::kCreateExclusive, &file_));
  const size_t first = blocks_.size();
  size_t at = 0, block_bytes_max = 0;
  std::string unwritten;
  VARVE_TRY(JobPace(progress).Run([&](bool* is_last) {
    if (at == 0) SortItems(items);
    unwritten.clear();
    while (at < items.size() && unwritten.size() < kRunWriteBytes) {
      const size_t start = unwritten.size();
      const Slice key_first = items[at].key();
      SealBlock(key_first, AppendRunBlock(items, &at, &unwritten), start, &unwritten);
      block_bytes_max = std::max(block_bytes_max, unwritten.size() - start);
    }
    VARVE_TRY(file_->WriteAt(file_bytes_, unwritten));
    // Otherwise the system writes gigabytes at once, and syncs have to wait for that.
    file_->StartWriteback(file_bytes_, unwritten.size());
    file_bytes_ += unwritten.size();
    *is_last = at == items.size();
    return Status::Ok();
  }));
  runs_.push_back({first, blocks_.size()});
  sizes_.blocks = blocks_.size();
  sizes_.memory_bytes += block_bytes_max;
  *sizes = sizes_;
  return Status::Ok();
}

void Sorter::SealBlock(Slice key_first, uint32_t operations, size_t start, std::string* unwritten) {
  char* const block = unwritten->data() + start;
  const auto bytes = static_cast<uint32_t>(unwritten->size() - start);
  EncodeFixed32(block, static_cast<uint32_t>(bytes - kRunBlockHeaderBytes));
  EncodeFixed32(block + 4, operations);
  blocks_.push_back(
      {std::string(key_first), file_bytes_ + start, bytes, crc32c::Value(block, bytes)});
  sizes_.entries += operations;
  sizes_.memory_bytes += sizeof(Block) + key_first.size();
}

size_t Sorter::Divide(uint64_t partition_bytes) {
  const std::unique_lock lock(mutex_);
  std::vector<std::pair<Slice, uint32_t>> sorted;
  sorted.reserve(blocks_.size());
  for (const Block& block : blocks_) sorted.emplace_back(block.key_first, block.bytes);
  std::sort(sorted.begin(), sorted.end());
  starts_.clear();
  uint64_t bytes = 0;
  for (const auto& [key, block_bytes] : sorted) {
    if (starts_.empty() || (bytes >= partition_bytes && key != starts_.back())) {
      starts_.emplace_back(key);
      bytes = 0;
    }
    bytes += block_bytes;
  }
  return starts_.size();
}

Status Sorter::FindPartition(size_t number, Partition* partition) const {
  const std::shared_lock lock(mutex_);
  if (number >= starts_.size()) return Status::InvalidArgument("the sorter has no such partition");
  partition->start = starts_[number];
  if (number + 1 < starts_.size()) partition->end = starts_[number + 1];
  for (const Blocks& run : runs_) {
    const auto first_from = [&](Slice key) {
      const Block* const found =
          std::partition_point(blocks_.data() + run.start, blocks_.data() + run.end,
                               [key](const Block& block) { return block.key_first < key; });
      return static_cast<size_t>(found - blocks_.data());
    };
    partition->runs.push_back({std::max(first_from(partition->start), run.start + 1) - 1,
                               partition->end ? first_from(*partition->end) : run.end});
  }
  return Status::Ok();
}

Status Sorter::ReadBlock(size_t number, std::string* payload) const {
  const std::shared_lock lock(mutex_);
  if (number >= blocks_.size()) return Status::InvalidArgument("the sorter has no such block");
  const Block& block = blocks_[number];
  payload->resize(block.bytes);
  size_t read = 0;
  VARVE_TRY(file_->ReadAt(block.offset, block.bytes, payload->data(), &read));
  if (read != block.bytes || crc32c::Value(payload->data(), read) != block.checksum) {
    return Status::Corruption("the temporary file of a load is damaged").At(path_, block.offset);
  }
  return Status::Ok();
}

}  // namespace varve
