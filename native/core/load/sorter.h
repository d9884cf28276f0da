// Sorter: the external sort of a bulk load. It appends sorted runs of operations to a temporary
// file, and divides their keys into partitions, each of which becomes a table (load_job.h).
//
// The file consists of blocks, and each block is a batch (wal/format.h). Their positions and
// checksums are only in memory: the file is never synced, and never read after a crash.
//
// Thread safety: any thread. The const functions run concurrently.
#pragma once

#include <memory>
#include <optional>
#include <shared_mutex>
#include <string>
#include <vector>

#include "core/file/file.h"
#include "core/util/job_progress.h"

namespace varve {

class Sorter {
 public:
  // The blocks [start, end) of one run.
  struct Blocks {
    size_t start = 0, end = 0;
  };
  struct Partition {
    std::string start;
    std::optional<std::string> end;  // exclusive; the last partition has none
    std::vector<Blocks> runs;        // the blocks that may have its keys, oldest run first
  };
  struct Sizes {
    uint64_t blocks = 0, entries = 0;
    uint64_t memory_bytes = 0;  // the list of blocks, and the largest block of each run
    uint64_t value_bytes_max = 0;
  };

  // The first run creates the file. The caller removes it.
  Sorter(std::shared_ptr<FileSystem> fs, std::string path)
      : fs_(std::move(fs)), path_(std::move(path)) {}

  // Sorts a payload of puts and tombstones. Only the last operation on each key is kept.
  Status AddRun(Slice payload, JobProgress* progress, Sizes* sizes);
  // Divides the keys into partitions of about this size, and returns their number.
  size_t Divide(uint64_t partition_bytes);
  Status FindPartition(size_t number, Partition* partition) const;
  Status ReadBlock(size_t number, std::string* payload) const;

 private:
  struct Block {
    std::string key_first;
    uint64_t offset = 0;
    uint32_t bytes = 0, checksum = 0;
  };

  // Completes the block that begins at `start` of the unwritten bytes.
  void SealBlock(Slice key_first, uint32_t operations, size_t start, std::string* unwritten);

  const std::shared_ptr<FileSystem> fs_;
  const std::string path_;
  mutable std::shared_mutex mutex_;
  std::unique_ptr<File> file_;
  uint64_t file_bytes_ = 0;
  std::vector<Block> blocks_;
  std::vector<Blocks> runs_;
  std::vector<std::string> starts_;  // of the partitions
  Sizes sizes_;
};

}  // namespace varve
