// Systems other than Linux have no epoll, and so no Reactor.
#include "net/reactor.h"

#if !defined(__linux__)

namespace varve::net {

Status Reactor::Open(std::unique_ptr<Reactor>*) {
  return Status::Unsupported("this system has no epoll");
}

bool HasEvents(int) { return false; }

Status Duplicate(int, int*) { return Status::Unsupported("this system has no epoll"); }

}  // namespace varve::net

#endif
