// Counters with labels, and their texts.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/text.h"
#include "common/model/counters/counter_info.h"

#define LONGEST "2001:1db8:1111:2222:3333:4444:5555:6666"

START_TEST(a_text_has_the_label_in_its_place)
{
	static const struct {
		const char *text;
		const char *name;
		const char *label_name; // NULL: none
		const char *label;
	} rows[] = {
		{ "rx_packets", "rx_packets", NULL, "" },
		{ "punt_rate_limit", "punts", "reason", "rate_limit" },
		{ "drop_not_a_vip", "drops", "reason", "not_a_vip" },
		{ "vip_203.0.113.10_packets", "vip_packets", "vip", "203.0.113.10" },
		{ "vip_" LONGEST "_icmp_errors_steered", "vip_icmp_errors_steered", "vip", LONGEST },
		{ "vip_" LONGEST "_snat_packets", "vip_snat_packets", "vip", LONGEST },
		{ "vips_guarded", "vips_guarded", NULL, "" },
		{ "direct_2001:db8::1_bytes", "direct_bytes", "vip", "2001:db8::1" },
		{ "worker_15_handed_over_packets", "worker_handed_over_packets", "worker", "15" },
		{ "vm_my_if_0_rx_packets", "interface_rx_packets", "interface", "my_if_0" },
		{ "queue_snat_ends_refused", "queue_refused", "queue", "snat_ends" },
		// what no program of ours says
		{ "", "", NULL, "" },
		{ "drop_", "drop_", NULL, "" },
		{ "vip_", "vip_", NULL, "" },
		{ "vip_x", "vip_x", NULL, "" },
		{ "vip_x_", "vip_x_", NULL, "" },
		{ "vip__packets", "vip__packets", NULL, "" },
		{ "vm_a_b", "vm_a_b", NULL, "" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct counter c = { .value = 7 };
		char text[COUNTER_TEXT_BYTES];
		counter_parse(rows[i].text, &c);
		ck_assert_str_eq(c.name, rows[i].name);
		ck_assert_str_eq(c.label, rows[i].label);
		ck_assert_pstr_eq(counter_label_name(&c), rows[i].label_name);
		ck_assert_str_eq(counter_format(&c, text), rows[i].text);
		ck_assert(counter_is(&c, rows[i].text) && !counter_is(&c, "other"));
		ck_assert_uint_eq(c.value, 7);
	}
}
END_TEST

// Whatever comes is cut where it must be, and then stays as it is.
START_TEST(texts_of_random_words_are_parsed_once_and_for_all)
{
	static const char *const words[] = { "vip",   "direct",  "worker", "vm",
		                                 "queue", "drop",    "drops",  "interface",
		                                 LONGEST, "packets", "rx",     "_",
		                                 "a",     "",        "0",      "a-very-long-word-that-has-no-room-anywhere" };
	const char *env = getenv("ANANTA_TEST_SEED");
	unsigned seed = env != NULL ? (unsigned)strtoul(env, NULL, 10) : (unsigned)time(NULL);
	printf("seed %u (repeat with ANANTA_TEST_SEED=%u)\n", seed, seed);
	for (unsigned run = 0; run < 200000; run++) {
		char text[256] = "";
		char first[COUNTER_TEXT_BYTES];
		char second[COUNTER_TEXT_BYTES];
		struct counter c = { 0 };
		for (unsigned n = (unsigned)rand_r(&seed) % 6; n > 0; n--) {
			size_t used = strlen(text);
			(void)text_format(text + used, sizeof text - used, "%s%s",
			                  words[(unsigned)rand_r(&seed) % (sizeof words / sizeof *words)], n > 1 ? "_" : "");
		}
		counter_parse(text, &c);
		counter_format(&c, first);
		counter_parse(first, &c);
		counter_format(&c, second);
		ck_assert_msg(strcmp(first, second) == 0, "\"%s\": \"%s\", then \"%s\"", text, first, second);
	}
}
END_TEST

static void check_info(enum counter_program program, const char *name, enum counter_type type, const char *help)
{
	const struct counter_info *info = counter_info_lookup(program, name);
	size_t n = strlen(help);
	ck_assert_msg(info != NULL && info->type == type, "%s: twice, as different types", name);
	ck_assert_msg(help[0] != '\0' && strchr(help, ' ') != NULL && help[n - 1] == '.', "%s: \"%s\" is no sentence", name,
	              help);
	ck_assert_msg(strpbrk(help, "\n\\") == NULL, "%s: \"%s\" would need to be escaped", name, help);
	ck_assert_msg(strcmp(info->help, help) == 0, "%s is there twice", name);
}

START_TEST(every_counter_is_described_by_a_sentence)
{
#define X(name, type, help) check_info(COUNTERS_OF_MUX, #name, type, help);
	MUX_COUNTERS(X)
#undef X
#define X(name, type, help) check_info(COUNTERS_OF_AGENT, #name, type, help);
	AGENT_COUNTERS(X)
#undef X
	ck_assert_ptr_null(counter_info_lookup(COUNTERS_OF_MUX, "flows"));
	ck_assert_ptr_null(counter_info_lookup(COUNTERS_OF_MANAGER, ""));
}
END_TEST

SUITE_MAIN("counter", a_text_has_the_label_in_its_place, texts_of_random_words_are_parsed_once_and_for_all,
           every_counter_is_described_by_a_sentence)
