// NonceLedger: records pairs of key and nonce, to find one that is used twice.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "core/util/hash.h"
#include "core/util/status.h"

namespace varve {

class NonceLedger {
 public:
  struct Counts {
    uint64_t sealed = 0, repeated = 0;
  };

  void Add(Slice key, Slice nonce) {
    std::pair pair(Hash64(key), std::string(nonce));
    const std::lock_guard lock(mutex_);
    ++counts_.sealed;
    if (!used_.insert(std::move(pair)).second) ++counts_.repeated;
  }
  Counts counts() const {
    const std::lock_guard lock(mutex_);
    return counts_;
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::pair<uint64_t, std::string>> used_;
  Counts counts_;
};

}  // namespace varve
