// FileSystem and File: the core's only access to files and directories.
//
// There are two implementations: SystemFileSystem() is the real disk (posix.cc,
// windows.cc), and MemoryFileSystem (testing/memory_disk.h) simulates one with power cuts and faults.
// EncryptedFileSystem (encryption/encrypted_file_system.h) wraps either.
//
// Thread safety: any thread may use a FileSystem and read a File. Only one thread at a time may
// write to a File.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/util/status.h"

namespace varve {

class Cipher;

enum class OpenMode : uint8_t {
  kRead,             // must exist
  kReadWrite,        // must exist
  kCreateExclusive,  // must not exist; read and write
  kCreateTruncate,   // created, or emptied; read and write
};

struct DiskSpace {
  // More than any disk has, and still an exact number in JavaScript.
  static constexpr uint64_t kBytesMax = (uint64_t{1} << 53) - 1;

  uint64_t free_bytes = 0;  // what the caller may still write
  uint64_t total_bytes = 0;
};

struct FileStat {
  uint64_t size = 0;
  uint64_t allocated_bytes = 0;  // size of the blocks that it occupies on disk
  uint64_t device = 0;
  uint64_t inode = 0;
  uint64_t links = 0;  // of a file: the number of its hard links
  int64_t modified_ms = 0;
  bool is_directory = false;
  // Only on POSIX systems. The other fields describe the target of the link.
  bool is_symbolic_link = false;
};

// A write of whole blocks that returns when they are on disk. The parts follow each other in the
// file.
struct DirectWrite {
  // The offset and each part's size and address are multiples of it.
  static constexpr size_t kBlockBytes = 4096;
  // A descriptor from File::DirectDescriptor, for a write past the page cache; the caller may also
  // submit such a write to the kernel itself. -1: write through the page cache and sync.
  int descriptor = -1;
  uint64_t offset = 0;
  std::vector<Slice> parts;
};

class File {
 public:
  virtual ~File() = default;

  // Reads up to `size` bytes at `offset`. *read < size only at the end of the file.
  virtual Status ReadAt(uint64_t offset, size_t size, char* to, size_t* read) const = 0;
  // Reads only from the page cache. Returns kWouldBlock if some of the bytes are not there, or if
  // the kernel or the file system cannot report that.
  virtual Status ReadAtNoWait(uint64_t offset, size_t size, char* to, size_t* read) const = 0;
  // For statistics: whether a range is in the page cache although the system refuses reads that do
  // not wait. It is false on other systems, and before AdviseRandom. It may wait for metadata.
  virtual bool IsKnownCached(uint64_t /*offset*/, uint64_t /*size*/) const { return false; }
  // Starts reading a range into the page cache without waiting for the data, so that the disk works
  // on several ranges at once. It is a hint: Windows ignores it, and so does a closed
  // ReopenableFile. Like ReadAtNoWait, it may have to wait for metadata or a full queue. After
  // AdviseRandom, an event loop leaves that wait to another thread.
  virtual void StartRead(uint64_t offset, uint64_t size) const = 0;
  // Turns the system's read-ahead off for this handle, so that a read takes only the pages that it
  // covers. Sequential readers then need a ReadAhead (read_ahead.h). REQUIRES: the file does not
  // change any more, and no other thread uses the handle yet.
  virtual void AdviseRandom() {}
  // Removes a range from the page cache, so that the next read asks the disk. Only Linux does so.
  virtual void DropCached(uint64_t /*offset*/, uint64_t /*size*/) const {}
  // Writes all of `bytes`, in several system calls if necessary.
  virtual Status WriteAt(uint64_t offset, Slice bytes) = 0;
  // Returns when the data is on disk, with the metadata needed to read it (size, extents). After a
  // failed sync of either kind all later ones fail too, because the kernel marks the lost pages as
  // clean.
  virtual Status SyncData() = 0;
  // Returns when the data and all metadata are on disk.
  virtual Status Sync() = 0;
  // Starts writing a range to disk without waiting for it, so that a later Sync takes less time.
  virtual void StartWriteback(uint64_t offset, uint64_t size) = 0;
  // Reserves blocks for [0, size) and grows the file to `size`; it never shrinks the file. Returns
  // kNoSpace when the disk is full.
  virtual Status Allocate(uint64_t size) = 0;
  virtual Status Truncate(uint64_t size) = 0;
  virtual Status Size(uint64_t* size) const = 0;
  // Writes to blocks that the file already has, and returns when they are on disk. kUnsupported:
  // the caller has to repeat the write without a descriptor. kNoSpace: the caller may try again,
  // with a single write of everything that is not synced yet. REQUIRES: the page cache holds no
  // unwritten changes of these blocks.
  virtual Status WriteDirect(const DirectWrite& write);
  // The descriptor for DirectWrite, or -1 where direct writes are not known to reach the disk.
  virtual int DirectDescriptor();
  // Returns ok while `path` refers to this file. Otherwise kNotFound: the file was removed, renamed
  // or replaced, so data written to it would be lost. Takes about a microsecond.
  virtual Status CheckName() const { return Status::Ok(); }
  // Lets the damaged pages of an encrypted file read as zeros, so that a repair finds the others.
  virtual void TolerateDamage() {}
  const std::string& path() const { return path_; }
  // The cipher of an encrypted segment, whose records the log seals itself. Otherwise null.
  const std::shared_ptr<const Cipher>& cipher() const { return cipher_; }
  void set_cipher(std::shared_ptr<const Cipher> cipher) { cipher_ = std::move(cipher); }

 protected:
  explicit File(std::string path) : path_(std::move(path)) {}
  // For a file that wraps `inner` and has the same bytes.
  explicit File(const File* inner) : path_(inner->path_), cipher_(inner->cipher_) {}

 private:
  std::string path_;
  std::shared_ptr<const Cipher> cipher_;
};

// The lock of a database directory. The destructor releases it.
class FileLock {
 public:
  virtual ~FileLock() = default;
  // Returns ok unless an exclusive lock was lost, which happens on network file systems and after
  // the lock file was removed. kLocked: another process has taken the lock; the message names it,
  // and every later call fails too. kNotFound: the directory was removed. A shared lock is always
  // ok.
  virtual Status Check() { return Status::Ok(); }
  // Like Check, but also takes the lock again if the lock file was removed.
  virtual Status Renew() { return Check(); }
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;
  // Makes a path independent of the process's working directory.
  virtual Status MakeAbsolute(const std::string& path, std::string* absolute) = 0;
  // Returns a file system for one directory, given by its absolute path. It accepts only this path
  // and paths below it. They refer to this directory even after it, or a directory above it, was
  // renamed. Once an exclusive lock that was taken through it is lost (see FileLock::Check), it
  // refuses all changes.
  virtual Status Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) = 0;
  virtual Status Open(const std::string& path, OpenMode mode, std::unique_ptr<File>* file) = 0;
  virtual Status Stat(const std::string& path, FileStat* stat) = 0;
  // The names in ascending order, without "." and "..".
  virtual Status List(const std::string& directory, std::vector<std::string>* names) = 0;
  virtual Status MakeDirectory(const std::string& path) = 0;  // ok if it exists
  virtual Status Rename(const std::string& from, const std::string& to) = 0;
  Status Link(const std::string& from, const std::string& to) { return LinkTo(from, stored(), to); }
  // `to` is a path in the file system `target`, which is the result of stored().
  virtual Status LinkTo(const std::string& from, FileSystem* target, const std::string& to) = 0;
  virtual Status Unlink(const std::string& path) = 0;
  virtual Status RemoveDirectory(const std::string& path) = 0;
  virtual Status SyncDirectory(const std::string& path) = 0;
  // Locks the file at `path` against other processes and against other callers in this process.
  // An exclusive lock creates the file if it is missing and writes `owner` into it; releasing the
  // lock empties the file. A shared lock opens the file for reading only, and succeeds if there is
  // no lock file. kLocked: the message is the `owner` of the exclusive lock. If the file has shared
  // locks, whose owners write nothing, the message lists their processes, if the system reports
  // these.
  virtual Status Lock(const std::string& path, bool exclusive, Slice owner,
                      std::unique_ptr<FileLock>* lock) = 0;
  // Measures the file system of `path`. kUnsupported: it has no limit, or does not report it.
  virtual Status Space(const std::string& path, DiskSpace* space) = 0;
  // Equal for two file systems that can create links in each other's directories.
  virtual const void* backend() const = 0;
  // The file system that has the bytes as they are on disk. It differs only for an encrypted one.
  virtual FileSystem* stored() { return this; }
};

FileSystem* SystemFileSystem();

// Reads a small file (CURRENT, a manifest, an identity). kTooLarge: it exceeds `bytes_max`.
Status ReadWholeFile(FileSystem* fs, const std::string& path, uint64_t bytes_max,
                     std::string* contents);
// Creates or empties the file at `path`, writes it and syncs it. The caller renames the file and
// syncs the directory.
Status WriteWholeFile(FileSystem* fs, const std::string& path, Slice contents);

}  // namespace varve
