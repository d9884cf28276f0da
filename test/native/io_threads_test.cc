// The reactor with I/O threads. The test's own thread is both the owner and all clients.
#include <gtest/gtest.h>

#if defined(__linux__)

#include <poll.h>

#include <map>
#include <random>
#include <thread>

#include "reactor_support.h"
#include "seed.h"

namespace varve::net::io_threads_test {
namespace {

class IoThreadsTest : public ReactorTest {
 protected:
  void SetUp() override { Open({3, 2}); }

  // Writes the bytes to each connection in one call, and returns whether any has refused bytes.
  bool WriteToEach(const std::vector<uint32_t>& connections, const std::string& bytes) {
    std::string all;
    std::vector<Reactor::Part> parts;
    for (const uint32_t connection : connections) {
      all += bytes;
      parts.push_back({connection, static_cast<uint32_t>(all.size())});
    }
    reactor_->WriteParts(all.data(), parts.data(), parts.size());
    return std::any_of(parts.begin(), parts.end(), [](const auto& part) { return part.end > 0; });
  }

  // Lets the threads send on a connection of their own.
  void WakeThreads(uint32_t spare) {
    WriteToEach({spare, spare}, "");
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  void AwaitReads(uint32_t spare, uint64_t reads) {
    while (reactor_->thread_counts().reads < reads) WakeThreads(spare);
  }

  // Returns when the end has reached the reactor's socket.
  void HangUpAndWait(int client) {
    pollfd end{PeerOf(client), POLLRDHUP, 0};
    HangUp(client);
    ASSERT_EQ(poll(&end, 1, -1), 1);
  }

  bool IsReadable(int timeout_ms) const {
    pollfd one{reactor_->fd(), POLLIN, 0};
    return poll(&one, 1, timeout_ms) == 1;
  }

  // The reactor's side of a client's connection.
  static int PeerOf(int client) {
    sockaddr_in own{}, peer{};
    socklen_t size = sizeof own;
    getsockname(client, reinterpret_cast<sockaddr*>(&own), &size);
    for (int fd = 3; fd < 4096; ++fd) {
      size = sizeof peer;
      if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
      if (peer.sin_family == AF_INET && peer.sin_port == own.sin_port) return fd;
    }
    return -1;
  }

  static void ShrinkBuffers(int client) {
    const int bytes = 4096;
    ASSERT_EQ(setsockopt(PeerOf(client), SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes), 0);
  }

  static std::string ReadToEnd(int client) {
    std::string all, part(1 << 16, '\0');
    for (ssize_t count; (count = recv(client, part.data(), part.size(), 0)) > 0;) {
      all.append(part, 0, static_cast<size_t>(count));
    }
    return all;
  }
};

TEST_F(IoThreadsTest, FewPartsStartNoThread) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  WriteToEach({connection}, "x");
  EXPECT_EQ(reactor_->thread_counts().started, 0u);
  WriteToEach({connection, connection}, "x");
  EXPECT_EQ(reactor_->thread_counts().started, 3u);
}

TEST_F(IoThreadsTest, QueuedBytesCauseNoEventAndAreSentDespiteAClose) {
  for (int round = 0; round < 200; ++round) {
    int ended = -1, closed = -1;
    const std::vector<uint32_t> both = {Accept(&ended), Accept(&closed)};
    ASSERT_FALSE(WriteToEach(both, "first "));
    ASSERT_EQ(reactor_->Write(both[0], "second ", 7), 0u);
    ASSERT_FALSE(WriteToEach(both, "last"));
    ASSERT_EQ(reactor_->Finish(both[0]), 0u);
    reactor_->Close(both[1]);
    ASSERT_EQ(ReadToEnd(ended), "first second last");
    ASSERT_EQ(ReadToEnd(closed), "first last");
    ASSERT_FALSE(IsReadable(0));
    reactor_->Close(both[0]);
    HangUp(ended);
    HangUp(closed);
  }
}

TEST_F(IoThreadsTest, BytesThatTheKernelRefusesToAThreadMakeTheConnectionFull) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  ShrinkBuffers(client);
  const std::string much(1 << 20, 'x');
  EXPECT_FALSE(WriteToEach({connection, connection}, much));
  EXPECT_GT(reactor_->PendingBytes(connection), much.size());
  ASSERT_TRUE(IsReadable(-1));
  ASSERT_EQ(Take().at(0).kind, EventKind::kFull);
  EXPECT_GT(reactor_->Finish(connection), much.size());
  std::string all;
  std::thread reader([&] { all = ReadToEnd(client); });
  while (reactor_->PendingBytes(connection) > 0 && IsReadable(-1)) TakeOnce();
  reader.join();
  EXPECT_EQ(all.size(), 2 * much.size());
}

TEST_F(IoThreadsTest, BeyondTheBoundOfTheQueuesTheOwnerSends) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  ShrinkBuffers(client);
  EXPECT_TRUE(WriteToEach({connection, connection}, std::string(3 << 20, 'x')));
  EXPECT_EQ(reactor_->thread_counts().sends, 0u);
}

TEST_F(IoThreadsTest, NoThreadReadsPastTheEndOfAnotherConnection) {
  int old_client = -1, new_client = -1, other = -1;
  const uint32_t closed = Accept(&old_client), open = Accept(&new_client), spare = Accept(&other);
  ASSERT_EQ(send(old_client, "write", 5, 0), 5);
  HangUpAndWait(old_client);
  ASSERT_EQ(send(new_client, "read", 4, 0), 4);
  while (reactor_->thread_counts().sends < 100) WakeThreads(spare);
  EXPECT_EQ(reactor_->thread_counts().reads, 0u);
  const std::vector<Told> told = TakeOnce();
  ASSERT_EQ(told.size(), 3u);
  EXPECT_EQ(std::pair(told[1].connection, told[1].kind), std::pair(closed, EventKind::kEnd));
  EXPECT_EQ(std::pair(told[2].connection, told[2].bytes), std::pair(open, std::string("read")));
}

TEST_F(IoThreadsTest, AnEndAfterAThreadsReadComesInTheSameTurn) {
  int waiter = -1, pusher = -1, other = -1;
  const uint32_t gone = Accept(&waiter), open = Accept(&pusher), spare = Accept(&other);
  ASSERT_EQ(send(pusher, "push", 4, 0), 4);
  AwaitReads(spare, 1);
  HangUpAndWait(waiter);
  const std::vector<Told> ahead = TakeOnce();
  ASSERT_EQ(ahead.size(), 1u);
  EXPECT_EQ(std::pair(ahead[0].connection, ahead[0].bytes), std::pair(open, std::string("push")));
  ASSERT_TRUE(taken_.is_full);
  const std::vector<Told> rest = TakeOnce();
  ASSERT_EQ(rest.size(), 1u);
  EXPECT_EQ(std::pair(rest[0].connection, rest[0].kind), std::pair(gone, EventKind::kEnd));
}

TEST_F(IoThreadsTest, AReadOfAClosedConnectionDoesNotReachTheNextWithItsNumber) {
  int client = -1, other = -1, next = -1;
  const uint32_t connection = Accept(&client), spare = Accept(&other);
  ASSERT_EQ(send(client, "old", 3, 0), 3);
  AwaitReads(spare, 1);
  EXPECT_TRUE(IsReadable(-1));
  reactor_->Close(connection);
  EXPECT_EQ(Accept(&next), connection);
  EXPECT_TRUE(TakeOnce().empty());
}

// Random writes, requests, pauses, ends, closes and resets. Each direction of each connection carries
// bytes of its own, so one that is lost, repeated, out of order or of another connection shows.
class IoThreadsCampaign : public IoThreadsTest {
 protected:
  struct Stream {
    uint64_t salt = 0, sent = 0, received = 0;
    char At(uint64_t at) const { return static_cast<char>((salt + at) * 0x9e3779b97f4a7c15 >> 56); }
    std::string Next(size_t size) const {
      std::string bytes(size, '\0');
      for (size_t i = 0; i < size; ++i) bytes[i] = At(sent + i);
      return bytes;
    }
    bool Takes(const std::string& bytes) {
      return std::all_of(bytes.begin(), bytes.end(), [&](char c) { return c == At(received++); });
    }
  };
  struct Client {
    int fd = -1;  // -1: it has reset the connection
    Stream replies, requests;
    bool is_slow = false, is_full = false, is_finished = false, has_seen_end = false;
  };

  uint64_t Below(uint64_t count) { return random_() % count; }

  void Connect() {
    const int fd = Dial();
    ASSERT_EQ(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    for (dialled_ = fd; dialled_ >= 0 && IsReadable(-1);) Poll();
    ShrinkBuffers(fd);
  }

  void Poll() {
    for (const Told& told : TakeOnce(Reactor::kReadMin + Below(1 << 16), 3 + Below(40))) {
      if (told.kind == EventKind::kAccepted) {
        ASSERT_FALSE(all_.contains(told.connection));
        all_[told.connection] = {
            std::exchange(dialled_, -1), {random_()}, {random_()}, Below(3) == 0};
        continue;
      }
      Client& client = all_.at(told.connection);
      ASSERT_TRUE(client.requests.Takes(told.bytes));
      if (told.kind == EventKind::kFull) ++fulls_;
      if (told.kind == EventKind::kFull || told.kind == EventKind::kSent) {
        client.is_full = told.kind == EventKind::kFull;
      }
      ASSERT_TRUE(client.fd < 0 || (told.kind != EventKind::kGone && told.kind != EventKind::kEnd));
    }
  }

  void Receive(Client* client) {
    std::string bytes(1 << 16, '\0');
    const ssize_t count = recv(client->fd, bytes.data(), bytes.size(), 0);
    client->has_seen_end |= count == 0;
    bytes.resize(static_cast<size_t>(std::max<ssize_t>(count, 0)));
    ASSERT_TRUE(client->replies.Takes(bytes));
    ASSERT_LE(client->replies.received, client->replies.sent);
  }

  void Reply() {
    std::string bytes;
    std::vector<Reactor::Part> parts;
    for (auto& [number, client] : all_) {
      if (client.is_finished || Below(2) == 0) continue;
      if (reactor_->PendingBytes(number) > 50'000) continue;
      const size_t size = 1 + Below(Below(4) == 0 ? 4000 : 100);
      bytes += client.replies.Next(size);
      client.replies.sent += size;
      parts.push_back({number, static_cast<uint32_t>(bytes.size())});
    }
    reactor_->WriteParts(bytes.data(), parts.data(), parts.size());
    for (const auto& [number, refused] : parts) all_.at(number).is_full |= refused > 0;
  }

  void Step(uint32_t number, Client* client) {
    const uint64_t what = Below(100);
    if (what < 30) return Reply();
    if (what < 50) return Poll();
    if (what < 53) return reactor_->SetReading(number, Below(3) > 0);
    if (what < 55 && !client->is_finished) {
      const std::string bytes = client->replies.Next(1 + Below(30'000));
      client->replies.sent += bytes.size();
      client->is_full |= reactor_->Write(number, bytes.data(), bytes.size()) > 0;
    } else if (what == 55) {
      client->is_finished = true;
      client->is_full |= reactor_->Finish(number) > 0;
    } else if (what < 58) {
      // The new connection gets the number and the descriptor, while threads may be at work.
      Reply();
      reactor_->Close(number);
      if (client->fd >= 0) HangUp(client->fd);
      all_.erase(number);
      Connect();
    } else if (client->fd >= 0) {
      StepOfClient(client);
    }
  }

  void StepOfClient(Client* client) {
    const uint64_t what = Below(100);
    if (what == 0) {
      const linger at_once{1, 0};
      setsockopt(client->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
      HangUp(std::exchange(client->fd, -1));
    } else if (what < 50) {
      const std::string bytes = client->requests.Next(1 + Below(Below(20) == 0 ? 40'000 : 100));
      const ssize_t count = send(client->fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      client->requests.sent += static_cast<uint64_t>(std::max<ssize_t>(count, 0));
    } else if (!client->is_slow) {
      Receive(client);
    }
  }

  // All bytes arrive, and each connection that was full gets its kSent.
  void Settle() {
    for (const auto& [number, client] : all_) reactor_->SetReading(number, true);
    for (bool is_done = false; !is_done && !HasFatalFailure();) {
      Poll();
      is_done = true;
      for (auto& [number, client] : all_) {
        if (client.fd < 0) continue;
        Receive(&client);
        is_done &= client.replies.received == client.replies.sent && !client.is_full &&
                   client.requests.received == client.requests.sent &&
                   client.has_seen_end == client.is_finished;
      }
    }
  }

  std::mt19937_64 random_{TestSeed()};
  std::map<uint32_t, Client> all_;
  int dialled_ = -1, fulls_ = 0;
};

TEST_F(IoThreadsCampaign, EachConnectionKeepsItsBytesInOrder) {
  for (int i = 0; i < 40; ++i) Connect();
  // When a thread runs is up to the system, so the rounds go on until they have met all kinds of work.
  for (uint64_t round = 0;
       round < SeedCount(20) || fulls_ == 0 || reactor_->thread_counts().reads == 0; ++round) {
    for (int step = 0; step < 2000; ++step) {
      auto& [number, client] = *std::next(all_.begin(), static_cast<ptrdiff_t>(Below(all_.size())));
      ASSERT_NO_FATAL_FAILURE(Step(number, &client));
    }
    ASSERT_NO_FATAL_FAILURE(Settle());
  }
}

}  // namespace
}  // namespace varve::net::io_threads_test

#endif
