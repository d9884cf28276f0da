// TableReader: one open table. Blocks, and the parts of the index and the filter, come from the cache,
// the page cache or the disk, as the tier allows.
//
// A table is *loaded* once its header, footer, directory and properties were read. A listed table
// (TableReader::Listed) is loaded by the first call that needs its file.
//
// Thread safety: any thread. The file is closed when the last shared_ptr to the reader is gone.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "core/block/cache.h"
#include "core/block/lookup.h"
#include "core/entry/cursor.h"
#include "core/entry/range_tombstones.h"
#include "core/file/file.h"
#include "core/table/demand.h"
#include "core/table/format.h"
#include "core/table/layout.h"
#include "core/table/part_reader.h"
#include "core/table/preloader.h"
#include "core/table/read_alarm.h"
#include "core/util/assertion.h"

namespace varve {

struct ReadCounters {  // relaxed atomics; one set per database
  std::atomic<uint64_t> filter_checks{0}, filter_negatives{0}, filter_false_positives{0};
  // A block counts once: it was read with kNoWait, or File::IsKnownCached was true, or neither.
  std::atomic<uint64_t> blocks_from_page_cache{0}, blocks_known_cached{0}, blocks_from_disk{0};
  std::atomic<uint64_t> would_block{0}, block_bytes_read{0};
  std::atomic<uint64_t> entries_scanned{0};
  ReadAlarm alarm;
};

// No byte of a block is used before its checksum was verified. Errors name the file and the offset.
class TableReader : public std::enable_shared_from_this<TableReader> {
  struct Key {};  // only Open and Listed construct readers

 public:
  TableReader(Key, std::unique_ptr<File> file, uint64_t number, const FileId& id,
              std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters);
  // `id` is the table's identity in the manifest; a file with another one is kCorruption. `number`
  // is the table's local number, for cache shards and messages. `cache` may be null.
  static Status Open(FileSystem* fs, const std::string& path, uint64_t number, const FileId& id,
                     std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                     std::shared_ptr<TableReader>* table);
  static Status Open(std::unique_ptr<File> file, uint64_t number, const FileId& id,
                     std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                     std::shared_ptr<TableReader>* table);
  // Reads nothing. `listed` has the listed properties (table/format.h). REQUIRES: by these, the
  // table has no range tombstones, and fewer than UINT32_MAX blocks.
  static std::shared_ptr<TableReader> Listed(std::unique_ptr<File> file, uint64_t number,
                                             const FileId& id, TableProperties listed,
                                             std::shared_ptr<BlockCache> cache,
                                             std::shared_ptr<ReadCounters> counters);
  ~TableReader();

  // Loads the table unless it is loaded. kWouldBlock unless the tier is kMayBlock. After an error,
  // the next call tries again.
  Status Load(ReadTier tier) const;

  // Lets reads have the table preloaded. REQUIRES: it has a cache, and nothing has been read yet.
  void set_preloader(std::shared_ptr<Preloader> preloader) {
    VARVE_ASSERT(cache_ != nullptr);
    preloader_ = std::move(preloader);
  }

  // The limit for reads with kNoWait: for one block, and for all blocks that a cursor reads until
  // its tier is set again. To read, verify and copy more bytes would occupy the thread for too
  // long, even if the page cache has them.
  static constexpr size_t kNoWaitBytesMax = 512 << 10;

  // Searches range tombstones, filter, index and block. Decides *result if the table has the key;
  // otherwise only result->covering may change. kWouldBlock: `tier` does not allow to read a
  // part or the block.
  Status Get(const LookupKey& key, ReadTier tier, LookupResult* result) const;

  // Starts loading the memory that Get reads first for a key with this hash.
  void Prefetch(uint64_t hash) const {
    if (parts_.has_filter()) parts_.PrefetchLine(hash);
  }

  // *Read work* is what the table has cost reads that also had to search older tables. It is
  // counted in bytes, so that it can be compared with the cost of a merge: searching a block counts
  // as much as merging 4096 bytes. Concurrent reads may lose a little of the count.
  static constexpr uint64_t kFilterWork = 64, kBlockWork = 4096;
  void AddReadWork(uint64_t bytes) const {
    constexpr uint64_t kAlarmStep = 16 << 10;
    const uint64_t before = read_work_.load(std::memory_order_relaxed);
    read_work_.store(before + bytes, std::memory_order_relaxed);
    if (before % kAlarmStep + bytes >= kAlarmStep) counters_->alarm.Add(kAlarmStep);
  }
  // Returns the work since the last call.
  uint64_t TakeReadWork() const { return read_work_.exchange(0, std::memory_order_relaxed); }

  // Sets *may_contain to false if the filter excludes the key. It may wait for the disk, and does not
  // count as a read.
  Status MatchFilter(uint64_t hash, bool* may_contain) const;
  // Sets *may_refer to false if the table has no reference with this key and exactly this sequence.
  // It may wait for the disk.
  Status MayReferTo(const LookupKey& key, bool* may_refer) const;
  // Reads the only entry of a block of a value file. *pin keeps *value readable.
  Status ReadValue(const IndexPart& part, uint32_t block, ReadTier tier, CacheFill fill,
                   BlockPin* pin, Slice* value) const;

  struct CursorOptions {
    ReadTier tier = ReadTier::kMayBlock;
    bool reverse = false;
    bool fill_cache = true;  // a long scan only uses free room in the cache
    // The cursor reads the blocks that it expects to need together, up to this many bytes, and has
    // further ones under way. 0: it reads block by block.
    size_t readahead_bytes = 0;
    bool reads_all = false;                      // it will need every block
    const ScanDemand* demand = &kUnknownDemand;  // must outlive the cursor
    uint64_t run_entries = 0;                    // see ScanDemand::run_entries_max
  };
  std::unique_ptr<Cursor> NewCursor(const CursorOptions& options);

  // Until the table is loaded, only the listed properties may be read.
  const TableProperties& properties() const { return properties_; }
  const File& file() const { return *file_; }
  const PartReader& parts() const { return parts_; }
  const RangeTombstones& range_tombstones() const { return range_tombstones_; }
  uint64_t number() const { return number_; }
  const std::string& path() const { return file_->path(); }
  // The memory outside of the cache, with all that loading will add.
  size_t pinned_bytes() const;
  // Sets *offset to the number of bytes in data blocks before the first entry >= key. After an
  // error, also kWouldBlock, it is a rougher estimate.
  Status ApproximateOffset(Slice key, ReadTier tier, uint64_t* offset) const;

  // Reads the whole file and verifies checksums, the order of entries, bounds, counts, the filter,
  // which must match every key, and the properties. *bytes_done is the progress.
  Status Verify(const std::atomic<bool>* cancelled, std::atomic<uint64_t>* bytes_done) const;

 private:
  friend class Preloader;
  friend class TableCursor;
  friend class TableProbes;
  friend class TableVerifier;

  void AttachParts();
  Status LoadUnlisted();
  Status LoadListed();
  // Reads the layout into layout_.
  Status ReadProperties(TableProperties* stored);
  Status LoadRanges(int number);
  // Checks the range tombstones, and the filter if the key's part of it is cached. kNotCached is
  // also the answer of a table that is not loaded.
  PartReader::Match MayHold(const LookupKey& key, LookupResult* result) const;
  void CountFilterCheck(bool may_contain, uint64_t work) const;
  // The rest of Get after Match::kNotCached.
  Status GetWithoutCachedFilter(const LookupKey& key, ReadTier tier, LookupResult* result) const;
  // The rest of Get after the filter. `is_matched`: a filter has said that the key may be there.
  Status Search(const LookupKey& key, bool is_matched, ReadTier tier, LookupResult* result) const;
  // The rest of Search, beginning with the key's block. `pin` has this block or is empty.
  Status GetFrom(IndexPins* pins, uint32_t block, BlockPin pin, const LookupKey& key,
                 bool is_matched, ReadTier tier, LookupResult* result) const;
  // Returns the block from the cache, or reads it as the tier allows.
  Status ReadBlock(const IndexPart& part, uint32_t block, ReadTier tier, CacheFill fill,
                   BlockPin* pin) const;
  // Reads a block that is not in the cache, as the tier allows, and caches it as `fill` says.
  Status FetchBlock(const IndexPart& part, uint32_t block, ReadTier tier, CacheFill fill,
                    BlockPin* pin) const;
  // Has the table preloaded after enough misses of point reads and short scans.
  void CountMiss(uint32_t block, CacheFill fill) const;
  // Caches the blocks from *next on that fit into the buffer, and advances *next. Returns false at
  // the end of the table, or if a block cannot be read without waiting or cached without evicting.
  bool Preload(uint32_t* next, char* buffer, size_t buffer_bytes) const;
  // Adds `blocks` to the counter for the source of the bytes.
  Status ReadRange(uint64_t offset, size_t size, ReadTier tier, char* to,
                   uint32_t blocks = 0) const;
  // Verifies and parses a block that was just read with its trailer. `owner`: see ParseTableBlock.
  // kWouldBlock: it decompresses to more than the tier allows.
  Status AdoptBlock(uint64_t offset, Slice bytes, BlockMemory owner, ReadTier tier, CacheFill fill,
                    Block* parsed) const;
  Status DamagedBlock(uint64_t offset) const;

  uint64_t number_ = 0;
  FileId id_;
  crc32c::Seed seed_;
  std::unique_ptr<File> file_;
  TableLayout layout_;
  std::shared_ptr<BlockCache> cache_;  // may be null
  std::shared_ptr<ReadCounters> counters_;
  PartReader parts_;  // destroyed before the cache
  TableProperties properties_;
  RangeTombstones range_tombstones_;
  std::shared_ptr<Preloader> preloader_;  // may be null
  mutable MissCount misses_;
  mutable std::mutex load_mutex_;
  std::atomic<bool> is_loaded_{false};
  // Rises while lookups whose filter part is not cached find their keys, and falls when they do not.
  mutable std::atomic<int> found_score_{0};
  mutable std::atomic<uint64_t> read_work_{0};
};

}  // namespace varve
