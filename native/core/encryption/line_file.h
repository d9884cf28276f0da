// An encrypted file that is appended line by line: a manifest.
//
//   file  key line · line*
//   line  in hexadecimal digits: fixed64 file id · the plain line without its newline, sealed with
//         that id, the stored offset of the line and the name of the file; then a newline
//
// The key line is a plain line with a checksum (lib/disk/data-key.ts), and readers do not see it.
// The file id is random, and is that of the first authentic line. Any other line reads as "?". So a
// torn or damaged line stays one invalid line, and written bytes never change.
//
// A file is either read or written. Reads see it as it was when it was opened. A write consists of
// whole lines, and is appended whatever its offset is.
#pragma once

#include <memory>
#include <string>

#include "core/encryption/cipher.h"
#include "core/file/file.h"

namespace varve {

// Replaces *file, which has the stored bytes, by a file that has the plain ones. `name` is that of
// the file in its directory. kEncryptionKey: the file is plain, or has another key.
Status OpenLines(std::shared_ptr<const Cipher> cipher, std::string key_line, std::string name,
                 OpenMode mode, std::unique_ptr<File>* file);

}  // namespace varve
