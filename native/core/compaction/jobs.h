// Flush, compaction and value GC: jobs that write tables from sorted entries and drop entries that
// no reader needs.
//
// They decide by the rules below and by facts that the TypeScript code passes in. They read neither
// clocks nor random numbers.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/compaction/surroundings.h"
#include "core/memtable/memtable.h"
#include "core/table/reader.h"
#include "core/table/value_files.h"
#include "core/table/writer.h"
#include "core/util/job_progress.h"

namespace varve {

struct OutputFile {
  std::string path;
  FileId id{};
};

// The live snapshots divide the sequences into snapshot stripes. All entries between two
// neighbouring snapshots form one stripe. An entry keeps its sequence for ever, or is dropped by
// these rules:
//
// 1. Of the entries of one key in one stripe, only the newest is kept.
// 2. An entry is dropped if a newer range tombstone of the same stripe covers it.
// 3. A tombstone that is older than every snapshot is dropped if no deeper level outside of the job
//    can contain its key. An expired entry counts as a tombstone. If it has to be kept, it is
//    replaced by one.
// 4. A range tombstone that is older than every snapshot is dropped by the same rule, applied to
//    its whole range.
//
// A compaction that sees its surroundings drops two more kinds of entries:
//
// 5. An entry that a table above hides, by an entry or range tombstone of the same stripe.
// 6. A tombstone that is older than every snapshot, if no table below has its key.
struct MergeFacts {
  std::vector<Sequence> snapshots;  // the live ones, in ascending order
  // An entry with expiresAt <= expired_ms has expired. 0: none has.
  uint64_t expired_ms = 0;
  // True: no level below the output contains any key, so rule 3 always applies.
  bool bottommost = false;
  // Otherwise: for each level below the output, the bounds [first, last] of its tables, sorted by
  // `first`.
  std::vector<std::vector<std::pair<std::string, std::string>>> deeper;
};

struct JobOutput {
  size_t file = 0;  // index of its OutputFile
  TableProperties properties;
  std::vector<uint64_t> expiry_parts_ms;  // see ExpirySample::PartsMs
};

struct JobResult {
  std::vector<JobOutput> outputs;
  uint64_t entries_in = 0, entries_out = 0, entries_dropped = 0;
  uint64_t bytes_in = 0, bytes_out = 0;
  // For the number of each value file: the stored bytes of the values whose references were dropped.
  std::map<uint64_t, uint64_t> garbage;
};

// Where a flush writes large values.
struct ValueOutput {
  uint64_t bytes_min = 0;  // 0: all values stay with their keys
  OutputFile file;
  TableOptions table;
};

// Where a flush writes the spaces behind one with rising keys. That is the first space after the
// system space, if its entries were written in key order and have at least `bytes_min` bytes.
struct RestOutput {
  uint64_t bytes_min = 0;  // 0: all entries go to one table
  OutputFile file;
};

struct FlushJob {
  FileSystem* fs = nullptr;
  std::vector<std::shared_ptr<Memtable>> memtables;
  OutputFile output;
  TableOptions table;
  MergeFacts facts;
  ValueOutput values;
  RestOutput rest;  // is not used together with `values`
};
// Writes one table, syncs it, reads it back and verifies it. Writes none if all entries were
// dropped. A value file or the rest is output 1. After a failure both files are removed.
Status RunFlush(const FlushJob& job, JobProgress* progress, JobResult* result);

struct CompactionJob {
  FileSystem* fs = nullptr;
  // The inputs: each table of level 0 is a run, and each deeper level is one run in key order.
  std::vector<std::vector<std::shared_ptr<TableReader>>> runs;
  std::vector<OutputFile> outputs;  // used in order; kInvalidArgument if there are too few
  uint64_t output_bytes_max = 32 << 20;
  uint64_t output_entries_max = ~uint64_t{0};  // ends an output in the same way
  // The last keys of the tables in the level below the output. An output that has reached half of
  // output_bytes_max ends at the next such key, so that later compactions overlap less.
  std::vector<std::string> cut_after;
  uint64_t cut_bytes_min = ~uint64_t{0};  // takes the place of that half, if it is less
  bool cuts_always =
      false;  // true: each of those keys ends an output, also within a range tombstone
  TableOptions table;
  MergeFacts facts;
  ValueFiles values;
  bool inlines_values = false;  // true: references are replaced by their values
  // If it is set, the job sees its surroundings there. The outputs have to replace the oldest run of
  // the inputs, and no other table of the view may be removed until they are installed.
  std::shared_ptr<const View> surroundings;
  TableNumbers damaged;  // the tables of that view that cannot be read
};
// Writes, syncs and verifies the outputs. All versions of a key go to the same output. After a
// failure all outputs are removed. An input with a wrong checksum fails the job with its file and
// offset.
Status RunCompaction(const CompactionJob& job, JobProgress* progress, JobResult* result);

struct ValueGcJob {
  FileSystem* fs = nullptr;
  std::vector<std::shared_ptr<TableReader>> files;  // the value files to replace
  // All tables of the database, in runs as for a compaction. A missing one would lose its values.
  std::vector<std::vector<std::shared_ptr<TableReader>>> runs;
  bool keeps_all = false;  // true: the files are only joined, with their garbage, and need no runs
  OutputFile output;
  TableOptions table;
};
// Copies the values that a table refers to into one new value file, even if no reader sees the
// reference. It does not read the other values, and writes no file if there are only those.
Status RunValueGc(const ValueGcJob& job, JobProgress* progress, JobResult* result);

}  // namespace varve
