// ReadStarter: which thread starts a read.
#include "core/file/posix_read_starter.h"

#if defined(__linux__)
#include <fcntl.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "core/file/event_loop_thread.h"
#include "core/util/immortal.h"

namespace varve::posix {
namespace {

constexpr size_t kWaitingStartsMax = 1024;
// A disk that has answered a read of this age has no long queue. The age covers a getMany that has gone to the threads, so that the next one can do without them.
constexpr std::chrono::milliseconds kRecentMiss{4};
constexpr std::chrono::milliseconds kOwnStartsFor{1};
// A larger read may take many places in the queue.
constexpr uint64_t kOwnStartBytesMax = 128 << 10;

// The number of requests that fit into the queue of a device; a small one if the system does not tell.
int QueueLengthOf([[maybe_unused]] uint64_t device) {
#if defined(__linux__)
  const std::string folder =
      "/sys/dev/block/" + std::to_string(major(device)) + ":" + std::to_string(minor(device));
  // A partition uses the queue of its disk.
  for (const char* file : {"/queue/nr_requests", "/../queue/nr_requests"}) {
    const int descriptor = open((folder + file).c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor == -1) continue;
    char text[8] = {};
    const bool is_read = read(descriptor, text, sizeof text - 1) > 0;
    close(descriptor);
    if (is_read) return atoi(text);
  }
#endif
  return 32;
}

}  // namespace

std::shared_ptr<ReadStarter> ReadStarter::Of(uint64_t device) {
  static Immortal<std::mutex> mutex;
  static Immortal<std::map<uint64_t, std::weak_ptr<ReadStarter>>> devices;
  const Lock lock(*mutex.get());
  std::weak_ptr<ReadStarter>& known = (*devices.get())[device];
  std::shared_ptr<ReadStarter> starter = known.lock();
  if (starter == nullptr) known = starter = std::make_shared<ReadStarter>(device);
  return starter;
}

// If the disk pauses, the event loop may start this number twice, and so fills half of the queue.
ReadStarter::ReadStarter(uint64_t device)
    : own_starts_max_(std::min(QueueLengthOf(device) / 4, 48)) {}

ReadStarter::~ReadStarter() {
  Lock lock(mutex_);
  done_.wait(lock, [this] { return !is_working_; });
}

void ReadStarter::Start(const Pages& pages, uint64_t offset, uint64_t size) {
  Lock lock(mutex_);
  if (requests_.size() == kWaitingStartsMax) return;
  requests_.push_back({pages, offset, size});
  if (is_working_.exchange(true)) return;
  lock.unlock();
  thread_.Submit(&queue_, [this] { Work(); });
}

bool ReadStarter::Remember(const Miss& miss) {
  const auto& [pages, offset, size] = miss.request;
  Miss& known = misses_[offset % misses_.size()];
  // A lock could make this thread the last owner, which closes the file.
  const bool is_same_file =
      !pages.owner_before(known.request.pages) && !known.request.pages.owner_before(pages);
  const bool is_repeated = miss.time - known.time < kRecentMiss && known.request.offset == offset &&
                           known.request.size >= size && is_same_file;
  if (!is_repeated) last_miss_ = known = miss;
  return !is_repeated;
}

bool ReadStarter::HasJustArrived(const Miss& miss, Clock::time_point now) {
  if (now - miss.time >= kRecentMiss) return false;
  const Pages pages = miss.request.pages.lock();
  return pages && pages->Find(miss.request.offset, miss.request.size) == Residency::kCached;
}

void ReadStarter::StartMissing(const Pages& pages, uint64_t offset, uint64_t size) {
  // The caller is about to follow these lookups to a thread, which starts the read.
  if (awaited_lookup_jobs > kPolledLookupsMax) return;
  const Miss miss{{pages, offset, size}, Clock::now()};
  Lock lock(mutex_);
  const Miss first = first_own_start_, last = last_miss_;
  if (!Remember(miss)) return;
  lock.unlock();
  const bool is_queue_short =
      IsIdle() && (HasJustArrived(first, miss.time) || HasJustArrived(last, miss.time));
  if (!is_queue_short || size > kOwnStartBytesMax) return Start(pages, offset, size);
  lock.lock();
  first_own_start_ = miss;
  own_starts_left_ = own_starts_max_ - 1;
  own_starts_until_ = (miss.time + kOwnStartsFor).time_since_epoch().count();
  lock.unlock();
  pages->Start(offset, size);
}

bool ReadStarter::MayStartItself(uint64_t size) const {
  return own_starts_left_ > 0 && size <= kOwnStartBytesMax && IsIdle() &&
         Clock::now().time_since_epoch().count() < own_starts_until_;
}

void ReadStarter::NoteOwnStart(const Pages& pages, uint64_t offset, uint64_t size) {
  const Lock lock(mutex_);
  if (Remember({{pages, offset, size}, Clock::now()})) --own_starts_left_;
}

void ReadStarter::Work() {
  Lock lock(mutex_);
  for (std::vector<Request> taken; !requests_.empty(); taken.clear()) {
    taken.swap(requests_);
    lock.unlock();
    for (const Request& request : taken) {
      const Pages pages = request.pages.lock();
      if (pages == nullptr) continue;
      if (request.size == 0) {
        pages->Await(request.offset);
      } else {
        pages->Start(request.offset, request.size);
      }
    }
    lock.lock();
  }
  is_working_ = false;
  done_.notify_all();
}

}  // namespace varve::posix
