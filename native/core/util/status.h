// Status: the outcome of an operation of the native core.
//
// An ok Status is one null pointer, so returning it costs nothing. Any other Status carries a code,
// a message and the location (file, offset, errno), so that the error a user reads names the place.
//
// Thread safety: a value; threads may copy it freely.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace varve {

// Bytes that other code owns. Keys and values are passed this way.
using Slice = std::string_view;

enum class Code : uint8_t {
  kOk = 0,
  kCorruption,       // the bytes on disk differ from those that were written
  kIoError,          // the operating system reported an error, see os_error()
  kNoSpace,          // ENOSPC or EDQUOT
  kNotFound,         // an expected file or index is missing
  kExists,           // a file exists that must not exist
  kLocked,           // another process or handle has locked the directory
  kWouldBlock,       // the result needs the disk and the caller must not wait
  kInvalidArgument,  // the caller passed something invalid
  kUnsupported,      // a newer format or an unknown kind
  kTooLarge,         // it exceeds a limit of the format
  kClosed,           // the object was closed
  kAborted,          // it was cancelled on request
  kEncryptionKey,    // the key is missing, or is not that of the file
};

class [[nodiscard]] Status {
 public:
  Status() = default;  // ok
  Status(Code code, std::string message);

  static Status Ok() { return Status(); }
  static Status Corruption(std::string message) {
    return Status(Code::kCorruption, std::move(message));
  }
  static Status InvalidArgument(std::string message) {
    return Status(Code::kInvalidArgument, std::move(message));
  }
  static Status Unsupported(std::string message) {
    return Status(Code::kUnsupported, std::move(message));
  }
  static Status WouldBlock();
  static Status Closed() { return Status(Code::kClosed, "it is closed"); }
  static Status Aborted() { return Status(Code::kAborted, "it was cancelled"); }
  // Maps the errno of a failed system call: ENOSPC and EDQUOT to kNoSpace, ENOENT to kNotFound,
  // EEXIST to kExists, all others to kIoError.
  static Status FromErrno(int os_error, std::string_view what, std::string_view file);

  // Adds the location, unless a called function has already set one. Returns *this for chaining.
  Status& At(std::string_view file, uint64_t offset);
  Status& InFile(std::string_view file);

  bool ok() const { return detail_ == nullptr; }
  Code code() const { return detail_ ? detail_->code : Code::kOk; }
  bool IsWouldBlock() const { return code() == Code::kWouldBlock; }
  bool IsCorruption() const { return code() == Code::kCorruption; }
  bool IsNotFound() const { return code() == Code::kNotFound; }
  const std::string& message() const;  // "" when ok
  const std::string& file() const;     // "" when unknown
  bool has_offset() const { return detail_ && detail_->has_offset; }
  uint64_t offset() const { return detail_ ? detail_->offset : 0; }
  int os_error() const { return detail_ ? detail_->os_error : 0; }
  // A readable line: "corruption: bad checksum (000012.sst at 4096)".
  std::string ToString() const;

 private:
  struct Detail {
    Code code;
    bool has_offset = false;
    int os_error = 0;
    uint64_t offset = 0;
    std::string message;
    std::string file;
  };
  std::shared_ptr<Detail> detail_;
};

// The code's name in JavaScript: "CORRUPTION", "NO_SPACE", …
std::string_view CodeName(Code code);

// Returns the status of `expression` from the calling function if it is not ok.
#define VARVE_TRY(expression)                   \
  do {                                          \
    ::varve::Status try_status_ = (expression); \
    if (!try_status_.ok()) return try_status_;  \
  } while (false)

}  // namespace varve
