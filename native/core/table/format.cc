// TableProperties: encoding and decoding by names.
#include "core/table/format.h"

#include <utility>
#include <vector>

#include "core/util/coding.h"

namespace varve {
namespace {

using Number = std::pair<Slice, uint64_t TableProperties::*>;
using Bytes = std::pair<Slice, std::string TableProperties::*>;
using P = TableProperties;

constexpr Number kNumbers[] = {
    {"entries", &P::entries},
    {"tombstones", &P::tombstones},
    {"range_tombstones", &P::range_tombstones},
    {"expiring", &P::expiring},
    {"expires_first_ms", &P::expires_first_ms},
    {"expires_last_ms", &P::expires_last_ms},
    {"sequence_first", &P::sequence_first},
    {"sequence_last", &P::sequence_last},
    {"snapshot_sequence_last", &P::snapshot_sequence_last},
    {"key_bytes", &P::key_bytes},
    {"value_bytes", &P::value_bytes},
    {"data_bytes", &P::data_bytes},
    {"index_bytes", &P::index_bytes},
    {"filter_bytes", &P::filter_bytes},
    {"file_bytes", &P::file_bytes},
    {"blocks", &P::blocks},
    {"bound_is_range_end", &P::bound_is_range_end},
};
// Encoded only if they are not zero, so that other tables are the same in all format versions.
constexpr Number kOptionalNumbers[] = {
    {"compressed_blocks", &P::compressed_blocks},
    {"values", &P::values},
    {"referred_bytes", &P::referred_bytes},
    {"heads", &P::heads},
};
constexpr Bytes kStrings[] = {
    {"key_first", &P::key_first},
    {"key_last", &P::key_last},
};

bool DecodeNumber(Slice* input, TableProperties* properties) {
  Slice name;
  uint64_t value;
  if (!GetLengthPrefixed(input, &name) || !GetVarint64(input, &value)) return false;
  for (const auto& [known, member] : kNumbers) {
    if (name == known) properties->*member = value;
  }
  for (const auto& [known, member] : kOptionalNumbers) {
    if (name == known) properties->*member = value;
  }
  return true;
}

bool DecodeString(Slice* input, TableProperties* properties) {
  Slice name, value;
  if (!GetLengthPrefixed(input, &name) || !GetLengthPrefixed(input, &value)) return false;
  for (const auto& [known, member] : kStrings) {
    if (name == known) (properties->*member).assign(value);
  }
  return true;
}

bool DecodeAll(Slice* input, bool (*decode)(Slice*, TableProperties*), TableProperties* to) {
  uint64_t count;
  if (!GetVarint64(input, &count)) return false;
  for (; count > 0; --count) {
    if (!decode(input, to)) return false;
  }
  return true;
}

}  // namespace

std::string EncodeProperties(const TableProperties& properties) {
  std::string encoded;
  std::vector<Number> numbers(std::begin(kNumbers), std::end(kNumbers));
  for (const Number& number : kOptionalNumbers) {
    if (properties.*number.second != 0) numbers.push_back(number);
  }
  PutVarint64(&encoded, numbers.size());
  for (const auto& [name, member] : numbers) {
    PutLengthPrefixed(&encoded, name);
    PutVarint64(&encoded, properties.*member);
  }
  PutVarint64(&encoded, std::size(kStrings));
  for (const auto& [name, member] : kStrings) {
    PutLengthPrefixed(&encoded, name);
    PutLengthPrefixed(&encoded, properties.*member);
  }
  return encoded;
}

Status DecodeProperties(Slice input, TableProperties* properties) {
  TableProperties decoded;
  if (!DecodeAll(&input, DecodeNumber, &decoded) || !DecodeAll(&input, DecodeString, &decoded)) {
    return Status::Corruption("the table's properties are malformed");
  }
  if (!input.empty()) return Status::Corruption("bytes follow the table's properties");
  *properties = std::move(decoded);
  return Status::Ok();
}

bool CompleteProperties(const TableProperties& stored, TableProperties* listed) {
  if (stored.key_first != listed->key_first || stored.key_last != listed->key_last) return false;
  for (const auto member : kListedNumbers) {
    if (stored.*member != listed->*member) return false;
  }
  const auto copy = [&](const Number& number) {
    if (listed->*number.second != stored.*number.second) {
      listed->*number.second = stored.*number.second;
    }
  };
  for (const Number& number : kNumbers) copy(number);
  for (const Number& number : kOptionalNumbers) copy(number);
  return true;
}

}  // namespace varve
