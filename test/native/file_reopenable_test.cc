// A file that gives up its descriptor is opened again at its next use, unless it is gone or another
// file has taken its name.
#include <gtest/gtest.h>

#include <cstdio>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "core/file/reopenable.h"
#include "status_helpers.h"
#include "temporary_directory.h"
#include "testing/memory_disk.h"

namespace varve::file_reopenable_test {
namespace {

class ReopenableFileTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_OK(SystemFileSystem()->Hold(directory_.path(), &fs_)); }

  // Creates a file whose content is its name.
  std::unique_ptr<ReopenableFile> Create(const std::string& name, OpenMode mode) {
    std::ofstream(directory_ / name) << name;
    std::unique_ptr<File> file;
    EXPECT_OK(fs_->Open(directory_ / name, mode, &file));
    return std::make_unique<ReopenableFile>(fs_, std::move(file), mode);
  }

  static std::string Read(const File& file) {
    std::string bytes(100, '\0');
    size_t read = 0;
    EXPECT_OK(file.ReadAt(0, bytes.size(), bytes.data(), &read));
    return bytes.substr(0, read);
  }

  const TemporaryDirectory directory_;
  std::shared_ptr<FileSystem> fs_;
};

TEST_F(ReopenableFileTest, WritesGoOnAfterClose) {
  const auto file = Create("log", OpenMode::kReadWrite);
  file->Close("log");
  char byte = 0;
  size_t read = 0;
  EXPECT_EQ(file->ReadAtNoWait(0, 1, &byte, &read).code(), Code::kWouldBlock);
  ASSERT_OK(file->WriteAt(3, " goes on"));
  file->StartWriteback(0, 11);
  ASSERT_OK(file->Sync());
  file->Close("log");
  ASSERT_OK(file->Open());
  EXPECT_EQ(Read(*file), "log goes on");
}

TEST_F(ReopenableFileTest, RefusesAFileThatWasReplacedOrRemoved) {
  const auto file = Create("log", OpenMode::kReadWrite);
  file->Close("log");
  std::ofstream(directory_ / "log") << "another one";
  EXPECT_EQ(file->WriteAt(0, "x").code(), Code::kNotFound);
  ASSERT_EQ(std::remove((directory_ / "log").c_str()), 0);
  EXPECT_EQ(file->Open().code(), Code::kNotFound);
}

TEST_F(ReopenableFileTest, ClosesTheOldestOfTooManyMinorFiles) {
  std::vector<std::unique_ptr<ReopenableFile>> files;
  for (size_t i = 0; i < DescriptorPool::kMinorMax + 2; ++i) {
    files.push_back(Create("table" + std::to_string(i), OpenMode::kRead));
  }
  // Only a file that is still open can be read without its name.
  for (const char* name : {"table0", "table2"}) {
    ASSERT_EQ(std::remove((directory_ / name).c_str()), 0);
  }
  EXPECT_EQ(files[0]->Open().code(), Code::kCorruption);
  EXPECT_EQ(Read(*files[2]), "table2");
  EXPECT_EQ(Read(*files[1]), "table1");
}

class DescriptorPoolTest : public testing::Test {
 protected:
  void Create(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      const std::string path = "/" + std::to_string(files_.size());
      ASSERT_OK(WriteWholeFile(fs_.get(), path, path));
      std::unique_ptr<File> file;
      ASSERT_OK(fs_->Open(path, OpenMode::kRead, &file));
      files_.push_back(std::make_unique<ReopenableFile>(fs_, std::move(file), OpenMode::kRead,
                                                        FileRank::kMajor));
    }
  }

  bool IsOpen(size_t number) const {
    char byte = 0;
    size_t read = 0;
    return files_[number]->ReadAtNoWait(0, 1, &byte, &read).ok();
  }

  const std::shared_ptr<FileSystem> fs_ = std::make_shared<MemoryFileSystem>();
  const std::shared_ptr<DescriptorPool> pool_ = DescriptorPool::Of(*fs_);
  std::vector<std::unique_ptr<ReopenableFile>> files_;
};

TEST_F(DescriptorPoolTest, KeepsAFileThatIsRead) {
  pool_->SetLimit(3);
  Create(3);
  ASSERT_OK(files_[0]->Open());
  Create(1);
  EXPECT_TRUE(IsOpen(0));
  EXPECT_FALSE(IsOpen(1));
  EXPECT_TRUE(IsOpen(2));
}

TEST_F(DescriptorPoolTest, ThreadsReadWhileFilesAreClosed) {
  pool_->SetLimit(2);
  Create(8);
  std::vector<std::thread> threads;
  for (size_t step : {1u, 3u, 5u}) {
    threads.emplace_back([this, step] {
      for (size_t i = 0; i < 2000; ++i) {
        const File& file = *files_[i * step % files_.size()];
        std::string bytes(2, '\0');
        size_t read = 0;
        ASSERT_OK(file.ReadAt(0, bytes.size(), bytes.data(), &read));
        ASSERT_EQ(bytes, file.path());
        if (i % 16 == 0) pool_->Relieve();
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  while (pool_->Relieve()) continue;
  for (size_t i = 0; i < files_.size(); ++i) EXPECT_FALSE(IsOpen(i));
}

}  // namespace
}  // namespace varve::file_reopenable_test
