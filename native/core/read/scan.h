// Scan: returns the visible entries of a view between two bounds, in pages. It returns the newest
// visible version of each key and leaves out deleted and expired ones.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/read/view.h"

namespace varve {

struct ScanOptions {
  std::string start;  // inclusive
  std::string end;    // exclusive
  bool reverse = false;
  bool fill_cache = true;
  bool with_heads = false;           // whether the heads of collections are among the entries
  Sequence sequence = kSequenceMax;  // the newest sequence that is visible
  uint64_t now_ms = 0;               // entries with expiresAt <= now_ms have expired
  size_t strip = 0;    // leading bytes of stored keys (the space id) that pages leave out
  uint64_t limit = 0;  // how many entries the caller will read at most; 0: unknown
};

// Receives the values of some sizes in place of a page.
struct ValueSink {
  size_t size_min = 0, size_max = 0;
  size_t room = 0;  // the page ends when the sink has taken this many bytes
  std::function<void(Slice)> take;
  // Returns `slab_bytes` of memory for the next values below `size_min`, when the page has no room
  // for them. nullptr: the page ends.
  std::function<char*()> next_slab = nullptr;
  size_t slab_bytes = 0;
};

// Added to the size of a key in a page if its entry is a head. Every scan returns the heads of
// paged strings. Without `with_heads`, a page with values has such a head as its only entry.
inline constexpr uint32_t kHeadMark = uint32_t{1} << 30;

// Memory for the entries of a page. The sizes of entry i are sizes[2i] (key) and sizes[2i + 1]
// (value). The keys follow each other in `keys`, the values in `values`. With a capacity of 0 these
// bytes are not copied, but the sizes are still set. If the sink provides further slabs, all fields
// about values describe the last one.
struct ScanPage {
  char* keys = nullptr;
  size_t keys_capacity = 0;
  char* values = nullptr;
  size_t values_capacity = 0;
  uint32_t* sizes = nullptr;
  size_t entries_max = 0;
  ValueSink* sink = nullptr;
  // Results.
  size_t entries = 0, keys_bytes = 0, values_bytes = 0;
  bool keys_ascii = true, values_ascii = true;
  bool done = false;  // there are no more entries within the bounds
  // If entries == 0 and !done although the status is ok, the next entry does not fit. These are its
  // sizes, and the caller should call again with enough room. If both are 0, the scan has passed
  // many entries that are not visible and returned so that no call takes long. The caller should
  // just call again.
  size_t next_key_bytes = 0, next_value_bytes = 0;
  uint64_t visits = 0;  // number of entries that were read, visible or not
};

// The result of Scan::Count.
struct ScanCount {
  uint64_t entries = 0;
  Sequence sequence_last = 0;  // the highest of their sequences; 0 without entries
  bool done = false;           // there are no more entries within the bounds
  uint64_t visits = 0;         // as for a page
};

// The entries with an expiry among those that Scan::Count has counted.
struct ScanExpiries {
  uint64_t entries = 0;
  uint64_t first_ms = UINT64_MAX;
  double sum_ms = 0;
};

// A scan can always be continued. It remembers the last key that it returned and seeks to the next
// one: after kWouldBlock, on another thread, with another tier, on a newer view, or after another
// error. Entries that were found before an error are returned first, as a page of their own.
class Scan {
 public:
  Scan(std::shared_ptr<const View> view, ScanOptions options);
  ~Scan();

  // Fills a page, continuing after the previous one. kWouldBlock: the page has the entries that
  // were available, maybe none. Call again on a thread that may wait.
  Status Fill(ReadTier tier, ScanPage* page);
  // Moves to the first entry at or after `key` (reverse: at or before `key`), within the bounds.
  void Seek(Slice key);
  // Continues on a newer view, at the same sequence.
  void Refresh(std::shared_ptr<const View> view);
  // Moves past the next `entries_max` entries, or fewer, and counts them. Like Fill, it may return
  // early with ok and !done after many entries that are not visible. After kWouldBlock or an error
  // *count has the entries up to there, and the next call continues after them.
  Status Count(ReadTier tier, uint64_t entries_max, ScanCount* count);
  // Returns what Count has found since the last call.
  ScanExpiries TakeExpiries();
  // The key of the last entry, if the last Count has reached `entries_max`.
  Slice counted_key() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve
