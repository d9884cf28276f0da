// Tests the compression of blocks.
#include "core/block/compression.h"

#include <gtest/gtest.h>

#include <string>

#include "core/util/coding.h"
#include "testing/seeded_random.h"

namespace varve::compression_test {
namespace {

std::string RandomBytes(size_t size) {
  SeededRandom random(7);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.Below(256));
  return bytes;
}

class CompressionTest : public testing::TestWithParam<Compression> {
 protected:
  Compressor compressor_;
  Slice stored_;
  BlockMemory read_;
};

INSTANTIATE_TEST_SUITE_P(Compressions, CompressionTest,
                         testing::Values(Compression::kLz4, Compression::kZstd));

TEST_P(CompressionTest, DecompressionRestoresTheContents) {
  for (const size_t size : {size_t{4096}, size_t{1} << 20, size_t{256}, size_t{100000}}) {
    std::string contents;
    while (contents.size() < size) contents += "entry " + std::to_string(contents.size());
    ASSERT_TRUE(compressor_.Compress(GetParam(), contents, &stored_)) << size;
    EXPECT_LE(stored_.size(), contents.size() - contents.size() / 8);
    ASSERT_TRUE(Decompress(GetParam(), stored_, BlockLife::kShort, &read_).ok());
    EXPECT_EQ(Slice(read_.get(), DecompressedSize(stored_)), contents);
  }
}

TEST_P(CompressionTest, IncompressibleContentsAreNotStored) {
  for (const size_t size : {size_t{0}, size_t{1}, size_t{5}, size_t{4096}}) {
    stored_ = "before";
    EXPECT_FALSE(compressor_.Compress(GetParam(), RandomBytes(size), &stored_)) << size;
    EXPECT_EQ(stored_, "before");
  }
}

TEST_P(CompressionTest, ContentsAreCompressedUpToTheLimit) {
  const std::string contents(kCompressedContentsMax + 1, 'x');
  EXPECT_FALSE(compressor_.Compress(GetParam(), contents, &stored_));
  ASSERT_TRUE(compressor_.Compress(GetParam(), Slice(contents).substr(1), &stored_));
  EXPECT_TRUE(Decompress(GetParam(), stored_, BlockLife::kShort, &read_).ok());
}

TEST_P(CompressionTest, DamageIsReportedOrKeepsTheSize) {
  ASSERT_TRUE(compressor_.Compress(GetParam(), std::string(4096, 'x'), &stored_));
  for (size_t at = 0; at < stored_.size(); ++at) {
    EXPECT_TRUE(
        Decompress(GetParam(), stored_.substr(0, at), BlockLife::kShort, &read_).IsCorruption());
    for (int bit = 0; bit < 8; ++bit) {
      std::string damaged(stored_);
      damaged[at] = static_cast<char>(damaged[at] ^ (1 << bit));
      if (Decompress(GetParam(), damaged, BlockLife::kShort, &read_).ok()) {
        EXPECT_EQ(DecompressedSize(damaged), 4096u);
      }
    }
  }
}

TEST_P(CompressionTest, AnImpossibleSizeIsRefusedWithoutAnAllocation) {
  ASSERT_TRUE(compressor_.Compress(GetParam(), std::string(4096, 'x'), &stored_));
  std::string damaged(stored_);
  EncodeFixed32(damaged.data(), 1u << 30);
  EXPECT_TRUE(Decompress(GetParam(), damaged, BlockLife::kShort, &read_).IsCorruption());
  EXPECT_FALSE(read_);
}

}  // namespace
}  // namespace varve::compression_test
