// TableReader: one open table. The index and the filter stay in memory. Blocks come from the cache,
// the page cache or the disk, as the tier allows.
//
// Thread safety: any thread. The file is closed when the last shared_ptr to the reader is gone.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "core/block/cache.h"
#include "core/block/lookup.h"
#include "core/entry/cursor.h"
#include "core/entry/range_tombstones.h"
#include "core/file/file.h"
#include "core/table/filter.h"
#include "core/table/format.h"
#include "core/table/index.h"
#include "core/table/layout.h"
#include "core/table/preloader.h"
#include "core/util/assertion.h"

namespace varve {

struct ReadCounters {  // relaxed atomics; one set per database
  std::atomic<uint64_t> filter_checks{0}, filter_negatives{0}, filter_false_positives{0};
  std::atomic<uint64_t> blocks_from_page_cache{0}, blocks_from_disk{0}, would_block{0};
  std::atomic<uint64_t> block_bytes_read{0};
  std::atomic<uint64_t> entries_scanned{0};
};

// No byte of a block is used before its checksum was verified. Errors name the file and the offset.
class TableReader : public std::enable_shared_from_this<TableReader> {
  struct Key {};  // only Open constructs readers

 public:
  TableReader(Key, std::string path, uint64_t number, const FileId& id);
  // `id` is the table's identity in the manifest; a file with another one is kCorruption. `number`
  // is the table's local number, for cache shards and messages. `cache` may be null.
  static Status Open(FileSystem* fs, const std::string& path, uint64_t number, const FileId& id,
                     std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                     std::shared_ptr<TableReader>* table);
  static Status Open(std::unique_ptr<File> file, uint64_t number, const FileId& id,
                     std::shared_ptr<BlockCache> cache, std::shared_ptr<ReadCounters> counters,
                     std::shared_ptr<TableReader>* table);
  ~TableReader();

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
  // otherwise only result->covering may change. kWouldBlock: `tier` does not allow to read the
  // block.
  Status Get(const LookupKey& key, ReadTier tier, LookupResult* result) const;

  // Starts loading the memory that Get reads first for a key with this hash.
  void Prefetch(uint64_t hash) const {
    if (has_filter_) filter_.Prefetch(hash);
  }

  // index().Find, which also starts loading the block if it is cached.
  uint32_t FindBlock(Slice key, uint64_t trailer) const;

  // False if the table has no reference with this key and exactly this sequence.
  bool MayReferTo(const LookupKey& key) const;
  // Reads the only entry of a block of a value file. *pin keeps *value readable.
  Status ReadValue(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin,
                   Slice* value) const;

  struct CursorOptions {
    ReadTier tier = ReadTier::kMayBlock;
    bool reverse = false;
    bool fill_cache = true;  // a long scan only uses free room in the cache
    // After two consecutive blocks the cursor reads ahead, in growing steps of at most this many
    // bytes. 0: never.
    size_t readahead_bytes = 0;
    uint64_t entries_wanted = 0;  // it reads no further ahead than for so many entries; 0: unknown
  };
  std::unique_ptr<Cursor> NewCursor(const CursorOptions& options);

  const TableProperties& properties() const { return properties_; }
  const TableIndex& index() const { return index_; }
  const RangeTombstones& range_tombstones() const { return range_tombstones_; }
  uint64_t number() const { return number_; }
  const std::string& path() const { return path_; }
  size_t pinned_bytes() const;  // memory for index, filter, range tombstones and slots
  // The number of bytes in data blocks before the first entry >= key.
  uint64_t ApproximateOffset(Slice key) const;

  // Reads the whole file and verifies checksums, the order of entries, bounds, counts, the filter,
  // which must match every key, and the properties. *bytes_done is the progress.
  Status Verify(const std::atomic<bool>* cancelled, std::atomic<uint64_t>* bytes_done) const;

 private:
  friend class Preloader;
  friend class TableCursor;
  friend class TableProbes;
  friend class TableVerifier;

  Status Load(std::shared_ptr<BlockCache> cache);
  Status LoadSections();
  Status LoadFilter(int number);
  Status LoadRanges(int number);
  // Checks the range tombstones and the filter. Returns whether the table may contain the key
  // itself.
  bool MayHold(const LookupKey& key, LookupResult* result) const;
  // The rest of Get, beginning with the key's block. `pin` has this block or is empty.
  Status GetFrom(uint32_t block, BlockPin pin, const LookupKey& key, ReadTier tier,
                 LookupResult* result) const;
  // Returns the block from the cache, or reads it as the tier allows.
  Status ReadBlock(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin) const;
  // Reads a block that is not in the cache, as the tier allows, and caches it as `fill` says.
  Status FetchBlock(uint32_t block, ReadTier tier, CacheFill fill, BlockPin* pin) const;
  // Has the table preloaded after enough misses of point reads and short scans.
  void CountMiss(uint32_t block, CacheFill fill) const;
  // Caches the blocks from *next on that fit into the buffer, and advances *next. Returns false at
  // the end of the table, or if a block cannot be read without waiting or cached without evicting.
  bool Preload(uint32_t* next, char* buffer, size_t buffer_bytes) const;
  Status ReadRange(uint64_t offset, size_t size, ReadTier tier, char* to) const;
  // Verifies and parses a block that was just read with its trailer. `owner`: see ParseTableBlock.
  // kWouldBlock: it decompresses to more than the tier allows.
  Status AdoptBlock(uint32_t block, const char* bytes, BlockMemory owner, ReadTier tier,
                    CacheFill fill, Block* parsed) const;
  Status DamagedBlock(uint32_t block) const;

  std::string path_;
  uint64_t number_ = 0;
  FileId id_;
  crc32c::Seed seed_;
  std::unique_ptr<File> file_;
  TableLayout layout_;
  AlignedBytes index_bytes_, filter_bytes_;
  TableIndex index_;
  Filter filter_;
  bool has_filter_ = false;
  std::shared_ptr<BlockCache> cache_;  // may be null
  std::unique_ptr<BlockSlots> slots_;  // destroyed before the cache
  std::shared_ptr<ReadCounters> counters_;
  TableProperties properties_;
  RangeTombstones range_tombstones_;
  std::shared_ptr<Preloader> preloader_;  // may be null
  mutable MissCount misses_;
};

}  // namespace varve
