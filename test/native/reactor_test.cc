// Reactor: connections over loopback.
#include "net/reactor.h"

#include <gtest/gtest.h>

#if defined(__linux__)

#include <poll.h>
#include <sys/resource.h>

#include <cerrno>
#include <map>

#include "reactor_support.h"

namespace varve::net::reactor_test {
namespace {

TEST_F(ReactorTest, WhatIsSentIsReadAndAnswered) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  ASSERT_EQ(send(client, "hello", 5, 0), 5);
  const std::vector<Told> told = Take();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].kind, EventKind::kData);
  EXPECT_EQ(told[0].bytes, "hello");
  EXPECT_EQ(reactor_->Write(connection, "world", 5), 0u);
  char answer[5];
  ASSERT_EQ(recv(client, answer, sizeof answer, MSG_WAITALL), 5);
  EXPECT_EQ(std::string(answer, 5), "world");
}

TEST_F(ReactorTest, ReportsBothAddresses) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  const std::string at = reactor_->ListenAddress();
  const std::string both = reactor_->Addresses(connection);
  EXPECT_EQ(both.substr(0, 10), "127.0.0.1 ");
  EXPECT_EQ(both.substr(both.size() - at.size()), at);
}

TEST_F(ReactorTest, EachConnectionIsReadOnceATake) {
  int first = -1;
  int second = -1;
  const uint32_t loud = Accept(&first);
  const uint32_t quiet = Accept(&second);
  const std::string much(200000, 'x');
  ASSERT_EQ(send(first, much.data(), much.size(), 0), static_cast<ssize_t>(much.size()));
  ASSERT_EQ(send(second, "y", 1, 0), 1);
  std::map<uint32_t, size_t> reads;
  for (const Told& told : Take(size_t{1} << 20)) {
    EXPECT_LE(told.bytes.size(), Reactor::kReadMax);
    ++reads[told.connection];
  }
  EXPECT_EQ(reads[loud], 1u);
  EXPECT_EQ(reads[quiet], 1u);
}

TEST_F(ReactorTest, ABufferWithoutRoomLeavesTheRestForLater) {
  std::vector<int> clients(3);
  for (int& client : clients) Accept(&client);
  const std::string some(Reactor::kReadMin, 'x');
  for (const int client : clients)
    ASSERT_EQ(send(client, some.data(), some.size(), 0), ssize_t{16} << 10);
  size_t bytes = Take(Reactor::kReadMin + 1).size();
  EXPECT_EQ(bytes, 1u);
  EXPECT_TRUE(taken_.is_full);
  size_t read = taken_.bytes;
  while (read < 3 * some.size()) {
    Take();
    read += taken_.bytes;
  }
  EXPECT_EQ(read, 3 * some.size());
}

TEST_F(ReactorTest, BusyConnectionsDoNotDelayOthers) {
  std::vector<int> clients(5);
  std::vector<uint32_t> numbers;
  for (int& client : clients) numbers.push_back(Accept(&client));
  const std::string much(size_t{256} << 10, 'x');
  for (const int client : clients) {
    ASSERT_EQ(fcntl(client, F_SETFL, O_NONBLOCK), 0);
    ASSERT_GT(send(client, much.data(), much.size(), 0), 0);
  }
  std::map<uint32_t, int> reads;
  for (int take = 0; take < 10; ++take) {
    for (const Told& told : Take(Reactor::kReadMax)) ++reads[told.connection];
    for (const int client : clients) send(client, much.data(), Reactor::kReadMax, 0);
  }
  for (const uint32_t number : numbers) EXPECT_EQ(reads[number], 2) << number;
}

TEST_F(ReactorTest, UnsentDataWaitsForTheClient) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  std::string much(size_t{16} << 20, '\0');
  for (size_t i = 0; i < much.size(); ++i) much[i] = static_cast<char>(i * 2654435761u >> 24);
  size_t waiting = reactor_->Write(connection, much.data(), much.size());
  EXPECT_GT(waiting, 0u);
  EXPECT_EQ(waiting, reactor_->PendingBytes(connection));
  EXPECT_EQ(reactor_->Write(connection, "end", 3), waiting + 3);
  reactor_->Finish(connection);
  std::string got;
  std::string part(size_t{1} << 20, '\0');
  bool is_sent = false;
  ASSERT_EQ(fcntl(client, F_SETFL, O_NONBLOCK), 0);
  for (;;) {
    const ssize_t count = recv(client, part.data(), part.size(), 0);
    if (count == 0) break;
    if (count > 0) {
      got.append(part, 0, static_cast<size_t>(count));
      continue;
    }
    ASSERT_EQ(errno, EAGAIN);
    Event event{};
    std::string buffer(Reactor::kReadMin, '\0');
    if (reactor_->Poll(buffer.data(), buffer.size(), &event, 1).events == 0) {
      std::vector<Event> events(8);
      const auto taken = reactor_->Poll(buffer.data(), buffer.size(), events.data(), events.size());
      for (size_t i = 0; i < taken.events; ++i) {
        EXPECT_EQ(events[i].kind, static_cast<int32_t>(EventKind::kSent));
        is_sent = true;
      }
    }
  }
  EXPECT_TRUE(is_sent);
  EXPECT_EQ(reactor_->PendingBytes(connection), 0u);
  EXPECT_TRUE(got == much + "end");
}

TEST_F(ReactorTest, AHalfClosedConnectionIsStillAnswered) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  ASSERT_EQ(send(client, "last", 4, 0), 4);
  ASSERT_EQ(shutdown(client, SHUT_WR), 0);
  std::string read;
  for (bool ended = false; !ended;) {
    for (const Told& told : Take()) {
      read += told.bytes;
      ended = ended || told.kind == EventKind::kEnd;
      EXPECT_NE(told.kind, EventKind::kGone);
    }
  }
  EXPECT_EQ(read, "last");
  EXPECT_EQ(reactor_->Write(connection, "bye", 3), 0u);
  // The client has closed its sending side, so SetReading has no effect.
  reactor_->SetReading(connection, true);
  reactor_->Finish(connection);
  char answer[4];
  EXPECT_EQ(recv(client, answer, sizeof answer, MSG_WAITALL), 3);
  const std::vector<Told> told = Take();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].kind, EventKind::kGone);
}

TEST_F(ReactorTest, AResetIsReported) {
  for (const bool is_read : {true, false}) {
    int client = -1;
    const uint32_t connection = Accept(&client);
    reactor_->SetReading(connection, is_read);
    const linger at_once{1, 0};
    setsockopt(client, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    HangUp(client);
    const std::vector<Told> told = Take();
    ASSERT_EQ(told.size(), 1u) << is_read;
    EXPECT_EQ(told[0].kind, EventKind::kGone);
    EXPECT_EQ(told[0].detail, ECONNRESET);
    EXPECT_TRUE(reactor_->IsOpen(connection));
    EXPECT_EQ(reactor_->Write(connection, "x", 1), 0u);
    EXPECT_EQ(reactor_->Addresses(connection), "");
    reactor_->Close(connection);
    EXPECT_FALSE(reactor_->IsOpen(connection));
  }
}

TEST_F(ReactorTest, AConnectionNumberIsUsedAgainAfterClose) {
  int client = -1;
  const uint32_t first = Accept(&client);
  reactor_->Write(first, "x", 1);
  reactor_->Close(first);
  char byte = 0;
  EXPECT_EQ(recv(client, &byte, 1, 0), 1);
  EXPECT_EQ(recv(client, &byte, 1, 0), 0);
  const uint32_t second = Accept(&client);
  EXPECT_EQ(second, first);
  EXPECT_EQ(reactor_->PendingBytes(second), 0u);
}

TEST_F(ReactorTest, PausedConnectionsReportNoData) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  reactor_->SetReading(connection, false);
  ASSERT_EQ(send(client, "later", 5, 0), 5);
  int other = -1;
  Accept(&other);
  reactor_->SetReading(connection, true);
  const std::vector<Told> told = Take();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].bytes, "later");
}

TEST_F(ReactorTest, WithoutDescriptorsConnectionsAreRefusedAndReported) {
  int first = -1;
  Accept(&first);
  const int client = Dial();
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit none = before;
  none.rlim_cur = static_cast<rlim_t>(client) + 1;
  // Use up all descriptors below the limit.
  std::vector<int> fillers;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  for (int fd = dup(0); fd >= 0; fd = dup(0)) fillers.push_back(fd);
  const std::vector<Told> told = Take();
  for (const int fd : fillers) close(fd);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].kind, EventKind::kRefused);
  EXPECT_EQ(told[0].detail, EMFILE);
  char byte = 0;
  EXPECT_EQ(recv(client, &byte, 1, 0), 0);
  int again = -1;
  Accept(&again);
}

TEST_F(ReactorTest, WithoutASpareDescriptorTheListenerPauses) {
  const int client = Dial();
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit none = before;
  none.rlim_cur = 0;
  // The reactor closes its spare descriptor to accept and refuse the connection. With this limit it
  // cannot open the spare one again.
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  const std::vector<Told> told = Take();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].kind, EventKind::kRefused);
  Event events[4];
  char buffer[1];
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(reactor_->Poll(buffer, sizeof buffer, events, 4).events, 0u);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  const std::vector<Told> later = Take();
  ASSERT_EQ(later.size(), 1u);
  EXPECT_EQ(later[0].kind, EventKind::kAccepted);
  EXPECT_EQ(reactor_->Write(later[0].connection, "x", 1), 0u);
  char byte = 0;
  EXPECT_EQ(recv(client, &byte, 1, 0), 1);
}

TEST_F(ReactorTest, StopsListening) {
  const sockaddr_in address = Address();
  reactor_->StopListening();
  EXPECT_EQ(reactor_->ListenAddress(), "");
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  EXPECT_NE(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  close(fd);
}

TEST_F(ReactorTest, AnAddressThatIsTakenOrNoneIsRefused) {
  std::unique_ptr<Reactor> other;
  ASSERT_TRUE(Reactor::Open(&other).ok());
  EXPECT_EQ(other->Listen("127.0.0.1", ntohs(Address().sin_port), 1).os_error(), EADDRINUSE);
  EXPECT_EQ(other->Listen("203.0.113.1", 0, 1).os_error(), EADDRNOTAVAIL);
  EXPECT_EQ(other->Listen("localhost", 0, 1).code(), Code::kInvalidArgument);
  EXPECT_TRUE(other->Listen("127.0.0.1", 0, 1).ok());
}

bool AwaitReadable(int fd) {
  pollfd watched{fd, POLLIN, 0};
  return poll(&watched, 1, 60000) == 1;
}

TEST_F(ReactorTest, ALentConnectionReportsOnlyItsHangUpAndOnlyOnce) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  const int fd = reactor_->Lend(connection);
  ASSERT_EQ(send(client, "last", 4, 0), 4);
  ASSERT_TRUE(AwaitReadable(fd));
  EXPECT_FALSE(HasEvents(reactor_->fd()));
  HangUp(client);
  ASSERT_TRUE(AwaitReadable(reactor_->fd()));
  EXPECT_TRUE(HasEvents(reactor_->fd()));
  const std::vector<Told> told = TakeOnce();
  ASSERT_EQ(told.size(), 1u);
  EXPECT_EQ(told[0].connection, connection);
  EXPECT_EQ(told[0].kind, EventKind::kHangUp);
  EXPECT_FALSE(HasEvents(reactor_->fd()));
  char bytes[8];
  EXPECT_EQ(recv(fd, bytes, sizeof bytes, 0), 4);
}

TEST_F(ReactorTest, AResetOfALentConnectionIsAHangUpAndLeavesTheDescriptorOpen) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  const int fd = reactor_->Lend(connection);
  const linger at_once{1, 0};
  ASSERT_EQ(setsockopt(client, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once), 0);
  HangUp(client);
  ASSERT_TRUE(AwaitReadable(reactor_->fd()));
  EXPECT_EQ(TakeOnce().at(0).kind, EventKind::kHangUp);
  EXPECT_NE(fcntl(fd, F_GETFD), -1);
  reactor_->Close(connection);
  EXPECT_EQ(fcntl(fd, F_GETFD), -1);
  EXPECT_EQ(Accept(&client), connection);
  ASSERT_EQ(send(client, "x", 1, 0), 1);
  ASSERT_TRUE(AwaitReadable(reactor_->fd()));
  EXPECT_EQ(TakeOnce().at(0).bytes, "x");
}

TEST_F(ReactorTest, ABorrowerReceivesAndSendsButNeverClosesTheDescriptor) {
  int client = -1;
  const int fd = reactor_->Lend(Accept(&client));
  std::unique_ptr<Reactor> borrower;
  ASSERT_TRUE(Reactor::Open(&borrower).ok());
  uint32_t borrowed = 0;
  EXPECT_EQ(borrower->Borrow(-1, &borrowed).os_error(), EBADF);
  ASSERT_TRUE(borrower->Borrow(fd, &borrowed).ok());
  ASSERT_EQ(send(client, "ping", 4, 0), 4);
  ASSERT_TRUE(AwaitReadable(borrower->fd()));
  std::string buffer(Reactor::kReadMax, ' ');
  Event events[8];
  const size_t size = borrower->Poll(buffer.data(), buffer.size(), events, 8).bytes;
  EXPECT_EQ(buffer.substr(0, size), "ping");
  EXPECT_EQ(borrower->Write(borrowed, "pong", 4), 0u);
  EXPECT_EQ(recv(client, buffer.data(), 4, MSG_WAITALL), 4);
  borrower->Close(borrowed);
  ASSERT_TRUE(borrower->Borrow(fd, &borrowed).ok());
  borrower.reset();
  EXPECT_NE(fcntl(fd, F_GETFD), -1);
}

TEST_F(ReactorTest, AConnectionWithBytesToSendIsNotLent) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  const std::string much(size_t{1} << 20, 'x');
  while (reactor_->Write(connection, much.data(), much.size()) == 0) continue;
  EXPECT_EQ(reactor_->Lend(connection), -1);
}

TEST_F(ReactorTest, ADuplicateOutlastsItsConnection) {
  int client = -1;
  const uint32_t connection = Accept(&client);
  int copy = -1;
  ASSERT_TRUE(Duplicate(reactor_->Lend(connection), &copy).ok());
  clients_.push_back(copy);
  EXPECT_EQ(fcntl(copy, F_GETFD), FD_CLOEXEC);
  reactor_->Close(connection);
  HangUp(client);
  ASSERT_TRUE(AwaitReadable(copy));
  EXPECT_FALSE(HasEvents(reactor_->fd()));
}

}  // namespace
}  // namespace varve::net::reactor_test

#endif
