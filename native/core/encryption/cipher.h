// Cipher: a key that seals bytes, which means that it encrypts and authenticates them.
//
//   sealed  ciphertext · salt [16] · tag [16]
//   nonce   salt [16] · fixed64 file id · position [7] · u8 kind
//
// The salt is random, so no pair of key and nonce depends on the state of a disk. The rest of the
// nonce is not stored with the bytes. Therefore they are authentic only in their own place.
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <cstdint>

#include "core/encryption/aegis.h"
#include "core/util/status.h"

namespace varve {

using Salt = std::array<char, 16>;
// Sealed bytes are this much longer than plain ones.
inline constexpr size_t kSealBytes = sizeof(Salt) + aegis::kTagBytes;

// The random numbers of encryption. Any thread may use it.
class SaltSource {
 public:
  virtual ~SaltSource() = default;
  // Returns a salt that no other call returns, in any process.
  virtual Status Draw(Salt* salt) = 0;
  virtual Status DrawFileId(uint64_t* id) = 0;
  // Is called for each sealing, so that tests can look for repetitions.
  virtual void NoteUse(Slice /*key*/, Slice /*nonce*/) {}
};

struct SealedPlace {
  enum Kind : uint8_t { kPage = 1, kRecord = 2, kSegmentHeader = 3, kLine = 4, kMessage = 5 };
  Kind kind = kMessage;
  uint64_t file_id = 0;
  uint64_t position = 0;
};

class Cipher {
 public:
  // `key` has aegis::kKeyBytes. `salts` must outlive the cipher.
  Cipher(const char* key, SaltSource* salts);
  ~Cipher();
  Cipher(const Cipher&) = delete;
  Cipher& operator=(const Cipher&) = delete;

  SaltSource& salts() const { return *salts_; }

  // Writes plain.size() + kSealBytes to `to`, which may be where `plain` begins. The tag also covers
  // `associated`, which is not stored.
  Status Seal(const SealedPlace& place, Slice associated, Slice plain, char* to) const;
  // The same with a given salt. REQUIRES: it has not been used for this place.
  void Seal(const Salt& salt, const SealedPlace& place, Slice associated, Slice plain,
            char* to) const;
  // Writes sealed.size() - kSealBytes to `to`, which may be where `sealed` begins. Returns false if
  // the bytes are not authentic. `to` then has no part of them.
  [[nodiscard]] bool Unseal(const SealedPlace& place, Slice associated, Slice sealed,
                            char* to) const;

 private:
  char key_[aegis::kKeyBytes];
  SaltSource* const salts_;
};

}  // namespace varve
