// Spans: keys and values inside a larger buffer of JavaScript, such as a chunk of requests. Each
// is given by its offset and length, so that JavaScript need not create an object for it.
#pragma once

#include <node_api.h>

#include "binding/arguments.h"
#include "binding/keys.h"
#include "core/entry/format.h"

namespace varve::binding {

class Spans {
 public:
  // Reads the four arguments from `first` on: source, spans, from, count. Each item has `pairs`
  // pairs of offset and length; the first pair is a key. False: a pair is outside of the source, or
  // a key is too long. An exception is then pending.
  template <size_t kCount>
  bool Read(napi_env env, Arguments<kCount>* arguments, size_t first, size_t pairs) {
    source_ = arguments->Bytes(first, "source");
    size_t length = 0;
    spans_ = arguments->Uint32Array(first + 1, "spans", &length);
    from_ = arguments->Integer(first + 2, "from");
    count_ = arguments->Integer(first + 3, "count");
    pairs_ = pairs;
    if (arguments->failed()) return false;
    if (count_ > length / (2 * pairs) || from_ > count_) {
      ThrowInvalid(env, "count", "must not exceed the number of spans, nor from exceed count");
      return false;
    }
    for (size_t item = from_; item < count_; ++item) {
      if (Fits(item)) continue;
      ThrowInvalid(env, "spans", "must be within the source, and keys not longer than 65535");
      return false;
    }
    return true;
  }

  size_t from() const { return from_; }
  size_t count() const { return count_; }
  Slice At(size_t item, size_t pair) const {
    const uint32_t* span = spans_ + 2 * (item * pairs_ + pair);
    return source_.substr(span[0], span[1]);
  }

 private:
  bool Fits(size_t item) const {
    for (size_t pair = 0; pair < pairs_; ++pair) {
      const uint32_t* span = spans_ + 2 * (item * pairs_ + pair);
      if (span[0] > source_.size() || span[1] > source_.size() - span[0]) return false;
    }
    return spans_[2 * item * pairs_ + 1] <= kUserKeyBytesMax;
  }

  Slice source_;
  const uint32_t* spans_ = nullptr;
  size_t from_ = 0, count_ = 0, pairs_ = 1;
};

}  // namespace varve::binding
