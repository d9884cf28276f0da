// RunValueGc: rewrites value files without their garbage. jobs.h describes the job.
#include <algorithm>

#include "core/compaction/job_outputs.h"
#include "core/compaction/job_pace.h"
#include "core/table/level_cursor.h"
#include "core/util/assertion.h"
#include "core/util/hash.h"

namespace varve {
namespace {

using Tables = std::vector<std::shared_ptr<TableReader>>;

Slice KeyAt(const ValueFiles::Place& place) {
  return place.file->index().separator_key(place.block);
}
uint64_t TrailerAt(const ValueFiles::Place& place) {
  return place.file->index().separator_trailer(place.block);
}
int Compare(const ValueFiles::Place& a, const ValueFiles::Place& b) {
  return CompareEntries(KeyAt(a), TrailerAt(a), KeyAt(b), TrailerAt(b));
}

// All values of the files in entry order, each once.
std::vector<ValueFiles::Place> ListValues(const Tables& files) {
  std::vector<ValueFiles::Place> places;
  for (const auto& file : files) {
    for (uint32_t block = 0; block < file->index().blocks(); ++block) {
      places.push_back({file.get(), block});
    }
  }
  std::sort(places.begin(), places.end(), [](auto& a, auto& b) { return Compare(a, b) < 0; });
  const auto same = [](const ValueFiles::Place& a, const ValueFiles::Place& b) {
    return Compare(a, b) == 0;
  };
  places.erase(std::unique(places.begin(), places.end(), same), places.end());
  return places;
}

// Searches one run of tables for references. Its cursor keeps the last block, so that searches in
// key order read no block twice.
class References {
 public:
  explicit References(const Tables& run)
      : run_(run), cursor_(NewLevelCursor(run, {.fill_cache = false})) {}

  // REQUIRES: keys come in key order.
  Status Find(const LookupKey& key, bool* is_found) {
    VARVE_ASSERT(at_ == 0 || EndsBefore(run_[at_ - 1]->properties(), key.key));
    while (at_ < run_.size() && EndsBefore(run_[at_]->properties(), key.key)) ++at_;
    if (at_ == run_.size() || !run_[at_]->MayReferTo(key)) return Status::Ok();
    cursor_->Seek(key.key, SeekTrailer(key.sequence));
    *is_found = cursor_->valid() && cursor_->sequence() == key.sequence &&
                IsReference(cursor_->kind()) && cursor_->key() == key.key;
    return cursor_->status();
  }

 private:
  const Tables& run_;
  size_t at_ = 0;
  std::unique_ptr<Cursor> cursor_;
};

// Sets `bytes` to the size of the value if it is copied.
Status CopyIfReferred(const ValueFiles::Place& place, std::vector<References>* runs,
                      JobOutputs* outputs, JobResult* result, size_t* bytes) {
  const LookupKey key{KeyAt(place), Hash64(KeyAt(place)), TrailerSequence(TrailerAt(place))};
  bool is_referred = false;
  for (size_t i = 0; i < runs->size() && !is_referred; ++i) {
    VARVE_TRY((*runs)[i].Find(key, &is_referred));
  }
  ++result->entries_in;
  if (!is_referred) {
    ++result->entries_dropped;
    return Status::Ok();
  }
  BlockPin pin;
  Slice value;
  VARVE_TRY(
      place.file->ReadValue(place.block, ReadTier::kMayBlock, CacheFill::kNever, &pin, &value));
  VARVE_TRY(outputs->Add(key.key, true, TrailerAt(place), value, 0));
  result->bytes_in += place.file->index().block_bytes(place.block);
  *bytes = value.size();
  return Status::Ok();
}

Status CopyReferred(const ValueGcJob& job, JobOutputs* outputs, JobProgress* progress,
                    JobResult* result) {
  std::vector<References> runs(job.runs.begin(), job.runs.end());
  const auto places = ListValues(job.files);
  size_t next = 0;
  JobPace pace(progress);
  return pace.Run([&](bool* is_last) -> Status {
    while (next < places.size()) {
      size_t bytes = 0;
      VARVE_TRY(CopyIfReferred(places[next++], &runs, outputs, result, &bytes));
      if (pace.Count(bytes)) return Status::Ok();
    }
    *is_last = true;
    return outputs->Finish();
  });
}

}  // namespace

Status RunValueGc(const ValueGcJob& job, JobProgress* progress, JobResult* result) {
  *result = JobResult();
  for (const auto& file : job.files) {
    if (file->properties().values == 0)
      return Status::InvalidArgument("a table is not a value file");
  }
  SingleOutput output(job.fs, job.output, job.table, progress, result);
  VARVE_TRY(CopyReferred(job, output.get(), progress, result));
  output.get()->Keep();
  return Status::Ok();
}

}  // namespace varve
