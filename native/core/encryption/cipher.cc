// Cipher: the nonce, and the layout of sealed bytes.
#include "core/encryption/cipher.h"

#include <cstring>

#include "core/util/coding.h"

namespace varve {
namespace {

using Nonce = std::array<char, aegis::kNonceBytes>;

Nonce NonceOf(const char* salt, const SealedPlace& place) {
  Nonce nonce;
  std::memcpy(nonce.data(), salt, sizeof(Salt));
  EncodeFixed64(nonce.data() + 16, place.file_id);
  EncodeFixed64(nonce.data() + 24, place.position | uint64_t{place.kind} << 56);
  return nonce;
}

}  // namespace

Cipher::Cipher(const char* key, SaltSource* salts) : salts_(salts) {
  std::memcpy(key_, key, sizeof key_);
}

Cipher::~Cipher() {
  // A compiler may remove a memset of memory that is freed next.
  volatile char* const key = key_;
  for (size_t at = 0; at < sizeof key_; ++at) key[at] = 0;
}

Status Cipher::Seal(const SealedPlace& place, Slice associated, Slice plain, char* to) const {
  Salt salt;
  VARVE_TRY(salts_->Draw(&salt));
  Seal(salt, place, associated, plain, to);
  return Status::Ok();
}

void Cipher::Seal(const Salt& salt, const SealedPlace& place, Slice associated, Slice plain,
                  char* to) const {
  const Nonce nonce = NonceOf(salt.data(), place);
  salts_->NoteUse(Slice(key_, sizeof key_), Slice(nonce.data(), nonce.size()));
  char* const end = to + plain.size();
  aegis::Encrypt(key_, nonce.data(), associated, plain, to, end + salt.size());
  std::memcpy(end, salt.data(), salt.size());
}

bool Cipher::Unseal(const SealedPlace& place, Slice associated, Slice sealed, char* to) const {
  if (sealed.size() < kSealBytes) return false;
  const Slice text = sealed.substr(0, sealed.size() - kSealBytes);
  const char* const salt = sealed.data() + text.size();
  return aegis::Decrypt(key_, NonceOf(salt, place).data(), associated, text, salt + sizeof(Salt),
                        to);
}

}  // namespace varve
