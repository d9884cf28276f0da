// Replay: reads the segments of the log when a database is opened, and tells a torn end from
// damage.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/wal/wal.h"

namespace varve {

struct ReplaySegment {
  std::string path;
  // From its name; a header with a smaller one is of an earlier use of the file.
  uint64_t number = 0;
  FileId id{};       // from the manifest; zeros: the header's id is accepted
  uint64_t end = 0;  // from the manifest: the offset at which it was sealed or cut; 0: unknown
};

struct ReplayOptions {
  std::vector<ReplaySegment> segments;  // in ascending order of their numbers
  // Tables contain the entries up to this position, so these are not applied. If the log ends
  // before it, or has another term there because a snapshot replaced the log, the result is an
  // empty log that begins at this position. term 0: the terms are not compared.
  LogPosition flushed;
  std::string flushed_membership;    // for this empty log
  uint64_t synced_index = 0;         // from the manifest: entries up to it were on disk
  uint64_t apply_to = ~uint64_t{0};  // later entries are read but not applied
  bool only_committed = false;       // entries above the logged commit index are not applied either
  // The same file system, if the segments may be closed while they are not used (file/reopenable.h).
  std::shared_ptr<FileSystem> reopens_in;
  bool may_grow = false;  // another process may append to the log meanwhile
};

struct ReplayResult {
  LogState log;         // position is `flushed` when the log ends before it
  LogPosition applied;  // the last entry applied, or `flushed`
  // Accepted records and bytes, and applied operations.
  uint64_t records = 0, operations = 0, bytes = 0;
  // Listed segments that contain no part of the log: they never began, were replaced or were cut
  // off.
  std::vector<std::string> unused;
  // The file and offset at which written data was cut off; "" if there was none.
  std::string cut_file;
  uint64_t cut_offset = 0;
  std::string cut_reason;
  // The log ends with the file of its last segment, and no listed segment is unused.
  bool ends_with_file = false;
};

// Applies the entries in (flushed.index, apply_to] to `memtable`, and passes every accepted entry
// above flushed.index (header and padded payload) to `record`. Both may be null. All segments are
// read before the first entry is applied, so the memtable receives only the final log.
//
// Replay follows the headers from the last begun segment back to the first; each names its previous
// segment. Other segments are not part of the log. Then it accepts records in order, up to the
// first one that is invalid or does not follow the previous one. If the next segment continues from
// an accepted entry, or from one that is in tables, replay continues there. Otherwise the log ends
// at this place. It is damaged if anything proves that the data there was on disk:
// options.synced_index, a later record with the same life id whose synced bytes reach beyond the
// place (a scan tries every multiple of 8 bytes), or the header or a record of a later segment.
//
// kCorruption: the log is damaged, a segment is missing, or the first segment starts above
// flushed.index + 1. kUnsupported: a valid record, operation or header is of an unknown kind or
// version.
using ReplayVisitor = std::function<Status(Slice record, const RecordHeader& header)>;
Status ReplayWal(FileSystem* fs, const ReplayOptions& options, Memtable* memtable,
                 const ReplayVisitor& record, ReplayResult* result);

// Describes a segment for `inspect wal`: one line for the header, for each record and for damage.
Status DescribeSegment(FileSystem* fs, const std::string& path,
                       const std::function<void(const std::string&)>& line);

}  // namespace varve
