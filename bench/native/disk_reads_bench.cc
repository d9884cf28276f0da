// Compares the ways to have many random reads in flight on Linux: threads, reads that are started
// before they are waited for, AIO and io_uring. Usage: disk_reads_bench [directory]
//
// It writes a file of 512 MiB, and removes it from the page cache before each row.
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/io_uring.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <random>
#include <span>
#include <string>
#include <thread>
#include <vector>

namespace varve {
namespace {

constexpr size_t kPage = 4096, kSlot = 2 * kPage, kSlots = 65536;
constexpr size_t kBlockBytes = 2300;  // a compressed block of a table
constexpr size_t kInFlightMax = 64;

struct Range {
  off_t offset;
  size_t size;
};
using Ranges = std::span<const Range>;

alignas(kPage) char buffers[kInFlightMax][kSlot];

// Each way returns false if the system refuses it, or if a read fails.
using Way = bool (*)(int file, Ranges ranges, size_t in_flight);

bool ReadOne(int file, const Range& range, char* to) {
  return pread(file, to, range.size, range.offset) == static_cast<ssize_t>(range.size);
}

template <class ReadBatch>
bool InBatches(Ranges ranges, size_t in_flight, const ReadBatch& read_batch) {
  for (size_t at = 0; at < ranges.size(); at += in_flight) {
    if (!read_batch(ranges.subspan(at, std::min(in_flight, ranges.size() - at)))) return false;
  }
  return true;
}

bool WithThreads(int file, Ranges ranges, size_t in_flight) {
  std::atomic<size_t> next{0};
  std::atomic<bool> ok{true};
  std::vector<std::thread> threads;
  for (size_t i = 0; i < in_flight; ++i) {
    threads.emplace_back([&, i] {
      for (size_t at = next++; at < ranges.size(); at = next++) {
        if (!ReadOne(file, ranges[at], buffers[i])) ok = false;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  return ok;
}

template <bool kUsesNoWait>
bool WithStartedReads(int file, Ranges ranges, size_t in_flight) {
  return InBatches(ranges, in_flight, [file](Ranges batch) {
    for (const Range& range : batch) {
      const iovec to{buffers[0], range.size};
      if (!kUsesNoWait) {
        posix_fadvise(file, range.offset, static_cast<off_t>(range.size), POSIX_FADV_WILLNEED);
      } else if (preadv2(file, &to, 1, range.offset, RWF_NOWAIT) < 0 && errno != EAGAIN) {
        return false;
      }
    }
    return std::all_of(batch.begin(), batch.end(),
                       [file](const Range& range) { return ReadOne(file, range, buffers[0]); });
  });
}

bool WithAio(int file, Ranges ranges, size_t in_flight) {
  // One context serves all rows, because its destruction takes tens of milliseconds.
  static aio_context_t context = 0;
  if (context == 0 && syscall(SYS_io_setup, kInFlightMax, &context) != 0) return false;
  return InBatches(ranges, in_flight, [file](Ranges batch) {
    iocb requests[kInFlightMax] = {};
    iocb* pointers[kInFlightMax];
    for (size_t i = 0; i < batch.size(); ++i) {
      requests[i].aio_lio_opcode = IOCB_CMD_PREAD;
      requests[i].aio_fildes = static_cast<uint32_t>(file);
      requests[i].aio_buf = reinterpret_cast<uintptr_t>(buffers[i]);
      requests[i].aio_nbytes = batch[i].size;
      requests[i].aio_offset = batch[i].offset;
      pointers[i] = &requests[i];
    }
    const auto count = static_cast<long>(batch.size());
    io_event events[kInFlightMax];
    return syscall(SYS_io_submit, context, count, pointers) == count &&
           syscall(SYS_io_getevents, context, count, count, events, nullptr) == count &&
           std::all_of(events, events + count, [](const io_event& event) { return event.res > 0; });
  });
}

// An io_uring that has one batch in flight at a time.
class Ring {
 public:
  Ring() : descriptor_(static_cast<int>(syscall(SYS_io_uring_setup, kInFlightMax, &layout_))) {
    if (descriptor_ < 0 || (layout_.features & IORING_FEAT_SINGLE_MMAP) == 0) return;
    const size_t bytes = std::max(layout_.sq_off.array + layout_.sq_entries * sizeof(uint32_t),
                                  layout_.cq_off.cqes + layout_.cq_entries * sizeof(io_uring_cqe));
    queues_ = Map(bytes, IORING_OFF_SQ_RING);
    entries_ = Map(layout_.sq_entries * sizeof(io_uring_sqe), IORING_OFF_SQES);
  }

  bool Read(int file, Ranges batch) {
    if (queues_ == MAP_FAILED || entries_ == MAP_FAILED) return false;
    const auto count = static_cast<uint32_t>(batch.size());
    for (uint32_t i = 0; i < count; ++i) {
      io_uring_sqe& entry = static_cast<io_uring_sqe*>(entries_)[i] = {};
      entry.opcode = IORING_OP_READ;
      entry.fd = file;
      entry.addr = reinterpret_cast<uintptr_t>(buffers[i]);
      entry.len = static_cast<uint32_t>(batch[i].size);
      entry.off = static_cast<uint64_t>(batch[i].offset);
      At<uint32_t>(layout_.sq_off.array)[(done_ + i) % layout_.sq_entries] = i;
    }
    std::atomic_ref(*At<uint32_t>(layout_.sq_off.tail)).store(done_ + count);
    bool ok = syscall(SYS_io_uring_enter, descriptor_, count, count, IORING_ENTER_GETEVENTS,
                      nullptr, 0) == count;
    for (uint32_t i = 0; i < count; ++i) {
      ok = ok && At<io_uring_cqe>(layout_.cq_off.cqes)[(done_ + i) % layout_.cq_entries].res > 0;
    }
    done_ += count;
    std::atomic_ref(*At<uint32_t>(layout_.cq_off.head)).store(done_);
    return ok;
  }

 private:
  void* Map(size_t bytes, off_t offset) const {
    return mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor_, offset);
  }
  template <class Field>
  Field* At(uint32_t offset) const {
    return reinterpret_cast<Field*>(static_cast<char*>(queues_) + offset);
  }

  io_uring_params layout_{};
  const int descriptor_;
  void *queues_ = MAP_FAILED, *entries_ = MAP_FAILED;
  uint32_t done_ = 0;
};

bool WithRing(int file, Ranges ranges, size_t in_flight) {
  static Ring ring;
  return InBatches(ranges, in_flight, [file](Ranges batch) { return ring.Read(file, batch); });
}

// No two of them share a page. A direct read takes the whole pages of its block.
std::vector<Range> RandomRanges(size_t count, bool is_direct) {
  std::mt19937_64 random(1);
  std::vector<Range> ranges;
  for (size_t slot = 0; slot < kSlots; ++slot) {
    const size_t skipped = random() % kPage;
    const size_t pages = (skipped + kBlockBytes + kPage - 1) / kPage;
    ranges.push_back({static_cast<off_t>(slot * kSlot + (is_direct ? 0 : skipped)),
                      is_direct ? pages * kPage : kBlockBytes});
  }
  std::shuffle(ranges.begin(), ranges.end(), random);
  ranges.resize(count);
  return ranges;
}

void Measure(const std::string& path, const char* name, Way way, bool is_direct) {
  const int file = open(path.c_str(), O_RDONLY | (is_direct ? O_DIRECT : 0));
  posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM);
  std::printf("%-22s", name);
  for (const size_t in_flight : {size_t{1}, size_t{8}, kInFlightMax}) {
    const std::vector<Range> ranges = RandomRanges(in_flight == 1 ? 4000 : 20000, is_direct);
    posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    const auto start = std::chrono::steady_clock::now();
    const std::clock_t cpu_start = std::clock();
    if (file < 0 || !way(file, ranges, in_flight)) {
      std::printf("  not available");
      break;
    }
    const auto count = static_cast<double>(ranges.size());
    const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
    const double cpu_us = static_cast<double>(std::clock() - cpu_start) * 1e6 / CLOCKS_PER_SEC;
    std::printf("  x%zu %7.0f reads/s %5.1f us", in_flight, count / time.count(), cpu_us / count);
  }
  std::printf("\n");
  if (file >= 0) close(file);
}

bool WriteFile(const std::string& path) {
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0644);
  if (file < 0) return false;
  std::vector<uint64_t> words(128 * kSlot / sizeof(uint64_t));
  std::generate(words.begin(), words.end(), std::mt19937_64(2));
  bool ok = true;
  for (size_t slot = 0; ok && slot < kSlots; slot += 128) {
    ok = write(file, words.data(), 128 * kSlot) == static_cast<ssize_t>(128 * kSlot);
  }
  ok = ok && fsync(file) == 0;
  if (!ok) unlink(path.c_str());
  close(file);
  return ok;
}

}  // namespace
}  // namespace varve

int main(int argc, char** argv) {
  using namespace varve;
  const std::string path = std::string(argc > 1 ? argv[1] : ".") + "/disk_reads_bench.data";
  if (!WriteFile(path)) {
    std::perror(path.c_str());
    return 1;
  }
  std::printf("Reads in flight, their rate, and the processor time of each.\n");
  Measure(path, "threads", WithThreads, false);
  Measure(path, "started by fadvise", WithStartedReads<false>, false);
  Measure(path, "started by RWF_NOWAIT", WithStartedReads<true>, false);
  Measure(path, "AIO, buffered", WithAio, false);
  Measure(path, "AIO, direct", WithAio, true);
  Measure(path, "io_uring, buffered", WithRing, false);
  Measure(path, "io_uring, direct", WithRing, true);
  unlink(path.c_str());
  return 0;
}
