/*
 * CRC-32C. See crc32c.h.
 *
 * The checksum is a remainder: the message as a polynomial, times x^32, modulo Castagnoli's
 * polynomial. The register has all bits set at the start, and is inverted at the end. There are two
 * implementations:
 *
 * - by table: slicing-by-8, eight table lookups for eight bytes. Runs everywhere.
 * - by instruction: the crc32 instruction processes 8 bytes but has a latency of 3 cycles, so a
 *   single stream uses only a third of its throughput. Therefore long runs are divided into three
 *   adjacent lanes that are processed in parallel:
 *
 *       |---- lane ----|---- lane ----|---- lane ----|
 *        a              b              c
 *
 *   and combined: crc = a * x^(16 lane) + b * x^(8 lane) + c. Each product is one carry-less
 *   multiplication by a constant, reduced by a crc instruction. The lanes are 8 KiB long, then 1
 *   KiB, then 256 bytes; the rest is processed as one stream.
 *
 * The remainder is a linear function of the message. So crc32c_patch can update the checksum of a
 * long run after a change of a few bytes, without reading the run again. The inversions at the
 * start and the end cancel out.
 */
#include "protocol/base/crc32c.h"

#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/crc32c_tables.h"

uint32_t crc32c_by_table(uint32_t seed, const void *data, size_t len)
{
    const uint8_t *at = data;
    uint32_t crc = ~seed;
    for (; len >= 8; at += 8, len -= 8) {
        uint64_t word = le_get64(at) ^ crc;
        crc = slice[7][word & 0xff] ^ slice[6][word >> 8 & 0xff] ^ slice[5][word >> 16 & 0xff] ^
              slice[4][word >> 24 & 0xff] ^ slice[3][word >> 32 & 0xff] ^
              slice[2][word >> 40 & 0xff] ^ slice[1][word >> 48 & 0xff] ^ slice[0][word >> 56];
    }
    for (; len > 0; at++, len--)
        crc = crc >> 8 ^ slice[0][(crc ^ *at) & 0xff];
    return ~crc;
}

/* Return a * b modulo the polynomial; bit 31 is x^0. */
static uint32_t crc32c_multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (uint32_t bit = 1u << 31; bit != 0; bit >>= 1) {
        product ^= b & -(uint32_t)((a & bit) != 0);
        b = b >> 1 ^ (0x82f63b78u & -(b & 1));
    }
    return product;
}

/* Return the crc register after `len` more zero bytes. */
static uint32_t crc32c_append_zeros(uint32_t crc, uint64_t len)
{
    for (int power = 0; len != 0; power++, len >>= 1) {
        if (len & 1)
            crc = crc32c_multiply(crc, zeros[power]);
    }
    return crc;
}

uint32_t crc32c_combine(uint32_t crc_a, uint32_t crc_b, uint64_t len_b)
{
    return crc32c_append_zeros(crc_a, len_b) ^ crc_b;
}

uint32_t crc32c_patch(uint32_t crc, uint32_t part_before, uint32_t part_now, uint64_t len_after)
{
    return crc ^ crc32c_append_zeros(part_before ^ part_now, len_after);
}

#if defined(__x86_64__)

#include <immintrin.h>

#define BY_INSTRUCTION __attribute__((target("sse4.2,pclmul")))

bool crc32c_has_instruction(void)
{
    return __builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul");
}

BY_INSTRUCTION static inline uint64_t crc32c_step8(uint64_t crc, const uint8_t *at)
{
    return _mm_crc32_u64(crc, le_get64(at));
}

BY_INSTRUCTION static inline uint64_t crc32c_step1(uint64_t crc, uint8_t byte)
{
    return _mm_crc32_u8((uint32_t)crc, byte);
}

/* Return crc times the power of x that `factor` represents. */
BY_INSTRUCTION static inline uint64_t crc32c_fold(uint64_t crc, uint32_t factor)
{
    __m128i product =
        _mm_clmulepi64_si128(_mm_cvtsi64_si128((int64_t)crc), _mm_cvtsi32_si128((int)factor), 0);
    return _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}

#elif defined(__aarch64__) && defined(__ARM_FEATURE_CRC32)

#include <arm_acle.h>

#define BY_INSTRUCTION

bool crc32c_has_instruction(void)
{
    return true;
}

static inline uint64_t crc32c_step8(uint64_t crc, const uint8_t *at)
{
    return __crc32cd((uint32_t)crc, le_get64(at));
}

static inline uint64_t crc32c_step1(uint64_t crc, uint8_t byte)
{
    return __crc32cb((uint32_t)crc, byte);
}

/* Return the same as the x86 function above. Carry-less multiplication is a separate extension on
 * ARM, so this multiplies in software. That is slower, but happens only twice per three blocks. The
 * constants in `factor` assume the extra factor x^33 that the x86 instructions introduce
 * (tools/generators/crc32c_tables.py). So the result is multiplied by x^33 here, too. */
static inline uint64_t crc32c_fold(uint64_t crc, uint32_t factor)
{
    return crc32c_multiply(
        crc32c_multiply((uint32_t)crc, factor), crc32c_multiply(zeros[2], 1u << 30));
}

#else
#define NO_INSTRUCTION
#endif

#ifdef NO_INSTRUCTION

bool crc32c_has_instruction(void)
{
    return false;
}

uint32_t crc32c_by_instruction(uint32_t seed, const void *data, size_t len)
{
    return crc32c_by_table(seed, data, len);
}

#else

/* Checksum the input in groups of three blocks of `lane` bytes, which the CPU processes in
 * parallel. Stops when less than one group is left. Inline, because the compiler must know the
 * constants. */
BY_INSTRUCTION static inline uint64_t crc32c_sum_lanes(uint64_t crc, const uint8_t **at,
    size_t *len, size_t lane, uint32_t fold_two, uint32_t fold_one)
{
    while (*len >= 3 * lane) {
        uint64_t second = 0, third = 0;
        const uint8_t *end = *at + lane;
        for (const uint8_t *a = *at; a < end; a += 8) {
            crc = crc32c_step8(crc, a);
            second = crc32c_step8(second, a + lane);
            third = crc32c_step8(third, a + 2 * lane);
        }
        crc = crc32c_fold(crc, fold_two) ^ crc32c_fold(second, fold_one) ^ third;
        *at += 3 * lane;
        *len -= 3 * lane;
    }
    return crc;
}

BY_INSTRUCTION uint32_t crc32c_by_instruction(uint32_t seed, const void *data, size_t len)
{
    const uint8_t *at = data;
    uint64_t crc = (uint32_t)~seed;
    crc = crc32c_sum_lanes(crc, &at, &len, LANE_8192, FOLD_8192_2, FOLD_8192_1);
    crc = crc32c_sum_lanes(crc, &at, &len, LANE_1024, FOLD_1024_2, FOLD_1024_1);
    crc = crc32c_sum_lanes(crc, &at, &len, LANE_256, FOLD_256_2, FOLD_256_1);
    for (; len >= 8; at += 8, len -= 8)
        crc = crc32c_step8(crc, at);
    for (; len > 0; at++, len--)
        crc = crc32c_step1(crc, *at);
    return ~(uint32_t)crc;
}

#endif

uint32_t crc32c(uint32_t seed, const void *data, size_t len)
{
    return crc32c_has_instruction() ? crc32c_by_instruction(seed, data, len)
                                    : crc32c_by_table(seed, data, len);
}
