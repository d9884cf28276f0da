// RunLoad: the cursor over a partition. It merges with a heap, because there may be hundreds of
// runs.
#include "core/load/load_job.h"

#include <algorithm>

#include "core/compaction/merge_job.h"
#include "core/memtable/operations.h"
#include "core/util/assertion.h"

namespace varve {
namespace {

// It supports only one pass from SeekToFirst on.
class PartitionCursor final : public Cursor {
 public:
  PartitionCursor(const LoadJob& job, const Sorter::Partition& partition)
      : job_(job),
        partition_(partition),
        common_(partition.end ? CommonStart(partition.start, *partition.end) : Slice()),
        runs_(partition.runs.size()) {}

  void SeekToFirst() override {
    for (size_t i = 0; i < runs_.size(); ++i) {
      Run& run = runs_[i];
      run.unread = partition_.runs[i];
      bool has_more = Advance(&run);
      while (has_more && run.operation.key < partition_.start) has_more = Advance(&run);
      if (has_more) heap_.push_back({KeyPrefix(run.operation.key, common_), &run});
    }
    std::sort(heap_.begin(), heap_.end(), Before);
    ShowFirst();
  }

  void Next() override {
    VARVE_ASSERT(valid_);
    Run* const run = heap_.front().run;
    if (Advance(run)) {
      SiftDown({KeyPrefix(run->operation.key, common_), run});
    } else {
      const Head last = heap_.back();
      heap_.pop_back();
      if (!heap_.empty()) SiftDown(last);
    }
    ShowFirst();
  }

  void SeekToLast() override { Refuse(); }
  void Seek(Slice, uint64_t) override { Refuse(); }
  void SeekBefore(Slice) override { Refuse(); }
  void Prev() override { Refuse(); }

 private:
  struct Run {
    Sorter::Blocks unread;
    std::string block;
    OperationReader reader{Slice()};
    Operation operation;
  };
  struct Head {
    uint64_t prefix;
    Run* run;
  };

  void Refuse() { Fail(Status::InvalidArgument("a partition is read from its start to its end")); }

  static bool Before(const Head& a, const Head& b) {
    if (a.prefix != b.prefix) return a.prefix < b.prefix;
    const int order = a.run->operation.key.compare(b.run->operation.key);
    return order != 0 ? order < 0 : a.run > b.run;
  }

  // Returns false at the end of the partition, and after an error.
  bool Advance(Run* run) {
    while (!run->reader.Next(&run->operation)) {
      if (status_.ok()) status_ = run->reader.status();
      if (!status_.ok() || run->unread.start >= run->unread.end) return false;
      status_ = job_.sorter->ReadBlock(run->unread.start++, &run->block);
      if (!status_.ok()) return false;
      run->reader = OperationReader(run->block);
    }
    const bool may_end = run->unread.start == run->unread.end && partition_.end;
    return !may_end || run->operation.key < *partition_.end;
  }

  // Replaces the first head.
  void SiftDown(Head head) {
    size_t at = 0;
    for (size_t child = 1; child < heap_.size(); child = 2 * at + 1) {
      if (child + 1 < heap_.size()) child += Before(heap_[child + 1], heap_[child]);
      if (!Before(heap_[child], head)) break;
      heap_[at] = heap_[child];
      at = child;
    }
    heap_[at] = head;
  }

  void ShowFirst() {
    valid_ = status_.ok() && !heap_.empty();
    if (!valid_) return;
    const Operation& operation = heap_.front().run->operation;
    key_ = operation.key;
    trailer_ = PackTrailer(job_.sequence, operation.kind);
    value_ = operation.value;
    if (!HasExpiry(operation.kind)) return;
    expiring_.clear();
    PutFixed64(&expiring_, operation.expires_at);
    value_ = expiring_.append(operation.value);
  }

  const LoadJob& job_;
  const Sorter::Partition& partition_;
  const Slice common_;  // the prefix of all keys
  std::vector<Run> runs_;
  std::vector<Head> heap_;
  std::string expiring_;  // the value of an entry that expires
};

}  // namespace

Status RunLoad(const LoadJob& job, JobProgress* progress, JobResult* result) {
  Sorter::Partition partition;
  VARVE_TRY(job.sorter->FindPartition(job.partition, &partition));
  MergeInput input;
  input.cursor = std::make_unique<PartitionCursor>(job, partition);
  input.knows_entries = false;
  input.separated = job.values;
  const std::vector<OutputFile> files{job.output};
  return RunMerge(std::move(input), job.facts, {.fs = job.fs, .files = &files, .table = job.table},
                  progress, result);
}

}  // namespace varve
