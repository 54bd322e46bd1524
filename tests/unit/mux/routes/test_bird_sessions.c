// Answers as BIRD 2.0.12 gives them.
#include "tests/support/suite.h"

#include <string.h>

#include "common/model/event.h"
#include "common/model/routes/bird_sessions.h"

static struct bird_sessions read_lines(const char *text)
{
	struct bird_sessions b;
	char line[256];
	bird_sessions_begin(&b);
	for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
		ck_assert(text_format(line, sizeof line, "%.*s", (int)(end - text), text));
		bird_sessions_take(&b, line);
	}
	return b;
}

static const char answer[] =
	"0001 BIRD 2.0.12 ready.\n"
	"2002-Name       Proto      Table      State  Since         Info\n"
	"1002-device1    Device     ---        up     09:11:35.252  \n"
	"1006-\n"
	"1002-peer_r1    BGP        ---        up     09:11:36.054  Established   \n"
	"1006-  BGP state:          Established\n"
	"     Neighbor address: 10.9.0.1\n"
	"     Neighbor AS:      65000\n"
	"   Channel ipv4\n"
	"     State:          UP\n"
	" \n"
	"1002-anybody    BGP        ---        start  09:11:35.252  Passive\n"
	"1006-  BGP state:          Passive\n"
	"     Neighbor range: 10.8.0.0/24\n"
	" \n"
	"1002-peer_r2    BGP        ---        start  09:11:35.252  Connect       Socket: No route to host\n"
	"1006-  BGP state:          Connect\n"
	"     Neighbor address: fe80::7%veb\n"
	"     Last error:       Socket: No route to host\n"
	" \n"
	"0000 \n"
	"1020-bfd1:\n"
	" IP address                Interface  State      Since         Interval  Timeout\n"
	" fe80::7                   veb        Down       09:11:35.260    1.000    0.000\n"
	" 10.9.0.1                  veb        Up         09:11:36.013    0.100    0.300\n";

START_TEST(sessions_are_those_with_routers_and_have_their_bfd)
{
	struct bird_sessions b = read_lines(answer);
	char text[IP_ADDR_TEXT_BYTES];
	ck_assert(!bird_sessions_are_whole(&b));
	bird_sessions_take(&b, "0000 ");
	ck_assert(bird_sessions_are_whole(&b));
	ck_assert_uint_eq(b.n, 2);
	ck_assert_str_eq(ip_addr_format(&b.items[0].router, text), "10.9.0.1");
	ck_assert(b.items[0].is_up && b.items[0].bfd == BFD_UP);
	ck_assert_str_eq(b.items[0].error, "");
	ck_assert_str_eq(ip_addr_format(&b.items[1].router, text), "fe80::7");
	ck_assert(!b.items[1].is_up && b.items[1].bfd == BFD_DOWN);
	ck_assert_str_eq(b.items[1].state, "Connect");
	ck_assert_str_eq(b.items[1].error, "Socket: No route to host");
}
END_TEST

START_TEST(a_bird_without_bfd_says_so_instead)
{
	struct bird_sessions b = read_lines("0001 BIRD 2.0.12 ready.\n0000 \n9001 There is no BFD protocol running\n");
	ck_assert(bird_sessions_are_whole(&b));
	ck_assert_uint_eq(b.n, 0);
}
END_TEST

START_TEST(more_sessions_than_there_is_room_for_are_left_out)
{
	struct bird_sessions b;
	char line[64];
	bird_sessions_begin(&b);
	for (uint32_t i = 0; i < BGP_SESSIONS_MAX + 3; i++) {
		bird_sessions_take(&b, "1002-peer BGP --- up 09:11:36.054 Established");
		bird_sessions_take(&b, "1006-  BGP state:          Established");
		(void)text_format(line, sizeof line, "     Neighbor address: 10.9.0.%u", i + 1);
		bird_sessions_take(&b, line);
		ck_assert_int_eq(b.has_more, i >= BGP_SESSIONS_MAX);
	}
	ck_assert_uint_eq(b.n, BGP_SESSIONS_MAX);
}
END_TEST

START_TEST(what_is_likely_is_said_where_bird_says_little)
{
	static const struct {
		struct bgp_session session;
		const char *want;
	} cases[] = {
		{ { .state = "Connect", .error = "Received: Other configuration change", .bfd = BFD_UP },
		  "BIRD's last error: Received: Other configuration change; BFD reaches it, but it does not answer BGP: the "
		  "passwords may differ" },
		{ { .state = "Active", .bfd = BFD_UP },
		  "BFD reaches it, but it does not answer BGP: the passwords may differ" },
		{ { .state = "Connect", .error = "Socket: Connection refused", .bfd = BFD_UP },
		  "BIRD's last error: Socket: Connection refused" },
		{ { .state = "Connect", .error = "Error: BFD session down", .bfd = BFD_DOWN },
		  "BIRD's last error: Error: BFD session down; BFD does not reach it either" },
		{ { .state = "OpenSent" }, "the router stops during the handshake: TTL security may be set on one side only" },
		{ { .state = "Idle", .error = "Received: Bad peer AS", .bfd = BFD_UP },
		  "BIRD's last error: Received: Bad peer AS; the two sides disagree on an AS number" },
		{ { .state = "Down" }, "BIRD has it disabled" },
		{ { .state = "Connect" }, "the router does not answer: does it run BGP with this mux's address and password?" },
	};
	char why[EVENT_CAUSE_BYTES];
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_str_eq(bgp_session_explain(&cases[i].session, why, sizeof why), cases[i].want);
}
END_TEST

SUITE_MAIN("BIRD's sessions", sessions_are_those_with_routers_and_have_their_bfd, a_bird_without_bfd_says_so_instead,
           more_sessions_than_there_is_room_for_are_left_out, what_is_likely_is_said_where_bird_says_little)
