// PagedFile: converts reads and writes into those of whole pages.
#include "core/encryption/paged_file.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <map>

#include "core/encryption/converted_file.h"
#include "core/util/coding.h"

namespace varve {
namespace {

// The numbers of pages for one system call. A read of up to 16 KiB needs no allocation.
constexpr size_t kPagesOnStack = 10, kPagesReadMax = 33, kPagesWrittenMax = 128;

constexpr uint64_t PagesFor(uint64_t bytes) { return (bytes + kPageBytes - 1) / kPageBytes; }
constexpr uint64_t StartOfPageAt(uint64_t offset) { return offset / kPageBytes * kStoredPageBytes; }

class PagedFile final : public ConvertedFile {
 public:
  PagedFile(std::unique_ptr<File> stored, uint64_t stored_size, std::shared_ptr<const Cipher> key)
      : ConvertedFile(std::move(stored)), key_(std::move(key)), stored_size_(stored_size) {
    (void)LoadId(&File::ReadAt);
  }

  Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const override {
    return Read(&File::ReadAt, offset, size, to, read);
  }
  Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const override {
    return Read(&File::ReadAtNoWait, offset, size, to, read);
  }
  Status WriteAt(uint64_t offset, Slice bytes) override;
  Status Size(uint64_t* size) const override {
    *size = plain_size();
    return Status::Ok();
  }
  void StartWriteback(uint64_t offset, uint64_t size) override {
    stored_->StartWriteback(StartOfPageAt(offset), StoredSizeOfPages(size));
  }
  bool IsKnownCached(uint64_t offset, uint64_t size) const override {
    const uint64_t start = StartOfPageAt(offset);
    return stored_->IsKnownCached(start, PagesFor(offset + size) * kStoredPageBytes - start);
  }
  void StartRead(uint64_t offset, uint64_t size) const override {
    if (size == 0) return;
    const uint64_t start = StartOfPageAt(offset);
    stored_->StartRead(start, PagesFor(offset + size) * kStoredPageBytes - start);
  }
  void TolerateDamage() override;

 private:
  using StoredRead = Status (File::*)(uint64_t, size_t, char*, size_t*) const;

  uint64_t plain_size() const { return PlainSizeOfPages(stored_size_); }
  size_t StoredBytes(uint64_t first_page, uint64_t pages) const {
    return static_cast<size_t>(
        std::min(pages * kStoredPageBytes, stored_size_ - first_page * kStoredPageBytes));
  }
  Status Read(StoredRead read_stored, uint64_t offset, size_t size, char* to, size_t* read) const;
  // Reads the id unless it is known. After an error, the next call tries again.
  Status LoadId(StoredRead read_stored) const;
  bool UnsealPage(uint64_t id, uint64_t page, Slice stored, char* to) const;
  Status ReadPart(uint64_t page, char* stored, size_t stored_bytes, size_t skipped, size_t size,
                  char* to) const;
  Status AddPage(const Salt& salt, uint64_t offset, Slice part, size_t* filled);
  bool FindAuthenticId(uint64_t page, uint64_t* id) const;

  const std::shared_ptr<const Cipher> key_;
  uint64_t stored_size_;
  mutable std::atomic<uint64_t> id_{0};
  mutable std::atomic<bool> has_id_{false};
  bool tolerates_damage_ = false;
  std::string written_;  // the pages of one write
};

Status PagedFile::LoadId(StoredRead read_stored) const {
  if (has_id_) return Status::Ok();
  char id[kPageIdBytes] = {};
  size_t read = 0;
  if (stored_size_ > 0) VARVE_TRY((stored_.get()->*read_stored)(0, sizeof id, id, &read));
  id_ = DecodeFixed64(id);
  has_id_ = true;
  return Status::Ok();
}

bool PagedFile::UnsealPage(uint64_t id, uint64_t page, Slice stored, char* to) const {
  return stored.size() > kPageExtraBytes && DecodeFixed64(stored.data()) == id &&
         key_->Unseal({SealedPlace::kPage, id, page}, {}, stored.substr(kPageIdBytes), to);
}

// Copies `size` plain bytes of a page to `to`, and may overwrite `stored`.
Status PagedFile::ReadPart(uint64_t page, char* stored, size_t stored_bytes, size_t skipped,
                           size_t size, char* to) const {
  const bool is_whole = size + kPageExtraBytes == stored_bytes;
  char* const plain = is_whole ? to : stored + kPageIdBytes;
  if (UnsealPage(id_, page, Slice(stored, stored_bytes), plain)) {
    if (!is_whole) std::memcpy(to, plain + skipped, size);
    return Status::Ok();
  }
  std::memset(to, 0, size);
  if (tolerates_damage_) return Status::Ok();
  return Status::Corruption("a page is damaged or does not belong to this file")
      .At(path(), page * kStoredPageBytes);
}

Status PagedFile::Read(StoredRead read_stored, uint64_t offset, size_t size, char* to,
                       size_t* read) const {
  *read = 0;
  VARVE_TRY(LoadId(read_stored));
  if (offset >= plain_size()) return Status::Ok();
  const uint64_t end = offset + std::min<uint64_t>(size, plain_size() - offset);
  char on_stack[kPagesOnStack * kStoredPageBytes];
  std::unique_ptr<char[]> on_heap;
  if (PagesFor(end) - offset / kPageBytes > kPagesOnStack) {
    on_heap = std::make_unique_for_overwrite<char[]>(kPagesReadMax * kStoredPageBytes);
  }
  char* const buffer = on_heap ? on_heap.get() : on_stack;
  for (uint64_t at = offset; at < end;) {
    uint64_t page = at / kPageBytes;
    const size_t wanted =
        StoredBytes(page, std::min<uint64_t>(PagesFor(end) - page, kPagesReadMax));
    size_t got = 0;
    VARVE_TRY((stored_.get()->*read_stored)(page * kStoredPageBytes, wanted, buffer, &got));
    // The file has become shorter since it was opened, and the zeros make its pages invalid.
    std::memset(buffer + got, 0, wanted - got);
    for (size_t start = 0; start < wanted; start += kStoredPageBytes, ++page) {
      const auto part = static_cast<size_t>(std::min(end, (page + 1) * kPageBytes) - at);
      VARVE_TRY(ReadPart(page, buffer + start, std::min(kStoredPageBytes, wanted - start),
                         at % kPageBytes, part, to + (at - offset)));
      at += part;
    }
  }
  *read = static_cast<size_t>(end - offset);
  return Status::Ok();
}

// Adds the page that contains `part` at `offset` to `written_`.
Status PagedFile::AddPage(const Salt& salt, uint64_t offset, Slice part, size_t* filled) {
  const size_t skipped = offset % kPageBytes;
  char merged[kPageBytes];
  // A page that is replaced whole may be damaged.
  if (skipped > 0 || (part.size() < kPageBytes && offset + part.size() < plain_size())) {
    size_t old_size = 0;
    VARVE_TRY(ReadAt(offset - skipped, kPageBytes, merged, &old_size));
    std::memcpy(merged + skipped, part.data(), part.size());
    part = Slice(merged, std::max(old_size, skipped + part.size()));
  }
  char* const page = written_.data() + *filled;
  EncodeFixed64(page, id_);
  key_->Seal(salt, {SealedPlace::kPage, id_, offset / kPageBytes}, {}, part, page + kPageIdBytes);
  *filled += part.size() + kPageExtraBytes;
  return Status::Ok();
}

Status PagedFile::WriteAt(uint64_t offset, Slice bytes) {
  if (offset > plain_size()) {
    return Status::InvalidArgument("an encrypted file cannot have holes").At(path(), offset);
  }
  VARVE_TRY(LoadId(&File::ReadAt));
  if (stored_size_ == 0) {
    uint64_t id = 0;
    VARVE_TRY(key_->salts().DrawFileId(&id));
    id_ = id;
  }
  while (!bytes.empty()) {
    const uint64_t start = StartOfPageAt(offset);
    const auto pages = static_cast<size_t>(
        std::min<uint64_t>(PagesFor(offset % kPageBytes + bytes.size()), kPagesWrittenMax));
    if (written_.size() < pages * kStoredPageBytes) written_.resize(pages * kStoredPageBytes);
    Salt salt;
    VARVE_TRY(key_->salts().Draw(&salt));
    size_t filled = 0;
    for (size_t page = 0; page < pages; ++page) {
      const Slice part = bytes.substr(0, kPageBytes - offset % kPageBytes);
      VARVE_TRY(AddPage(salt, offset, part, &filled));
      offset += part.size();
      bytes.remove_prefix(part.size());
    }
    VARVE_TRY(stored_->WriteAt(start, Slice(written_.data(), filled)));
    stored_size_ = std::max(stored_size_, start + filled);
  }
  return Status::Ok();
}

bool PagedFile::FindAuthenticId(uint64_t page, uint64_t* id) const {
  char stored[kStoredPageBytes] = {};
  size_t read = 0;
  if (!stored_->ReadAt(page * kStoredPageBytes, sizeof stored, stored, &read).ok()) return false;
  *id = DecodeFixed64(stored);
  return UnsealPage(*id, page, Slice(stored, read), stored + kPageIdBytes);
}

// The first page may be damaged or foreign, so the id is that of most authentic pages.
void PagedFile::TolerateDamage() {
  tolerates_damage_ = true;
  const uint64_t pages = PagesFor(plain_size());
  std::map<uint64_t, uint64_t> votes;
  uint64_t most = 0;
  for (uint64_t page = 0, id = 0; page < pages && 2 * most <= pages; ++page) {
    if (!FindAuthenticId(page, &id) || ++votes[id] <= most) continue;
    most = votes[id];
    id_ = id;
    has_id_ = true;
  }
}

}  // namespace

uint64_t StoredSizeOfPages(uint64_t plain_size) {
  return plain_size + PagesFor(plain_size) * kPageExtraBytes;
}

uint64_t PlainSizeOfPages(uint64_t stored_size) {
  const uint64_t rest = stored_size % kStoredPageBytes;
  const uint64_t last = rest > kPageExtraBytes ? rest - kPageExtraBytes : rest != 0;
  return stored_size / kStoredPageBytes * kPageBytes + last;
}

Status OpenPages(std::shared_ptr<const Cipher> cipher, std::unique_ptr<File>* file) {
  uint64_t size = 0;
  VARVE_TRY((*file)->Size(&size));
  *file = std::make_unique<PagedFile>(std::move(*file), size, std::move(cipher));
  return Status::Ok();
}

}  // namespace varve
