// Counters on the wire: what programs of 0.1.0 find of them, which take names of up to 47 bytes and know no others.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/message.h"

#define LONGEST "2001:1db8:1111:2222:3333:4444:5555:6666"

START_TEST(a_name_that_0_1_0_has_no_room_for_ends_with_its_label_there)
{
	static const struct {
		struct counter counter;
		const char *short_field; // name, its number and length in front
		const char *long_field; // NULL: there is none
	} rows[] = {
		{ { "rx_packets", 5, "" }, "\x0a\x0arx_packets", NULL },
		{ { "drops", 5, "runt" },
		  "\x0a\x09"
		  "drop_runt",
		  NULL },
		{ { "vip_icmp_errors_steered", 5, "203.0.113.10" }, "\x0a\x24vip_203.0.113.10_icmp_errors_steered", NULL },
		{ { "vip_bytes", 5, "2001:1db8:1111:2222:3333:4444:5555:66" },
		  "\x0a\x2fvip_2001:1db8:1111:2222:3333:4444:5555:66_bytes",
		  NULL },
		{ { "vip_bytes", 5, LONGEST }, "\x0a\x2bvip_" LONGEST "\x10", "\x1a\x31vip_" LONGEST "_bytes" },
		{ { "direct_packets", 5, LONGEST },
		  "\x0a\x2e"
		  "direct_" LONGEST "\x10",
		  "\x1a\x36"
		  "direct_" LONGEST "_packets" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct counter counter = rows[i].counter;
		struct message m = { .type = MESSAGE_STATUS_REPLY, .status = { .n_counters = 1, .counters = &counter } };
		struct message got;
		uint8_t *bytes;
		size_t n;
		ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
		ck_assert_msg(memmem(bytes, n, rows[i].short_field, strlen(rows[i].short_field)) != NULL, "%s",
		              rows[i].short_field);
		ck_assert_ptr_eq(rows[i].long_field == NULL ? memmem(bytes, n, "\x1a", 1) : NULL, NULL);
		if (rows[i].long_field != NULL)
			ck_assert_ptr_nonnull(memmem(bytes, n, rows[i].long_field, strlen(rows[i].long_field)));
		ck_assert_int_eq(message_decode(bytes, n, &got, &(struct error){ 0 }), 0);
		ck_assert_mem_eq(&got.status.counters[0], &counter, sizeof counter);
		message_fini(&got);
		memory_free(bytes);
	}
}
END_TEST

SUITE_MAIN("wire counters", a_name_that_0_1_0_has_no_room_for_ends_with_its_label_there)
