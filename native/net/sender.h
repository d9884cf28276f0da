// Sender: the sending side of a socket. Linux only.
//
// It holds two kinds of bytes. *Queued* ones wait for an I/O thread. *Refused* ones were offered to
// the kernel, and wait until the socket has room. Each send takes the queued bytes first, so all bytes
// keep their order whichever thread sends them.
//
// A failed send shuts the socket down and drops the refused bytes; epoll then reports the failure.
//
// Thread safety: any thread may call SendQueued, also after Close. All other calls come from one thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <mutex>
#include <string>

namespace varve::net {

// Whether the call can succeed later: the socket is not ready, or a signal came.
bool IsTemporary(int error);

class Sender {
 public:
  void Open(int fd);
  // Offers the queued bytes to the kernel, and drops what it refuses. No thread uses the descriptor
  // afterwards.
  void Close();

  void Queue(const char* bytes, size_t size);
  // True: the kernel has refused bytes, for the first time since it has accepted all.
  bool SendQueued();
  void Send(const char* bytes, size_t size);
  // True: there were refused bytes, and the kernel has accepted all of them.
  bool SendRefused();
  // Closes the sending side once all bytes are sent.
  void Finish();

  size_t refused_bytes() const { return refused_bytes_.load(std::memory_order_relaxed); }
  // For a moment, this counts the bytes twice that the kernel has just refused to a thread.
  size_t unsent_bytes() const {
    return queued_bytes_.load(std::memory_order_acquire) + refused_bytes();
  }

 private:
  // These REQUIRE socket_mutex_.
  void OfferQueued();
  void Offer(const char* bytes, size_t size);
  void Fail();
  void ClearRefused();

  // It is held during system calls. So Queue has a mutex of its own, and never waits for one.
  std::mutex socket_mutex_;
  int fd_ = -1;
  bool is_finishing_ = false;
  std::string refused_;
  size_t sent_ = 0;  // of refused_
  std::atomic<size_t> refused_bytes_{0};

  std::mutex queue_mutex_;
  std::string queued_;
  std::atomic<size_t> queued_bytes_{0};  // including those that are being offered
};

}  // namespace varve::net
