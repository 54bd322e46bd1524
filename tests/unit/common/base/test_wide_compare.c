#include <string.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/wide_compare.h"
#include "tests/support/suite.h"

enum { WIDE_BYTES = 32 };

START_TEST(a_search_finds_exactly_the_equal_numbers)
{
	for (uint32_t equal = 0; equal <= UINT16_MAX; equal++) {
		uint16_t short_numbers[16];
		uint32_t numbers[8];
		uint32_t pairs = 0;
		for (uint32_t i = 0; i < 16; i++) {
			const bool is_equal = (equal >> i & 1) != 0;
			short_numbers[i] = is_equal ? 0x9234 : 0x9234 ^ 1 << i;
			pairs |= is_equal ? 3U << 2 * i : 0;
		}
		for (uint32_t i = 0; i < 8; i++)
			numbers[i] = (equal >> i & 1) != 0 ? 0x92345678 : 0x92345678 ^ 1U << 4 * i;
		ck_assert_uint_eq(wide_find16(short_numbers, 0x9234), pairs);
		ck_assert_uint_eq(wide_find32(numbers, 0x92345678), equal & 0xff);
	}
}
END_TEST

START_TEST(each_bit_counts_in_a_comparison_at_any_alignment)
{
	for (size_t bit = 0; bit < (size_t)8 * WIDE_BYTES; bit++) {
		uint8_t rooms[3][2 * WIDE_BYTES] = { { 0 } };
		uint8_t *none = rooms[0] + bit % 31;
		uint8_t *one = rooms[1] + bit % 29;
		uint8_t *others = rooms[2] + bit % 23;
		memset(others, 0xff, WIDE_BYTES);
		one[bit / 8] ^= 1 << bit % 8;
		others[bit / 8] ^= 1 << bit % 8;
		ck_assert(wide_intersect(one, one) && !wide_intersect(one, others));
		ck_assert(wide_match(none, one, others) && !wide_match(none, one, one));
		ck_assert(!wide_is_zero(wide_load(one, bit / 128)) && wide_is_zero(wide_load(one, 1 - bit / 128)));
	}
}
END_TEST

START_TEST(steps_of_each_size_give_the_check_value_of_crc32c)
{
	const uint8_t *digits = (const uint8_t *)"123456789";
	const uint32_t by_halves = crc32c_add32(crc32c_add32(UINT32_MAX, load32(digits)), load32(digits + 4));
	ck_assert_uint_eq(crc32c_add64(UINT32_MAX, load64(digits)), by_halves);
	ck_assert_uint_eq(~crc32c_add8(by_halves, digits[8]), 0xe3069283);
}
END_TEST

SUITE_MAIN("wide comparisons and CRC", a_search_finds_exactly_the_equal_numbers,
           each_bit_counts_in_a_comparison_at_any_alignment, steps_of_each_size_give_the_check_value_of_crc32c)
