// A held directory stays the same one after it was renamed, and refuses changes after its lock was
// lost.
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "core/file/copy.h"
#include "core/file/file.h"
#include "status_helpers.h"
#include "temporary_directory.h"
#include "wal_support.h"

namespace varve::file_held_test {
namespace {

class HeldDirectoryTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_OK(SystemFileSystem()->MakeDirectory(path_));
    ASSERT_OK(SystemFileSystem()->Hold(path_, &held_));
  }
  std::string In(const std::string& name) const { return path_ + "/" + name; }
  static std::string Contents(const std::string& path) {
    std::ifstream file(path);
    return std::string(std::istreambuf_iterator<char>(file), {});
  }
  static void Write(const std::string& path, const std::string& text) {
    std::ofstream(path) << text;
  }

  const TemporaryDirectory base_;
  const std::string path_ = base_ / "data";
  std::shared_ptr<FileSystem> held_;
};

TEST_F(HeldDirectoryTest, RefersToTheSameDirectoryAfterARename) {
  ASSERT_OK(WriteWholeFile(held_.get(), In("a"), "first"));
  const std::string moved = base_ / "moved";
  ASSERT_EQ(rename(path_.c_str(), moved.c_str()), 0);
  ASSERT_EQ(mkdir(path_.c_str(), 0755), 0);
  ASSERT_OK(WriteWholeFile(held_.get(), In("b"), "second"));
  ASSERT_OK(held_->Rename(In("a"), In("c")));
  ASSERT_OK(held_->Link(In("b"), In("d")));
  ASSERT_OK(held_->MakeDirectory(In("inside")));
  ASSERT_OK(held_->SyncDirectory(path_));
  std::vector<std::string> names;
  ASSERT_OK(held_->List(path_, &names));
  EXPECT_EQ(names, (std::vector<std::string>{"b", "c", "d", "inside"}));
  EXPECT_TRUE(std::filesystem::is_empty(path_));
  EXPECT_EQ(Contents(moved + "/c"), "first");
  ASSERT_OK(held_->Unlink(In("b")));
  ASSERT_OK(held_->RemoveDirectory(In("inside")));
  DiskSpace space;
  ASSERT_OK(held_->Space(path_, &space));
  EXPECT_GT(space.free_bytes, 0u);
}

TEST_F(HeldDirectoryTest, RefusesPathsOutsideOfTheDirectory) {
  FileStat stat;
  for (const std::string& path : {path_ + "2/a", base_ / "other", std::string("a")}) {
    EXPECT_EQ(held_->Stat(path, &stat).code(), Code::kInvalidArgument) << path;
  }
  ASSERT_OK(held_->Stat(path_, &stat));
  ASSERT_OK(held_->Stat(path_ + "/", &stat));
  EXPECT_TRUE(stat.is_directory);
}

TEST_F(HeldDirectoryTest, LinksAndCopiesToAnother) {
  const std::string other = base_ / "other";
  std::shared_ptr<FileSystem> target;
  ASSERT_OK(SystemFileSystem()->MakeDirectory(other));
  ASSERT_OK(SystemFileSystem()->Hold(other, &target));
  ASSERT_OK(WriteWholeFile(held_.get(), In("a"), "text"));
  ASSERT_OK(held_->LinkTo(In("a"), target.get(), other + "/linked"));
  JobProgress progress;
  FileSum sum;
  ASSERT_OK(CopyFile(held_.get(), In("a"), target.get(), other + "/copied", &progress, &sum));
  EXPECT_EQ(Contents(other + "/linked"), "text");
  EXPECT_EQ(Contents(other + "/copied"), "text");
  MemoryFileSystem memory;
  EXPECT_EQ(held_->LinkTo(In("a"), &memory, "/b").os_error(), EXDEV);
}

TEST_F(HeldDirectoryTest, KnowsWhetherAFileStillHasItsName) {
  std::unique_ptr<File> file;
  ASSERT_OK(held_->Open(In("a"), OpenMode::kCreateExclusive, &file));
  ASSERT_OK(file->CheckName());
  ASSERT_EQ(rename(path_.c_str(), (base_ / "moved").c_str()), 0);
  ASSERT_OK(file->CheckName());
  Write(base_ / "moved/b", "another");
  ASSERT_OK(held_->Rename(In("b"), In("a")));
  EXPECT_TRUE(file->CheckName().IsNotFound());
  ASSERT_OK(held_->Unlink(In("a")));
  EXPECT_TRUE(file->CheckName().IsNotFound());
  std::filesystem::remove_all(base_ / "moved");
  EXPECT_EQ(file->CheckName().message(), "the directory was removed");
}

TEST_F(HeldDirectoryTest, RenewTakesTheLockAgainAfterItsFileWasRemoved) {
  std::unique_ptr<FileLock> lock, other;
  ASSERT_OK(held_->Lock(In("LOCK"), true, "me", &lock));
  ASSERT_EQ(unlink(In("LOCK").c_str()), 0);
  ASSERT_OK(WriteWholeFile(held_.get(), In("a"), "text"));
  EXPECT_FALSE(std::filesystem::exists(In("LOCK")));
  ASSERT_OK(lock->Renew());
  EXPECT_EQ(Contents(In("LOCK")), "me");
  EXPECT_EQ(SystemFileSystem()->Lock(In("LOCK"), true, "other", &other).message(), "me");
  lock.reset();
  EXPECT_EQ(Contents(In("LOCK")), "");
  EXPECT_OK(SystemFileSystem()->Lock(In("LOCK"), true, "other", &other));
}

TEST_F(HeldDirectoryTest, RefusesChangesAfterTheLockWasLost) {
  for (const bool is_new_file : {false, true}) {
    std::shared_ptr<FileSystem> held;
    ASSERT_OK(SystemFileSystem()->Hold(path_, &held));
    std::unique_ptr<FileLock> lock;
    ASSERT_OK(held->Lock(In("LOCK"), true, "me", &lock));
    ASSERT_OK(WriteWholeFile(held.get(), In("a"), "text"));
    if (is_new_file) {
      ASSERT_EQ(unlink(In("LOCK").c_str()), 0);
    }
    Write(In("LOCK"), "somebody else");
    const Status status = lock->Check();
    EXPECT_EQ(status.code(), Code::kLocked);
    EXPECT_NE(status.message().find("somebody else"), std::string::npos);
    std::unique_ptr<File> file;
    EXPECT_EQ(held->Open(In("b"), OpenMode::kCreateExclusive, &file).code(), Code::kLocked);
    EXPECT_EQ(held->Open(In("a"), OpenMode::kCreateTruncate, &file).code(), Code::kLocked);
    EXPECT_EQ(held->Unlink(In("a")).code(), Code::kLocked);
    EXPECT_EQ(held->Rename(In("a"), In("b")).code(), Code::kLocked);
    EXPECT_EQ(held->Link(In("a"), In("b")).code(), Code::kLocked);
    EXPECT_OK(held->Open(In("a"), OpenMode::kRead, &file));
    lock.reset();
    EXPECT_EQ(Contents(In("LOCK")), "somebody else");
    EXPECT_EQ(Contents(In("a")), "text");
  }
}

TEST_F(HeldDirectoryTest, ReportsThatTheDirectoryWasRemoved) {
  std::unique_ptr<FileLock> lock;
  ASSERT_OK(held_->Lock(In("LOCK"), true, "me", &lock));
  std::filesystem::remove_all(path_);
  ASSERT_EQ(mkdir(path_.c_str(), 0755), 0);
  const Status status = lock->Check();
  EXPECT_TRUE(status.IsNotFound());
  EXPECT_EQ(status.message(), "the directory was removed");
  EXPECT_TRUE(WriteWholeFile(held_.get(), In("a"), "text").IsNotFound());
  lock.reset();
  EXPECT_TRUE(std::filesystem::is_empty(path_));
}

TEST(AbsolutePath, StartsWithTheWorkingDirectory) {
  const std::string current = std::filesystem::current_path();
  const std::pair<std::string, std::string> cases[] = {{"a/b", current + "/a/b"},
                                                       {"./a", current + "/a"},
                                                       {".//a/", current + "/a/"},
                                                       {"../a", current + "/../a"},
                                                       {".", current},
                                                       {"./", current},
                                                       {"/x/../y/", "/x/../y/"},
                                                       {".hidden", current + "/.hidden"}};
  for (const auto& [path, absolute] : cases) {
    std::string found;
    ASSERT_OK(SystemFileSystem()->MakeAbsolute(path, &found));
    EXPECT_EQ(found, absolute) << path;
  }
}

using LostLogTest = WalTest;

TEST_F(LostLogTest, SyncFailsAfterItsFileWasRemoved) {
  wal_ = std::make_unique<Wal>(LogState{});
  std::shared_ptr<WalSegment> segment;
  ASSERT_OK(WalSegment::Create(&fs_, directory_.PathOf(1), 4096, &segment));
  ASSERT_OK(wal_->Rotate(segment, directory_.IdentityOf(1)));
  ASSERT_OK(AppendPayload(wal_.get(), PutBatch("a", "b")));
  ASSERT_OK(wal_->Sync());
  ASSERT_OK(AppendPayload(wal_.get(), PutBatch("c", "d")));
  ASSERT_OK(fs_.Unlink(directory_.PathOf(1)));
  EXPECT_TRUE(wal_->Sync().IsNotFound());
  EXPECT_EQ(wal_->synced_index(), 1u);
  EXPECT_TRUE(wal_->poison().IsNotFound());
  EXPECT_FALSE(AppendPayload(wal_.get(), PutBatch("e", "f")).ok());
}

}  // namespace
}  // namespace varve::file_held_test
