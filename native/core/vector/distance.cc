// The sums of a distance with AVX and FMA, with NEON and in portable code, and the choice among them.
#include "core/vector/distance.h"

#include <cmath>
#include <cstring>
#include <limits>

#include "core/util/prefetch.h"

#if defined(__x86_64__) && defined(__GNUC__)
#define VARVE_VECTOR_AVX __attribute__((target("avx,fma")))
#include <cpuid.h>
#include <immintrin.h>
#elif defined(_M_X64) && !defined(_M_ARM64EC) && !defined(__clang__)
#define VARVE_VECTOR_AVX
#include <immintrin.h>
#include <intrin.h>
#elif defined(__aarch64__) || defined(_M_ARM64)
#define VARVE_VECTOR_NEON
#include <arm_neon.h>
#endif

namespace varve {
namespace {

// Component i is added to partial sum i % kPartialSums. So many floats fill a cache line.
constexpr size_t kPartialSums = 16;
// The next vectors of a scan mostly follow in memory, but the processor stops at the end of a page.
[[maybe_unused]] constexpr size_t kVectorPrefetchBytes = 2048;

struct PartialSums {
  double products[kPartialSums] = {};
  double squares[kPartialSums] = {};
};

struct VectorPair {
  const float* floats;  // the query
  const double* doubles;
  const char* stored;
};

template <Metric kMetric>
void AddPortably(VectorPair pair, size_t start, size_t end, PartialSums* sums) {
  for (size_t i = start; i < end; ++i) {
    float component;
    std::memcpy(&component, pair.stored + i * sizeof(float), sizeof(float));
    if constexpr (kMetric == Metric::kL2) component -= pair.floats[i];
    const double wide = component;
    sums->products[i % kPartialSums] += wide * (kMetric == Metric::kL2 ? wide : pair.doubles[i]);
    if constexpr (kMetric == Metric::kCosine) sums->squares[i % kPartialSums] += wide * wide;
  }
}

#if defined(VARVE_VECTOR_AVX)

// Sets the sums to those of the components before `end`, which is a multiple of kPartialSums.
template <Metric kMetric>
VARVE_VECTOR_AVX void SumWithSimd(VectorPair pair, size_t end, PartialSums* sums) {
  constexpr size_t kWidth = 4, kRegisters = kPartialSums / kWidth;
  __m256d products[kRegisters], squares[kRegisters];
  for (size_t r = 0; r < kRegisters; ++r) products[r] = squares[r] = _mm256_setzero_pd();
  for (size_t line = 0; line < end; line += kPartialSums) {
    const char* const bytes = pair.stored + line * sizeof(float);
    PrefetchAddress(reinterpret_cast<uintptr_t>(bytes) + kVectorPrefetchBytes);
    for (size_t r = 0; r < kRegisters; ++r) {
      const size_t i = line + r * kWidth;
      __m128 floats;
      std::memcpy(&floats, bytes + r * sizeof(floats), sizeof(floats));
      if constexpr (kMetric == Metric::kL2) {
        floats = _mm_sub_ps(floats, _mm_loadu_ps(pair.floats + i));
      }
      const __m256d wide = _mm256_cvtps_pd(floats);
      const __m256d factor = kMetric == Metric::kL2 ? wide : _mm256_loadu_pd(pair.doubles + i);
      products[r] = _mm256_fmadd_pd(wide, factor, products[r]);
      if constexpr (kMetric == Metric::kCosine) {
        squares[r] = _mm256_fmadd_pd(wide, wide, squares[r]);
      }
    }
  }
  for (size_t r = 0; r < kRegisters; ++r) {
    _mm256_storeu_pd(sums->products + r * kWidth, products[r]);
    _mm256_storeu_pd(sums->squares + r * kWidth, squares[r]);
  }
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

template <Metric kMetric>
void SumWithSimd(VectorPair pair, size_t end, PartialSums* sums) {
  constexpr size_t kWidth = 2, kRegisters = kPartialSums / kWidth;
  float64x2_t products[kRegisters], squares[kRegisters];
  for (size_t r = 0; r < kRegisters; ++r) products[r] = squares[r] = vdupq_n_f64(0);
  for (size_t line = 0; line < end; line += kPartialSums) {
    const char* const bytes = pair.stored + line * sizeof(float);
    PrefetchAddress(reinterpret_cast<uintptr_t>(bytes) + kVectorPrefetchBytes);
    for (size_t r = 0; r < kRegisters; ++r) {
      const size_t i = line + r * kWidth;
      float32x2_t floats;
      std::memcpy(&floats, bytes + r * sizeof(floats), sizeof(floats));
      if constexpr (kMetric == Metric::kL2) floats = vsub_f32(floats, vld1_f32(pair.floats + i));
      const float64x2_t wide = vcvt_f64_f32(floats);
      const float64x2_t factor = kMetric == Metric::kL2 ? wide : vld1q_f64(pair.doubles + i);
      products[r] = vfmaq_f64(products[r], wide, factor);
      if constexpr (kMetric == Metric::kCosine) squares[r] = vfmaq_f64(squares[r], wide, wide);
    }
  }
  for (size_t r = 0; r < kRegisters; ++r) {
    vst1q_f64(sums->products + r * kWidth, products[r]);
    vst1q_f64(sums->squares + r * kWidth, squares[r]);
  }
}

bool DetectSimd() { return true; }  // NEON is a part of arm64

#else

template <Metric kMetric>
void SumWithSimd(VectorPair pair, size_t end, PartialSums* sums) {
  AddPortably<kMetric>(pair, 0, end, sums);
}

bool DetectSimd() { return false; }

#endif

bool HasSimd() {
  static const bool has = DetectSimd();
  return has;
}

double TotalOf(const double (&sums)[kPartialSums]) {
  const auto quarter = [&sums](size_t i) {
    return (sums[i] + sums[i + 4]) + (sums[i + 8] + sums[i + 12]);
  };
  return (quarter(0) + quarter(2)) + (quarter(1) + quarter(3));
}

}  // namespace

template <Metric kMetric>
QueryVector::Sums QueryVector::SumsOf(const char* stored) const {
  const VectorPair pair{floats_.data(), doubles_.data(), stored};
  const size_t simd_end = uses_simd_ ? floats_.size() / kPartialSums * kPartialSums : 0;
  PartialSums sums;
  if (simd_end > 0) SumWithSimd<kMetric>(pair, simd_end, &sums);
  AddPortably<kMetric>(pair, simd_end, floats_.size(), &sums);
  return {TotalOf(sums.products), kMetric == Metric::kCosine ? TotalOf(sums.squares) : 0};
}

QueryVector::QueryVector(Metric metric, Slice bytes, Instructions instructions)
    : metric_(metric),
      uses_simd_(instructions == Instructions::kFastest && HasSimd()),
      floats_(bytes.size() / sizeof(float)) {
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
  const Sums sums = SumsOf<Metric::kCosine>(stored.data());
  const double lengths = std::sqrt(sums.squares * squares_);
  if (lengths == 0) return 1;
  const double distance = 1 - sums.products / lengths;
  return distance < 0 ? 0 : static_cast<float>(distance);
}

}  // namespace varve
