// WalFile with held writes: what it returns and what the disk contains, compared with a string.
#include <gtest/gtest.h>

#include <string>

#include "core/file/direct_queue.h"
#include "core/wal/file.h"
#include "file_memory_helpers.h"
#include "temporary_directory.h"
#include "testing/seeded_random.h"

namespace varve::wal_file_test {
namespace {

// Offers a descriptor for direct writes but refuses them, like a system-call filter.
class Refusing : public File {
 public:
  explicit Refusing(std::unique_ptr<File> file) : File(file->path()), file_(std::move(file)) {}
  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override {
    return file_->ReadAt(offset, size, to, read);
  }
  Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const override {
    return file_->ReadAtNoWait(offset, size, to, read);
  }
  Status WriteAt(uint64_t offset, Slice bytes) override { return file_->WriteAt(offset, bytes); }
  Status SyncData() override { return file_->SyncData(); }
  Status Sync() override { return file_->Sync(); }
  void StartWriteback(uint64_t, uint64_t) override {}
  Status Allocate(uint64_t size) override { return file_->Allocate(size); }
  Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  Status Size(uint64_t* size) const override { return file_->Size(size); }
  void StartRead(uint64_t, uint64_t) const override {}
  Status WriteDirect(const DirectWrite& write) override {
    return write.descriptor == -1 ? File::WriteDirect(write) : Status::Unsupported("not here");
  }
  int DirectDescriptor() override { return 1 << 20; }

 private:
  const std::unique_ptr<File> file_;
};

// Has no space for the first two syncs, like a copy-on-write file system.
class FullAtSyncs final : public Refusing {
 public:
  using Refusing::Refusing;
  Status WriteDirect(const DirectWrite& write) override {
    if (left_-- > 0) return Status(Code::kNoSpace, "it is full");
    return File::WriteDirect(write);
  }
  int DirectDescriptor() override { return -1; }

 private:
  int left_ = 2;
};

// Random writes at the end of a file, with syncs between them. Each step compares the file with a
// string.
class RandomRun {
 public:
  RandomRun(FileSystem* fs, std::string path, uint64_t seed) : fs_(fs), random_(seed) {
    std::unique_ptr<File> file;
    EXPECT_OK(fs->Open(path, OpenMode::kCreateExclusive, &file));
    EXPECT_OK(file->Allocate(random_.Below(3) * 100000));
    EXPECT_OK(file->Sync());
    file_ = std::make_unique<WalFile>(std::move(file));
    path_ = std::move(path);
  }

  void Run(int steps) {
    for (int i = 0; i < steps && !::testing::Test::HasFailure(); ++i) Step();
    if (is_writing_) End();
    EXPECT_OK(file_->SyncData());
    EXPECT_OK(file_->ReleaseWrites());
    std::string on_disk;
    EXPECT_OK(ReadWholeFile(fs_, path_, 1 << 30, &on_disk));
    EXPECT_EQ(on_disk.substr(0, written_.size()), written_);
  }

  int held() const { return held_; }

 private:
  void Step() {
    switch (random_.Below(8)) {
      case 0:
        if (synced_ == written_.size() && !is_writing_) held_ += file_->HoldWrites(written_.size());
        break;
      case 1:
        EXPECT_EQ(file_->ReleaseWrites().IsWouldBlock(), is_writing_ && file_->holds_writes());
        break;
      case 2:
        is_writing_ ? End() : Begin();
        break;
      case 3:
        if (is_writing_) End();
        EXPECT_OK(file_->SyncData());
        synced_ = written_.size();
        break;
      case 4:
        Read();
        break;
      default:
        Write();
    }
  }

  void Write() {
    std::string bytes(random_.Below(random_.Below(10) == 0 ? 300000 : 3000), '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    EXPECT_OK(file_->WriteAt(written_.size(), bytes));
    written_ += bytes;
  }

  void Read() {
    const uint64_t offset = random_.Below(written_.size() + 1);
    std::string bytes(random_.Below(written_.size() - offset + 1), '\0');
    size_t read = 0;
    EXPECT_OK(file_->ReadAt(offset, bytes.size(), bytes.data(), &read));
    ASSERT_EQ(read, bytes.size());
    EXPECT_TRUE(bytes == written_.substr(offset, bytes.size())) << offset << " " << bytes.size();
  }

  void Begin() {
    is_writing_ = file_->BeginDirect(~uint64_t{0}, &write_);
    writing_end_ = written_.size();
  }

  void End() {
    std::unique_ptr<File> other;
    EXPECT_OK(fs_->Open(path_, OpenMode::kReadWrite, &other));
    if (write_.descriptor >= 0) write_.descriptor = other->DirectDescriptor();
    EXPECT_OK(other->WriteDirect(write_));
    file_->EndDirect(true);
    is_writing_ = false;
    synced_ = writing_end_;
  }

  FileSystem* const fs_;
  SeededRandom random_;
  std::string path_;
  std::unique_ptr<WalFile> file_;
  std::string written_;
  uint64_t synced_ = 0, writing_end_ = 0;
  DirectWrite write_;
  bool is_writing_ = false;
  int held_ = 0;
};

TEST(WalFile, ReadsReturnHeldAndWrittenData) {
  int held = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    MemoryFileSystem fs;
    RandomRun course(&fs, "/file", seed);
    course.Run(100);
    held += course.held();
  }
  EXPECT_GT(held, 100);
}

TEST(WalFile, ReadsReturnHeldAndWrittenDataOnARealDisk) {
  const TemporaryDirectory directory;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    RandomRun(SystemFileSystem(), directory / std::to_string(seed), seed).Run(100);
  }
}

TEST(WalFile, HeldDataIsLostWithTheProcessAndSyncedDataStays) {
  MemoryFileSystem fs;
  auto file = std::make_unique<WalFile>(Create(&fs, "/file"));
  ASSERT_OK(fs.SyncDirectory("/"));
  ASSERT_OK(file->WriteAt(0, "one "));
  ASSERT_OK(file->SyncData());
  ASSERT_TRUE(file->HoldWrites(4));
  ASSERT_OK(file->WriteAt(4, "two "));
  ASSERT_OK(file->SyncData());
  ASSERT_OK(file->WriteAt(8, "three"));
  EXPECT_EQ(file->WriteAt(20, "elsewhere").code(), Code::kInvalidArgument);
  file.reset();
  fs.Crash(0);
  EXPECT_EQ(Contents(fs, "/file").substr(0, 13), std::string("one two \0\0\0\0\0", 13));
}

TEST(WalFile, AFullDiskRefusesHeldWrites) {
  MemoryFileSystem fs;
  WalFile file(Create(&fs, "/file"));
  fs.SetCapacity(1 << 20);
  ASSERT_TRUE(file.HoldWrites(0));
  ASSERT_OK(file.WriteAt(0, std::string(1000, 'a')));
  EXPECT_EQ(file.WriteAt(1000, std::string(2 << 20, 'b')).code(), Code::kNoSpace);
  ASSERT_OK(file.WriteAt(1000, "c"));
  ASSERT_OK(file.SyncData());
  EXPECT_EQ(Contents(fs, "/file").substr(998, 4), std::string("aac\0", 4));
}

TEST(WalFile, UsesThePageCacheWhereDirectWritesAreRefused) {
  MemoryFileSystem fs;
  WalFile file(std::make_unique<Refusing>(Create(&fs, "/file")));
  ASSERT_OK(fs.SyncDirectory("/"));
  ASSERT_TRUE(file.HoldWrites(0));
  ASSERT_OK(file.WriteAt(0, "kept"));
  ASSERT_OK(file.SyncData());
  ASSERT_OK(file.WriteAt(4, " too"));
  DirectWrite write;
  ASSERT_TRUE(file.BeginDirect(1 << 20, &write));
  EXPECT_EQ(write.descriptor, -1);  // direct writes are not tried again
  ASSERT_OK(file.WriteAt(8, " later"));
  file.EndDirect(false);
  ASSERT_OK(file.SyncData());
  fs.Crash(0);
  EXPECT_EQ(Contents(fs, "/file").substr(0, 14), "kept too later");
}

TEST(WalFile, ASyncOnAFullDiskIsTriedAgain) {
  MemoryFileSystem fs;
  WalFile file(std::make_unique<FullAtSyncs>(Create(&fs, "/file")));
  ASSERT_OK(fs.SyncDirectory("/"));
  ASSERT_TRUE(file.HoldWrites(0));
  ASSERT_OK(file.WriteAt(0, "first"));
  EXPECT_EQ(file.SyncData().code(), Code::kNoSpace);
  ASSERT_OK(file.WriteAt(5, " second"));
  EXPECT_EQ(file.SyncData().code(), Code::kNoSpace);
  ASSERT_OK(file.SyncData());
  fs.Crash(0);
  EXPECT_EQ(Contents(fs, "/file").substr(0, 12), "first second");
}

// Makes synced writes, and returns how many of them reach a block that none before has written.
int CountFirstWrites(size_t record_bytes, int records, uint64_t recycled) {
  MemoryFileSystem fs;
  std::unique_ptr<File> created = Create(&fs, "/file");
  File* const plain = created.get();
  WalFile file(std::make_unique<Refusing>(std::move(created)), 0, recycled);
  EXPECT_TRUE(file.HoldWrites(0));
  std::string written;
  uint64_t reached = 0;
  int count = 0;
  for (int i = 0; i < records; ++i) {
    const std::string record(record_bytes, static_cast<char>('a' + i % 26));
    EXPECT_OK(file.WriteAt(written.size(), record));
    written += record;
    DirectWrite write;
    EXPECT_TRUE(file.BeginDirect(1 << 20, &write));
    EXPECT_OK(plain->File::WriteDirect(write));
    file.EndDirect(true);
    uint64_t end = write.offset;
    for (const Slice part : write.parts) end += part.size();
    EXPECT_LE(end, file.reserved());
    EXPECT_LE(end, 2 * written.size() + DirectWrite::kBlockBytes);
    if (end <= reached) continue;
    reached = end;
    ++count;
  }
  EXPECT_OK(file.WriteAt(written.size(), "held"));
  EXPECT_OK(file.ReleaseWrites());
  written.append("held").resize(file.reserved());
  EXPECT_TRUE(Contents(fs, "/file") == written);
  return count;
}

TEST(WalFile, ShortDirectWritesFillNewBlocksAhead) {
  EXPECT_LE(CountFirstWrites(5000, 240, 0), 12);
  EXPECT_EQ(CountFirstWrites(50'000, 20, 0), 20);
  EXPECT_EQ(CountFirstWrites(5000, 20, 1 << 20), 20);
}

TEST(DirectQueue, WritesAreOnDiskWhenTheyAreTaken) {
  std::unique_ptr<DirectQueue> queue;
  const TemporaryDirectory directory;
  const std::string path = directory / "file";
  std::unique_ptr<File> file;
  ASSERT_OK(SystemFileSystem()->Open(path, OpenMode::kCreateExclusive, &file));
  ASSERT_OK(file->Allocate(1 << 20));
  if (!DirectQueue::Open(&queue).ok() || file->DirectDescriptor() == -1) {
    GTEST_SKIP() << "no direct writes here";
  }
  WalFile wal(std::move(file));
  ASSERT_TRUE(wal.HoldWrites(0));
  std::string written;
  for (int i = 0; i < 50; ++i) {
    const std::string bytes(static_cast<size_t>(1 + i * 37), static_cast<char>('a' + i % 26));
    ASSERT_OK(wal.WriteAt(written.size(), bytes));
    written += bytes;
    DirectWrite write;
    ASSERT_TRUE(wal.BeginDirect(1 << 20, &write));
    ASSERT_OK(queue->Submit(write, &wal));
    ASSERT_EQ(queue->pending(), 1u);
    const std::vector<DirectQueue::Ended> ended = queue->Take(true);
    ASSERT_EQ(ended.size(), 1u);
    EXPECT_EQ(ended[0].context, &wal);
    ASSERT_OK(ended[0].status);
    wal.EndDirect(true);
  }
  EXPECT_TRUE(queue->Take().empty());
  std::string on_disk;
  ASSERT_OK(ReadWholeFile(SystemFileSystem(), path, 2 << 20, &on_disk));
  EXPECT_EQ(on_disk.substr(0, written.size()), written);
}

TEST(DirectQueue, AnErrorOnlyAffectsItsWrite) {
  std::unique_ptr<DirectQueue> queue;
  if (!DirectQueue::Open(&queue).ok()) GTEST_SKIP() << "no queue here";
  alignas(4096) static char block[4096];
  DirectWrite write;
  write.parts = {Slice(block, sizeof block)};
  EXPECT_EQ(queue->Submit(write, nullptr).code(), Code::kUnsupported);  // no descriptor
  write.descriptor = 1 << 20;                                           // not an open descriptor
  EXPECT_EQ(queue->Submit(write, nullptr).code(), Code::kIoError);
  EXPECT_EQ(queue->pending(), 0u);
}

}  // namespace
}  // namespace varve::wal_file_test
