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

static struct bgp_session read_ended(const char *message, const char *error)
{
	char text[512];
	(void)text_format(text, sizeof text,
	                  "1002-r BGP --- start\n1006-  Message:  %s\n  BGP state: Idle\n"
	                  "  Neighbor address: 10.9.0.1\n  Last error: %s\n0000 \n",
	                  message, error);
	return read_lines(text).items[0];
}

START_TEST(a_routers_message_is_cleaned_and_cut_and_belongs_only_to_a_shutdown)
{
	char text[201] = "";
	struct bgp_session s = read_ended("back \x1b[2J\"at\" 5 \xff", "Received: Administrative shutdown");
	ck_assert_str_eq(s.notification, "Administrative shutdown: 'back ?[2J?at? 5 ?'");
	s = read_ended("an old one", "Received: Maximum number of prefixes reached");
	ck_assert_str_eq(s.notification, "Maximum number of prefixes reached");
	memset(text, 'x', sizeof text - 1);
	s = read_ended(text, "Received: Administrative shutdown");
	ck_assert_uint_eq(strlen(s.notification), strlen("Administrative shutdown: ''") + 96);
}
END_TEST

START_TEST(link_local_routers_with_one_address_differ_by_their_interfaces)
{
	const struct bird_sessions b = read_lines("1002-a BGP --- up\n1006-  Neighbor address: fe80::1%up1\n"
	                                          "1002-b BGP --- up\n1006-  Neighbor address: fe80::1%up2\n0000 \n"
	                                          "1020-bfd1:\n fe80::1 up1 Up\n fe80::1 up2 Down\n0000 \n");
	ck_assert(b.n == 2 && !bgp_session_is_same(&b.items[0], &b.items[1]));
	ck_assert(b.items[0].bfd == BFD_UP && b.items[1].bfd == BFD_DOWN);
}
END_TEST

START_TEST(a_session_gets_a_vip_of_its_family_if_the_pool_selects_it)
{
	struct bird_sessions b = read_lines(answer);
	struct listed_name peer = { "10.9.0.1" };
	struct advertisement own = { .by = ADVERTISE_BGP, .peers = &peer, .n_peers = 1 };
	const struct vip_announcement announced = { .own = &own, .n_own = 1, .is_by_pool = true };
	const struct ip_addr ip4 = b.items[0].router;
	const struct ip_addr ip6 = b.items[1].router;
	ck_assert(bgp_session_carries(&b.items[0], &ip4));
	ck_assert(!bgp_session_carries(&b.items[0], &ip6) && !bgp_session_carries(&b.items[1], &ip6));
	ck_assert(bgp_session_is_selected(&b.items[0], &(struct vip_announcement){ 0 }));
	ck_assert(!bgp_session_is_selected(&b.items[0], &announced)); // an operator's own
	strcpy(b.items[0].name, "r1");
	strcpy(b.items[1].name, "r2");
	ck_assert(bgp_session_is_selected(&b.items[0], &announced) && !bgp_session_is_selected(&b.items[1], &announced));
	strcpy(peer.name, "r2");
	ck_assert(!bgp_session_is_selected(&b.items[0], &announced) && bgp_session_is_selected(&b.items[1], &announced));
}
END_TEST

START_TEST(only_silence_points_to_ttl_security)
{
	static const struct bgp_session cases[] = {
		{ .state = "Connect", .suspects_ttl = true },
		{ .state = "Connect", .bfd = BFD_UP, .suspects_ttl = true },
		{ .state = "OpenSent", .error = "Socket: Connection refused", .suspects_ttl = true },
		{ .state = "OpenSent", .error = "BGP Error: Hold timer expired", .suspects_ttl = true },
		{ .state = "OpenSent", .error = "BGP Error: Bad peer AS" },
		{ .state = "Active", .error = "Socket: Connection refused" },
		{ .state = "Active", .notification = "Connection rejected" },
		{ .state = "Idle" },
	};
	char why[EVENT_CAUSE_BYTES];
	for (const struct bgp_session *s = cases; s < cases + sizeof cases / sizeof *cases; s++) {
		const char *advice = strstr(bgp_session_explain(s, why, sizeof why), "ttl_security to false for this peer");
		ck_assert_int_eq(bgp_session_is_silent(s), s->suspects_ttl);
		ck_assert_int_eq(advice != NULL, s->suspects_ttl);
	}
}
END_TEST

SUITE_MAIN("BIRD's sessions", a_session_gets_a_vip_of_its_family_if_the_pool_selects_it,
           only_silence_points_to_ttl_security, a_routers_message_is_cleaned_and_cut_and_belongs_only_to_a_shutdown,
           link_local_routers_with_one_address_differ_by_their_interfaces,
           sessions_are_those_with_routers_and_have_their_bfd, a_bird_without_bfd_says_so_instead,
           more_sessions_than_there_is_room_for_are_left_out, what_is_likely_is_said_where_bird_says_little)
