// Port: finds shared databases by name, passes messages, and follows the owner's view.
#include "core/port.h"

#include <algorithm>

#include "core/memtable/operations.h"
#include "core/util/assertion.h"
#include "core/util/immortal.h"

namespace varve {
namespace {

// The shared databases of the process. Its mutex is taken before that of a SharedState.
struct Registry {
  std::mutex mutex;
  std::map<std::string, std::shared_ptr<SharedState>> states;
};

Registry& TheRegistry() {
  static Immortal<Registry> registry;
  return *registry.get();
}

}  // namespace

void SharedState::SetView(std::shared_ptr<const View> view) {
  const std::lock_guard lock(mutex_);
  view_.swap(view);
  ++view_number_;
}

void SharedState::NoteWrite(Slice payload, Sequence last) {
  if (attached_ > 0 && WritesSystemSpace(payload)) system_sequence_ = last;
  visible_.store(last, std::memory_order_release);
}

std::unique_ptr<Port> Port::Share(const std::string& name, std::shared_ptr<Engine> engine,
                                  Wake wake) {
  auto state = std::make_shared<SharedState>();
  state->counters_ = engine->counters();
  engine->PublishTo(state);
  auto port = std::make_unique<Port>(Key{}, state, std::move(engine), std::move(wake));
  const std::lock_guard lock(TheRegistry().mutex);
  TheRegistry().states[name] = std::move(state);
  return port;
}

std::unique_ptr<Port> Port::Attach(const std::string& name, std::shared_ptr<Engine> engine,
                                   Wake wake) {
  Registry& registry = TheRegistry();
  const std::lock_guard lock(registry.mutex);
  const auto found = registry.states.find(name);
  if (found == registry.states.end()) return nullptr;
  engine->set_counters(found->second->counters_);
  return std::make_unique<Port>(Key{}, found->second, std::move(engine), std::move(wake));
}

Port::Port(Key, std::shared_ptr<SharedState> state, std::shared_ptr<Engine> engine, Wake wake)
    : state_(std::move(state)), engine_(std::move(engine)), wake_(std::move(wake)) {
  const std::lock_guard lock(state_->mutex_);
  id_ = state_->next_id_++;
  state_->ports_[id_] = this;
  if (id_ != kOwner) ++state_->attached_;
}

Port::~Port() {
  if (id_ == kOwner) {
    engine_->PublishTo(nullptr);
    const std::lock_guard lock(TheRegistry().mutex);
    std::erase_if(TheRegistry().states, [this](const auto& one) { return one.second == state_; });
    state_->SetView(nullptr);
  } else {
    --state_->attached_;
  }
  const std::lock_guard lock(state_->mutex_);
  state_->ports_.erase(id_);
  for (const auto& [id, port] : state_->ports_) {
    if (id_ == kOwner || id == kOwner) port->Deliver({id_, "", ""});
  }
}

void Port::Send(uint64_t to, std::string text, std::string bytes) {
  const std::lock_guard lock(state_->mutex_);
  const auto found = state_->ports_.find(to);
  if (found == state_->ports_.end()) return;
  found->second->Deliver({id_, std::move(text), std::move(bytes)});
}

// REQUIRES: the mutex of the state is held.
void Port::Deliver(Message message) {
  VARVE_ASSERT(IsHeld(state_->mutex_));
  inbox_.push_back(std::move(message));
  if (inbox_.size() == 1) wake_();
}

std::vector<Port::Message> Port::Receive() {
  const std::lock_guard lock(state_->mutex_);
  return std::exchange(inbox_, {});
}

int Port::CatchUp() {
  if (id_ == kOwner) return 0;
  // The sequence must have been visible while the view was the current one. An older view may lack
  // its memtable, and a newer one may have lost its entries to a compaction. So it is read first.
  Sequence visible = state_->visible_;
  std::shared_ptr<const View> view;
  if (state_->view_number_ != view_number_) {
    const std::lock_guard lock(state_->mutex_);
    if (!state_->view_) return kClosed;
    view = state_->view_;
    view_number_ = state_->view_number_;
    visible = state_->visible_;
  }
  const bool is_system_new = state_->system_sequence_ > engine_->visible_sequence();
  const int news = (view ? kNewView : 0) | (is_system_new ? kNewSystem : 0);
  engine_->Follow(std::move(view), visible);
  return news;
}

Port::Point Port::PinLatest(uint64_t time_ms) {
  const std::lock_guard lock(state_->mutex_);
  return *pins_.emplace(state_->visible_.load(), std::max(time_ms, state_->expired_ms_));
}

void Port::Pin(Point point) {
  const std::lock_guard lock(state_->mutex_);
  pins_.insert(point);
}

void Port::Unpin(Point point) {
  const std::lock_guard lock(state_->mutex_);
  if (const auto found = pins_.find(point); found != pins_.end()) pins_.erase(found);
}

std::vector<Port::Point> Port::Pins(uint64_t expired_ms) {
  const std::lock_guard lock(state_->mutex_);
  state_->expired_ms_ = std::max(state_->expired_ms_, expired_ms);
  std::vector<Point> all;
  for (const auto& [id, port] : state_->ports_) {
    all.insert(all.end(), port->pins_.begin(), port->pins_.end());
  }
  return all;
}

}  // namespace varve
