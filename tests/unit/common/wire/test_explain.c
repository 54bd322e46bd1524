// Questions about packets, and their answers.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/message.h"

static void send(const struct message *m, struct message *ret_read)
{
	uint8_t *bytes;
	size_t n;
	struct error err = { 0 };
	ck_assert_int_eq(message_encode(m, &bytes, &n), 0);
	ck_assert_msg(message_decode(bytes, n, ret_read, &err) == 0, "%s", err.text);
	memory_free(bytes);
}

static struct ip_addr addr(const char *text)
{
	struct ip_addr a;
	ck_assert_int_eq(ip_addr_parse(text, &a, NULL), 0);
	return a;
}

START_TEST(a_question_comes_back_equal)
{
	struct message m = { .type = MESSAGE_EXPLAIN_REQUEST, .request_id = 7 };
	struct message read;
	m.explain = (struct explain_query){ .role = ROLE_AGENT,
		                                .name = "host1",
		                                .src = addr("2001:db8::7"),
		                                .dst = addr("2001:db8::10"),
		                                .src_port = 40000,
		                                .dst_port = 80,
		                                .protocol = 6,
		                                .is_first = true,
		                                .is_from_vm = true,
		                                .wants_shares = true,
		                                .inner = { 3, "abc" } };
	send(&m, &read);
	ck_assert_mem_eq(&read.explain, &m.explain, sizeof m.explain);
	message_fini(&read);
}
END_TEST

START_TEST(an_answer_comes_back_equal)
{
	struct message m = { .type = MESSAGE_EXPLAIN_REPLY };
	struct message read;
	struct explain_answer *a = &m.explained;
	memset(a, 0, sizeof *a);
	a->verdict = EXPLAIN_DELIVERED;
	a->is_pinned = a->begins = a->is_direct = true;
	a->bucket = 5;
	a->n_buckets = 1009;
	a->dip = a->owner = addr("10.1.1.11");
	a->dip_port = 8080;
	a->silent_s = 12;
	a->outer = (struct explain_packet){ 2, "xy" };
	strcpy(a->flow, "established");
	strcpy(a->interface, "vm1");
	for (a->n_dips = 0; a->n_dips < EXPLAIN_DIPS_MAX; a->n_dips++)
		a->dips[a->n_dips] = (struct explain_dip){ addr("10.1.1.11"), a->n_dips };
	send(&m, &read);
	ck_assert_mem_eq(&read.explained, a, sizeof *a);
	message_fini(&read);
}
END_TEST

START_TEST(a_packet_that_is_longer_than_its_place_is_refused)
{
	struct message m = { .type = MESSAGE_EXPLAIN_REQUEST, .explain.inner.n_packet = EXPLAIN_PACKET_BYTES + 1 };
	struct message read;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
	ck_assert_int_eq(message_decode(bytes, n, &read, &err), ERR_MALFORMED);
	ck_assert_msg(strstr(err.text, "n_packet") != NULL, "%s", err.text);
	memory_free(bytes);
}
END_TEST

SUITE_MAIN("explain", a_question_comes_back_equal, an_answer_comes_back_equal,
           a_packet_that_is_longer_than_its_place_is_refused)
