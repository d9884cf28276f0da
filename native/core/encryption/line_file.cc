// LineFile: seals and unseals lines.
#include "core/encryption/line_file.h"

#include <algorithm>

#include "core/encryption/converted_file.h"
#include "core/util/coding.h"
#include "core/util/crc32c.h"

namespace varve {
namespace {

constexpr Slice kHexDigits = "0123456789abcdef";
constexpr size_t kLineIdBytes = 8;
constexpr uint64_t kLineFileBytesMax = uint64_t{1} << 31;
// The key line and the id of the next line are within this many bytes.
constexpr uint64_t kLineFileStartBytes = 4096;

void AppendHex(Slice bytes, std::string* to) {
  for (const char byte : bytes) {
    to->push_back(kHexDigits[static_cast<uint8_t>(byte) >> 4]);
    to->push_back(kHexDigits[byte & 15]);
  }
}

int ValueOfHex(char digit) {
  if (digit >= '0' && digit <= '9') return digit - '0';
  return digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

bool DecodeHex(Slice digits, std::string* bytes) {
  bytes->resize(digits.size() / 2);
  for (size_t at = 0; at < bytes->size(); ++at) {
    const int high = ValueOfHex(digits[2 * at]), low = ValueOfHex(digits[2 * at + 1]);
    if (high < 0 || low < 0) return false;
    (*bytes)[at] = static_cast<char>(high << 4 | low);
  }
  return digits.size() % 2 == 0;
}

// Whether a line without its newline has the form of lib/disk/checked-line.ts.
bool IsCheckedLine(Slice line) {
  std::string crc;
  if (line.size() < 10 || line[8] != ' ' || !DecodeHex(line.substr(0, 8), &crc)) return false;
  std::reverse(crc.begin(), crc.end());
  return DecodeFixed32(crc.data()) == crc32c::Value(line.data() + 9, line.size() - 9);
}

class LineFile final : public ConvertedFile {
 public:
  LineFile(std::unique_ptr<File> stored, std::shared_ptr<const Cipher> key, std::string key_line,
           std::string name)
      : ConvertedFile(std::move(stored)),
        key_(std::move(key)),
        key_line_(std::move(key_line)),
        name_(std::move(name)) {}

  Status Load(OpenMode mode);

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override {
    *read = offset < plain_.size() ? plain_.copy(to, size, static_cast<size_t>(offset)) : 0;
    return Status::Ok();
  }
  Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const override {
    return ReadAt(offset, size, to, read);
  }
  Status WriteAt(uint64_t offset, Slice lines) override;
  Status Size(uint64_t* size) const override {
    *size = plain_.size();
    return Status::Ok();
  }
  void StartWriteback(uint64_t, uint64_t) override {}
  void StartRead(uint64_t, uint64_t) const override {}

 private:
  Status Decode(Slice stored);
  bool AddPlainLine(Slice line, uint64_t offset);

  const std::shared_ptr<const Cipher> key_;
  const std::string key_line_, name_;
  uint64_t stored_size_ = 0;
  uint64_t id_ = 0;
  bool has_id_ = false;
  std::string plain_;
};

Status LineFile::Load(OpenMode mode) {
  VARVE_TRY(stored_->Size(&stored_size_));
  const bool reads = mode == OpenMode::kRead;
  if (reads && stored_size_ > kLineFileBytesMax) {
    return Status(Code::kTooLarge, "it has " + std::to_string(stored_size_) + " bytes")
        .InFile(path());
  }
  std::string stored(reads ? stored_size_ : std::min(stored_size_, kLineFileStartBytes), '\0');
  size_t read = 0;
  if (!stored.empty()) VARVE_TRY(stored_->ReadAt(0, stored.size(), stored.data(), &read));
  stored.resize(read);
  if (reads) return Decode(stored);
  std::string id;
  const Slice second_line = Slice(stored).substr(stored.find('\n') + 1);
  has_id_ = DecodeHex(second_line.substr(0, 2 * kLineIdBytes), &id) && id.size() == kLineIdBytes;
  if (has_id_) id_ = DecodeFixed64(id.data());
  return Status::Ok();
}

bool LineFile::AddPlainLine(Slice line, uint64_t offset) {
  std::string bytes;
  if (!DecodeHex(line, &bytes) || bytes.size() < kLineIdBytes + kSealBytes) return false;
  const uint64_t id = DecodeFixed64(bytes.data());
  char* const text = bytes.data() + kLineIdBytes;
  const Slice sealed(text, bytes.size() - kLineIdBytes);
  if (has_id_ && id != id_) return false;
  if (!key_->Unseal({SealedPlace::kLine, id, offset}, name_, sealed, text)) return false;
  id_ = id;
  has_id_ = true;
  plain_.append(text, sealed.size() - kSealBytes);
  return true;
}

Status LineFile::Decode(Slice stored) {
  size_t start = 0;
  if (const size_t end = stored.find('\n');
      end != Slice::npos && IsCheckedLine(stored.substr(0, end))) {
    if (!stored.substr(9).starts_with(R"({"format":"encrypted")")) {
      return Status(Code::kEncryptionKey, "the file is not encrypted").InFile(path());
    }
    start = end + 1;
  }
  const bool has_other_key_line = start > 0 && stored.substr(0, start) != key_line_;
  while (start < stored.size()) {
    const size_t end = std::min(stored.find('\n', start), stored.size());
    if (!AddPlainLine(stored.substr(start, end - start), start)) plain_ += '?';
    if (end < stored.size()) plain_ += '\n';
    start = end + 1;
  }
  if (has_id_ || plain_.empty() || !has_other_key_line) return Status::Ok();
  return Status(Code::kEncryptionKey, "the file is encrypted with another key").InFile(path());
}

Status LineFile::WriteAt(uint64_t, Slice lines) {
  if (lines.empty()) return Status::Ok();
  if (lines.back() != '\n') {
    return Status::InvalidArgument("an encrypted manifest takes whole lines").InFile(path());
  }
  if (!has_id_) VARVE_TRY(key_->salts().DrawFileId(&id_));
  has_id_ = true;
  std::string stored = stored_size_ == 0 ? key_line_ : std::string(), bytes;
  while (!lines.empty()) {
    const Slice line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(line.size() + 1);
    bytes.resize(kLineIdBytes + line.size() + kSealBytes);
    EncodeFixed64(bytes.data(), id_);
    VARVE_TRY(key_->Seal({SealedPlace::kLine, id_, stored_size_ + stored.size()}, name_, line,
                         bytes.data() + kLineIdBytes));
    AppendHex(bytes, &stored);
    stored += '\n';
  }
  VARVE_TRY(stored_->WriteAt(stored_size_, stored));
  stored_size_ += stored.size();
  return Status::Ok();
}

}  // namespace

Status OpenLines(std::shared_ptr<const Cipher> cipher, std::string key_line, std::string name,
                 OpenMode mode, std::unique_ptr<File>* file) {
  auto lines = std::make_unique<LineFile>(std::move(*file), std::move(cipher), std::move(key_line),
                                          std::move(name));
  VARVE_TRY(lines->Load(mode));
  *file = std::move(lines);
  return Status::Ok();
}

}  // namespace varve
