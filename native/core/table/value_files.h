// ValueFiles: finds the large values that tables refer to (table/entry.h).
//
// A value file is a table whose entries all have the kind kValue, with the key and the sequence of
// their reference. Each entry has a block of its own and is that block's separator, so the index
// lists all values. There is no filter.
//
// A reference names no file: its sequence leads to the file, because each flush covers other
// sequences and only neighbours are merged. So a value file can be rewritten without changing a table.
// The sequences of two files overlap only after a repair.
//
// Thread safety: it never changes; any thread may use it.
#pragma once

#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/file/read_ahead.h"
#include "core/table/reader.h"

namespace varve {

class ValueFiles {
 public:
  struct Place {
    const TableReader* file = nullptr;  // nullptr: no file has the value
    uint32_t block = 0;
    IndexPins pins;  // with the part of the block
  };
  struct Reference {
    std::string key;
    Sequence sequence = 0;
  };
  // Reads ahead in each file for one reader that takes values in the order of their keys.
  class Ahead {
   public:
    explicit Ahead(bool reverse = false) : reverse_(reverse) {}
    // Is called before the value at `place` is read.
    void Follow(const Place& place);
    void Clear() { files_.clear(); }

   private:
    bool reverse_;
    std::unordered_map<uint64_t, ReadAhead> files_;  // by their numbers
  };

  ValueFiles() = default;
  explicit ValueFiles(std::vector<std::shared_ptr<TableReader>> files);

  const std::vector<std::shared_ptr<TableReader>>& files() const { return files_; }
  // Reads only parts of indexes. It caches them whoever asks, because neighbouring keys need the
  // same parts of many files. REQUIRES: *place is new.
  Status Locate(Slice key, Sequence sequence, ReadTier tier, Place* place) const;
  // Reads the value of a reference that states `size` bytes. *pin keeps *value readable.
  // kCorruption: the value is missing or damaged.
  Status Read(Slice key, Sequence sequence, size_t size, ReadTier tier, CacheFill fill,
              BlockPin* pin, Slice* value, Ahead* ahead = nullptr) const;
  // Brings these values into the page cache, and waits for them. It reads their files' summaries
  // together, then the index parts, then the values, neighbours in one request. It leaves errors to
  // Read.
  void Fetch(const std::vector<Reference>& references) const;

 private:
  std::vector<std::shared_ptr<TableReader>> files_;  // sorted by their first sequences
  std::vector<Sequence> first_;
  std::vector<Sequence> reach_;  // the highest sequence of this file and of all before it
};

}  // namespace varve
