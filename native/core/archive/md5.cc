// The rounds and the padding of MD5.
#include "core/archive/md5.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include "core/util/coding.h"

namespace varve {
namespace {

using Md5State = std::array<uint32_t, 4>;

constexpr size_t kMd5BlockBytes = 64;
constexpr int kMd5Shifts[4][4] = {
    {7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
constexpr uint32_t kMd5Sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};

template <size_t kStep>
Md5State Md5Step(Md5State state, const char* block) {
  constexpr size_t kRound = kStep / 16;
  constexpr size_t kWords[] = {kStep, 5 * kStep + 1, 3 * kStep + 5, 7 * kStep};
  const auto [a, b, c, d] = state;
  const uint32_t mixes[] = {d ^ (b & (c ^ d)), (d & b) + (~d & c), b ^ c ^ d, c ^ (b | ~d)};
  const uint32_t word = DecodeFixed32(block + kWords[kRound] % 16 * 4);
  const uint32_t sum = a + kMd5Sines[kStep] + word + mixes[kRound];
  return {d, b + std::rotl(sum, kMd5Shifts[kRound][kStep % 4]), b, c};
}

template <size_t... kSteps>
Md5State Md5Steps(Md5State state, const char* block, std::index_sequence<kSteps...>) {
  ((state = Md5Step<kSteps>(state, block)), ...);
  return state;
}

// Returns the bytes after the last whole block.
Slice AddMd5Blocks(Slice bytes, Md5State* state) {
  for (; bytes.size() >= kMd5BlockBytes; bytes.remove_prefix(kMd5BlockBytes)) {
    const Md5State mixed = Md5Steps(*state, bytes.data(), std::make_index_sequence<64>());
    for (size_t i = 0; i < mixed.size(); ++i) (*state)[i] += mixed[i];
  }
  return bytes;
}

}  // namespace

std::string Md5(std::span<const Slice> pieces) {
  Md5State state = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
  std::string rest;
  uint64_t bytes = 0;
  for (const Slice piece : pieces) {
    bytes += piece.size();
    const size_t filling = std::min(piece.size(), kMd5BlockBytes - rest.size());
    rest.append(piece.substr(0, filling));
    if (rest.size() < kMd5BlockBytes) continue;
    AddMd5Blocks(rest, &state);
    rest = AddMd5Blocks(piece.substr(filling), &state);
  }
  rest.push_back('\x80');
  while ((rest.size() + sizeof(bytes)) % kMd5BlockBytes != 0) rest.push_back('\0');
  PutFixed64(&rest, 8 * bytes);
  AddMd5Blocks(rest, &state);
  std::string digest;
  for (const uint32_t word : state) PutFixed32(&digest, word);
  return digest;
}

}  // namespace varve
