// WalFile: held writes in a queue of chunks, in front of the segment's file.
#include "core/wal/file.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/util/assertion.h"
#include "core/util/immortal.h"
#include "core/util/poison.h"

namespace varve {

namespace {

constexpr uint64_t kBlock = DirectWrite::kBlockBytes;
constexpr uint64_t kChunkBytes = uint64_t{64} << 10;
// When the file's blocks are used up, at most this many bytes are reserved at a time.
constexpr uint64_t kGrowthBytes = uint64_t{1} << 20;
// The first step of an elastic file.
constexpr uint64_t kStepBytesMin = uint64_t{32} << 10;
// For longer writes, writing each block twice costs more than the metadata does.
constexpr uint64_t kShortWriteBytesMax = uint64_t{32} << 10;
constexpr uint64_t kZeroBytesMax = uint64_t{256} << 10;

// It is never written. As a constant it would take space in the binary.
alignas(kBlock) char zero_blocks[kZeroBytesMax];

constexpr uint64_t BlockStart(uint64_t offset) { return offset / kBlock * kBlock; }
constexpr uint64_t BlockEnd(uint64_t offset) { return BlockStart(offset + kBlock - 1); }

// If a sync finds no space, it is unknown which data is on disk, and the page cache may have lost
// the rest. So the error is not reported as kNoSpace, after which callers try again.
Status NoSpaceFromSync(const Status& cause) {
  return Status(Code::kIoError, "no space from a sync: " + cause.message());
}

}  // namespace

struct alignas(kBlock) WalFile::Chunk {
  char bytes[kChunkBytes];
};

// Unused chunks, shared by all files, because allocating new memory takes longer than copying data
// into it. The pool keeps as many chunks as a record with a value of 8 MiB needs.
class WalFile::ChunkPool {
 public:
  static ChunkPool& Shared() {
    static Immortal<ChunkPool> pool;
    return *pool.get();
  }
  std::unique_ptr<Chunk> Take() {
    {
      std::lock_guard<std::mutex> lock(mutex_);
      if (!chunks_.empty()) {
        std::unique_ptr<Chunk> chunk = std::move(chunks_.back());
        chunks_.pop_back();
        UnpoisonMemory(chunk.get(), sizeof(Chunk));
        return chunk;
      }
    }
    return std::make_unique<Chunk>();
  }
  void Return(std::unique_ptr<Chunk> chunk) {
    PoisonMemory(chunk.get(), sizeof(Chunk));
    std::lock_guard<std::mutex> lock(mutex_);
    if (chunks_.size() < kChunksMax) chunks_.push_back(std::move(chunk));
  }

 private:
  static constexpr size_t kChunksMax = (size_t{8} << 20) / kChunkBytes + 1;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Chunk>> chunks_;
};

WalFile::WalFile(std::unique_ptr<File> file, uint64_t reserved, uint64_t recycled)
    : File(file.get()), file_(std::move(file)), reserved_(reserved), recycled_(recycled) {}
WalFile::~WalFile() { ReleaseChunks(); }

void WalFile::MakeElastic(std::shared_ptr<FileSystem> fs, uint64_t reserved_max) {
  VARVE_ASSERT(reopenable_ == nullptr);
  auto file =
      std::make_unique<ReopenableFile>(std::move(fs), std::move(file_), OpenMode::kReadWrite);
  reopenable_ = file.get();
  file_ = std::move(file);
  reserved_max_ = reserved_max;
}

uint64_t WalFile::reserved() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return reserved_;
}

bool WalFile::Close(std::string header) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (reopenable_ == nullptr || holds_writes_) return false;
  descriptor_ = -1;
  last_block_copy_.reset();
  return reopenable_->Close(std::move(header));
}

void WalFile::Retire() {
  std::lock_guard<std::mutex> lock(mutex_);
  if (reopenable_ == nullptr) return;
  VARVE_ASSERT(!holds_writes_ || synced_ == end_);
  // The pool counts one descriptor for each file.
  if (std::exchange(descriptor_, -1) >= 0) reopenable_->Close("");
  reopenable_->Retire();
}

Status WalFile::Reserve(uint64_t end) {
  VARVE_ASSERT(IsHeld(mutex_));
  // A sealed file keeps its unused space, which counts as history. So a short file grows by little.
  const uint64_t growth = reserved_max_ == 0
                              ? kGrowthBytes
                              : std::clamp(BlockEnd(reserved_max_), kStepBytesMin, kGrowthBytes);
  uint64_t room = (end + growth - 1) / growth * growth;
  const uint64_t step = std::max(2 * step_, kStepBytesMin);
  if (end <= reserved_max_) room = std::min(BlockEnd(end) + step, reserved_max_);
  VARVE_TRY(file_->Allocate(room));
  step_ = step;
  reserved_ = room;
  return Status::Ok();
}

bool WalFile::holds_writes() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return holds_writes_;
}

bool WalFile::HoldWrites(uint64_t end) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (holds_writes_) return true;
  if (!file_->Size(&reserved_).ok()) return false;
  if (!is_refused_) descriptor_ = file_->DirectDescriptor();
  // Later writes add to the last block, which is then written again from its start.
  auto first = std::make_unique<Chunk>();
  const uint64_t start = BlockStart(end);
  size_t read = 0;
  if (end > start &&
      (!file_->ReadAtNoWait(start, end - start, first->bytes, &read).ok() || read < end - start)) {
    return false;
  }
  chunks_.clear();
  chunks_.push_back(std::move(first));
  if (!last_block_copy_) last_block_copy_ = std::make_unique<Chunk>();
  start_ = start;
  end_ = synced_ = held_from_ = end;
  zeroed_ = 0;
  holds_writes_ = true;
  return true;
}

char* WalFile::AddressOf(uint64_t offset) const {
  VARVE_ASSERT(IsHeld(mutex_) && offset >= start_);
  const uint64_t at = offset - start_;
  return chunks_[at / kChunkBytes]->bytes + at % kChunkBytes;
}

void WalFile::ReleaseChunks() {
  for (std::unique_ptr<Chunk>& chunk : chunks_) ChunkPool::Shared().Return(std::move(chunk));
  chunks_.clear();
}

Status WalFile::AppendHeld(uint64_t offset, Slice bytes) {
  VARVE_ASSERT(IsHeld(mutex_) && holds_writes_);
  if (offset != end_)
    return Status::InvalidArgument("a buffered write must follow the previous one");
  if (const uint64_t end = BlockEnd(end_ + bytes.size()); end > reserved_) VARVE_TRY(Reserve(end));
  while (!bytes.empty()) {
    const uint64_t at = end_ - start_;
    if (at == chunks_.size() * kChunkBytes) chunks_.push_back(ChunkPool::Shared().Take());
    const size_t part = std::min<uint64_t>(bytes.size(), kChunkBytes - at % kChunkBytes);
    std::memcpy(AddressOf(end_), bytes.data(), part);
    bytes.remove_prefix(part);
    end_ += part;
  }
  return Status::Ok();
}

// The held blocks, beginning with the one that contains `offset`. The last block is a copy, unless
// it is full.
std::vector<Slice> WalFile::BlocksFrom(uint64_t offset) {
  VARVE_ASSERT(IsHeld(mutex_));
  VARVE_ASSERT(start_ % kBlock == 0 && start_ <= offset && offset <= end_);
  std::vector<Slice> blocks;
  const uint64_t full_end = BlockStart(end_);
  uint64_t at = BlockStart(offset);
  while (at < full_end) {
    const uint64_t left = kChunkBytes - (at - start_) % kChunkBytes;
    const uint64_t part = std::min(left, full_end - at);
    blocks.emplace_back(AddressOf(at), part);
    at += part;
  }
  if (end_ > full_end) {
    // The rest of the block is set to zero, because the chunk may contain data of its earlier use.
    const size_t used = end_ - full_end;
    std::memcpy(last_block_copy_->bytes, AddressOf(full_end), used);
    std::memset(last_block_copy_->bytes + used, 0, kBlock - used);
    blocks.emplace_back(last_block_copy_->bytes, kBlock);
  }
  return blocks;
}

// There are never more zeros than held bytes so far, so that a few synced writes waste little.
void WalFile::ZeroAhead(DirectWrite* write) {
  VARVE_ASSERT(IsHeld(mutex_) && BlockEnd(end_) <= reserved_);
  const uint64_t end = BlockEnd(end_);
  const bool has_new_block = end > std::max({BlockEnd(synced_), zeroed_, recycled_});
  if (descriptor_ < 0 || !has_new_block || end_ - synced_ > kShortWriteBytesMax) return;
  const uint64_t bytes = BlockStart(std::min({end_ - held_from_, kZeroBytesMax, reserved_ - end}));
  if (bytes > 0) write->parts.emplace_back(zero_blocks, bytes);
  zeroed_ = end + bytes;
}

bool WalFile::BeginDirect(uint64_t bytes_max, DirectWrite* write) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (!holds_writes_ || is_writing_ || end_ == synced_ || end_ - synced_ > bytes_max) return false;
  is_writing_ = true;
  writing_end_ = end_;
  write->descriptor = descriptor_;
  write->offset = BlockStart(synced_);
  write->parts = BlocksFrom(synced_);
  ZeroAhead(write);
  return true;
}

void WalFile::EndDirect(bool is_written) {
  std::lock_guard<std::mutex> lock(mutex_);
  VARVE_ASSERT(is_writing_);
  is_writing_ = false;
  if (!is_written) return;
  synced_ = writing_end_;
  while (start_ + kChunkBytes + kKeptBytes <= synced_) {
    ChunkPool::Shared().Return(std::move(chunks_.front()));
    chunks_.pop_front();
    start_ += kChunkBytes;
  }
}

Status WalFile::ReleaseWrites() {
  std::lock_guard<std::mutex> lock(mutex_);
  return ReleaseLocked();
}

Status WalFile::ReleaseLocked() {
  VARVE_ASSERT(IsHeld(mutex_));
  if (!holds_writes_) return Status::Ok();
  if (is_writing_) return Status::WouldBlock();
  // The last block is written even if it is on disk. Otherwise the next write to a part of it would
  // have to read the rest from the disk. The same holds for the zeros after it.
  uint64_t offset = BlockStart(synced_);
  for (const Slice part : BlocksFrom(synced_)) {
    VARVE_TRY(file_->WriteAt(offset, part));
    offset += part.size();
  }
  if (zeroed_ > offset) VARVE_TRY(file_->WriteAt(offset, Slice(zero_blocks, zeroed_ - offset)));
  holds_writes_ = false;
  ReleaseChunks();
  return Status::Ok();
}

Status WalFile::WriteAt(uint64_t offset, Slice bytes) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (holds_writes_) return AppendHeld(offset, bytes);
    if (const uint64_t end = offset + bytes.size(); end >= reserved_ && end <= reserved_max_) {
      // A file that ends with its last record looks closed. The write itself may still fit on the disk.
      if (Status status = Reserve(end); status.code() != Code::kNoSpace) VARVE_TRY(status);
    }
  }
  return file_->WriteAt(offset, bytes);
}

size_t WalFile::ReadHeld(uint64_t offset, size_t size, char* to, size_t* held) const {
  *held = 0;
  std::lock_guard<std::mutex> lock(mutex_);
  if (!holds_writes_ || offset + size <= start_) return size;
  const uint64_t first = std::max(offset, start_);
  const uint64_t end = std::min(offset + size, end_);
  for (uint64_t at = first; at < end;) {
    const uint64_t part = std::min(end - at, kChunkBytes - (at - start_) % kChunkBytes);
    std::memcpy(to + (at - offset), AddressOf(at), part);
    at += part;
    *held += part;
  }
  return static_cast<size_t>(first - offset);
}

Status WalFile::ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const {
  size_t held = 0;
  const size_t rest = ReadHeld(offset, size, to, &held);
  *read = 0;
  if (rest > 0) VARVE_TRY(file_->ReadAt(offset, rest, to, read));
  if (*read == rest) *read += held;
  return Status::Ok();
}

Status WalFile::ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const {
  size_t held = 0;
  const size_t rest = ReadHeld(offset, size, to, &held);
  *read = 0;
  if (rest > 0) VARVE_TRY(file_->ReadAtNoWait(offset, rest, to, read));
  if (*read == rest) *read += held;
  return Status::Ok();
}

Status WalFile::SyncData() {
  DirectWrite write;
  if (!BeginDirect(~uint64_t{0}, &write)) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (is_writing_) return Status::InvalidArgument("a sync is under way");
    if (holds_writes_) return Status::Ok();
    lock.unlock();
    Status status = file_->SyncData();
    return status.code() == Code::kNoSpace ? NoSpaceFromSync(status) : status;
  }
  Status status = file_->WriteDirect(write);
  if (status.code() == Code::kUnsupported) {
    {
      std::lock_guard<std::mutex> lock(mutex_);
      is_refused_ = true;
      descriptor_ = -1;
    }
    write.descriptor = -1;
    status = file_->WriteDirect(write);
  }
  EndDirect(status.ok());
  if (status.code() == Code::kNoSpace && write.descriptor >= 0) return NoSpaceFromSync(status);
  return status;
}

Status WalFile::Sync() {
  VARVE_TRY(SyncData());
  return file_->Sync();
}

void WalFile::StartWriteback(uint64_t offset, uint64_t size) {
  file_->StartWriteback(offset, size);
}

Status WalFile::Allocate(uint64_t size) { return file_->Allocate(size); }

Status WalFile::Truncate(uint64_t size) {
  VARVE_TRY(ReleaseWrites());
  VARVE_TRY(file_->Truncate(size));
  std::lock_guard<std::mutex> lock(mutex_);
  reserved_ = size;
  recycled_ = std::min(recycled_, size);
  step_ = 0;
  return Status::Ok();
}

Status WalFile::Size(uint64_t* size) const { return file_->Size(size); }

void WalFile::StartRead(uint64_t offset, uint64_t size) const { file_->StartRead(offset, size); }

}  // namespace varve
