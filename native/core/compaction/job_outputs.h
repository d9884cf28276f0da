// JobOutputs: the tables that a job writes, one after the other.
//
// Thread safety: one thread at a time.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/compaction/jobs.h"
#include "core/util/assertion.h"

namespace varve {

struct JobOutputOptions {
  FileSystem* fs = nullptr;
  const std::vector<OutputFile>* files = nullptr;
  TableOptions table;
  uint64_t bytes_max = ~uint64_t{0};
  uint64_t entries_max = ~uint64_t{0};
  const std::vector<std::string>* cut_after = nullptr;  // may be nullptr
  uint64_t cut_bytes_min = ~uint64_t{0};
  bool cuts_always = false;
  const RangeTombstones* ranges = nullptr;
  Sequence ranges_kept_for = 0;  // the newest snapshot because of which some of them are kept
};

// A table is finished when the first key of the next one is known. So the key range between two
// tables belongs to the earlier one, with the range tombstones over it.
class JobOutputs {
 public:
  JobOutputs(const JobOutputOptions& options, JobProgress* progress, JobResult* result)
      : options_(options), progress_(progress), result_(result) {}
  // Removes all output files, unless Keep was called.
  ~JobOutputs();
  JobOutputs(const JobOutputs&) = delete;
  JobOutputs& operator=(const JobOutputs&) = delete;

  // REQUIRES: entries come in entry order. `starts_key`: the previous entry has another key.
  // `kept_for`: the snapshot because of which the entry is kept, or 0.
  Status Add(Slice key, bool starts_key, uint64_t trailer, Slice value, Sequence kept_for) {
    if (starts_key) VARVE_TRY(OpenTableFor(key));
    VARVE_ASSERT(writer_ != nullptr);
    VARVE_TRY(writer_->Add(key, trailer, value));
    writer_->NoteKeptFor(kept_for);
    return Status::Ok();
  }
  Status Finish();
  void Keep() { created_.clear(); }
  void ReportProgress();

 private:
  // Makes sure that a table is open to which `key` can be added.
  Status OpenTableFor(Slice key);
  // Whether `key` begins another table. *split is then the bound between the two.
  bool CutsBefore(Slice key, std::string* split);
  // For `cuts_always`: ends a table at each cut before `key`, or at all cuts if it is nullptr.
  Status CutUpTo(const Slice* key);
  Status OpenTable();
  Status FinishTable(const std::string* upper);
  Status Verify(const OutputFile& file, const TableProperties& properties);
  // The range tombstones in [lower_, upper), cut to these bounds. nullptr: no upper bound.
  RangeTombstones TakeRanges(const std::string* upper);

  const JobOutputOptions options_;
  JobProgress* const progress_;
  JobResult* const result_;
  std::unique_ptr<TableWriter> writer_;
  std::vector<std::string> created_;
  std::string lower_;  // lower bound of the current table
  size_t range_at_ = 0;
  size_t cut_at_ = 0;
  size_t files_used_ = 0;
};

// The outputs of a job that writes at most one file, without range tombstones.
class SingleOutput {
 public:
  SingleOutput(FileSystem* fs, const OutputFile& file, const TableOptions& table,
               JobProgress* progress, JobResult* result)
      : files_{file},
        outputs_({.fs = fs, .files = &files_, .table = table, .ranges = &ranges_}, progress,
                 result) {}

  JobOutputs* get() { return &outputs_; }

 private:
  const std::vector<OutputFile> files_;
  const RangeTombstones ranges_{};
  JobOutputs outputs_;
};

}  // namespace varve
