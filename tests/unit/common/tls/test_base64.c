// Base64 from outside, and the names of people that the managers store in it.
#include "common/base/text.h"
#include "common/tls/person.h"
#include "common/tls/base64.h"
#include "tests/support/suite.h"

START_TEST(base64_is_decoded_whole_or_refused)
{
	static const char *const rows[][2] = {
		{ "", "" },           { "YQ==", "a" },      { "YWI=\r\n", "ab" },     { " YW\nJj", "abc" },
		{ "YWJj!", nullptr }, { "YWJjZ", nullptr }, { "YWJj-YWJj", nullptr }, { "YQ==YQ==", nullptr },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char text[16];
		ck_assert(text_copy(text, sizeof text, rows[i][0]));
		ck_assert_pstr_eq(base64_decode(text) ? text : nullptr, rows[i][1]);
	}
}
END_TEST

START_TEST(a_long_text_is_decoded_in_place)
{
	char text[1000] = "";
	char digits[1400];
	for (size_t n = 0; n + 1 < sizeof text; n++) {
		text[n] = (char)(1 + n % 255);
		base64_encode(text, digits);
		ck_assert(base64_decode(digits));
		ck_assert_str_eq(digits, text);
	}
}
END_TEST

#define NAME "ёёёёёёёёёёёёёёёёёёёёёёёё"
#define STORED "%*0ZHRkdGR0ZHRkdGR0ZHRkdGR0ZHRkdGR0ZHRkdGR0ZHRkdGR0ZHRkdGR0ZHRkdGR"

START_TEST(a_long_name_is_stored_without_padding)
{
	static const char *const rows[][2] = { { NAME, STORED }, { NAME "1", STORED "MQ" }, { NAME "12", STORED "MTI" } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char stored[ACCESS_PERSON_BYTES];
		char shown[PERSON_SHOWN_BYTES];
		ck_assert(person_encode(rows[i][0], stored));
		ck_assert_str_eq(stored, rows[i][1]);
		ck_assert_str_eq(person_format(stored, shown), rows[i][0]);
	}
}
END_TEST

SUITE_MAIN("base64", base64_is_decoded_whole_or_refused, a_long_text_is_decoded_in_place,
           a_long_name_is_stored_without_padding)
