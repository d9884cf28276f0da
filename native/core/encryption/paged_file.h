// An encrypted file that can be read at any offset: a table, a value file or a temporary file.
//
//   file  page*
//   page  fixed64 file id · up to 2048 bytes, sealed with that id and the number of the page
//
// Only the last page is shorter, and none is empty. The file id is random, and is that of the first
// page. A page with another id or a wrong tag is kCorruption.
//
// A write begins at or before the end of the file. It seals a page that it covers partly again, so
// a failed or torn write can destroy the other bytes of that page.
//
// Thread safety: as for File, but reads must not overlap writes.
#pragma once

#include <memory>

#include "core/encryption/cipher.h"
#include "core/file/file.h"

namespace varve {

inline constexpr size_t kPageBytes = 2048;
inline constexpr size_t kPageIdBytes = 8;
inline constexpr size_t kPageExtraBytes = kPageIdBytes + kSealBytes;
inline constexpr size_t kStoredPageBytes = kPageBytes + kPageExtraBytes;

uint64_t StoredSizeOfPages(uint64_t plain_size);
// A last page that is too short counts as one damaged byte.
uint64_t PlainSizeOfPages(uint64_t stored_size);

// Replaces *file, which has the stored bytes, by a file that has the plain ones.
Status OpenPages(std::shared_ptr<const Cipher> cipher, std::unique_ptr<File>* file);

}  // namespace varve
