// Port: the connection of one thread to a database that several threads share. One thread, the
// owner, writes. Each attached thread has an engine of its own, which reads the owner's memtables
// and tables. It sends its writes to the owner as messages.
//
// Thread safety: a Port belongs to one thread. SharedState: any thread.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/engine.h"

namespace varve {

class Port;

// What the owner's engine publishes. It does not refer to that engine, so the log and the threads
// of the owner end when it closes, whatever attached threads do.
class SharedState {
 public:
  void SetView(std::shared_ptr<const View> view);
  // Makes the applied batches visible. Their last operation has the sequence `last`.
  void NoteWrite(Slice payload, Sequence last);

 private:
  friend class Port;

  std::shared_ptr<ReadCounters> counters_;  // the owner's, which attached threads use too
  std::atomic<Sequence> visible_{0};
  // The last write into space 0, which describes spaces and indexes. It is only kept up to date
  // while a thread is attached.
  std::atomic<Sequence> system_sequence_{0};
  std::atomic<uint32_t> attached_{0};
  std::atomic<uint64_t> view_number_{0};  // changes under mutex_

  std::mutex mutex_;  // protects the following members, and the inboxes and pins of all ports
  std::shared_ptr<const View> view_;  // null after the owner has closed
  std::map<uint64_t, Port*> ports_;
  uint64_t next_id_ = 0;
  uint64_t expired_ms_ = 0;  // a compaction may remove the entries that have expired by then
};

class Port {
  struct Key {};  // only Share and Attach construct ports

 public:
  static constexpr uint64_t kOwner = 0;
  // The bits of the result of CatchUp.
  static constexpr int kNewView = 1, kNewSystem = 2, kClosed = 4;

  struct Message {
    uint64_t from = 0;
    std::string text;  // empty: the sender has closed
    std::string bytes;
  };
  // A sequence, and the time against which expiry is checked.
  using Point = std::pair<Sequence, uint64_t>;
  // Called on any thread when a message arrives in an empty inbox. It must not use a port.
  using Wake = std::function<void()>;

  // Offers the engine to the threads of this process. REQUIRES: it has a view, and is not shared.
  static std::unique_ptr<Port> Share(const std::string& name, std::shared_ptr<Engine> engine,
                                     Wake wake);
  // nullptr: no engine is shared under this name. REQUIRES: `engine` is never written to.
  static std::unique_ptr<Port> Attach(const std::string& name, std::shared_ptr<Engine> engine,
                                      Wake wake);
  Port(Key, std::shared_ptr<SharedState> state, std::shared_ptr<Engine> engine, Wake wake);
  ~Port();
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  // A message to a port that has closed is dropped.
  void Send(uint64_t to, std::string text, std::string bytes);
  std::vector<Message> Receive();

  // Moves the engine of an attached thread to the owner's view and visible sequence. It takes a
  // lock only if the view has changed.
  int CatchUp();

  // Pins the visible sequence at `time_ms` or later. A merge that has already asked for the pins
  // removes nothing that is visible there.
  Point PinLatest(uint64_t time_ms);
  // REQUIRES: the point is pinned already.
  void Pin(Point point);
  void Unpin(Point point);
  // The pins of all ports. Later pins have a time of at least `expired_ms`.
  std::vector<Point> Pins(uint64_t expired_ms);

 private:
  void Deliver(Message message);

  const std::shared_ptr<SharedState> state_;
  const std::shared_ptr<Engine> engine_;
  const Wake wake_;
  uint64_t id_ = 0;
  uint64_t view_number_ = 0;
  std::vector<Message> inbox_;
  std::multiset<Point> pins_;
};

}  // namespace varve
