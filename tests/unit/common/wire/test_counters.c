// Counters on the wire, where a name and its label are one text.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/message.h"

#define LONGEST "2001:1db8:1111:2222:3333:4444:5555:6666"

static void expect_counter(const uint8_t *bytes, size_t n, const struct counter *counter)
{
	struct message got;
	ck_assert_int_eq(message_decode(bytes, n, &got, &(struct error){}), 0);
	ck_assert_mem_eq(&got.status.counters[0], counter, sizeof *counter);
	message_fini(&got);
}

START_TEST(a_counter_travels_as_its_whole_text)
{
	static const struct {
		struct counter counter;
		const char *text;
	} rows[] = {
		{ { "rx_packets", 5, "" }, "rx_packets" },
		{ { "drops", 5, "runt" }, "drop_runt" },
		{ { "vip_icmp_errors_steered", 5, "203.0.113.10" }, "vip_203.0.113.10_icmp_errors_steered" },
		{ { "direct_packets", 5, LONGEST }, "direct_" LONGEST "_packets" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct counter counter = rows[i].counter;
		const struct message m = { .type = MESSAGE_STATUS_REPLY, .status = { .n_counters = 1, .counters = &counter } };
		uint8_t *bytes;
		size_t n;
		ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
		ck_assert_msg(memmem(bytes, n, rows[i].text, strlen(rows[i].text)) != nullptr, "%s", rows[i].text);
		expect_counter(bytes, n, &counter);
		memory_free(bytes);
	}
}
END_TEST

START_TEST(a_long_name_of_0_7_0_is_read_from_its_second_field)
{
	static const char status[] = "\x92\x01\x64\x32\x62\x0a\x2bvip_" LONGEST "\x10\x05\x1a\x31vip_" LONGEST "_bytes";
	expect_counter((const uint8_t *)status, sizeof status - 1, &(struct counter){ "vip_bytes", 5, LONGEST });
}
END_TEST

SUITE_MAIN("wire counters", a_counter_travels_as_its_whole_text, a_long_name_of_0_7_0_is_read_from_its_second_field)
