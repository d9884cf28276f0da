// The cipher, and the three forms of encrypted files.
#include <cstdio>

#include "core/encryption/paged_file.h"
#include "core/util/crc32c.h"
#include "encryption_support.h"
#include "seed.h"
#include "wal_support.h"

namespace varve::encryption_test {
namespace {

std::string FromHex(const std::string& digits) {
  std::string bytes;
  for (size_t at = 0; at < digits.size(); at += 2) {
    bytes += static_cast<char>(std::stoi(digits.substr(at, 2), nullptr, 16));
  }
  return bytes;
}

std::string RandomBytes(std::mt19937* random, size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>((*random)());
  return bytes;
}

// These are the test vectors 1, 2, 4 and 5 of RFC 10032, "The AEGIS Authenticated Encryption
// Algorithms", by Frank Denis and Samuel Lucas.
TEST(Aegis, MatchesTheVectorsOfItsStandard) {
  const std::string key = FromHex("1001" + std::string(60, '0'));
  const std::string nonce = FromHex("100002" + std::string(58, '0'));
  const struct {
    const char *associated, *plain, *text, *tag;
  } vectors[] = {
      {"", "00000000000000000000000000000000", "754fc3d8c973246dcc6d741412a4b236",
       "3fe91994768b332ed7f570a19ec5896e"},
      {"", "", "", "e3def978a0f054afd1e761d7553afba3"},
      {"0001020304050607", "000102030405060708090a0b0c0d", "f373079ed84b2709faee37358458",
       "c60b9c2d33ceb058f96e6dd03c215652"},
      {"000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f20212223242526272829",
       "101112131415161718191a1b1c1d1e1f202122232425262728292a2b2c2d2e2f3031323334353637",
       "57754a7d09963e7c787583a2e7b859bb24fa1e04d49fd550b2511a358e3bca252a9b1b8b30cc4a67",
       "ab8a7d53fd0e98d727accca94925e128"}};
  for (const auto variant : {aegis::Variant::kBest, aegis::Variant::kPortable}) {
    for (const auto& vector : vectors) {
      const std::string associated = FromHex(vector.associated), plain = FromHex(vector.plain);
      std::string text = plain, tag(aegis::kTagBytes, '\0'), back = plain;
      aegis::Encrypt(key.data(), nonce.data(), associated, text, text.data(), tag.data(), variant);
      EXPECT_EQ(text, FromHex(vector.text));
      EXPECT_EQ(tag, FromHex(vector.tag));
      const auto decrypts = [&](Slice other) {
        return aegis::Decrypt(key.data(), nonce.data(), other, text, tag.data(), back.data(),
                              variant);
      };
      EXPECT_FALSE(decrypts(associated + "x"));
      EXPECT_EQ(back, std::string(plain.size(), '\0'));
      EXPECT_TRUE(decrypts(associated));
      EXPECT_EQ(back, plain);
    }
  }
}

TEST(Aegis, ThePortableCodeReadsWhatTheProcessorWrites) {
  std::mt19937 random(TestSeed());
  for (size_t size = 0; size <= 100; ++size) {
    const std::string key = RandomBytes(&random, 32), nonce = RandomBytes(&random, 32);
    const std::string associated = RandomBytes(&random, 100 - size);
    const std::string plain = RandomBytes(&random, size);
    std::string text = plain;
    char tag[aegis::kTagBytes];
    aegis::Encrypt(key.data(), nonce.data(), associated, text, text.data(), tag);
    ASSERT_TRUE(aegis::Decrypt(key.data(), nonce.data(), associated, text, tag, text.data(),
                               aegis::Variant::kPortable));
    ASSERT_EQ(text, plain);
  }
}

TEST(NonceLedger, FindsARepeatedSalt) {
  TestSalts salts;
  const Cipher cipher(std::string(32, 'a').data(), &salts);
  char to[kSealBytes];
  for (const uint64_t position : {1, 2, 1}) {
    cipher.Seal(Salt{}, {SealedPlace::kPage, 0, position}, {}, {}, to);
  }
  EXPECT_EQ(salts.ledger.counts().repeated, 1u);
}

class EncryptedFiles : public ::testing::Test {
 protected:
  void TearDown() override { EXPECT_EQ(salts_.ledger.counts().repeated, 0u); }

  static std::string KeyLine(const std::string& format) {
    const std::string content = R"({"format":)" + format + "}";
    char crc[10];
    std::snprintf(crc, sizeof crc, "%08x ", crc32c::Value(content.data(), content.size()));
    return crc + content + "\n";
  }
  std::string Stored(const std::string& path) {
    std::string bytes;
    EXPECT_OK(disk_.Dump(path, &bytes));
    return bytes;
  }
  // Returns what `path` reads as after its stored bytes were replaced, or the code of the error.
  std::string ReadAs(const std::string& path, Slice stored) {
    EXPECT_OK(WriteWholeFile(&disk_, path, stored));
    std::string plain;
    const Status status = ReadWholeFile(fs_.get(), path, 1 << 20, &plain);
    return status.ok() ? plain : std::string(CodeName(status.code()));
  }
  void Append(const std::string& path, OpenMode mode, Slice lines) {
    std::unique_ptr<File> file;
    ASSERT_OK(fs_->Open(path, mode, &file));
    ASSERT_OK(file->WriteAt(0, lines));
  }

  MemoryFileSystem disk_;
  TestSalts salts_;
  const std::string key_line_ = KeyLine(R"("encrypted","key":"a")");
  std::unique_ptr<EncryptedFileSystem> fs_ = Encrypted(&disk_, &salts_, 'a', key_line_);
  std::mt19937 random_{TestSeed()};
};

TEST_F(EncryptedFiles, PagesBehaveLikeAPlainFile) {
  std::unique_ptr<File> file;
  ASSERT_OK(fs_->Open("/f", OpenMode::kCreateExclusive, &file));
  std::string model;
  const auto some_size = [&]() -> size_t {
    const size_t sizes[] = {random_() % 50, random_() % 5000, random_() % 3 * kPageBytes};
    return random_() % 60 == 0 ? 270'000 + sizes[1] : sizes[random_() % 3];
  };
  for (int step = 0; step < 200; ++step) {
    const size_t at = random_() % 2 ? model.size() : random_() % (model.size() + 1);
    const std::string bytes = RandomBytes(&random_, some_size());
    ASSERT_OK(file->WriteAt(at, bytes));
    model.replace(at, bytes.size(), bytes);
    if (step % 7 == 0) ASSERT_OK(fs_->Open("/f", OpenMode::kReadWrite, &file));
    const size_t from = random_() % (model.size() + 1);
    std::string found(some_size(), '\0');
    size_t read = 0;
    ASSERT_OK(file->ReadAt(from, found.size(), found.data(), &read));
    ASSERT_TRUE(found.substr(0, read) == model.substr(from, found.size())) << step;
    FileStat stat;
    ASSERT_OK(fs_->Stat("/f", &stat));
    ASSERT_EQ(stat.size, model.size());
  }
  EXPECT_EQ(Stored("/f").size(), StoredSizeOfPages(model.size()));
  EXPECT_TRUE(ReadAs("/copy", Stored("/f")) == model);
  EXPECT_EQ(file->WriteAt(model.size() + 1, "x").code(), Code::kInvalidArgument);
}

TEST_F(EncryptedFiles, AChangedMovedOrForeignPageIsDamage) {
  const std::string plain(3 * kPageBytes + 100, 'p');
  ASSERT_OK(WriteWholeFile(fs_.get(), "/f", plain));
  ASSERT_OK(WriteWholeFile(fs_.get(), "/other", plain));
  const std::string stored = Stored("/f"), other = Stored("/other");
  EXPECT_EQ(stored.find("pppppppp"), std::string::npos);
  for (size_t at = 0; at < stored.size(); at += at % kStoredPageBytes % 2000 < 10 ? 1 : 11) {
    std::string changed = stored;
    changed[at] ^= 1;
    ASSERT_EQ(ReadAs("/f", changed), "CORRUPTION") << at;
  }
  for (size_t at = 0; at < stored.size(); at += kStoredPageBytes) {
    EXPECT_EQ(ReadAs("/f", std::string(stored).replace(at, kStoredPageBytes, other, at,
                                                       kStoredPageBytes)),
              "CORRUPTION");
  }
  EXPECT_EQ(ReadAs("/f", stored.substr(kStoredPageBytes)), "CORRUPTION");
  EXPECT_EQ(ReadAs("/f", stored.substr(0, stored.size() - 1)), "CORRUPTION");
  EXPECT_EQ(ReadAs("/f", stored.substr(0, kStoredPageBytes + 5)), "CORRUPTION");
  EXPECT_EQ(ReadAs("/f", stored + "x"), "CORRUPTION");
  EXPECT_EQ(ReadAs("/f", plain), "CORRUPTION");
}

TEST_F(EncryptedFiles, ARepairLosesOnlyTheForeignPage) {
  const std::string plain(4 * kPageBytes, 'p');
  ASSERT_OK(WriteWholeFile(fs_.get(), "/f", plain));
  ASSERT_OK(WriteWholeFile(fs_.get(), "/other", plain));
  ReadAs("/f", Stored("/f").replace(0, kStoredPageBytes, Stored("/other"), 0, kStoredPageBytes));
  std::unique_ptr<File> file;
  ASSERT_OK(fs_->Open("/f", OpenMode::kRead, &file));
  file->TolerateDamage();
  std::string found(plain.size(), 'x');
  size_t read = 0;
  ASSERT_OK(file->ReadAt(0, found.size(), found.data(), &read));
  EXPECT_TRUE(found == std::string(kPageBytes, '\0') + plain.substr(kPageBytes));
}

TEST_F(EncryptedFiles, ATornDamagedOrMovedLineIsOneInvalidLine) {
  const std::string path = "/MANIFEST-1";
  Append(path, OpenMode::kCreateExclusive, "one\ntwo\n");
  const size_t third = Stored(path).size();
  Append(path, OpenMode::kReadWrite, "six\n");
  const std::string stored = Stored(path);
  const size_t line = stored.size() - third;
  EXPECT_TRUE(stored.starts_with(key_line_));
  EXPECT_EQ(ReadAs(path, stored), "one\ntwo\nsix\n");
  for (size_t size = third + 1; size < stored.size() - 1; ++size) {
    ASSERT_EQ(ReadAs(path, stored.substr(0, size)), "one\ntwo\n?");
  }
  for (size_t at = third - line; at < third - 1; ++at) {
    std::string changed = stored;
    changed[at] ^= 1;
    ASSERT_EQ(ReadAs(path, changed), "one\n?\nsix\n");
  }
  EXPECT_EQ(ReadAs(path, std::string(stored).erase(third - line, line)), "one\n?\n");
  EXPECT_EQ(ReadAs("/MANIFEST-2", stored), "?\n?\n?\n");
  Append(path, OpenMode::kCreateTruncate, "one\ntwo\nten\n");
  EXPECT_EQ(ReadAs(path, stored.substr(0, third) + Stored(path).substr(third)), "one\ntwo\n?\n");
}

TEST_F(EncryptedFiles, APlainManifestOrAnotherKeyIsNotDamage) {
  EXPECT_EQ(ReadAs("/MANIFEST-1", KeyLine("4")), "ENCRYPTION_KEY");
  const auto other = Encrypted(&disk_, &salts_, 'b', KeyLine(R"("encrypted","key":"b")"));
  ASSERT_OK(WriteWholeFile(other.get(), "/MANIFEST-1", "one\n"));
  EXPECT_EQ(ReadAs("/MANIFEST-1", Stored("/MANIFEST-1")), "ENCRYPTION_KEY");
}

TEST_F(EncryptedFiles, ALogIsCopiedFromEachFormToTheNext) {
  const auto other = Encrypted(&disk_, &salts_, 'b');
  ASSERT_OK(disk_.MakeDirectory("/db"));
  const std::vector<std::string> payloads = {PutBatch("secret", "1"), "members",
                                             PutBatch("secret", std::string(1'200'000, 'v'))};
  {
    Wal wal{LogState{}};
    ASSERT_OK(WalDirectory(&disk_).Rotate(&wal, 1));
    ASSERT_OK(AppendPayload(&wal, payloads[0]));
    ASSERT_OK(AppendPayload(&wal, payloads[1], {RecordKind::kMembership}));
    ASSERT_OK(wal.SetHardState({1, 2, 2}));
    ASSERT_OK(AppendPayload(&wal, payloads[2]));
    ASSERT_OK(wal.Sync());
  }
  FileSystem* const forms[] = {&disk_, fs_.get(), other.get(), &disk_};
  for (uint64_t form = 0; form < 3; ++form) {
    WalDirectory from(forms[form]), to(forms[form + 1]);
    ReplayResult result;
    ASSERT_OK(from.Replay(from.Options(), &result));
    Wal wal(std::move(result.log));
    std::shared_ptr<WalSegment> segment;
    ASSERT_OK(to.Prepare(2 * form + 2, &segment));
    std::vector<std::string> replaced;
    ASSERT_OK(wal.Restart(segment, to.IdentityOf(2 * form + 2), 0, &replaced, {0, 0, 0, true}));
    ASSERT_OK(to.Rotate(&wal, 2 * form + 3));
    ASSERT_OK(wal.Sync());
    EXPECT_EQ(Stored(to.PathOf(2 * form + 2)).find("secret") != std::string::npos, form == 2);
    // Each form takes the segments of the other one for segments that have not begun.
    for (const WalDirectory* directory : {&from, &to}) {
      std::vector<SeenEntry> entries;
      ASSERT_OK(directory->Replay(directory->Options(), &result, &entries));
      EXPECT_TRUE(PayloadsOf(entries) == payloads);
      EXPECT_EQ(result.log.hard_state.vote, 2u);
    }
    for (const std::string& path : replaced) ASSERT_OK(disk_.Unlink(path));
  }
}

TEST_F(EncryptedFiles, AChangedOrSwappedRecordIsDamage) {
  ASSERT_OK(disk_.MakeDirectory("/db"));
  WalDirectory directory(fs_.get());
  directory.reserve_bytes = 0;
  Wal wal{LogState{}};
  ASSERT_OK(directory.Rotate(&wal, 1));
  const size_t start = wal.segment_bytes();
  for (const char* value : {"1", "2"}) ASSERT_OK(AppendPayload(&wal, PutBatch("key", value)));
  const size_t end = wal.segment_bytes(), record = (end - start) / 2;
  ASSERT_OK(wal.Sync());
  ASSERT_OK(wal.MarkSynced());
  const std::string stored = Stored(directory.PathOf(1));
  const auto replays = [&](const std::string& bytes) {
    EXPECT_OK(WriteWholeFile(&disk_, directory.PathOf(1), bytes));
    ReplayResult result;
    return directory.Replay(directory.Options(), &result).code();
  };
  EXPECT_EQ(replays(stored), Code::kOk);
  for (size_t at = 0; at < end; ++at) {
    std::string changed = stored;
    changed[at] ^= 1;
    ASSERT_EQ(replays(changed), Code::kCorruption) << at;
  }
  EXPECT_EQ(replays(std::string(stored).replace(start, record, stored, start + record, record)),
            Code::kCorruption);
}

}  // namespace
}  // namespace varve::encryption_test
