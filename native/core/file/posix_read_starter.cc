// ReadStarter: which thread starts a read.
#include "core/file/posix_read_starter.h"

#include <map>
#include <utility>

#include "core/util/immortal.h"

namespace varve::posix {
namespace {

constexpr size_t kWaitingStartsMax = 1024;
// A disk that has answered a read of this age has no long queue.
constexpr std::chrono::milliseconds kRecentMiss{1};
// A larger read may take many places in the queue.
constexpr uint64_t kOwnStartBytesMax = 128 << 10;

}  // namespace

std::shared_ptr<ReadStarter> ReadStarter::Of(uint64_t device) {
  static Immortal<std::mutex> mutex;
  static Immortal<std::map<uint64_t, std::weak_ptr<ReadStarter>>> devices;
  const Lock lock(*mutex.get());
  std::weak_ptr<ReadStarter>& known = (*devices.get())[device];
  std::shared_ptr<ReadStarter> starter = known.lock();
  if (starter == nullptr) known = starter = std::make_shared<ReadStarter>();
  return starter;
}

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

void ReadStarter::StartMissing(const Pages& pages, uint64_t offset, uint64_t size) {
  const Clock::time_point now = Clock::now();
  Lock lock(mutex_);
  Miss& miss = misses_[offset % misses_.size()];
  const bool is_repeated = now - miss.time < kRecentMiss && miss.request.offset == offset &&
                           miss.request.size >= size && miss.request.pages.lock() == pages;
  if (is_repeated) return;
  miss = {{pages, offset, size}, now};
  const Miss last = std::exchange(last_miss_, miss);
  lock.unlock();
  if (IsIdle() && size <= kOwnStartBytesMax && now - last.time < kRecentMiss) {
    const Pages before = last.request.pages.lock();
    if (before && before->Find(last.request.offset, last.request.size) == Residency::kCached) {
      return pages->Start(offset, size);
    }
  }
  Start(pages, offset, size);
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
