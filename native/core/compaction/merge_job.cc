// RunMerge: the loop over all entries, with progress and cancellation.
#include "core/compaction/merge_job.h"

#include "core/compaction/job_pace.h"
#include "core/table/entry.h"

namespace varve {
namespace {

class Merge {
 public:
  Merge(const MergeInput& input, const MergeFacts& facts, MergeRules* rules,
        const JobOutputOptions& options, JobProgress* progress, JobResult* result)
      : input_(input),
        facts_(facts),
        cursor_(input.cursor.get()),
        rules_(rules),
        result_(result),
        outputs_(options, progress, result),
        value_output_(options.fs, input.separated.file, input.separated.table, progress,
                      &value_result_),
        pace_(progress) {}

  Status Run() {
    cursor_->SeekToFirst();
    return pace_.Run([this](bool* is_last) { return MergePiece(is_last); });
  }

 private:
  struct Entry {
    Slice key;
    Sequence sequence;
    Kind kind;
    Slice value;

    Slice expiry() const { return value.substr(0, HasExpiry(kind) ? kExpiryBytes : 0); }
  };

  Status MergePiece(bool* is_last) {
    while (cursor_->valid()) {
      VARVE_TRY(MergeEntry());
      const bool ends_piece =
          pace_.Count(cursor_->key().size() + sizeof(uint64_t) + cursor_->value().size());
      cursor_->Next();
      if (!ends_piece) continue;
      outputs_.ReportProgress();
      return Status::Ok();
    }
    *is_last = true;
    VARVE_TRY(cursor_->status());
    VARVE_TRY(pace_.Report());
    return Finish();
  }

  Status MergeEntry() {
    Entry entry{cursor_->key(), cursor_->sequence(), cursor_->kind(), cursor_->value()};
    const int order = pace_.entries() == 0 ? 1 : entry.key.compare(key_);
    // The table writer checks the order as well, but it does not see the entries that are dropped.
    if (order < 0 || (order == 0 && entry.sequence > sequence_)) {
      return Status::Corruption("the entries that a job reads are out of order");
    }
    sequence_ = entry.sequence;
    const bool newest = order > 0;
    if (newest) {
      key_.assign(entry.key);
      key_kept_ = false;
    }
    auto verdict = rules_->Decide(entry.key, newest, cursor_->trailer(), entry.value);
    if (input_.surroundings != nullptr && verdict.is_kept) VARVE_TRY(LookAround(entry, &verdict));
    const bool refers = IsReference(entry.kind) && input_.values != nullptr;
    if (refers && (!verdict.is_kept || verdict.becomes_tombstone || input_.inlines_values)) {
      VARVE_TRY(CountGarbage(entry));
    }
    if (!verdict.is_kept) {
      ++result_->entries_dropped;
      return Status::Ok();
    }
    if (verdict.becomes_tombstone) {
      entry.kind = Kind::kTombstone;
      entry.value = Slice();
    } else if (refers && input_.inlines_values) {
      VARVE_TRY(Inline(&entry));
    } else if (IsLarge(entry)) {
      VARVE_TRY(Separate(&entry));
    }
    const bool starts_key = !key_kept_;
    key_kept_ = true;
    return outputs_.Add(entry.key, starts_key, PackTrailer(entry.sequence, entry.kind), entry.value,
                        verdict.kept_for);
  }

  // Applies the rules 5 and 6.
  Status LookAround(const Entry& entry, MergeRules::Verdict* verdict) {
    const std::vector<Sequence>& snapshots = facts_.snapshots;
    Surroundings::Hiding hiding;
    VARVE_TRY(input_.surroundings->FindHiding(entry.key, entry.sequence,
                                              StripeEnd(snapshots, entry.sequence), &hiding));
    verdict->is_kept = hiding == Surroundings::Hiding::kNothing;
    const bool is_deleted = IsTombstone(entry.kind) || verdict->becomes_tombstone;
    const bool is_oldest = snapshots.empty() || entry.sequence <= snapshots[0];
    if (!verdict->is_kept || !is_deleted || !is_oldest) return Status::Ok();
    const TableReader* holder = nullptr;
    VARVE_TRY(input_.surroundings->FindHolder(entry.key, &holder));
    verdict->is_kept = holder != nullptr;
    return Status::Ok();
  }

  bool IsLarge(const Entry& entry) const {
    const uint64_t bytes_min = input_.separated.bytes_min;
    return bytes_min != 0 && !IsTombstone(entry.kind) && !IsTyped(entry.kind) &&
           entry.value.size() >= bytes_min + entry.expiry().size();
  }

  // Writes the value to the value file, and turns the entry into a reference.
  Status Separate(Entry* entry) {
    replaced_.assign(entry->expiry());
    const Slice value = entry->value.substr(replaced_.size());
    PutFixed32(&replaced_, static_cast<uint32_t>(value.size()));
    entry->kind = HasExpiry(entry->kind) ? Kind::kReferenceExpiring : Kind::kReference;
    entry->value = replaced_;
    return value_output_.get()->Add(entry->key, true, PackTrailer(entry->sequence, Kind::kValue),
                                    value, 0);
  }

  // Turns a reference into a put of its value.
  Status Inline(Entry* entry) {
    if (!IsWellFormed(entry->kind, entry->value)) {
      return Status::Corruption("a reference is malformed");
    }
    BlockPin pin;
    Slice value;
    VARVE_TRY(input_.values->Read(entry->key, entry->sequence, ReferredBytes(entry->value),
                                  ReadTier::kMayBlock, CacheFill::kNever, &pin, &value,
                                  &inlined_ahead_));
    replaced_.assign(entry->expiry()).append(value);
    entry->kind = HasExpiry(entry->kind) ? Kind::kPutExpiring : Kind::kPut;
    entry->value = replaced_;
    return Status::Ok();
  }

  Status CountGarbage(const Entry& entry) {
    ValueFiles::Place place;
    VARVE_TRY(input_.values->Locate(entry.key, entry.sequence, ReadTier::kMayBlock, &place));
    if (place.file == nullptr) return Status::Ok();
    result_->garbage[place.file->number()] += place.pins.part->block_bytes(place.block);
    return Status::Ok();
  }

  Status Finish() {
    result_->entries_in = pace_.entries();
    result_->bytes_in = pace_.bytes();
    if (input_.knows_entries && result_->entries_in != input_.entries) {
      return Status::Corruption("the number of entries that a job read does not match its inputs");
    }
    // The value file comes first, so that a repair finds no complete table without it.
    VARVE_TRY(value_output_.get()->Finish());
    result_->bytes_out += value_result_.bytes_out;
    VARVE_TRY(outputs_.Finish());
    if (result_->entries_in != result_->entries_out + result_->entries_dropped) {
      return Status::Corruption("a job neither wrote nor dropped some of its entries");
    }
    for (const JobOutput& output : value_result_.outputs) {
      result_->outputs.push_back({1, output.properties, {}});
    }
    outputs_.Keep();
    value_output_.get()->Keep();
    return Status::Ok();
  }

  const MergeInput& input_;
  const MergeFacts& facts_;
  Cursor* const cursor_;
  MergeRules* const rules_;
  JobResult* const result_;
  JobOutputs outputs_;
  JobResult value_result_;
  SingleOutput value_output_;
  JobPace pace_;
  ValueFiles::Ahead inlined_ahead_;
  std::string key_;        // of the previous entry
  Sequence sequence_ = 0;  // of the previous entry
  bool key_kept_ = false;  // an entry of key_ was written
  std::string replaced_;   // the value of an entry that has changed its kind
};

}  // namespace

Status RunMerge(MergeInput input, const MergeFacts& facts, JobOutputOptions options,
                JobProgress* progress, JobResult* result) {
  *result = JobResult();
  MergeRules rules(facts, input.ranges);
  options.ranges = &rules.kept_ranges();
  options.ranges_kept_for = rules.ranges_kept_for();
  Status status = Merge(input, facts, &rules, options, progress, result).Run();
  if (!status.ok()) *result = JobResult();
  return status;
}

}  // namespace varve
