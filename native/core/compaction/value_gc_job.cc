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

Slice KeyAt(const ValueFiles::Place& place) { return place.pins.part->separator_key(place.block); }
uint64_t TrailerAt(const ValueFiles::Place& place) {
  return place.pins.part->separator_trailer(place.block);
}
int Compare(const ValueFiles::Place& a, const ValueFiles::Place& b) {
  return CompareEntries(KeyAt(a), TrailerAt(a), KeyAt(b), TrailerAt(b));
}

// Visits all values of the files in entry order, each once. It holds one part of each file's index.
class ValueWalk {
 public:
  Status Start(const Tables& files) {
    for (const auto& file : files) VARVE_TRY(Push({file.get(), 0, {}}));
    return Status::Ok();
  }
  bool valid() const { return !heap_.empty(); }
  const ValueFiles::Place& place() const { return heap_.front(); }
  Status Next() {
    ValueFiles::Place passed = Pop();
    while (valid() && Compare(place(), passed) == 0) VARVE_TRY(Advance(Pop()));
    return Advance(std::move(passed));
  }

 private:
  static bool IsAfter(const ValueFiles::Place& a, const ValueFiles::Place& b) {
    return Compare(a, b) > 0;
  }
  Status Advance(ValueFiles::Place place) {
    ++place.block;
    return Push(std::move(place));
  }
  Status Push(ValueFiles::Place place) {
    const PartReader& parts = place.file->parts();
    if (place.block == parts.blocks()) return Status::Ok();
    VARVE_TRY(parts.Enter(place.block, ReadTier::kMayBlock, CacheFill::kNever, &place.pins));
    const IndexPart& part = *place.pins.part;
    if (place.block == part.first() && part.number() % PartReader::kGroupParts == 0) {
      parts.StartGroup(*place.pins.summary, part.number());
    }
    heap_.push_back(std::move(place));
    std::push_heap(heap_.begin(), heap_.end(), IsAfter);
    return Status::Ok();
  }
  ValueFiles::Place Pop() {
    std::pop_heap(heap_.begin(), heap_.end(), IsAfter);
    ValueFiles::Place place = std::move(heap_.back());
    heap_.pop_back();
    return place;
  }

  std::vector<ValueFiles::Place> heap_;
};

// Searches one run of tables for references. Its cursor keeps the last block, so that searches in
// key order read no block twice.
class References {
 public:
  explicit References(const Tables& run)
      : run_(run),
        cursor_(NewLevelCursor(
            run, {.fill_cache = false, .readahead_bytes = ReadAhead::kRequestBytes})) {}

  // REQUIRES: keys come in key order.
  Status Find(const LookupKey& key, bool* is_found) {
    VARVE_ASSERT(at_ == 0 || EndsBefore(run_[at_ - 1]->properties(), key.key));
    while (at_ < run_.size() && EndsBefore(run_[at_]->properties(), key.key)) ++at_;
    bool may_refer = false;
    if (at_ < run_.size()) VARVE_TRY(run_[at_]->MayReferTo(key, &may_refer));
    if (!may_refer) return Status::Ok();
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
Status CopyIfReferred(const ValueFiles::Place& place, bool keeps_all, std::vector<References>* runs,
                      ValueFiles::Ahead* ahead, JobOutputs* outputs, JobResult* result,
                      size_t* bytes) {
  const LookupKey key{KeyAt(place), Hash64(KeyAt(place)), TrailerSequence(TrailerAt(place))};
  bool is_referred = keeps_all;
  for (size_t i = 0; i < runs->size() && !is_referred; ++i) {
    VARVE_TRY((*runs)[i].Find(key, &is_referred));
  }
  ++result->entries_in;
  if (!is_referred) {
    ++result->entries_dropped;
    return Status::Ok();
  }
  ahead->Follow(place);
  BlockPin pin;
  Slice value;
  VARVE_TRY(place.file->ReadValue(*place.pins.part, place.block, ReadTier::kMayBlock,
                                  CacheFill::kNever, &pin, &value));
  VARVE_TRY(outputs->Add(key.key, true, TrailerAt(place), value, 0));
  result->bytes_in += place.pins.part->block_bytes(place.block);
  *bytes = value.size();
  return Status::Ok();
}

Status CopyReferred(const ValueGcJob& job, JobOutputs* outputs, JobProgress* progress,
                    JobResult* result) {
  std::vector<References> runs(job.runs.begin(), job.runs.end());
  ValueWalk values;
  VARVE_TRY(values.Start(job.files));
  ValueFiles::Ahead ahead;
  JobPace pace(progress);
  return pace.Run([&](bool* is_last) -> Status {
    while (values.valid()) {
      size_t bytes = 0;
      VARVE_TRY(
          CopyIfReferred(values.place(), job.keeps_all, &runs, &ahead, outputs, result, &bytes));
      VARVE_TRY(values.Next());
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
