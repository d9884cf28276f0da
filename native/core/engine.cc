// Engine: orders the writes, logs them and applies them to the memtable.
#include "core/engine.h"

#include <algorithm>
#include <utility>

#include "core/port.h"
#include "core/util/assertion.h"

namespace varve {

namespace {

Status CheckCount(Slice payload, uint32_t expected) {
  uint64_t operations = 0;
  VARVE_TRY(CheckBatches(payload, &operations));
  if (operations == expected) return Status::Ok();
  return Status::InvalidArgument("the batches hold " + std::to_string(operations) +
                                 " operations, not " + std::to_string(expected));
}

}  // namespace

Engine::Engine(std::shared_ptr<FileSystem> fs, std::shared_ptr<Executor> executor,
               size_t cache_bytes)
    : Engine(std::move(fs), std::move(executor), std::make_shared<BlockCache>(cache_bytes)) {}

Engine::Engine(std::shared_ptr<FileSystem> fs, std::shared_ptr<Executor> executor,
               std::shared_ptr<BlockCache> cache)
    : fs_(std::move(fs)),
      executor_(std::move(executor)),
      cache_(std::move(cache)),
      counters_(std::make_shared<ReadCounters>()) {}

void Engine::SetView(std::shared_ptr<const View> view) {
  if (view_ && view_->memtable() == view->memtable()) return Publish(std::move(view));
  std::lock_guard<std::mutex> lock(write_mutex_);
  RunQueuedWrites(nullptr);
  // Otherwise one scan might have to link the backlogs of all frozen memtables.
  if (view_) view_->memtable()->Link();
  // A memtable that another engine uses as well keeps that engine's spans.
  Memtable* const memtable = view->memtable().get();
  if (!memtable->empty_spans()) memtable->set_empty_spans(empty_spans_);
  empty_spans_->SetMemtable(memtable);
  Publish(std::move(view));
}

void Engine::Publish(std::shared_ptr<const View> view) {
  if (shared_) shared_->SetView(view);
  // The previous view is destroyed after the mutex is released: parameters outlive local variables.
  std::lock_guard<std::mutex> lock(view_mutex_);
  view_.swap(view);
}

void Engine::PublishTo(std::shared_ptr<SharedState> shared) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  shared_ = std::move(shared);
  if (!shared_) return;
  shared_->SetView(view_);
  shared_->NoteWrite(Slice(), visible_sequence());
}

void Engine::Follow(std::shared_ptr<const View> view, Sequence visible) {
  if (view) Publish(std::move(view));
  visible_.store(visible, std::memory_order_release);
}

void Engine::AdoptWal(const Engine& other) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  wal_ = other.wal_;
  empty_spans_->Renew();
  visible_.store(other.visible_sequence(), std::memory_order_release);
}

std::shared_ptr<Memtable> Engine::ActiveMemtable() {
  std::lock_guard<std::mutex> lock(view_mutex_);
  return view_ ? view_->memtable() : nullptr;
}

Status Engine::OpenWal(std::shared_ptr<Wal> wal, Sequence visible) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  if (wal_) return Status::InvalidArgument("the engine has its log already");
  wal_ = std::move(wal);
  UpdateTerm();
  visible_.store(visible, std::memory_order_release);
  return Status::Ok();
}

Status Engine::RequireLog() const {
  VARVE_ASSERT(IsHeld(write_mutex_));
  return wal_ ? Status::Ok() : Status::InvalidArgument("the engine has no log yet");
}

void Engine::UpdateTerm() {
  VARVE_ASSERT(IsHeld(write_mutex_));
  term_ = std::max<uint64_t>(1, wal_->position().term);
}

Status Engine::Rotate(std::shared_ptr<WalSegment> segment, const SegmentIdentity& identity) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  RunQueuedWrites(nullptr);
  return wal_->Rotate(std::move(segment), identity);
}

Status Engine::ResumeWal(uint64_t reserved_max) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  return wal_->Resume(fs_, reserved_max);
}

Status Engine::Reset(const LogPosition& position, std::string membership) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  RunQueuedWrites(nullptr);
  wal_->Reset(position, std::move(membership));
  UpdateTerm();
  empty_spans_->Renew();
  if (shared_) shared_->NoteWrite(Slice(), position.sequence);
  visible_.store(position.sequence, std::memory_order_release);
  return Status::Ok();
}

Status Engine::Write(const WriteRequest& request, uint64_t* memtable_bytes) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  if (queued_.load(std::memory_order_acquire) != 0) RunQueuedWrites(nullptr);
  return WriteLocked(request, memtable_bytes);
}

Status Engine::WriteLocked(const WriteRequest& request, uint64_t* memtable_bytes) {
  VARVE_ASSERT(IsHeld(write_mutex_));
  VARVE_TRY(RequireLog());
  const std::shared_ptr<Memtable> memtable = ActiveMemtable();
  if (!memtable) return Status::InvalidArgument("the engine has no view yet");
  if (!failed_.ok()) return failed_;
  const Slice payload(request.frame + kRecordHeaderBytes, request.payload_bytes);
  VARVE_TRY(CheckCount(payload, request.operations));
  EntryToAppend entry;
  entry.kind = RecordKind::kBatches;
  entry.term = term_;
  entry.time_ms = request.time_ms;
  entry.count = request.operations;
  VARVE_TRY(wal_->Append(entry, request.frame, request.payload_bytes));
  const RecordHeader logged = DecodeRecordHeader(request.frame);
  failed_ = ApplyBatches(payload, logged.first_sequence, logged.count, memtable.get());
  if (!failed_.ok()) return failed_;
  if (shared_) shared_->NoteWrite(payload, logged.last_sequence());
  visible_.store(logged.last_sequence(), std::memory_order_release);
  Memtable::ShareLinking(memtable, executor_.get());
  *memtable_bytes = memtable->bytes();
  return Status::Ok();
}

void Engine::EnqueueWrite(QueuedWrite* write) {
  std::lock_guard<std::mutex> lock(queue_mutex_);
  queue_.push_back(write);
  queued_.fetch_add(1, std::memory_order_release);
}

void Engine::FinishWrite(QueuedWrite* write) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  if (!write->done) RunQueuedWrites(write);
  VARVE_ASSERT(write->done);
}

void Engine::WaitForWrites() {
  std::lock_guard<std::mutex> lock(write_mutex_);
  RunQueuedWrites(nullptr);
}

// Runs queued writes up to `last`, or all of them. REQUIRES: write_mutex_ is held.
void Engine::RunQueuedWrites(const QueuedWrite* last) {
  VARVE_ASSERT(IsHeld(write_mutex_));
  for (;;) {
    QueuedWrite* write = nullptr;
    {
      std::lock_guard<std::mutex> lock(queue_mutex_);
      VARVE_ASSERT(queued_.load(std::memory_order_relaxed) == queue_.size());
      if (queue_.empty()) return;
      write = queue_.front();
      queue_.pop_front();
      queued_.fetch_sub(1, std::memory_order_release);
    }
    const bool cancelled = write->cancelled && write->cancelled->load(std::memory_order_relaxed);
    write->status =
        cancelled ? Status::Aborted() : WriteLocked(write->request, &write->memtable_bytes);
    write->done = true;
    if (write == last) return;
  }
}

Status Engine::AppendEntry(const EntryToAppend& entry, char* frame, size_t payload_bytes) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  RunQueuedWrites(nullptr);
  if (entry.kind == RecordKind::kBatches) {
    VARVE_TRY(CheckCount(Slice(frame + kRecordHeaderBytes, payload_bytes), entry.count));
  } else if (entry.count != 0) {
    return Status::InvalidArgument("only a record of batches has operations");
  }
  Status status = wal_->Append(entry, frame, payload_bytes);
  UpdateTerm();
  return status;
}

Status Engine::SetHardState(const HardState& hard_state) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  return wal_->SetHardState(hard_state);
}

Status Engine::MarkSynced() {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  return wal_->MarkSynced();
}

Status Engine::HoldWrites(bool on) {
  // A long write may hold the mutex, and the caller must not wait.
  const std::unique_lock<std::mutex> lock(write_mutex_, std::try_to_lock);
  if (!lock.owns_lock()) return Status::WouldBlock();
  VARVE_TRY(RequireLog());
  if (!on) return wal_->ReleaseWrites();
  wal_->HoldWrites();
  return Status::Ok();
}

Status Engine::ApplyEntries(uint64_t from, uint64_t to, uint64_t* memtable_bytes) {
  Status unread;
  const Status status = Apply(from, to, memtable_bytes, [&](Memtable* memtable, Sequence* last) {
    LogPosition applied;
    Status result = wal_->Apply(from, to, ~uint64_t{0}, memtable, &applied);
    *last = applied.sequence;
    // A read fails between two entries, so the caller can continue after the visible ones.
    if (result.code() == Code::kIoError) std::swap(result, unread);
    return result;
  });
  return status.ok() ? unread : status;
}

Status Engine::ApplyPayload(uint64_t index, Slice payload, uint64_t* memtable_bytes,
                            const PayloadPart& part) {
  return Apply(index, index, memtable_bytes, [&](Memtable* memtable, Sequence* last) {
    uint64_t operations = 0;
    VARVE_TRY(CheckBatches(payload, &operations));
    const Sequence before = visible_.load(std::memory_order_relaxed) + part.operations_before;
    if (part.is_last) *last = before + operations;
    return ApplyBatches(payload, before + 1, operations, memtable);
  });
}

// `apply` returns the last sequence that it has applied.
Status Engine::Apply(uint64_t from, uint64_t to, uint64_t* memtable_bytes,
                     const std::function<Status(Memtable*, Sequence*)>& apply) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  if (!view_) return Status::InvalidArgument("the engine has no view yet");
  RunQueuedWrites(nullptr);
  if (!failed_.ok()) return failed_;
  if (from > to || from < wal_->first_index() || to > wal_->last_index()) {
    return Status::InvalidArgument("the log does not hold entries " + std::to_string(from) +
                                   " to " + std::to_string(to));
  }
  Memtable* memtable = view_->memtable().get();
  Sequence last = 0;
  failed_ = apply(memtable, &last);
  if (!failed_.ok()) return failed_;
  if (last > visible_.load(std::memory_order_relaxed)) {
    visible_.store(last, std::memory_order_release);
  }
  Memtable::ShareLinking(view_->memtable(), executor_.get());
  *memtable_bytes = memtable->bytes();
  return Status::Ok();
}

Status Engine::TruncateAfter(uint64_t index) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  RunQueuedWrites(nullptr);
  Status status = wal_->TruncateAfter(index);
  UpdateTerm();
  return status;
}

Status Engine::DropSegments(uint64_t index, std::vector<std::string>* paths) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  *paths = wal_->DropBefore(index);
  return Status::Ok();
}

Status Engine::TrimWal(uint64_t spare_bytes) {
  std::lock_guard<std::mutex> lock(write_mutex_);
  VARVE_TRY(RequireLog());
  return wal_->Trim(spare_bytes);
}

bool Engine::CloseWalFiles() {
  const std::unique_lock<std::mutex> lock(write_mutex_, std::try_to_lock);
  return lock.owns_lock() && wal_ && wal_->CloseFiles();
}

}  // namespace varve
