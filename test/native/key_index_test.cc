// KeyIndex: the size of its array follows the length of the entries.
#include "core/memtable/key_index.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "core/util/hash.h"
#include "seed.h"

namespace varve::key_index_test {
namespace {

constexpr size_t kBytesExpected = 16 << 20;

class KeyIndexTest : public testing::Test {
 protected:
  static std::string KeyOf(size_t number) { return "key" + std::to_string(number); }

  void Put(size_t number, size_t value_bytes) {
    const std::string key = KeyOf(number);
    const EntryTree::Entry* const entry = EntryTree::Entry::New(
        &arena_, key, PackTrailer(++sequence_, Kind::kPut), Slice(), std::string(value_bytes, 'v'));
    index_.Put(Hash64(key), entry);
    if (number >= newest_.size()) newest_.resize(number + 1);
    newest_[number] = entry;
  }

  void CheckAll() const {
    ASSERT_TRUE(index_.complete());
    for (size_t number = 0; number < newest_.size(); ++number) {
      ASSERT_EQ(index_.Find(KeyOf(number), Hash64(KeyOf(number))), newest_[number]) << number;
    }
  }

  Arena arena_;
  KeyIndex index_{kBytesExpected};
  Sequence sequence_ = 0;
  std::vector<const EntryTree::Entry*> newest_;
};

TEST_F(KeyIndexTest, LongEntriesNeedOnlyAPartOfTheSlots) {
  for (size_t number = 0; arena_.bytes_reserved() < kBytesExpected; ++number) Put(number, 1000);
  EXPECT_LE(index_.bytes(), index_.bytes_max() / 4);
  CheckAll();
}

TEST_F(KeyIndexTest, ShortEntriesGetAllSlotsEarly) {
  for (size_t number = 0; number < 4096; ++number) Put(number, 100);
  EXPECT_EQ(index_.bytes(), index_.bytes_max());
  CheckAll();
}

TEST_F(KeyIndexTest, ShortEntriesAfterLongOnesAreAllFound) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  std::mt19937_64 random(seed);
  constexpr size_t kNumbers = 200'000;
  for (int i = 0; i < 5000; ++i) Put(random() % kNumbers, 1000 + random() % 1000);
  ASSERT_LT(index_.bytes(), index_.bytes_max());
  for (int i = 0; i < 80'000; ++i) Put(random() % kNumbers, random() % 20);
  EXPECT_EQ(index_.bytes(), index_.bytes_max());
  CheckAll();
}

}  // namespace
}  // namespace varve::key_index_test
