// When a node's watchdog ends its sessions, and with which frames.
#include "tests/support/suite.h"

#include <string.h>

#include "common/packet/bgp_snoop.h"
#include "tests/support/packet_builder.h"

enum { OPEN = 1, UPDATE, NOTIFICATION, KEEPALIVE };
enum { ADMIN_DOWN = 0, DOWN = 1, INIT = 2, UP = 3 };

static struct bgp_book book;
static struct test_tuple tuple;
static uint32_t seq;
static uint64_t now_ms;

static bool send_frame(struct test_frame f)
{
	return bgp_book_on_sending(&book, test_data(&f), f.len, 0, mono_from_us(now_ms * 1000));
}

// `rest` follows the message's header.
static bool send_message(uint8_t type, const char *rest)
{
	const uint32_t n = 19 + (uint32_t)strlen(rest);
	uint8_t message[64] = { [17] = (uint8_t)n, type };
	memset(message, 0xff, 16);
	memcpy(message + 19, rest, n - 19);
	struct test_frame f = test_tcp(&tuple, TCP_ACK, message, n);
	((struct tcp_header *)(test_data(&f) + f.len - n) - 1)->seq = be32_from(seq);
	seq += n;
	return send_frame(f);
}

static struct test_frame bfd_frame(uint8_t state, uint8_t mine, uint8_t yours, uint32_t interval_ms)
{
	uint8_t packet[24] = { 0x20, (uint8_t)(state << 6), 3, 24, [7] = mine, [11] = yours };
	struct test_tuple t = tuple;
	t.dst_port = 3784;
	store32(packet + 12, be32_from(interval_ms * 1000));
	store32(packet + 16, be32_from(interval_ms * 1000));
	return test_udp(&t, packet, sizeof packet);
}

static bool send_bfd(uint8_t state)
{
	return send_frame(bfd_frame(state, 1, 2, 100));
}

static void receive_bfd(uint8_t yours, uint32_t interval_ms)
{
	struct test_frame f = bfd_frame(UP, 2, yours, interval_ms);
	bgp_snoop_on_received(&book, test_data(&f), f.len);
}

static void establish(const char *own, const char *router)
{
	book = (struct bgp_book){ .keepalive_s = 3, .hold_s = 9 };
	tuple = (struct test_tuple){ .src = own, .dst = router, .src_port = 40000, .dst_port = 179, .ttl = 255 };
	now_ms = 1000;
	seq = UINT32_MAX - 50;
	ck_assert(send_message(OPEN, "") && send_message(KEEPALIVE, "") && send_message(UPDATE, "") && send_bfd(UP));
	receive_bfd(1, 100);
}

// 0: no restart will come.
static uint64_t deadline_ms(void)
{
	struct bgp_record r;
	return bgp_snoop_read(&book, 0, &r) && r.tcp.n_bytes > 0 ? bgp_record_deadline(&book, &r).us / 1000 : 0;
}

START_TEST(the_restart_comes_before_the_routers_bfd_expires)
{
	establish("10.0.0.2", "10.0.0.1");
	ck_assert_uint_eq(deadline_ms(), 1200);
	receive_bfd(1, 300);
	receive_bfd(9, 900); // of another session
	ck_assert_uint_eq(deadline_ms(), 1600);
	ck_assert(send_bfd(DOWN) && send_bfd(UP));
	ck_assert_uint_eq(deadline_ms(), 7000);
}
END_TEST

START_TEST(without_bfd_only_a_new_message_postpones_the_restart)
{
	establish("10.0.0.2", "10.0.0.1");
	ck_assert(send_bfd(DOWN));
	now_ms = 4000;
	seq -= 19;
	ck_assert(send_message(UPDATE, "") && send_frame(test_tcp(&tuple, TCP_ACK, "", 0)));
	ck_assert_uint_eq(deadline_ms(), 7000);
	ck_assert(send_message(KEEPALIVE, ""));
	ck_assert_uint_eq(deadline_ms(), 10000);
}
END_TEST

START_TEST(a_shutdown_of_bird_becomes_a_restart)
{
	establish("10.0.0.2", "10.0.0.1");
	ck_assert(!send_message(NOTIFICATION, "\6\2"));
	ck_assert_uint_eq(deadline_ms(), now_ms);
	ck_assert(!send_bfd(DOWN));
	now_ms = 1600;
	tuple.src_port++;
	ck_assert(send_bfd(DOWN) && send_message(OPEN, "") && send_message(KEEPALIVE, ""));
	ck_assert_uint_eq(deadline_ms(), 7600);
}
END_TEST

START_TEST(any_other_notification_reaches_the_router)
{
	static const char *const reasons[] = { "\6\3", "\6\2\3bye", "\4\2" };
	for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
		establish("10.0.0.2", "10.0.0.1");
		ck_assert(send_message(NOTIFICATION, reasons[i]));
		ck_assert_uint_eq(deadline_ms(), 0);
	}
}
END_TEST

START_TEST(other_connections_do_not_disturb_the_session)
{
	establish("10.0.0.2", "10.0.0.1");
	tuple.src_port++;
	ck_assert(send_message(UPDATE, "")); // of an earlier session
	ck_assert(send_message(OPEN, "") && send_message(KEEPALIVE, "") && send_message(NOTIFICATION, "\6\7"));
	ck_assert_uint_eq(deadline_ms(), 1200);
}
END_TEST

START_TEST(sixteen_routers_fit_and_only_a_session_evicts_one)
{
	char router[16];
	establish("10.0.0.2", "10.0.0.1");
	tuple.dst = router;
	now_ms++;
	for (int i = 1; i <= BGP_SNOOP_ROUTERS; i++) {
		snprintf(router, sizeof router, "10.0.1.%d", i);
		ck_assert(send_frame(test_tcp(&tuple, TCP_RST, "", 0)));
		ck_assert_uint_eq(deadline_ms(), 1200);
		ck_assert(send_message(OPEN, "") && send_message(UPDATE, ""));
	}
	ck_assert_uint_eq(deadline_ms(), 7001);
}
END_TEST

START_TEST(an_agent_that_stops_passes_only_the_restart)
{
	establish("10.0.0.2", "10.0.0.1");
	book.is_closed = true;
	ck_assert(!send_message(UPDATE, "") && !send_bfd(DOWN));
	ck_assert(send_frame(test_tcp(&tuple, TCP_RST, "", 0)) && send_bfd(ADMIN_DOWN));
	tuple.dst_port = 7400;
	ck_assert(send_message(UPDATE, ""));
}
END_TEST

static void fake_md5(const uint8_t *bytes, uint32_t n, const char *suffix, uint8_t ret_digest[BGP_MD5_BYTES])
{
	memset(ret_digest, (int)n, BGP_MD5_BYTES);
}

static void check_frames(const char *password, uint8_t n_signed_bytes)
{
	struct bgp_frame frames[BGP_RESTART_FRAMES];
	struct bgp_record r;
	struct parsed p;
	ck_assert(bgp_snoop_read(&book, 0, &r));
	memcpy(book.keys[0].router, r.router, sizeof r.router);
	snprintf(book.keys[0].password, BGP_KEY_BYTES, "%s", password);
	ck_assert_uint_eq(bgp_record_write_restart(&book, &r, fake_md5, frames), 3);
	for (uint32_t i = 0; i < 3; i++)
		ck_assert(test_checksums_ok(frames[i].bytes, frames[i].n_bytes, NULL));
	for (uint32_t i = 0; i < 2; i++) {
		ck_assert_int_eq(test_parse(frames[i].bytes, frames[i].n_bytes, &p), DROP_NONE);
		ck_assert_uint_eq(p.tcp_flags, TCP_RST);
		ck_assert_uint_eq(be32_to(load32(frames[i].bytes + p.l4_off + 4)), (uint32_t)(seq - 19 * i));
		ck_assert_uint_eq(frames[i].bytes[frames[i].n_bytes - 1], n_signed_bytes);
	}
	ck_assert_uint_eq(frames[2].bytes[p.l4_off + 9], UP << 6);
	ck_assert_uint_eq(bgp_record_write_admin_down(&r, &frames[2]), 100000);
	ck_assert(test_checksums_ok(frames[2].bytes, frames[2].n_bytes, NULL));
	ck_assert_uint_eq(frames[2].bytes[p.l4_off + 9], ADMIN_DOWN);
}

static void check_cease(const char *own, const char *router, const char *password)
{
	struct bgp_frame f;
	struct bgp_record r;
	struct parsed p;
	establish(own, router);
	book.is_passive = book.is_closed = true;
	ck_assert(bgp_snoop_read(&book, 0, &r));
	memcpy(book.keys[0].router, r.router, sizeof r.router);
	snprintf(book.keys[0].password, BGP_KEY_BYTES, "%s", password);
	bgp_record_write_cease(&book, &r, fake_md5, &f);
	ck_assert(test_checksums_ok(f.bytes, f.n_bytes, NULL));
	ck_assert_int_eq(test_parse(f.bytes, f.n_bytes, &p), DROP_NONE);
	ck_assert_uint_eq(be32_to(load32(f.bytes + p.l4_off + 4)), seq);
	ck_assert_uint_eq(f.n_bytes - p.l4_off, password[0] != '\0' ? 61 : 41);
	ck_assert_mem_eq(f.bytes + f.n_bytes - 6, "\xff\0\x15\3\6\4", 6);
	ck_assert(bgp_book_on_sending(&book, f.bytes, f.n_bytes, 0, mono_from_us(1)));
	bgp_record_write_down(&r, &f);
	ck_assert(test_checksums_ok(f.bytes, f.n_bytes, NULL));
	ck_assert_mem_eq(f.bytes + p.l4_off + 8, "\x25\x40\3\x18\0\0\0\1\0\0\0\2", 12);
	ck_assert(bgp_book_on_sending(&book, f.bytes, f.n_bytes, 0, mono_from_us(1)));
	ck_assert(!send_message(OPEN, "") && !send_bfd(DOWN)); // they would begin the next stale session
}

START_TEST(a_restart_is_two_resets_and_an_admin_down)
{
	establish("10.0.0.2", "10.0.0.1");
	check_frames("", 0);
	check_frames("secret", 32);
	establish("fd00::2", "fd00::1");
	check_frames("", 0);
	check_frames("secret", 60);
}
END_TEST

START_TEST(an_open_says_that_forwarding_went_on_if_it_can_be_signed)
{
	static const uint8_t option[20] = { 1, 1, 19, 18 };
	uint8_t open[] = { [17] = 45, OPEN, [28] = 16, 2, 14, 2, 0, 64, 10, 0, 30, 0, 1, 1, 0, 0, 2, 1, 0 };
	memset(open, 0xff, 16);
	for (int i = 0; i < 4; i++) {
		const bool is_signed = i % 2 == 1;
		const bool has_key = i / 2 == 1;
		establish("10.0.0.2", "10.0.0.1");
		book.md5 = fake_md5;
		if (has_key)
			book.keys[3] = (struct bgp_key){ { [10] = 0xff, 0xff, 10, 0, 0, 1 }, "secret" };
		open[40] = open[44] = 0;
		struct test_frame f = test_tcp_options(&tuple, TCP_ACK, option, is_signed ? 20 : 0, open, sizeof open);
		const uint8_t *sent = test_data(&f) + f.len - sizeof open;
		ck_assert(bgp_book_on_sending(&book, test_data(&f), f.len, 0, mono_from_us(1)));
		open[40] = open[44] = is_signed == has_key ? 0x80 : 0;
		ck_assert_mem_eq(sent, open, sizeof open);
		ck_assert_uint_eq(sent[-1], is_signed && has_key ? 32 + sizeof open : 0);
		ck_assert(test_checksums_ok(test_data(&f), f.len, NULL));
	}
}
END_TEST

START_TEST(bfd_pauses_after_a_missed_deadline)
{
	establish("10.0.0.2", "10.0.0.1");
	now_ms = 3000;
	ck_assert(send_message(NOTIFICATION, "\6\3"));
	ck_assert(!send_bfd(UP));
	now_ms = 3600;
	ck_assert(send_bfd(DOWN) && send_bfd(UP) && send_bfd(UP));
}
END_TEST

START_TEST(without_graceful_restart_the_end_is_a_cease_and_a_down)
{
	check_cease("10.0.0.2", "10.0.0.1", "");
	check_cease("10.0.0.2", "10.0.0.1", "secret");
	check_cease("fd00::2", "fd00::1", "");
	check_cease("fd00::2", "fd00::1", "secret");
}
END_TEST

START_TEST(without_graceful_restart_only_sessions_that_are_up_are_recorded)
{
	struct bgp_record r;
	establish("10.0.0.2", "10.0.0.1");
	book.is_passive = true;
	ck_assert(send_message(NOTIFICATION, "\6\2") && send_bfd(DOWN));
	ck_assert(!bgp_snoop_read(&book, 0, &r));
	ck_assert(send_bfd(INIT)); // the router's end goes up
	ck_assert(bgp_snoop_read(&book, 0, &r) && r.tcp.n_bytes == 0);
}
END_TEST

START_TEST(a_record_that_is_being_written_is_not_read)
{
	establish("10.0.0.2", "10.0.0.1");
	book.entries[0].n_changes++;
	ck_assert_uint_eq(deadline_ms(), 0);
}
END_TEST

SUITE_MAIN("BGP book", without_graceful_restart_the_end_is_a_cease_and_a_down,
           without_graceful_restart_only_sessions_that_are_up_are_recorded, a_record_that_is_being_written_is_not_read,
           bfd_pauses_after_a_missed_deadline, an_open_says_that_forwarding_went_on_if_it_can_be_signed,
           the_restart_comes_before_the_routers_bfd_expires, without_bfd_only_a_new_message_postpones_the_restart,
           a_shutdown_of_bird_becomes_a_restart, any_other_notification_reaches_the_router,
           other_connections_do_not_disturb_the_session, sixteen_routers_fit_and_only_a_session_evicts_one,
           an_agent_that_stops_passes_only_the_restart, a_restart_is_two_resets_and_an_admin_down)
