// Routes through a VM, and the other packets that take the tunnel between members. Each test runs in both families.
#include <string.h>

#include "common/packet/arp.h"
#include "common/packet/icmp.h"
#include "hostagent/core/path/conntrack/metering_begin.h"
#include "hostagent/core/path/explain/agent_explain.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/core/path/routed_site.h"

#define OFFICE "192.168.50.7" // behind VPN
#define POD "10.1.1.11" // behind NODE, and also the DIP of PLAIN
#define MANAGER "192.0.2.11"
#define INTERNET "198.51.100.7"
#define PRIVATE_VIP "10.0.0.200"
#define N_OF(array) ((uint32_t)(sizeof(array) / sizeof *(array)))

static const struct site_route routes[] = { { "192.168.0.0", 16, VPN }, { "10.1.1.0", 24, NODE } };
static const struct site_route default_route[] = { { "0.0.0.0", 0, VPN } };
static const struct site_route over_manager[] = { { "192.0.2.0", 24, VPN } };

static struct routed_site s;

// Sets up a new site for family 0 (IPv4) or 1 (IPv6), and takes down the last one. False: both are done.
static bool begin(int family)
{
	if (family > 0)
		site_fini(&s);
	if (family == 2)
		return false;
	site_init(&s, family == 1);
	site_set_routes(&s, "shop", routes, N_OF(routes));
	return true;
}

static const char *of(uint32_t vm)
{
	return site_vms[vm].address;
}

static uint32_t header_bytes(void)
{
	return s.is_ip6 ? IP6_BYTES : IP4_BYTES;
}

static struct test_tuple tuple(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	return (struct test_tuple){
		.src = site_addr(&s, src), .dst = site_addr(&s, dst), .src_port = src_port, .dst_port = dst_port
	};
}

static struct test_frame tcp(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port, uint8_t flags)
{
	const struct test_tuple t = tuple(src, src_port, dst, dst_port);
	return test_tcp(&t, flags, NULL, 0);
}

static struct test_frame udp(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	const struct test_tuple t = tuple(src, src_port, dst, dst_port);
	return test_udp(&t, NULL, 32);
}

static struct test_frame with_ttl(const char *src, const char *dst, uint8_t ttl)
{
	struct test_tuple t = tuple(src, 4000, dst, 179);
	t.ttl = ttl;
	return test_tcp(&t, TCP_ACK, NULL, 8);
}

// Of n_bytes in all. Over IPv4 it has DF, or not.
static struct test_frame sized(const char *src, const char *dst, uint32_t n_bytes, bool has_df)
{
	const struct test_tuple t = tuple(src, 4000, dst, 53);
	struct test_frame f = test_udp(&t, NULL, n_bytes - header_bytes() - 8);
	if (!s.is_ip6)
		store16(test_data(&f) + ETH_BYTES + 6, be16_from(has_df ? IP4_DONT_FRAGMENT : 0));
	test_fix_checksums(&f);
	return f;
}

static struct test_frame piece(struct test_frame whole, uint16_t offset)
{
	test_set_fragment(&whole, offset, offset == 0);
	return whole;
}

static struct test_frame wrapped(const char *src, const char *dst, struct test_frame inner)
{
	const struct test_tuple t = tuple(src, 0, dst, 0);
	return test_ipip(&t, &inner);
}

static struct test_frame error(const char *src, const char *dst, struct test_frame about)
{
	const struct test_tuple t = tuple(src, 0, dst, 0);
	return test_icmp_error(&t, s.is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &about, UINT32_MAX);
}

static bool is_same_packet(struct test_frame a, struct test_frame b)
{
	return a.len == b.len && memcmp(test_data(&a) + ETH_BYTES, test_data(&b) + ETH_BYTES, a.len - ETH_BYTES) == 0;
}

static bool reaches(uint32_t from, struct test_frame f, uint32_t to)
{
	site_send(&s, from, f);
	return s.reason == DROP_NONE && s.n_arrivals == 1 && s.arrivals[0].vm == to;
}

static bool arrives_unchanged(uint32_t from, struct test_frame f, uint32_t to)
{
	return reaches(from, f, to) && is_same_packet(s.arrivals[0].frame, f);
}

// DROP_NONE also if anybody but the sender has got a frame.
static enum drop_reason refusal(uint32_t from, struct test_frame f)
{
	site_send(&s, from, f);
	return s.n_arrivals == 0 || (s.n_arrivals == 1 && s.arrivals[0].vm == from) ? s.reason : DROP_NONE;
}

// The MTU in the error that the sender gets back; 0: it gets none.
static uint32_t mtu_reported(uint32_t from, struct test_frame f)
{
	site_send(&s, from, f);
	const uint8_t *frame = test_data(&s.arrivals[0].frame);
	const uint8_t *icmp = frame + ETH_BYTES + header_bytes();
	if (s.n_arrivals != 1 || s.arrivals[0].vm != from ||
	    icmp[0] != (s.is_ip6 ? ICMP6_PACKET_TOO_BIG : ICMP_UNREACHABLE))
		return 0;
	ck_assert(test_checksums_ok(frame, s.arrivals[0].frame.len, NULL));
	ck_assert_mem_eq(icmp + 8, test_data(&f) + ETH_BYTES, header_bytes() + 8);
	return be16_to(load16(icmp + 6));
}

static const struct agent_counters *counters(uint32_t host)
{
	return &s.hosts[host].agent.counters;
}

// ---- Who may send what ----

START_TEST(a_route_carries_packets_both_ways_unchanged)
{
	for (int family = 0; begin(family); family++) {
		ck_assert(arrives_unchanged(WEB, udp(of(WEB), 4000, OFFICE, 53), VPN));
		ck_assert_uint_eq(s.n_tunnels, 1);
		ck_assert(arrives_unchanged(VPN, udp(OFFICE, 53, of(WEB), 4000), WEB));
		ck_assert(arrives_unchanged(VPN, udp(OFFICE, 4000, POD, 53), NODE));
		ck_assert(arrives_unchanged(NODE, udp(POD, 53, OFFICE, 4000), VPN));
		ck_assert_uint_eq(s.n_tunnels, 0);
		ck_assert(counters(0)->routed_out_packets == 1 && counters(0)->routed_in_packets == 1);
		ck_assert(counters(1)->routed_out_packets == 3 && counters(1)->routed_in_packets == 3);
	}
}
END_TEST

START_TEST(a_route_wins_over_snat_a_floating_ip_and_a_plain_dip_of_the_same_host)
{
	for (int family = 0; begin(family); family++)
		for (uint32_t vm = WEB; vm <= DB; vm++) {
			ck_assert(reaches(vm, tcp(of(vm), 4000, OFFICE, 22, TCP_SYN), VPN));
			ck_assert(arrives_unchanged(vm, tcp(of(vm), 4000, OFFICE, 22, TCP_ACK), VPN));
			ck_assert(arrives_unchanged(vm, udp(of(vm), 4000, POD, 53), NODE));
		}
}
END_TEST

START_TEST(only_the_via_of_the_longest_route_may_send_from_an_address)
{
	static const struct site_route nested[] = { { "192.168.0.0", 16, VPN }, { "192.168.50.0", 24, NODE } };
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(refusal(NODE, udp(OFFICE, 53, of(WEB), 4000)), DROP_SPOOFED_SOURCE);
		ck_assert_int_eq(refusal(BANK_VPN, udp(OFFICE, 53, of(TELLER), 4000)), DROP_SPOOFED_SOURCE);
		ck_assert_int_eq(refusal(VPN, udp(of(DB), 53, of(WEB), 4000)), DROP_SPOOFED_SOURCE);
		site_set_routes(&s, "shop", nested, N_OF(nested));
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 53, of(WEB), 4000)), DROP_SPOOFED_SOURCE);
		ck_assert(reaches(NODE, udp(OFFICE, 53, of(WEB), 4000), WEB));
		ck_assert(reaches(VPN, udp("192.168.51.7", 53, of(WEB), 4000), WEB));
	}
}
END_TEST

START_TEST(a_foreign_source_reaches_only_members_private_vips_and_routes)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 4000, INTERNET, 53)), DROP_NO_ROUTE);
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 4000, "192.0.2.53", 53)), DROP_NO_ROUTE);
		const struct test_frame query = udp(OFFICE, 4000, PRIVATE_VIP, 53);
		ck_assert(reaches(VPN, query, SITE_OUTSIDE)); // in a tunnel, by which the muxes know its network
		ck_assert_uint_gt(s.arrivals[0].frame.len, query.len);
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 4000, "192.168.1.1", 53)), DROP_NO_ROUTE);
		ck_assert_int_eq(refusal(VPN, udp(of(VPN), 4000, OFFICE, 53)), DROP_NO_ROUTE);
		ck_assert_int_eq(refusal(VPN, wrapped(OFFICE, INTERNET, udp(OFFICE, 1, INTERNET, 2))), DROP_NO_ROUTE);
	}
}
END_TEST

// Asks for the MAC address of WEB.
static struct test_frame neighbor_request(uint32_t vm, const char *src)
{
	const struct mac mac = { { 2, 0, 0, 0, 0, (uint8_t)vm } };
	struct test_tuple t = tuple(src, 0, of(WEB), 0);
	t.ttl = UINT8_MAX;
	if (!s.is_ip6)
		return test_arp(ARP_REQUEST, &mac, src, &(struct mac){ 0 }, of(WEB), &FIXTURE_GATEWAY_MAC);
	return test_icmp(&t, ICMP6_NEIGHBOR_SOLICITATION, 0, 0, 0, test_ip6(t.dst), IP6_ADDR_BYTES);
}

// Linux asks in the name of the waiting packet's source, if that is one of its own addresses.
START_TEST(a_router_may_ask_for_its_neighbors_from_a_routed_address)
{
	for (int family = 0; begin(family); family++) {
		ck_assert(reaches(VPN, neighbor_request(VPN, OFFICE), VPN));
		ck_assert_int_eq(refusal(NODE, neighbor_request(NODE, OFFICE)), DROP_SPOOFED_SOURCE);
	}
}
END_TEST

START_TEST(the_receiver_goes_by_its_own_version_of_the_routes)
{
	static const struct site_route via_db[] = { { "192.168.0.0", 16, DB } };
	for (int family = 0; begin(family); family++) {
		site_set_routes_on(&s, 0, "shop", NULL, 0);
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 53, of(WEB), 4000)), DROP_ROUTE_SOURCE);
		site_set_routes_on(&s, 1, "shop", via_db, 1);
		ck_assert_int_eq(refusal(NODE, udp(of(NODE), 4000, OFFICE, 53)), DROP_NO_ROUTE);
	}
}
END_TEST

START_TEST(the_receiver_checks_every_address_of_a_tunnel)
{
	static const struct site_route all[] = { { "0.0.0.0", 0, VPN }, { "10.1.1.0", 24, DB } };
	static const struct {
		const char *sender, *src, *dst;
		enum drop_reason want;
	} rows[] = {
		{ "198.18.7.7", INTERNET, "198.18.9.8", DROP_NONE },
		{ "198.18.7.5", "198.18.7.5", "198.18.9.8", DROP_NONE },
		{ "198.18.8.7", "198.18.8.7", "198.18.9.8", DROP_ENCAP_SOURCE }, // from another network
		{ "10.1.1.11", "10.1.1.11", "198.18.9.8", DROP_ENCAP_SOURCE },
		{ "198.18.7.5", INTERNET, "198.18.9.8", DROP_ROUTE_SOURCE },
		{ "198.18.7.7", POD, "198.18.9.8", DROP_ROUTE_SOURCE },
		{ "198.18.7.7", "198.18.7.5", "198.18.9.8", DROP_ROUTE_SOURCE },
		{ "198.18.7.7", "10.0.0.5", "198.18.9.8", DROP_ROUTE_SOURCE }, // not swapped
		{ "198.18.7.7", "198.18.8.5", "198.18.9.8", DROP_ROUTE_SOURCE },
		{ "198.18.7.5", "198.18.7.5", "198.18.7.7", DROP_NO_ROUTE }, // for another DIP of that host
		{ "198.18.7.5", "198.18.7.5", "198.18.8.7", DROP_NO_ROUTE },
		{ "198.18.7.5", "198.18.7.5", INTERNET, DROP_NO_ROUTE },
	};
	static const char *const never[][2] = { { "169.254.169.254", "fe80::1" },
		                                    { "127.0.0.1", "::1" },
		                                    { "224.0.0.18", "ff02::12" },
		                                    { FIXTURE_PROBE_ADDRESS, FIXTURE_PROBE_ADDRESS6 } };
	for (int family = 0; begin(family); family++) {
		site_set_routes(&s, "shop", all, N_OF(all));
		for (uint32_t i = 0; i < N_OF(rows); i++) {
			site_send(&s, SITE_OUTSIDE, wrapped(rows[i].sender, "198.18.9.8", udp(rows[i].src, 1, rows[i].dst, 2)));
			ck_assert_msg(s.reason == rows[i].want, "row %u: %s", i, drop_reason_name(s.reason));
			ck_assert_uint_eq(s.n_arrivals, rows[i].want == DROP_NONE);
		}
		for (uint32_t i = 0; i < N_OF(never); i++) {
			const struct test_tuple t = { .src = never[i][family], .dst = site_addr(&s, "198.18.9.8") };
			ck_assert_int_ne(refusal(SITE_OUTSIDE, wrapped("198.18.7.7", "198.18.9.8", test_udp(&t, NULL, 8))), 0);
		}
		const struct test_frame good = wrapped("198.18.7.7", "198.18.9.8", udp(INTERNET, 1, "198.18.9.8", 2));
		ck_assert_int_eq(refusal(SITE_OUTSIDE, piece(good, 0)), DROP_ENCAP_MALFORMED);
	}
}
END_TEST

// The VM writes what the agent would write for the same packet, had it a route for OFFICE.
START_TEST(a_members_own_tunnel_arrives_as_a_tunnel)
{
	for (int family = 0; begin(family); family++) {
		const struct test_frame inner = sized(OFFICE, site_vms[WEB].dip, 64, true);
		ck_assert(arrives_unchanged(VPN, wrapped(of(VPN), of(WEB), inner), WEB));
		ck_assert(arrives_unchanged(DB, wrapped(of(DB), of(WEB), inner), WEB));
		ck_assert(arrives_unchanged(VPN, piece(wrapped(of(VPN), of(WEB), inner), 0), WEB));
		ck_assert(arrives_unchanged(VPN, piece(wrapped(of(VPN), of(WEB), inner), 100), WEB));
		struct test_tuple with_options = tuple(of(VPN), 0, of(WEB), 0);
		with_options.ip_options_bytes = 8;
		ck_assert(arrives_unchanged(VPN, test_ipip(&with_options, &inner), WEB));
		ck_assert(arrives_unchanged(WEB, wrapped(of(WEB), OFFICE, inner), VPN));
		ck_assert_int_eq(refusal(TELLER, wrapped(of(TELLER), POD, inner)), DROP_VM_ENCAP);
		ck_assert_int_ne(refusal(PLAIN, wrapped(of(PLAIN), site_vms[VPN].dip, inner)), DROP_NONE);
	}
}
END_TEST

START_TEST(members_tunnel_a_ttl_below_16_or_of_255_but_not_to_a_private_vip)
{
	for (int family = 0; begin(family); family++)
		for (uint32_t ttl = 1; ttl <= UINT8_MAX; ttl++) {
			ck_assert(arrives_unchanged(WEB, with_ttl(of(WEB), of(NODE), (uint8_t)ttl), NODE));
			ck_assert_uint_eq(s.n_tunnels, ttl < 16 || ttl == 255);
			ck_assert(arrives_unchanged(WEB, with_ttl(of(WEB), of(DB), (uint8_t)ttl), DB));
			ck_assert(reaches(NODE, with_ttl(of(NODE), PRIVATE_VIP, (uint8_t)ttl), SITE_OUTSIDE));
			ck_assert_uint_eq(s.arrivals[0].frame.len, ETH_BYTES + header_bytes() + 28);
		}
}
END_TEST

START_TEST(a_default_route_is_for_members_without_a_way_out)
{
	for (int family = 0; begin(family); family++) {
		site_set_routes(&s, "shop", default_route, 1);
		ck_assert(arrives_unchanged(NODE, udp(of(NODE), 4000, INTERNET, 53), VPN));
		ck_assert(arrives_unchanged(VPN, udp(INTERNET, 53, of(NODE), 4000), NODE));
		ck_assert(reaches(NODE, udp(of(NODE), 4000, "192.0.2.53", 53), SITE_OUTSIDE)); // in walls.open
		ck_assert(reaches(NODE, udp(of(NODE), 4000, "192.0.2.53", 54), VPN));
		for (uint32_t vm = WEB; vm <= DB; vm++) {
			ck_assert(reaches(vm, udp(of(vm), 4000, INTERNET, 53), SITE_OUTSIDE));
			ck_assert_int_eq(refusal(VPN, udp(INTERNET, 53, of(vm), 4000)), DROP_ROUTE_SOURCE);
		}
	}
}
END_TEST

// ---- Flows and groups ----

START_TEST(a_translated_flow_wins_over_a_route_and_a_routed_connection_is_never_adopted)
{
	for (int family = 0; begin(family); family++) {
		const struct test_frame syn = tcp(OFFICE, 4000, "203.0.113.40", 80, TCP_SYN);
		const char *mux = s.is_ip6 ? fixture_ip6("10.0.0.31") : "10.0.0.31";
		ck_assert(reaches(SITE_OUTSIDE, fixture_encapsulate(mux, site_addr(&s, site_vms[WEB].dip), &syn), WEB));
		ck_assert(reaches(WEB, tcp(of(WEB), 8081, OFFICE, 4000, TCP_SYN | TCP_ACK), SITE_OUTSIDE));
		ck_assert(reaches(WEB, tcp(of(WEB), 8081, OFFICE, 4000, TCP_ACK), SITE_OUTSIDE));
		ck_assert(arrives_unchanged(WEB, tcp(of(WEB), 8081, OFFICE, 4001, TCP_ACK), VPN));
		struct vip_config *vip = fixture_service(site_addr(&s, "203.0.113.41"), site_addr(&s, site_vms[NODE].dip));
		fixture_change(&s.hosts[1], test_put_vip(vip));
		site_set_routes(&s, "shop", default_route, 1);
		ck_assert(arrives_unchanged(NODE, tcp(of(NODE), 8080, INTERNET, 4000, TCP_ACK), VPN));
	}
}
END_TEST

START_TEST(groups_see_the_inner_packet_at_both_ends)
{
	for (int family = 0; begin(family); family++) {
		site_set_rules(&s, WEB, "in tcp 22 from 192.168.50.0/24, in tcp 22 from 2001:db8::192:168:50:0/112");
		ck_assert(reaches(VPN, tcp(OFFICE, 4000, of(WEB), 22, TCP_SYN), WEB));
		ck_assert(reaches(WEB, tcp(of(WEB), 22, OFFICE, 4000, TCP_SYN | TCP_ACK), VPN));
		ck_assert_int_eq(refusal(VPN, tcp(OFFICE, 4000, of(WEB), 23, TCP_SYN)), DROP_GROUP_IN);
		ck_assert_int_eq(refusal(VPN, tcp("192.168.51.7", 4000, of(WEB), 22, TCP_SYN)), DROP_GROUP_IN);
		ck_assert_int_eq(refusal(VPN, with_ttl(of(VPN), of(WEB), 1)), DROP_GROUP_IN);
		ck_assert_int_eq(refusal(WEB, udp(of(WEB), 4000, OFFICE, 53)), DROP_GROUP_OUT);

		site_set_rules(&s, VPN, "in udp 53 from anywhere");
		ck_assert(reaches(DB, udp(of(DB), 4000, OFFICE, 53), VPN));
		ck_assert(reaches(VPN, udp(OFFICE, 53, of(DB), 4000), DB));
		ck_assert(reaches(VPN, error(of(VPN), of(DB), udp(of(DB), 4000, OFFICE, 53)), DB));
		ck_assert_int_eq(refusal(VPN, udp(OFFICE, 53, of(DB), 4001)), DROP_GROUP_OUT);
		ck_assert_int_eq(refusal(DB, udp(of(DB), 4000, OFFICE, 54)), DROP_GROUP_IN);
		ck_assert_int_eq(refusal(NODE, udp(POD, 4000, OFFICE, 54)), DROP_GROUP_IN);
	}
}
END_TEST

START_TEST(a_routed_address_is_in_no_group_although_a_dip_with_that_address_is)
{
	for (int family = 0; begin(family); family++) {
		site_set_rules(&s, WEB, "in udp from group web");
		fixture_change(&s.hosts[0], test_put_policy(site_addr(&s, POD), "shop", "web"));
		ck_assert_int_eq(refusal(NODE, udp(POD, 4000, of(WEB), 53)), DROP_GROUP_IN);
	}
}
END_TEST

static void close_manager(void)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = s.hosts[0].store.settings };
	c.settings.closed[c.settings.n_closed++] =
		(struct ip_prefix){ test_addr(site_addr(&s, MANAGER)), s.is_ip6 ? 128 : 32 };
	fixture_change(&s.hosts[0], c);
}

START_TEST(a_route_may_hide_the_infrastructure_and_leaves_no_way_into_it)
{
	for (int family = 0; begin(family); family++) {
		close_manager();
		site_set_rules(&s, DB, "in any from anywhere, out any to anywhere");
		ck_assert_int_eq(refusal(DB, udp(of(DB), 4000, MANAGER, 161)), DROP_INFRASTRUCTURE);
		site_set_routes(&s, "shop", over_manager, 1);
		ck_assert(reaches(DB, udp(of(DB), 4000, MANAGER, 161), VPN));
		ck_assert(reaches(VPN, udp(MANAGER, 161, of(DB), 4001), DB));
		site_set_routes(&s, "shop", over_manager, 1);
		ck_assert(counters(0)->flows_forbidden == 0 && s.hosts[0].agent.flows.n_flows == 2);
		site_set_routes(&s, "shop", NULL, 0);
		ck_assert_int_eq(refusal(DB, udp(of(DB), 4000, MANAGER, 161)), DROP_INFRASTRUCTURE);
		ck_assert_int_eq(refusal(DB, udp(of(DB), 4001, MANAGER, 161)), DROP_INFRASTRUCTURE);
	}
}
END_TEST

// An agent notes which flows are routed only in its own memory, so a restart or a move loses the notes.
START_TEST(a_flow_that_has_lost_its_note_leaves_no_way_into_the_infrastructure)
{
	for (int family = 0; begin(family); family++) {
		close_manager();
		site_set_rules(&s, DB, "in any from anywhere, out any to anywhere");
		site_set_routes(&s, "shop", over_manager, 1);
		ck_assert(reaches(VPN, udp(MANAGER, 161, of(DB), 4001), DB));
		ck_assert_uint_eq(s.hosts[0].agent.flows.n_flows, 1);
		handshake_at(&s.hosts[0].agent, 0)->isn = 0;
		site_set_routes(&s, "shop", NULL, 0);
		ck_assert_uint_eq(s.hosts[0].agent.flows.n_flows + counters(0)->flows_forbidden, 0);
		ck_assert_int_eq(refusal(DB, udp(of(DB), 4001, MANAGER, 161)), DROP_INFRASTRUCTURE);
	}
}
END_TEST

START_TEST(a_flow_ends_with_its_route_although_a_floating_ip_would_reach_the_same_address)
{
	static const struct site_route over_internet[] = { { "198.51.100.0", 24, VPN } };
	for (int family = 0; begin(family); family++) {
		site_set_rules(&s, DB, "out any to anywhere");
		site_set_routes(&s, "shop", over_internet, 1);
		ck_assert(reaches(DB, udp(of(DB), 4000, INTERNET, 53), VPN));
		ck_assert_uint_eq(s.hosts[0].agent.flows.n_flows, 1);
		site_set_routes(&s, "shop", NULL, 0);
		ck_assert_uint_eq(s.hosts[0].agent.flows.n_flows, 0);
	}
}
END_TEST

START_TEST(a_floating_ip_on_the_interface_does_not_pass_a_route_into_the_infrastructure)
{
	static const struct site_route bank_routes[] = { { "192.0.2.0", 24, BANK_VPN }, { "0.0.0.0", 0, BANK_VPN } };
	for (int family = 0; begin(family); family++) {
		struct vip_config *vip = test_empty_vip(site_addr(&s, "203.0.113.51"));
		vip->vm.dip = test_addr(site_addr(&s, site_vms[TELLER].dip));
		vip->vm.as_is = true;
		fixture_change(&s.hosts[0], test_put_vip(vip));
		close_manager();
		for (uint32_t i = 0; i < N_OF(bank_routes); i++) {
			site_set_routes(&s, "bank", &bank_routes[i], 1);
			ck_assert(reaches(TELLER, udp(of(TELLER), 4000, MANAGER, 161), BANK_VPN));
			ck_assert_int_eq(refusal(TELLER, udp("203.0.113.51", 4000, MANAGER, 161)), DROP_OUTSIDE_NETWORK);
			if (!s.is_ip6) // over IPv6 the two addresses share a /64, by which the agent goes
				ck_assert(reaches(TELLER, udp("203.0.113.51", 4000, INTERNET, 161), SITE_OUTSIDE));
		}
	}
}
END_TEST

START_TEST(forwarded_packets_count_against_the_routers_egress_limit)
{
	for (int family = 0; begin(family); family++) {
		struct change c = test_put_policy(site_addr(&s, site_vms[VPN].dip), "shop", "");
		c.policy->egress_pps = 100;
		fixture_change(&s.hosts[1], c);
		uint32_t n = 0;
		while (n < 1000 && reaches(VPN, udp(OFFICE, 53, of(WEB), 4000), WEB))
			n++;
		ck_assert_int_eq(s.reason, DROP_OVER_DIP_PPS);
	}
}
END_TEST

// ---- Sizes and fragments ----

START_TEST(a_handshake_is_clamped_to_what_the_tunnel_carries)
{
	static const uint8_t mss_1460[] = { 2, 4, 0x05, 0xb4 };
	for (int family = 0; begin(family); family++) {
		const struct test_tuple t = tuple(of(WEB), 4000, OFFICE, 22);
		ck_assert(reaches(WEB, test_tcp_options(&t, TCP_SYN, mss_1460, 4, NULL, 0), VPN));
		struct test_frame *got = &s.arrivals[0].frame;
		ck_assert_uint_eq(be16_to(load16(test_data(got) + got->len - 2)), SITE_MTU - 2 * header_bytes() - 20);
		ck_assert(test_checksums_ok(test_data(got), got->len, NULL));
	}
}
END_TEST

START_TEST(a_packet_that_does_not_fit_the_tunnel_or_the_receiver_is_answered)
{
	for (int family = 0; begin(family); family++) {
		const uint32_t most = SITE_MTU - header_bytes();
		ck_assert(arrives_unchanged(WEB, sized(of(WEB), OFFICE, most, true), VPN));
		ck_assert_uint_eq(mtu_reported(WEB, sized(of(WEB), OFFICE, most + 1, true)), most);
		ck_assert_uint_eq(mtu_reported(VPN, sized(OFFICE, of(WEB), most + 1, true)), most);
		uint16_t mtus[AGENT_PORTS_MAX] = { 0 };
		mtus[site_port_of(&s, VPN)] = 1300;
		agent_put_port_mtus(&s.hosts[1].agent, mtus);
		ck_assert_uint_eq(mtu_reported(WEB, sized(of(WEB), OFFICE, 1400, true)), 1300);
		ck_assert_uint_eq(mtu_reported(NODE, sized(POD, OFFICE, 1400, true)), 1300);
	}
}
END_TEST

START_TEST(an_ipv4_packet_or_fragment_without_df_is_cut_to_fit)
{
	ck_assert(begin(0));
	site_set_rules(&s, WEB, "out udp to anywhere");
	site_set_rules(&s, VPN, "in udp 53 from anywhere");
	const struct test_frame whole = sized(of(WEB), OFFICE, SITE_MTU, false);
	const struct test_frame frames[] = { whole, piece(whole, 0), piece(whole, 185) };
	for (uint32_t i = 0; i < N_OF(frames); i++) {
		struct test_frame f = frames[i];
		store16(test_data(&f) + ETH_BYTES + 4, be16_from(i == 0 ? 1 : 2));
		site_send(&s, WEB, f);
		ck_assert(s.reason == DROP_NONE && s.n_arrivals == 2 && s.arrivals[0].vm == VPN && s.arrivals[1].vm == VPN);
		ck_assert_uint_eq(s.arrivals[0].frame.len + s.arrivals[1].frame.len, f.len + ETH_BYTES + IP4_BYTES);
	}
	site_fini(&s);
}
END_TEST

START_TEST(later_fragments_follow_the_first_in_any_order_or_are_refused_with_it)
{
	for (int family = 0; begin(family); family++) {
		site_set_rules(&s, VPN, "in udp 53 from anywhere");
		for (uint32_t vm = DB; vm <= NODE; vm += NODE - DB) {
			const struct test_frame allowed = udp(of(vm), 4000, OFFICE, 53);
			site_send(&s, vm, piece(allowed, 5));
			ck_assert_uint_eq(s.n_arrivals, 0);
			site_send(&s, vm, piece(allowed, 0));
			ck_assert(s.n_arrivals == 2 && s.arrivals[1].vm == VPN);
			ck_assert(is_same_packet(s.arrivals[1].frame, piece(allowed, 5)));
			const struct test_frame refused = udp(of(vm), 4000, "192.168.50.8", 54);
			ck_assert_int_eq(refusal(vm, piece(refused, 0)), DROP_GROUP_IN);
			ck_assert_int_eq(refusal(vm, piece(refused, 5)), DROP_FRAGMENT);
		}
	}
}
END_TEST

START_TEST(two_networks_with_the_same_routes_keep_their_datagrams_apart)
{
	static const struct site_route shop[] = { { "192.168.0.0", 16, VPN }, { "10.1.1.0", 24, WEB } };
	static const struct site_route bank[] = { { "192.168.0.0", 16, BANK_VPN }, { "10.1.1.0", 24, TELLER } };
	for (int family = 0; begin(family); family++) {
		site_set_routes(&s, "shop", shop, 2);
		site_set_routes(&s, "bank", bank, 2);
		site_set_rules(&s, VPN, "in udp from anywhere");
		site_set_rules(&s, BANK_VPN, "in udp from anywhere");
		const struct test_frame same = udp(POD, 4000, OFFICE, 53);
		ck_assert(arrives_unchanged(WEB, piece(same, 0), VPN));
		ck_assert(arrives_unchanged(TELLER, piece(same, 0), BANK_VPN));
		ck_assert(arrives_unchanged(TELLER, piece(same, 5), BANK_VPN));
		ck_assert(arrives_unchanged(WEB, piece(same, 5), VPN));
	}
}
END_TEST

START_TEST(a_large_frame_enters_the_tunnel_whole_unless_its_segments_are_too_long)
{
	for (int family = 0; begin(family); family++)
		for (uint32_t excess = 0; excess <= 1; excess++) {
			const struct test_tuple t =
				members_tuple(WEB, site_addr(&s, site_vms[WEB].dip), 4000, site_addr(&s, OFFICE), 22);
			struct test_frame f = test_tcp(&t, TCP_ACK, NULL, 1800);
			struct agent_packet p = { .frame = test_data(&f), .len = f.len | AGENT_LARGE, .port = WEB };
			p.segment_bytes = (uint16_t)(SITE_MTU - 2 * header_bytes() - 20 + excess);
			agent_outbound(&s.hosts[0].agent, &p, 1);
			ck_assert_int_eq(p.verdict, excess == 0 ? AGENT_TO_UPLINK : AGENT_CUT);
			ck_assert_uint_eq(p.len, f.len + (excess == 0 ? header_bytes() : 0));
			ck_assert(p.part_bytes == 0 && counters(0)->routed_out_packets == 2);
		}
}
END_TEST

// ---- Moves and explain ----

START_TEST(a_move_forwards_the_tunnel_and_reports_its_smaller_mtu)
{
	for (int family = 0; begin(family); family++) {
		const uint32_t most = SITE_MTU - 2 * header_bytes();
		site_move(&s, DB);
		ck_assert(arrives_unchanged(VPN, udp(OFFICE, 53, of(DB), 4000), DB));
		site_move(&s, DB);
		s.routed_to[DB] = 1;
		ck_assert(arrives_unchanged(VPN, sized(OFFICE, of(DB), most, true), DB));
		ck_assert_uint_eq(counters(1)->move_forwarded_packets, 1);
		ck_assert_uint_eq(mtu_reported(VPN, sized(OFFICE, of(DB), most + 1, true)), most);
	}
}
END_TEST

static struct explain_answer explain(uint32_t host, const struct explain_query *query)
{
	struct explain_answer answer;
	struct agent_explainer *x = agent_explainer_create();
	ck_assert_uint_eq(agent_explain(x, &s.hosts[host].agent, query, &answer), NO_SHARD);
	agent_explainer_destroy(x);
	return answer;
}

START_TEST(explain_follows_a_route_to_its_next_hop_and_back)
{
	for (int family = 0; begin(family); family++) {
		struct explain_query query = { .is_from_vm = true,
			                           .is_first = true,
			                           .src = test_addr(site_addr(&s, site_vms[WEB].dip)),
			                           .dst = test_addr(site_addr(&s, OFFICE)),
			                           .src_port = 4000,
			                           .dst_port = 22,
			                           .protocol = IP_PROTO_TCP };
		const struct explain_answer sent = explain(0, &query);
		const struct ip_addr next_hop = test_addr(site_addr(&s, site_vms[VPN].dip));
		ck_assert(sent.verdict == EXPLAIN_SENT && ip_addr_equal(&sent.next_hop, &next_hop));
		query.is_from_vm = false;
		query.inner = sent.outer;
		const struct explain_answer received = explain(1, &query);
		ck_assert(received.verdict == EXPLAIN_DELIVERED && received.back == EXPLAIN_SENT);
		ck_assert_str_eq(received.interface, "vpn");
	}
}
END_TEST

SUITE_MAIN("agent routes", a_route_carries_packets_both_ways_unchanged,
           a_route_wins_over_snat_a_floating_ip_and_a_plain_dip_of_the_same_host,
           only_the_via_of_the_longest_route_may_send_from_an_address,
           a_foreign_source_reaches_only_members_private_vips_and_routes,
           a_router_may_ask_for_its_neighbors_from_a_routed_address, the_receiver_goes_by_its_own_version_of_the_routes,
           the_receiver_checks_every_address_of_a_tunnel, a_members_own_tunnel_arrives_as_a_tunnel,
           members_tunnel_a_ttl_below_16_or_of_255_but_not_to_a_private_vip,
           a_default_route_is_for_members_without_a_way_out,
           a_translated_flow_wins_over_a_route_and_a_routed_connection_is_never_adopted,
           a_flow_ends_with_its_route_although_a_floating_ip_would_reach_the_same_address,
           groups_see_the_inner_packet_at_both_ends,
           a_routed_address_is_in_no_group_although_a_dip_with_that_address_is,
           a_route_may_hide_the_infrastructure_and_leaves_no_way_into_it,
           a_flow_that_has_lost_its_note_leaves_no_way_into_the_infrastructure,
           a_floating_ip_on_the_interface_does_not_pass_a_route_into_the_infrastructure,
           forwarded_packets_count_against_the_routers_egress_limit, a_handshake_is_clamped_to_what_the_tunnel_carries,
           a_packet_that_does_not_fit_the_tunnel_or_the_receiver_is_answered,
           an_ipv4_packet_or_fragment_without_df_is_cut_to_fit,
           later_fragments_follow_the_first_in_any_order_or_are_refused_with_it,
           two_networks_with_the_same_routes_keep_their_datagrams_apart,
           a_large_frame_enters_the_tunnel_whole_unless_its_segments_are_too_long,
           a_move_forwards_the_tunnel_and_reports_its_smaller_mtu, explain_follows_a_route_to_its_next_hop_and_back)
