// An engine on a memory file system, and batches to write to it.
#pragma once

#include <gtest/gtest.h>

#include "core/engine.h"
#include "core/util/coding.h"
#include "core/util/hash.h"
#include "testing/memory_disk.h"
#include "testing/stepped_executor.h"

namespace varve {

// A batch of puts, laid out for Wal::Append.
struct Frame {
  Frame(std::initializer_list<std::pair<Slice, Slice>> puts) {
    std::string operations;
    for (const auto& [key, value] : puts) {
      operations.push_back(static_cast<char>(Kind::kPut));
      PutVarint32(&operations, static_cast<uint32_t>(key.size()));
      operations.append(key);
      PutVarint32(&operations, static_cast<uint32_t>(value.size()));
      operations.append(value);
    }
    bytes.resize(kRecordHeaderBytes);
    PutFixed32(&bytes, static_cast<uint32_t>(operations.size()));
    PutFixed32(&bytes, static_cast<uint32_t>(puts.size()));
    bytes.append(operations);
    request.payload_bytes = bytes.size() - kRecordHeaderBytes;
    request.operations = static_cast<uint32_t>(puts.size());
    bytes.append(kRecordAlignment, '\0');
    request.frame = bytes.data();
    request.time_ms = 1;
  }
  Frame(const Frame&) = delete;
  Frame& operator=(const Frame&) = delete;

  std::string bytes;
  WriteRequest request;
};

class EngineFixture : public ::testing::Test {
 protected:
  explicit EngineFixture(std::shared_ptr<Executor> executor = std::make_shared<SteppedExecutor>(0))
      : fs_(std::make_shared<MemoryFileSystem>()),
        engine_(fs_, std::move(executor), 1 << 20),
        memtable_(std::make_shared<Memtable>(1 << 20)) {
    engine_.SetView(std::make_shared<const View>(
        memtable_, std::vector<std::shared_ptr<Memtable>>(), std::vector<View::Tables>()));
    EXPECT_TRUE(engine_.OpenWal(std::make_shared<Wal>(LogState()), 0).ok());
    EXPECT_TRUE(AddSegment(1).ok());
  }

  Status AddSegment(uint64_t number) {
    std::shared_ptr<WalSegment> segment;
    VARVE_TRY(WalSegment::Create(fs_.get(), "/" + std::to_string(number), 1 << 16, &segment));
    SegmentIdentity identity;
    identity.number = identity.life = number;
    return engine_.Rotate(segment, identity);
  }

  Status Write(const Frame& frame) {
    uint64_t memtable_bytes = 0;
    return engine_.Write(frame.request, &memtable_bytes);
  }

  std::string Read(const std::string& key) {
    LookupResult result;
    memtable_->Get({key, Hash64(key), engine_.visible_sequence()}, &result);
    return result.state == LookupResult::State::kFound ? std::string(result.value) : "-";
  }

  std::shared_ptr<MemoryFileSystem> fs_;
  Engine engine_;
  std::shared_ptr<Memtable> memtable_;
};

}  // namespace varve
