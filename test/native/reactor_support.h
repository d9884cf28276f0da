// A reactor on loopback, with clients. Linux only.
#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "net/reactor.h"

namespace varve::net {

// An event of the reactor with the bytes that were read.
struct Told {
  uint32_t connection;
  EventKind kind;
  int32_t detail;
  std::string bytes;
};

class ReactorTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(Reactor::Open(&reactor_).ok());
    ASSERT_TRUE(reactor_->Listen("127.0.0.1", 0, 64).ok());
  }
  void TearDown() override {
    for (const int fd : clients_) close(fd);
  }

  sockaddr_in Address() const {
    const std::string at = reactor_->ListenAddress();
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<uint16_t>(std::stoi(at.substr(at.find(' ') + 1))));
    return address;
  }

  int Dial() {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const sockaddr_in address = Address();
    EXPECT_EQ(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    clients_.push_back(fd);
    return fd;
  }

  void HangUp(int fd) {
    close(fd);
    std::erase(clients_, fd);
  }

  std::vector<Told> TakeOnce(size_t buffer_size = size_t{64} << 10, size_t events_max = 64) {
    buffer_.resize(std::max(buffer_.size(), buffer_size));
    std::vector<Event> events(events_max);
    taken_ = reactor_->Poll(buffer_.data(), buffer_size, events.data(), events.size());
    std::vector<Told> told;
    size_t at = 0;
    for (size_t i = 0; i < taken_.events; ++i) {
      const auto kind = static_cast<EventKind>(events[i].kind);
      const size_t size = kind == EventKind::kData ? static_cast<size_t>(events[i].detail) : 0;
      told.push_back({static_cast<uint32_t>(events[i].connection), kind, events[i].detail,
                      buffer_.substr(at, size)});
      at += size;
    }
    EXPECT_EQ(at, taken_.bytes);
    return told;
  }

  // Polls until there are events. Loopback is fast, but epoll may report an event a little later.
  std::vector<Told> Take(size_t buffer_size = size_t{64} << 10, size_t events_max = 64) {
    std::vector<Told> told;
    for (int i = 0; i < 100000 && told.empty(); ++i) told = TakeOnce(buffer_size, events_max);
    return told;
  }

  uint32_t Accept(int* client) {
    *client = Dial();
    const std::vector<Told> told = Take();
    EXPECT_EQ(told.size(), 1u);
    EXPECT_EQ(told.at(0).kind, EventKind::kAccepted);
    return told.at(0).connection;
  }

  std::unique_ptr<Reactor> reactor_;
  Reactor::PollResult taken_;
  std::vector<int> clients_;
  std::string buffer_;
};

}  // namespace varve::net
