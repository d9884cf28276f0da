// The sums of a distance with AVX and FMA, with NEON and in portable code, and the choice among them.
#include "core/vector/distance.h"

#include <cmath>
#include <cstring>
#include <limits>

#include "core/util/prefetch.h"

// GCC for Windows does not align its stack for AVX, so it gets the portable code.
#if defined(__x86_64__) && defined(__GNUC__) && (defined(__clang__) || !defined(_WIN32))
#define VARVE_VECTOR_AVX
#define VARVE_VECTOR_TARGET __attribute__((target("avx,fma")))
#include <cpuid.h>
#include <immintrin.h>
#elif defined(_MSC_VER) && defined(_M_X64) && !defined(_M_ARM64EC) && !defined(__clang__)
#define VARVE_VECTOR_AVX
#include <immintrin.h>
#include <intrin.h>
#elif defined(__aarch64__) || defined(_M_ARM64)
#define VARVE_VECTOR_NEON
#include <arm_neon.h>
#endif
#if !defined(VARVE_VECTOR_TARGET)
#define VARVE_VECTOR_TARGET
#endif

#include "core/util/assertion.h"

namespace varve {
namespace {

// The order of the additions: in whole lines, component i goes to partial sum i % kLineFloats.
// SumLinesPortably shows how those are added up. The remaining components follow one by one.
constexpr size_t kLineFloats = 16;

struct VectorPair {
  const float* floats;  // the query
  const double* doubles;
  const char* stored;
};

template <Metric kMetric>
void AddComponent(const VectorPair& pair, size_t i, double* products, double* squares) {
  float component;
  std::memcpy(&component, pair.stored + i * sizeof(float), sizeof(float));
  if constexpr (kMetric == Metric::kL2) component -= pair.floats[i];
  const double wide = component;
  *products += wide * (kMetric == Metric::kL2 ? wide : pair.doubles[i]);
  if constexpr (kMetric == Metric::kCosine) *squares += wide * wide;
}

template <Metric kMetric>
VectorSums SumLinesPortably(const VectorPair& pair, size_t end) {
  double products[kLineFloats] = {}, squares[kLineFloats] = {};
  for (size_t line = 0; line < end; line += kLineFloats) {
    for (size_t i = 0; i < kLineFloats; ++i) {
      AddComponent<kMetric>(pair, line + i, products + i, squares + i);
    }
  }
  const auto lane = [](const double* sums) { return (sums[0] + sums[4]) + (sums[8] + sums[12]); };
  const auto total = [lane](const double* sums) {
    return (lane(sums) + lane(sums + 2)) + (lane(sums + 1) + lane(sums + 3));
  };
  return {total(products), total(squares)};
}

#if defined(VARVE_VECTOR_AVX)

using FourDoubles = __m256d;

template <Metric kMetric>
VARVE_VECTOR_TARGET inline void AddFour(const VectorPair& pair, size_t i, FourDoubles* products,
                                        FourDoubles* squares) {
  __m128 floats;
  std::memcpy(&floats, pair.stored + i * sizeof(float), sizeof(floats));
  if constexpr (kMetric == Metric::kL2) floats = _mm_sub_ps(floats, _mm_loadu_ps(pair.floats + i));
  const __m256d wide = _mm256_cvtps_pd(floats);
  const __m256d factor = kMetric == Metric::kL2 ? wide : _mm256_loadu_pd(pair.doubles + i);
  *products = _mm256_fmadd_pd(wide, factor, *products);
  if constexpr (kMetric == Metric::kCosine) *squares = _mm256_fmadd_pd(wide, wide, *squares);
}

VARVE_VECTOR_TARGET inline double TotalOf(const FourDoubles* sums) {
  const __m256d four =
      _mm256_add_pd(_mm256_add_pd(sums[0], sums[1]), _mm256_add_pd(sums[2], sums[3]));
  const __m128d two = _mm_add_pd(_mm256_castpd256_pd128(four), _mm256_extractf128_pd(four, 1));
  return _mm_cvtsd_f64(two) + _mm_cvtsd_f64(_mm_unpackhi_pd(two, two));
}

// The processor must have the instructions, and the system must save their registers.
bool DetectSimd() {
  constexpr unsigned kFmaXsaveAvx = 1u << 12 | 1u << 27 | 1u << 28, kXmmYmm = 6;
#if defined(__GNUC__)
  unsigned a = 0, b = 0, c = 0, d = 0;
  if (__get_cpuid(1, &a, &b, &c, &d) == 0 || (c & kFmaXsaveAvx) != kFmaXsaveAvx) return false;
  __asm__ volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
  return (a & kXmmYmm) == kXmmYmm;
#else
  int registers[4];
  __cpuid(registers, 1);
  return (static_cast<unsigned>(registers[2]) & kFmaXsaveAvx) == kFmaXsaveAvx &&
         (_xgetbv(0) & kXmmYmm) == kXmmYmm;
#endif
}

#elif defined(VARVE_VECTOR_NEON)

struct FourDoubles {
  float64x2_t low, high;
};

template <Metric kMetric>
inline void AddFour(const VectorPair& pair, size_t i, FourDoubles* products, FourDoubles* squares) {
  float32x4_t floats;
  std::memcpy(&floats, pair.stored + i * sizeof(float), sizeof(floats));
  if constexpr (kMetric == Metric::kL2) floats = vsubq_f32(floats, vld1q_f32(pair.floats + i));
  const FourDoubles wide{vcvt_f64_f32(vget_low_f32(floats)), vcvt_high_f64_f32(floats)};
  const auto add = [&wide](const FourDoubles& factor, FourDoubles* sum) {
    sum->low = vfmaq_f64(sum->low, wide.low, factor.low);
    sum->high = vfmaq_f64(sum->high, wide.high, factor.high);
  };
  const FourDoubles query{vld1q_f64(pair.doubles + i), vld1q_f64(pair.doubles + i + 2)};
  add(kMetric == Metric::kL2 ? wide : query, products);
  if constexpr (kMetric == Metric::kCosine) add(wide, squares);
}

inline double TotalOf(const FourDoubles* sums) {
  const float64x2_t low =
      vaddq_f64(vaddq_f64(sums[0].low, sums[1].low), vaddq_f64(sums[2].low, sums[3].low));
  const float64x2_t high =
      vaddq_f64(vaddq_f64(sums[0].high, sums[1].high), vaddq_f64(sums[2].high, sums[3].high));
  return vaddvq_f64(vaddq_f64(low, high));
}

bool DetectSimd() { return true; }  // NEON is a part of arm64

#endif

#if defined(VARVE_VECTOR_AVX) || defined(VARVE_VECTOR_NEON)

// The next vectors of a scan mostly follow in memory, but the processor's own prefetching stops at
// the end of a page.
constexpr size_t kVectorPrefetchBytes = 4096;

template <Metric kMetric>
VARVE_VECTOR_TARGET VectorSums SumLinesWithSimd(const VectorPair& pair, size_t end) {
  FourDoubles products[4] = {}, squares[4] = {};
  const uintptr_t ahead = reinterpret_cast<uintptr_t>(pair.stored) + kVectorPrefetchBytes;
  for (size_t line = 0; line < end; line += kLineFloats) {
    PrefetchAddress(ahead + line * sizeof(float));
    // With a loop here, GCC keeps the sums in memory.
    AddFour<kMetric>(pair, line, products, squares);
    AddFour<kMetric>(pair, line + 4, products + 1, squares + 1);
    AddFour<kMetric>(pair, line + 8, products + 2, squares + 2);
    AddFour<kMetric>(pair, line + 12, products + 3, squares + 3);
  }
  return {TotalOf(products), TotalOf(squares)};
}

bool HasSimd() {
  static const bool has = DetectSimd();
  return has;
}

#else

template <Metric kMetric>
VectorSums SumLinesWithSimd(const VectorPair& pair, size_t end) {
  return SumLinesPortably<kMetric>(pair, end);
}

bool HasSimd() { return false; }

#endif

}  // namespace

template <Metric kMetric>
VectorSums QueryVector::SumsOf(const char* stored) const {
  const VectorPair pair{floats_.data(), doubles_.data(), stored};
  const size_t end = floats_.size() / kLineFloats * kLineFloats;
  VectorSums sums =
      uses_simd_ ? SumLinesWithSimd<kMetric>(pair, end) : SumLinesPortably<kMetric>(pair, end);
  for (size_t i = end; i < floats_.size(); ++i) {
    AddComponent<kMetric>(pair, i, &sums.products, &sums.squares);
  }
  return sums;
}

QueryVector::QueryVector(Metric metric, Slice bytes, Instructions instructions)
    : metric_(metric),
      uses_simd_(instructions == Instructions::kFastest && HasSimd()),
      floats_(bytes.size() / sizeof(float)) {
  VARVE_ASSERT(!bytes.empty() && bytes.size() % sizeof(float) == 0);
  std::memcpy(floats_.data(), bytes.data(), floats_.size() * sizeof(float));
  doubles_.assign(floats_.begin(), floats_.end());
  if (metric == Metric::kCosine) squares_ = SumsOf<Metric::kCosine>(bytes.data()).squares;
}

float QueryVector::DistanceTo(Slice stored) const {
  if (stored.size() != floats_.size() * sizeof(float)) {
    return std::numeric_limits<float>::quiet_NaN();
  }
  if (metric_ == Metric::kL2) {
    return static_cast<float>(SumsOf<Metric::kL2>(stored.data()).products);
  }
  if (metric_ == Metric::kInnerProduct) {
    return static_cast<float>(1 - SumsOf<Metric::kInnerProduct>(stored.data()).products);
  }
  const VectorSums sums = SumsOf<Metric::kCosine>(stored.data());
  const double lengths = std::sqrt(sums.squares * squares_);
  if (lengths == 0) return 1;
  const double distance = 1 - sums.products / lengths;
  return distance < 0 ? 0 : static_cast<float>(distance);
}

}  // namespace varve
