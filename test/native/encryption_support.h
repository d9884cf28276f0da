// Support for tests of encryption: seeded salts, and an encrypted disk.
#pragma once

#include <memory>
#include <random>
#include <string>

#include "core/encryption/encrypted_file_system.h"
#include "core/util/coding.h"
#include "testing/nonce_ledger.h"

namespace varve {

class TestSalts : public SaltSource {
 public:
  Status Draw(Salt* salt) override {
    EncodeFixed64(salt->data(), random_());
    EncodeFixed64(salt->data() + 8, random_());
    return Status::Ok();
  }
  Status DrawFileId(uint64_t* id) override {
    *id = random_();
    return Status::Ok();
  }
  void NoteUse(Slice key, Slice nonce) override { ledger.Add(key, nonce); }

  NonceLedger ledger;

 private:
  std::mt19937_64 random_{1};
};

// `fs` must outlive the result. Each `key` stands for another key.
inline std::unique_ptr<EncryptedFileSystem> Encrypted(FileSystem* fs, SaltSource* salts,
                                                      char key = 'a', std::string key_line = "") {
  auto encrypted =
      std::make_unique<EncryptedFileSystem>(std::shared_ptr<FileSystem>(fs, [](FileSystem*) {}));
  const std::string bytes(aegis::kKeyBytes, key);
  encrypted->SetKey({std::make_shared<Cipher>(bytes.data(), salts), std::move(key_line)});
  return encrypted;
}

}  // namespace varve
