// WalFile: the file of a log segment. It can hold writes in memory until the next sync.
//
// Thread safety: as for File. Only one sync may run at a time, either SyncData or the steps from
// BeginDirect to EndDirect.
#pragma once

#include <deque>
#include <memory>
#include <mutex>

#include "core/file/file.h"
#include "core/file/reopenable.h"

namespace varve {

// Normally a write goes to the page cache at once, and a sync writes the page cache to disk and
// then flushes the disk. Held writes are synced by a single direct write past the page cache that
// ends when the data is on disk: one wait instead of two. The kernel can report that end to an
// event loop, so that no thread has to wait. Where direct writes are not known to reach the disk,
// the syncing thread first writes the held data to the page cache. The event loop then never waits
// for a page that is being written to disk. Held data is lost if the process dies.
//
//   HoldWrites → WriteAt… → BeginDirect → (the write) → EndDirect → WriteAt… → ReleaseWrites
//
// 1. The page cache and direct writes never change the same block at the same time: HoldWrites
//    requires that everything is on disk. ReleaseWrites fails while a direct write is in progress,
//    and writes whole blocks.
// 2. Memory does not change while it is written to disk. Later writes add to the last block, so a
//    copy of that block is written.
// 3. Reads see the held data. It stays in memory for a while after it is on disk, because the log
//    is applied soon and the page cache may not contain it.
// 4. Copy-on-write file systems need free space to overwrite a block. Without it a sync fails but
//    loses no data, because everything that is not synced is still held.
// 5. The first write to a reserved block changes the metadata of the file, which its sync has to
//    write too. So a short direct write that reaches such a block also fills the following ones with
//    zeros, and the next syncs only overwrite. The zeros stay within the reserved blocks.
class WalFile final : public File {
 public:
  // How much of the synced data stays in memory.
  static constexpr uint64_t kKeptBytes = uint64_t{1} << 20;

  // `reserved`: the file has blocks up to this offset. `recycled`: an earlier use has written them
  // up to this one.
  explicit WalFile(std::unique_ptr<File> file, uint64_t reserved = 0, uint64_t recycled = 0);
  ~WalFile() override;

  // Lets the file follow its use: writes reserve further blocks in doubling steps up to
  // `reserved_max`, and Close gives up the descriptors. REQUIRES: no other thread uses the file yet.
  void MakeElastic(std::shared_ptr<FileSystem> fs, uint64_t reserved_max);
  uint64_t reserved() const;
  // Closes the descriptors of an elastic file until its next use. `header`: its first bytes. Returns
  // false while it is used or holds writes. REQUIRES: everything is on disk.
  bool Close(std::string header);
  // Leaves the descriptor of an elastic file to the pool. REQUIRES: everything is on disk, and
  // nothing more is written.
  void Retire();
  Status Reopen() const { return reopenable_ ? reopenable_->Open() : Status::Ok(); }

  // Holds all writes from now on; the first one has to start at `end`. Returns false if this is not
  // possible at the moment. REQUIRES: everything below `end` is on disk.
  bool HoldWrites(uint64_t end);
  bool holds_writes() const;
  // Writes the held data to the page cache, where later writes go as well. kWouldBlock: a direct
  // write is in progress, and nothing has changed.
  Status ReleaseWrites();

  // Returns the write that puts all held data on disk. Its memory stays valid until EndDirect.
  // False: there is no such data, another direct write is in progress, or this one would be longer
  // than `bytes_max`.
  bool BeginDirect(uint64_t bytes_max, DirectWrite* write);
  void EndDirect(bool is_written);

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override;
  Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const override;
  // Reserves the blocks of held writes at once, so that kNoSpace is returned here and not by a
  // sync.
  Status WriteAt(uint64_t offset, Slice bytes) override;
  // kNoSpace: all data is still held, and the next sync tries again.
  Status SyncData() override;
  Status Sync() override;
  void StartWriteback(uint64_t offset, uint64_t size) override;
  Status Allocate(uint64_t size) override;
  Status Truncate(uint64_t size) override;
  Status Size(uint64_t* size) const override;
  void StartRead(uint64_t offset, uint64_t size) const override;
  Status CheckName() const override { return file_->CheckName(); }

 private:
  struct Chunk;
  class ChunkPool;
  // REQUIRES, for the next seven functions: the mutex is held, except in the destructor.
  Status Reserve(uint64_t end);
  Status AppendHeld(uint64_t offset, Slice bytes);
  std::vector<Slice> BlocksFrom(uint64_t offset);
  void ZeroAhead(DirectWrite* write);
  char* AddressOf(uint64_t offset) const;
  void ReleaseChunks();
  Status ReleaseLocked();
  // Copies the held part of [offset, offset + size) and returns how many bytes before it have to be
  // read from the file.
  size_t ReadHeld(uint64_t offset, size_t size, char* to, size_t* held) const;

  std::unique_ptr<File> file_;
  ReopenableFile* reopenable_ = nullptr;  // the same object, if the file is elastic
  mutable std::mutex mutex_;
  bool holds_writes_ = false;
  int descriptor_ = -1;      // for direct writes; -1: none
  bool is_refused_ = false;  // the system has refused a direct write to this file
  uint64_t start_ = 0;       // file offset of the first chunk
  uint64_t end_ = 0;         // file offset after the last written byte
  uint64_t synced_ = 0;      // everything below is on disk
  uint64_t reserved_ = 0;    // blocks are reserved below this offset
  uint64_t recycled_ = 0;
  uint64_t held_from_ = 0;  // file offset of the first held write
  uint64_t zeroed_ = 0;     // file offset after the last zeros that were written ahead
  uint64_t reserved_max_ = 0;
  uint64_t step_ = 0;  // what the last reservation has added
  std::deque<std::unique_ptr<Chunk>> chunks_;
  std::unique_ptr<Chunk> last_block_copy_;  // a copy of the last, incomplete block
  bool is_writing_ = false;
  uint64_t writing_end_ = 0;
};

}  // namespace varve
