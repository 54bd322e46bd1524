// Members of private networks: what passes their ports and the borders of their networks. Each test runs in both
// families, and its addresses are written as those of IPv4 (members.h).
#include <string.h>

#include "common/base/memory.h"
#include "common/packet/dhcp/dhcp.h"
#include "common/packet/icmp.h"
#include "hostagent/core/path/explain/agent_explain.h"
#include "hostagent/core/path/network/port.h"
#include "hostagent/core/health/probes/probes.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/members.h"

#define UPLINK MEMBERS_UPLINK
#define CLIENT "198.51.100.7"
#define RESOLVER "192.0.2.53"
#define WEB_DIP "198.18.7.5"
#define DB_DIP "198.18.7.6"
#define FAR_DIP "198.18.7.7" // of shop, on another host
#define FAR_BANK_DIP "198.18.8.7"
#define PRIVATE_VIP "198.18.7.200"
#define PUBLIC_VIP "203.0.113.40"
#define FLOATING_IP "203.0.113.50"
#define PLAIN_DIP "10.1.1.11"

static struct agent_fixture f;
static bool is_ip6;
static struct test_frame frame;

// Sets up a new host for family 0 (IPv4) or 1 (IPv6), and takes down the last one. False: both are done.
static bool begin(int family)
{
	if (family > 0)
		fixture_fini(&f);
	is_ip6 = family == 1;
	if (family < 2)
		members_init(&f, 256);
	return family < 2;
}

static const char *addr(const char *ip4)
{
	return members_addr(ip4, is_ip6);
}

static struct test_frame tcp(uint16_t from, const char *src, uint16_t src_port, const char *dst, uint16_t dst_port,
                             uint8_t flags)
{
	const struct test_tuple t = members_tuple(from, addr(src), src_port, addr(dst), dst_port);
	return test_tcp(&t, flags, NULL, 0);
}

static struct test_frame udp(uint16_t from, const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	const struct test_tuple t = members_tuple(from, addr(src), src_port, addr(dst), dst_port);
	return test_udp(&t, NULL, 32);
}

static struct test_frame echo(uint16_t from, const char *src, const char *dst)
{
	const struct test_tuple t = members_tuple(from, addr(src), 0, addr(dst), 0);
	return test_icmp(&t, is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 7, 1, NULL, 16);
}

static struct test_frame error(uint16_t from, const char *src, const char *dst, struct test_frame about)
{
	const struct test_tuple t = members_tuple(from, addr(src), 0, addr(dst), 0);
	return test_icmp_error(&t, is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &about, UINT32_MAX);
}

static struct test_frame by_mux(const char *dip, struct test_frame inner)
{
	return fixture_encapsulate(is_ip6 ? fixture_ip6("10.0.0.31") : "10.0.0.31", addr(dip), &inner);
}

static struct test_frame piece(struct test_frame whole, uint16_t offset)
{
	test_set_fragment(&whole, offset, offset == 0);
	return whole;
}

static struct agent_packet pass(uint16_t from, struct test_frame sent)
{
	frame = sent;
	return members_pass(&f, from, &frame);
}

static bool has_addresses(const uint8_t *header, const char *src, const char *dst)
{
	if (!is_ip6)
		return load32(header + 12) == test_ip4(src) && load32(header + 16) == test_ip4(dst);
	return ip6_addr_equal(header + 8, test_ip6(addr(src))) && ip6_addr_equal(header + 24, test_ip6(addr(dst)));
}

static bool arrives(struct agent_packet p, uint16_t to, const char *src, const char *dst)
{
	if (to == UPLINK ? p.verdict != AGENT_TO_UPLINK : p.verdict != AGENT_TO_VM || p.port != to)
		return false;
	struct parsed ip;
	return has_addresses(p.frame + ETH_BYTES, src, dst) &&
	       (test_parse(p.frame, p.len, &ip) == DROP_FRAGMENT || test_checksums_ok(p.frame, p.len, NULL));
}

static const uint8_t *l4_of(struct agent_packet p)
{
	return p.frame + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES);
}

static const char *text_of(struct agent_packet p)
{
	static char text[512];
	return fixture_text(&p, text, sizeof text);
}

static struct agent_packet last;

#define EXPECT(from, sent, to, src, dst)                                                                 \
	do {                                                                                                 \
		last = pass(from, sent);                                                                         \
		ck_assert_msg(last.reason == DROP_NONE && arrives(last, to, src, dst), "got %s", text_of(last)); \
	} while (0)
#define EXPECT_DROP(from, sent, why)                                                                \
	do {                                                                                            \
		last = pass(from, sent);                                                                    \
		ck_assert_msg(last.verdict == AGENT_DROP && last.reason == (why), "got %s", text_of(last)); \
	} while (0)
#define EXPECT_STOPPED(from, sent) EXPECT_DROP(from, sent, DROP_OUTSIDE_NETWORK)

static void review(void)
{
	while (agent_review_flows(&f.agent))
		continue;
}

START_TEST(members_of_one_network_see_private_addresses)
{
	for (int family = 0; begin(family); family++) {
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 4000, "10.0.0.6", 22, TCP_SYN), DB, "10.0.0.5", "10.0.0.6");
		EXPECT(DB, tcp(DB, "10.0.0.6", 22, "10.0.0.5", 4000, TCP_ACK), WEB, "10.0.0.6", "10.0.0.5");
		EXPECT(WEB, udp(WEB, "10.0.0.5", 4000, "10.0.5.7", 9), UPLINK, WEB_DIP, "198.18.9.7");
		EXPECT(DB, echo(DB, "10.0.0.6", "10.0.0.7"), UPLINK, DB_DIP, FAR_DIP);
		EXPECT(UPLINK, udp(UPLINK, "198.18.9.7", 9, WEB_DIP, 4000), WEB, "10.0.5.7", "10.0.0.5");
		EXPECT(TELLER, udp(TELLER, "10.0.0.5", 4000, "10.0.0.6", 9), UPLINK, "198.18.8.5", "198.18.8.6");
		EXPECT(UPLINK, udp(UPLINK, FAR_BANK_DIP, 9, "198.18.8.5", 4000), TELLER, "10.0.0.7", "10.0.0.5");
		EXPECT(UPLINK, piece(udp(UPLINK, FAR_DIP, 9, WEB_DIP, 4000), 5), WEB, "10.0.0.7", "10.0.0.5");
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	}
}
END_TEST

START_TEST(a_member_cannot_name_a_dip)
{
	for (int family = 0; begin(family); family++) {
		EXPECT_STOPPED(TELLER, udp(TELLER, "10.0.0.5", 1, WEB_DIP, 2));
		EXPECT_STOPPED(WEB, udp(WEB, "10.0.0.5", 1, DB_DIP, 2));
		EXPECT_STOPPED(WEB, udp(WEB, WEB_DIP, 1, "10.0.0.6", 2));
		EXPECT_STOPPED(DB, error(DB, "10.0.0.6", CLIENT, udp(UPLINK, CLIENT, 1, FAR_BANK_DIP, 2)));
		EXPECT_DROP(WEB, udp(WEB, "10.0.0.6", 1, "10.0.0.7", 2), DROP_SPOOFED_SOURCE);
	}
}
END_TEST

START_TEST(nobody_else_reaches_a_members_dip)
{
	static const char *const senders[] = { FAR_BANK_DIP, "198.18.99.1", CLIENT, "10.1.2.11", "10.0.0.7", RESOLVER };
	for (int family = 0; begin(family); family++) {
		for (size_t i = 0; i < sizeof senders / sizeof *senders; i++) {
			EXPECT_STOPPED(UPLINK, tcp(UPLINK, senders[i], 53, WEB_DIP, 8080, TCP_SYN));
			EXPECT_STOPPED(UPLINK, tcp(UPLINK, senders[i], 53, WEB_DIP, 22, TCP_ACK));
			EXPECT_STOPPED(UPLINK, udp(UPLINK, senders[i], 53, DB_DIP, 4000));
			EXPECT_STOPPED(UPLINK, echo(UPLINK, senders[i], DB_DIP));
			EXPECT_STOPPED(UPLINK, piece(udp(UPLINK, senders[i], 53, DB_DIP, 4000), 0));
			ck_assert_int_eq(pass(UPLINK, piece(udp(UPLINK, senders[i], 53, DB_DIP, 4000), 5)).verdict, AGENT_DROP);
		}
		EXPECT_STOPPED(PLAIN, udp(PLAIN, PLAIN_DIP, 1, WEB_DIP, 2));
		EXPECT_STOPPED(PLAIN, tcp(PLAIN, PLAIN_DIP, 1, FAR_DIP, 2, TCP_SYN));
		EXPECT_STOPPED(PLAIN, tcp(PLAIN, PLAIN_DIP, 1, PRIVATE_VIP, 80, TCP_ACK));
		EXPECT_STOPPED(PLAIN, error(PLAIN, PLAIN_DIP, FAR_DIP, udp(UPLINK, FAR_DIP, 1, DB_DIP, 2)));
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	}
}
END_TEST

START_TEST(a_plain_vm_cannot_pass_for_a_member)
{
	for (int family = 0; begin(family); family++) {
		for (int as_is = 0; as_is <= 1; as_is++) {
			struct vip_config *vip = test_empty_vip(addr("203.0.113.51"));
			vip->vm = (struct vip_vm){ .dip = test_addr(addr(PLAIN_DIP)), .as_is = as_is };
			fixture_change(&f, test_put_vip(vip));
			const char *own = as_is ? "203.0.113.51" : PLAIN_DIP;
			const struct test_frame forged = udp(PLAIN, FAR_DIP, 1, DB_DIP, 2);
			EXPECT_DROP(PLAIN, forged, DROP_SPOOFED_SOURCE);
			EXPECT_DROP(PLAIN, udp(PLAIN, WEB_DIP, 1, FAR_DIP, 2), DROP_SPOOFED_SOURCE);
			EXPECT_STOPPED(PLAIN, udp(PLAIN, own, 1, FAR_DIP, 2));
			const struct test_tuple tunnel = members_tuple(PLAIN, addr(own), 0, addr(DB_DIP), 0);
			EXPECT_DROP(PLAIN, test_ipip(&tunnel, &forged), DROP_VM_ENCAP);
			EXPECT_DROP(UPLINK, fixture_encapsulate(addr(own), addr(DB_DIP), &forged), DROP_ENCAP_SOURCE);
		}
	}
}
END_TEST

// The managers refuse such a prefix. The agent does not rely on that.
START_TEST(a_floating_prefix_opens_no_network_to_its_vm)
{
	members_init(&f, 16);
	is_ip6 = true;
	struct vip_config *vip = test_empty_vip("fd00:a::");
	vip->vm = (struct vip_vm){ .dip = test_addr(addr(PLAIN_DIP)), .as_is = true, .prefix_bits = 48 };
	fixture_change(&f, test_put_vip(vip));
	EXPECT_STOPPED(PLAIN, udp(PLAIN, FAR_DIP, 1, DB_DIP, 2));
	EXPECT_STOPPED(PLAIN, udp(PLAIN, WEB_DIP, 1, FAR_DIP, 2));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_private_vip_serves_only_the_members_of_its_network)
{
	for (int family = 0; begin(family); family++) {
		EXPECT_STOPPED(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, CLIENT, 4000, PRIVATE_VIP, 80, TCP_SYN)));
		EXPECT_STOPPED(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, FAR_BANK_DIP, 4000, PRIVATE_VIP, 80, TCP_SYN)));
		EXPECT_STOPPED(UPLINK, by_mux(WEB_DIP, udp(UPLINK, "10.1.2.11", 4000, PRIVATE_VIP, 53)));
		EXPECT_STOPPED(DB, tcp(DB, "10.0.0.201", 81, CLIENT, 4000, TCP_ACK));
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		// A lost flow of the private VIP cannot have a client outside, so these leave by SNAT or not at all.
		EXPECT(WEB, udp(WEB, "10.0.0.5", 5353, CLIENT, 4000), UPLINK, PUBLIC_VIP, CLIENT);
		ck_assert_int_eq(pass(WEB, tcp(WEB, "10.0.0.5", 8080, CLIENT, 4000, TCP_ACK)).reason, DROP_SNAT_NO_FLOW);
		EXPECT(DB, tcp(DB, "10.0.0.6", 4000, "10.0.0.200", 80, TCP_SYN), UPLINK, DB_DIP, PRIVATE_VIP);
		EXPECT(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, DB_DIP, 4000, PRIVATE_VIP, 80, TCP_SYN)), WEB, "10.0.0.6",
		       "10.0.0.5");
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 8080, "10.0.0.6", 4000, TCP_SYN | TCP_ACK), DB, "10.0.0.200", "10.0.0.6");
		EXPECT(UPLINK, by_mux(DB_DIP, tcp(UPLINK, FAR_DIP, 4000, "198.18.7.201", 81, TCP_SYN)), DB, "10.0.0.7",
		       "10.0.0.201");
		EXPECT(DB, tcp(DB, "10.0.0.201", 81, "10.0.0.7", 4000, TCP_SYN | TCP_ACK), UPLINK, "198.18.7.201", FAR_DIP);
	}
}
END_TEST

START_TEST(a_backend_may_call_its_own_private_vip)
{
	for (int family = 0; begin(family); family++) {
		EXPECT(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, WEB_DIP, 4000, PRIVATE_VIP, 80, TCP_SYN)), WEB, "10.0.0.200",
		       "10.0.0.5");
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 8080, "10.0.0.200", 4000, TCP_SYN | TCP_ACK), WEB, "10.0.0.200", "10.0.0.5");
		review();
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 8080, "10.0.0.200", 4000, TCP_ACK), WEB, "10.0.0.200", "10.0.0.5");
	}
}
END_TEST

START_TEST(a_public_vip_serves_no_dip_of_a_network_and_no_hidden_client)
{
	static const char *const clients[] = { FAR_DIP, FAR_BANK_DIP, "10.0.5.7" };
	for (int family = 0; begin(family); family++) {
		for (size_t i = 0; i < sizeof clients / sizeof *clients; i++) {
			EXPECT_STOPPED(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, clients[i], 4000, PUBLIC_VIP, 80, TCP_SYN)));
			EXPECT_STOPPED(UPLINK, by_mux(DB_DIP, tcp(UPLINK, clients[i], 4000, FLOATING_IP, 22, TCP_ACK)));
			EXPECT_STOPPED(UPLINK, by_mux(DB_DIP, echo(UPLINK, clients[i], FLOATING_IP)));
		}
		EXPECT_STOPPED(UPLINK, by_mux(PLAIN_DIP, tcp(UPLINK, FAR_DIP, 4000, "203.0.113.10", 80, TCP_SYN)));
		ck_assert_uint_eq(f.agent.flows.n_flows, 0);
		EXPECT(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, CLIENT, 4000, PUBLIC_VIP, 80, TCP_SYN)), WEB, CLIENT, "10.0.0.5");
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 8081, CLIENT, 4000, TCP_SYN | TCP_ACK), UPLINK, PUBLIC_VIP, CLIENT);
		EXPECT(UPLINK, by_mux(DB_DIP, udp(UPLINK, "10.1.2.11", 4000, FLOATING_IP, 9)), DB, "10.1.2.11", "10.0.0.6");
	}
}
END_TEST

START_TEST(a_member_leaves_by_a_vip_even_towards_the_data_centre)
{
	static const char *const servers[] = { CLIENT, "10.1.2.11", RESOLVER };
	for (int family = 0; begin(family); family++) {
		for (size_t i = 0; i < sizeof servers / sizeof *servers; i++) {
			EXPECT(WEB, tcp(WEB, "10.0.0.5", 4000, servers[i], 53, TCP_SYN), UPLINK, PUBLIC_VIP, servers[i]);
			EXPECT(DB, tcp(DB, "10.0.0.6", 4000, servers[i], 53, TCP_ACK), UPLINK, FLOATING_IP, servers[i]);
		}
		EXPECT(WEB, tcp(WEB, "10.0.0.5", 4000, PLAIN_DIP, 22, TCP_SYN), PLAIN, PUBLIC_VIP, PLAIN_DIP);
		EXPECT(DB, udp(DB, "10.0.0.6", 4000, PLAIN_DIP, 9), PLAIN, FLOATING_IP, PLAIN_DIP);
	}
}
END_TEST

START_TEST(a_member_without_a_way_out_is_refused)
{
	for (int family = 0; begin(family); family++) {
		last = pass(TELLER, tcp(TELLER, "10.0.0.5", 4000, PLAIN_DIP, 22, TCP_SYN));
		ck_assert(last.reason == DROP_OUTSIDE_NETWORK && arrives(last, TELLER, PLAIN_DIP, "10.0.0.5"));
		ck_assert((l4_of(last)[13] & TCP_RST) != 0);
		EXPECT_STOPPED(TELLER, tcp(TELLER, "10.0.0.5", 4000, CLIENT, 22, TCP_ACK));
		EXPECT_STOPPED(TELLER, piece(udp(TELLER, "10.0.0.5", 4000, CLIENT, 9), 0));
		ck_assert_int_eq(pass(TELLER, piece(udp(TELLER, "10.0.0.5", 4000, CLIENT, 9), 5)).verdict, AGENT_DROP);
		for (uint32_t i = 0; i < AGENT_ERROR_PPS; i++) {
			last = pass(TELLER, i % 2 == 0 ? echo(TELLER, "10.0.0.5", CLIENT) : udp(TELLER, "10.0.0.5", 1, CLIENT, 9));
			ck_assert(last.reason == DROP_OUTSIDE_NETWORK && arrives(last, TELLER, CLIENT, "10.0.0.5"));
			ck_assert(has_addresses(l4_of(last) + 8, "10.0.0.5", CLIENT));
		}
		EXPECT_STOPPED(TELLER, echo(TELLER, "10.0.0.5", CLIENT));
	}
}
END_TEST

static void use_outside(bool has_outside)
{
	struct change c = members_network("bank");
	c.network->has_outside = has_outside;
	fixture_change(&f, c);
	review();
}

START_TEST(the_outside_address_serves_only_networks_that_ask_for_it)
{
	for (int family = 0; begin(family); family++) {
		struct change host = { .key = object_key_of_name(OBJECT_HOST, "host1"),
			                   .node = *store_lookup_host(&f.store, "host1") };
		host.node.outside =
			(struct outside){ { test_addr("203.0.113.60"), test_addr(fixture_ip6("203.0.113.60")) }, 64 };
		fixture_change(&f, host);
		struct change teller = members_put_dip(addr("198.18.8.5"), TELLER);
		teller.dip.outside_slot = 1;
		fixture_change(&f, teller);
		ck_assert_int_eq(pass(TELLER, udp(TELLER, "10.0.0.5", 4000, CLIENT, 9)).reason, DROP_OUTSIDE_NETWORK);
		use_outside(true);
		fixture_lease(&f, addr("203.0.113.60"), addr("198.18.8.5"),
		              outside_first_port(&host.node.outside, &teller.dip.dip, 1), 64, 1);
		EXPECT(TELLER, udp(TELLER, "10.0.0.5", 4000, CLIENT, 9), UPLINK, "203.0.113.60", CLIENT);
		use_outside(false);
		ck_assert_int_eq(pass(TELLER, udp(TELLER, "10.0.0.5", 4000, CLIENT, 9)).reason, DROP_OUTSIDE_NETWORK);
	}
}
END_TEST

START_TEST(the_infrastructure_is_closed_to_members_whatever_the_settings_say)
{
	for (int family = 0; begin(family); family++) {
		const char *host = is_ip6 ? "2001:db8::10:2:0:23" : "10.2.0.23";
		fixture_change(&f, test_put_node(OBJECT_HOST, "host3", host));
		EXPECT_DROP(WEB, tcp(WEB, "10.0.0.5", 4000, "10.2.0.23", 22, TCP_SYN), DROP_INFRASTRUCTURE);
		EXPECT_DROP(DB, udp(DB, "10.0.0.6", 4000, "10.2.0.23", 9), DROP_INFRASTRUCTURE);
		EXPECT(PLAIN, udp(PLAIN, PLAIN_DIP, 4000, "10.2.0.23", 9), UPLINK, PLAIN_DIP, "10.2.0.23");
		if (!is_ip6)
			EXPECT_DROP(DB, udp(DB, "10.0.0.6", 4000, "169.254.169.254", 9), DROP_INFRASTRUCTURE);
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		c.settings.closed[c.settings.n_closed++] = c.settings.network_prefixes[is_ip6];
		fixture_change(&f, c);
		EXPECT(DB, udp(DB, "10.0.0.6", 4000, "10.0.0.7", 9), UPLINK, DB_DIP, FAR_DIP);
	}
}
END_TEST

START_TEST(a_blocked_port_is_closed_to_members_on_every_way)
{
	for (int family = 0; begin(family); family++) {
		fixture_change(&f, test_put_blocked(&f.store.settings, "out tcp 25 to anywhere"));
		EXPECT_DROP(WEB, tcp(WEB, "10.0.0.5", 4000, CLIENT, 25, TCP_SYN), DROP_BLOCKED);
		EXPECT_DROP(DB, tcp(DB, "10.0.0.6", 4000, CLIENT, 25, TCP_SYN), DROP_BLOCKED);
		EXPECT_DROP(DB, tcp(DB, "10.0.0.6", 4000, "10.0.0.5", 25, TCP_SYN), DROP_BLOCKED);
		EXPECT_DROP(DB, tcp(DB, "10.0.0.6", 4000, "10.0.0.7", 25, TCP_SYN), DROP_BLOCKED);
		EXPECT(DB, tcp(DB, "10.0.0.6", 4000, "10.0.0.7", 26, TCP_SYN), UPLINK, DB_DIP, FAR_DIP);
		fixture_change(&f, test_with_exemption(test_put_policy(addr(DB_DIP), "shop", ""),
		                                       test_rule("out any to anywhere").traffic));
		EXPECT(DB, tcp(DB, "10.0.0.6", 4000, CLIENT, 25, TCP_SYN), UPLINK, "203.0.113.50", CLIENT);
	}
}
END_TEST

START_TEST(an_open_service_sees_the_dip_and_may_only_answer)
{
	static const char *const dips[] = { [WEB] = WEB_DIP, [DB] = DB_DIP, [TELLER] = "198.18.8.5" };
	for (int family = 0; begin(family); family++) {
		for (uint16_t vm = WEB; vm <= (uint16_t)TELLER; vm++) {
			const char *own = vm == DB ? "10.0.0.6" : "10.0.0.5";
			for (int i = 0; i < 2; i++) {
				EXPECT(vm, udp(vm, own, 4000, RESOLVER, 53), UPLINK, dips[vm], RESOLVER);
				EXPECT(UPLINK, udp(UPLINK, RESOLVER, 53, dips[vm], 4000), vm, RESOLVER, own);
			}
			EXPECT_STOPPED(UPLINK, udp(UPLINK, RESOLVER, 53, dips[vm], 4001));
			for (uint16_t offset = 0; offset <= 5; offset += 5) {
				EXPECT(vm, piece(udp(vm, own, 4000, RESOLVER, 53), offset), UPLINK, dips[vm], RESOLVER);
				EXPECT(UPLINK, piece(udp(UPLINK, RESOLVER, 53, dips[vm], 4000), offset), vm, RESOLVER, own);
			}
			EXPECT(vm, error(vm, own, RESOLVER, udp(UPLINK, RESOLVER, 53, own, 4000)), UPLINK, dips[vm], RESOLVER);
		}
		// The reply to the service's own call must not take the DIP.
		EXPECT(UPLINK, by_mux(DB_DIP, udp(UPLINK, RESOLVER, 53, FLOATING_IP, 9)), DB, RESOLVER, "10.0.0.6");
		EXPECT(DB, udp(DB, "10.0.0.6", 9, RESOLVER, 53), UPLINK, FLOATING_IP, RESOLVER);
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		c.settings.n_open = 0;
		fixture_change(&f, c);
		EXPECT_STOPPED(UPLINK, udp(UPLINK, RESOLVER, 53, "198.18.8.5", 4000));
		ck_assert_int_eq(pass(TELLER, udp(TELLER, "10.0.0.5", 4000, RESOLVER, 53)).reason, DROP_OUTSIDE_NETWORK);
	}
}
END_TEST

START_TEST(an_open_service_answers_a_member_that_has_asked_by_its_floating_ip_and_admits_nobody)
{
	for (int family = 0; begin(family); family++) {
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		c.settings.translates_open = true;
		fixture_change(&f, c);
		fixture_change(&f, test_put_group("shop", "db", "out udp to anywhere"));
		fixture_change(&f, test_put_policy(addr(DB_DIP), "shop", "db"));
		EXPECT(DB, udp(DB, "10.0.0.6", 4000, RESOLVER, 53), UPLINK, FLOATING_IP, RESOLVER);
		EXPECT(UPLINK, by_mux(DB_DIP, udp(UPLINK, RESOLVER, 53, FLOATING_IP, 4000)), DB, RESOLVER, "10.0.0.6");
		EXPECT_DROP(UPLINK, by_mux(DB_DIP, udp(UPLINK, RESOLVER, 53, FLOATING_IP, 4001)), DROP_GROUP_IN);
	}
}
END_TEST

START_TEST(errors_arrive_with_private_addresses_and_cannot_be_forged_from_the_internet)
{
	for (int family = 0; begin(family); family++) {
		const struct test_frame to_peer = udp(UPLINK, DB_DIP, 4000, FAR_DIP, 9);
		EXPECT(UPLINK, error(UPLINK, "10.2.0.1", DB_DIP, to_peer), DB, "10.2.0.1", "10.0.0.6");
		ck_assert(has_addresses(l4_of(last) + 8, "10.0.0.6", "10.0.0.7"));
		EXPECT(UPLINK, error(UPLINK, "10.0.5.9", DB_DIP, to_peer), DB, "10.0.5.1", "10.0.0.6");
		EXPECT(UPLINK, error(UPLINK, FAR_DIP, DB_DIP, to_peer), DB, "10.0.0.7", "10.0.0.6");
		EXPECT_STOPPED(UPLINK, error(UPLINK, FAR_BANK_DIP, DB_DIP, to_peer));
		EXPECT_STOPPED(UPLINK, error(UPLINK, "10.2.0.1", DB_DIP, udp(UPLINK, DB_DIP, 4000, CLIENT, 9)));
		const struct test_frame to_client = udp(UPLINK, FLOATING_IP, 4000, CLIENT, 9);
		EXPECT(UPLINK, by_mux(DB_DIP, error(UPLINK, "10.0.0.9", FLOATING_IP, to_client)), DB, "10.0.0.1", "10.0.0.6");
		EXPECT_STOPPED(UPLINK, by_mux(DB_DIP, error(UPLINK, CLIENT, FLOATING_IP, to_peer)));
		EXPECT_STOPPED(UPLINK,
		               by_mux(DB_DIP, error(UPLINK, CLIENT, FLOATING_IP, udp(UPLINK, FLOATING_IP, 1, FAR_DIP, 9))));
		EXPECT_STOPPED(UPLINK,
		               by_mux(DB_DIP, error(UPLINK, CLIENT, FLOATING_IP, udp(UPLINK, "10.0.0.6", 1, "10.0.0.7", 9))));
	}
}
END_TEST

START_TEST(groups_name_private_addresses)
{
	for (int family = 0; begin(family); family++) {
		fixture_change(
			&f,
			test_put_group("shop", "db",
		                   is_ip6 ? "in tcp 5432 from fd12:0:0:5::/64, in udp from fd00:a::/40, out udp to fd12::7/128"
		                          : "in tcp 5432 from 10.0.5.0/24, in udp from 198.18.0.0/15, out udp to 10.0.0.7/32"));
		fixture_change(&f, test_put_policy(addr(DB_DIP), "shop", "db"));
		EXPECT(UPLINK, tcp(UPLINK, "198.18.9.7", 4000, DB_DIP, 5432, TCP_SYN), DB, "10.0.5.7", "10.0.0.6");
		EXPECT_DROP(UPLINK, tcp(UPLINK, FAR_DIP, 4000, DB_DIP, 5432, TCP_SYN), DROP_GROUP_IN);
		EXPECT_DROP(WEB, udp(WEB, "10.0.0.5", 4000, "10.0.0.6", 9), DROP_GROUP_IN);
		EXPECT(DB, udp(DB, "10.0.0.6", 4000, "10.0.0.7", 9), UPLINK, DB_DIP, FAR_DIP);
		EXPECT_DROP(DB, udp(DB, "10.0.0.6", 4000, "10.0.0.8", 9), DROP_GROUP_OUT);
		// The flow by which the groups track a connection of the floating IP does not open the DIP.
		fixture_change(&f, test_put_group("shop", "db", "out udp to anywhere"));
		EXPECT(DB, udp(DB, "10.0.0.6", 4000, CLIENT, 9), UPLINK, FLOATING_IP, CLIENT);
		EXPECT_STOPPED(UPLINK, udp(UPLINK, CLIENT, 9, DB_DIP, 4000));
	}
}
END_TEST

START_TEST(the_access_lists_of_a_public_vip_do_not_stand_between_members)
{
	for (int family = 0; begin(family); family++) {
		fixture_close_walls(&f);
		fixture_add_access(&f, addr(PUBLIC_VIP), 80, is_ip6 ? "2001:db8:1::/64" : "192.0.2.0/24", true);
		EXPECT_DROP(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, CLIENT, 4000, PUBLIC_VIP, 80, TCP_SYN)), DROP_ACCESS_DENIED);
		EXPECT(UPLINK, tcp(UPLINK, FAR_DIP, 4000, WEB_DIP, 8081, TCP_SYN), WEB, "10.0.0.7", "10.0.0.5");
	}
}
END_TEST

START_TEST(a_flow_ends_when_a_new_subnet_hides_its_client)
{
	for (int family = 0; begin(family); family++) {
		EXPECT(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, "10.0.6.7", 4000, PUBLIC_VIP, 80, TCP_SYN)), WEB, "10.0.6.7",
		       "10.0.0.5");
		EXPECT(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, CLIENT, 4000, PUBLIC_VIP, 80, TCP_SYN)), WEB, CLIENT, "10.0.0.5");
		struct change c = members_network("shop");
		c.network->subnets[c.network->n_subnets++] =
			(struct ip_prefix){ test_addr(addr("10.0.6.0")), is_ip6 ? 64 : 24 };
		c.network->blocks[c.network->n_blocks++] =
			(struct ip_prefix){ test_addr(addr("198.18.10.0")), is_ip6 ? 64 : 24 };
		fixture_change(&f, c);
		EXPECT_STOPPED(UPLINK, by_mux(WEB_DIP, tcp(UPLINK, "10.0.6.7", 4000, PUBLIC_VIP, 80, TCP_ACK)));
		review();
		ck_assert(f.agent.flows.n_flows == 1 && f.agent.counters.flows_forbidden == 1);
	}
}
END_TEST

// The shop's second subnet has the addresses of the bank's block, and its own block those of a third subnet.
START_TEST(a_subnet_may_have_the_addresses_of_any_block)
{
	for (int family = 0; begin(family); family++) {
		struct change c = members_network("shop");
		c.network->subnets[2 + is_ip6].addr = test_addr(addr("198.18.8.0"));
		c.network->subnets[c.network->n_subnets++] = c.network->blocks[2 + is_ip6];
		c.network->blocks[c.network->n_blocks++] =
			(struct ip_prefix){ test_addr(addr("198.18.10.0")), is_ip6 ? 64 : 24 };
		fixture_change(&f, c);
		EXPECT(WEB, udp(WEB, "10.0.0.5", 1, "198.18.8.5", 2), UPLINK, WEB_DIP, "198.18.9.5");
		EXPECT(WEB, udp(WEB, "10.0.0.5", 1, "198.18.9.5", 2), UPLINK, WEB_DIP, "198.18.10.5");
		EXPECT(UPLINK, udp(UPLINK, "198.18.9.5", 2, WEB_DIP, 1), WEB, "198.18.8.5", "10.0.0.5");
		EXPECT_STOPPED(UPLINK, udp(UPLINK, FAR_BANK_DIP, 2, WEB_DIP, 1));
	}
}
END_TEST

// As the control thread does it: the snapshot is brought up to the store, and keeps what it can.
static void update(struct change c)
{
	struct config_change change;
	ck_assert_int_eq(config_change_init(&change, &f.store, &(struct change_list){ .n = 1, .items = &c }, false), 0);
	struct agent_config *spare;
	ck_assert_int_eq(agent_config_create(&f.store, f.host, MEMBERS_PORTS, f.handles, f.config, &spare, NULL), 0);
	ck_assert(!change.is_all && store_apply(&f.store, &c) == 0);
	ck_assert_int_eq(agent_config_update(spare, &f.store, f.host, f.handles, &change, f.config), 0);
	agent_config_destroy(f.config);
	f.agent.config = f.config = spare;
	config_change_fini(&change);
	change_fini(&c);
}

START_TEST(the_walls_of_members_come_with_the_first_one_and_outlast_updates)
{
	static const char *const dips[] = { WEB_DIP, DB_DIP, "198.18.8.5" };
	members_init(&f, 16);
	is_ip6 = false;
	update(test_put_policy(PLAIN_DIP, "shop", "")); // so that there are walls without members, too
	for (int i = 0; i < 6; i++)
		update(test_delete(OBJECT_DIP, members_addr(dips[i / 2], i % 2 == 1)));
	ck_assert(f.config->n_networks == 0 && !f.config->walls->has_members);
	update(members_put_dip(DB_DIP, WEB));
	update(test_put_node(OBJECT_HOST, "host3", "10.2.0.23"));
	update(test_put_group("shop", "a", ""));
	EXPECT_DROP(WEB, udp(WEB, "10.0.0.6", 1, "10.2.0.23", 2), DROP_INFRASTRUCTURE);
	EXPECT_DROP(WEB, udp(WEB, "10.0.0.6", 1, "169.254.169.254", 2), DROP_INFRASTRUCTURE);
	EXPECT(WEB, udp(WEB, "10.0.0.6", 1, "10.0.0.7", 2), UPLINK, DB_DIP, FAR_DIP);
	fixture_fini(&f);
}
END_TEST

static enum dip_problem problem_of(const char *dip)
{
	const struct ip_addr wanted = test_addr(addr(dip));
	for (uint32_t i = 0; i < f.config->n_dips; i++)
		if (ip_addr_equal(&f.config->dips[i].dip, &wanted))
			return f.config->dips[i].problem;
	ck_abort();
}

START_TEST(a_port_is_in_one_known_network_or_closed)
{
	for (int family = 0; begin(family); family++) {
		fixture_change(&f, members_put_dip(addr("198.18.8.9"), WEB));
		ck_assert_int_eq(problem_of("198.18.8.9"), DIP_NETWORK_CONFLICT);
		fixture_change(&f, members_put_dip(addr("198.18.8.9"), PLAIN));
		ck_assert_int_eq(problem_of("198.18.8.9"), DIP_NETWORK_CONFLICT);
		const struct ip_addr bank = network_id("bank", "prod");
		fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &bank), .is_delete = true });
		ck_assert_int_eq(problem_of("198.18.8.5"), DIP_UNKNOWN_NETWORK);
		EXPECT_DROP(UPLINK, udp(UPLINK, FAR_BANK_DIP, 9, "198.18.8.5", 4000), DROP_NOT_FOR_US);
		ck_assert_int_eq(pass(TELLER, udp(TELLER, "198.18.8.5", 1, CLIENT, 9)).verdict, AGENT_DROP);
	}
}
END_TEST

START_TEST(each_subnet_has_a_gateway_and_probes_pass)
{
	for (int family = 0; begin(family); family++) {
		EXPECT(WEB, echo(WEB, "10.0.0.5", "10.0.0.1"), WEB, "10.0.0.1", "10.0.0.5");
		EXPECT(WEB, echo(WEB, "10.0.0.5", "10.0.5.1"), WEB, "10.0.5.1", "10.0.0.5");
		const char *prober = is_ip6 ? FIXTURE_PROBE_ADDRESS6 : FIXTURE_PROBE_ADDRESS;
		struct test_tuple t = members_tuple(UPLINK, prober, 4000, addr("198.18.8.5"), 80);
		frame = test_tcp(&t, TCP_SYN, NULL, 0);
		last = fixture_from_host(&f, &frame);
		members_leave(&f.agent, &last);
		ck_assert(last.verdict == AGENT_TO_VM && last.port == TELLER);
		t = members_tuple(TELLER, addr("10.0.0.5"), 80, prober, 4000);
		ck_assert_int_eq(pass(TELLER, test_tcp(&t, TCP_SYN | TCP_ACK, NULL, 0)).verdict, AGENT_TO_TAP);
	}
}
END_TEST

START_TEST(an_http_probe_names_the_private_address)
{
	for (int family = 0; begin(family); family++) {
		const struct ip_addr vip_addr = test_addr(addr(PUBLIC_VIP));
		struct vip_config *vip = vip_config_clone(store_lookup_vip(&f.store, &vip_addr));
		vip->endpoints[0].probe = (struct probe){
			.type = PROBE_HTTP, .path = "/", .interval_ms = 1000, .timeout_ms = 500, .up = 1, .down = 1
		};
		fixture_change(&f, test_put_vip(vip));
		struct probes probes = { 0 };
		char host[PROBE_AUTHORITY_BYTES];
		ck_assert(probes_configure(&probes, &f.store, f.host, f.agent.now) == 0 && probes.n_targets == 1);
		probe_what_authority(&probes.targets[0].what, host);
		ck_assert_str_eq(host, is_ip6 ? "[fd12::5]:8081" : "10.0.0.5:8081");
		probes_fini(&probes);
	}
}
END_TEST

static const struct mac *web_mac(void)
{
	return &f.config->ports[WEB].mac;
}

// By multicast, or to the gateway's MAC address, as a VM confirms a neighbor.
static struct agent_packet solicit(const char *target, bool is_unicast)
{
	frame = (struct test_frame){ .offset = TEST_HEADROOM, .len = ND_SOLICITATION_BYTES };
	nd_write_solicitation(test_data(&frame), web_mac(), test_ip6("fd12::5"), test_ip6(target),
	                      is_unicast ? &FIXTURE_GATEWAY_MAC : NULL);
	return members_pass(&f, WEB, &frame);
}

START_TEST(arp_and_neighbor_discovery_speak_private_addresses)
{
	static const struct mac all = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
	struct arp_info arp;
	struct nd_info nd;
	struct parsed ip;
	members_init(&f, 16);
	last = pass(WEB, test_arp(ARP_REQUEST, web_mac(), "10.0.0.5", &all, "10.0.0.6", &all));
	ck_assert(last.verdict == AGENT_TO_VM && arp_parse(last.frame, last.len, &arp) == DROP_NONE);
	ck_assert(arp.sender_ip == test_ip4("10.0.0.6") && arp.target_ip == test_ip4("10.0.0.5"));
	EXPECT_DROP(WEB, test_arp(ARP_REQUEST, web_mac(), "0.0.0.0", &all, "10.0.0.5", &all), DROP_NOT_FOR_US);
	EXPECT_DROP(WEB, test_arp(ARP_REQUEST, web_mac(), "10.0.0.6", &all, "10.0.0.1", &all), DROP_SPOOFED_SOURCE);
	EXPECT_STOPPED(WEB, test_arp(ARP_REQUEST, web_mac(), "10.0.0.5", &all, DB_DIP, &all));
	for (int is_unicast = 0; is_unicast <= 1; is_unicast++) {
		last = solicit("fd12::6", is_unicast);
		ck_assert(last.verdict == AGENT_TO_VM && test_parse(last.frame, last.len, &ip) == DROP_NONE);
		ck_assert_int_eq(nd_parse(last.frame, &ip, &nd), DROP_NONE);
		ck_assert(ip6_addr_equal(nd.target, test_ip6("fd12::6")) && ip6_addr_equal(nd.dst, test_ip6("fd12::5")));
	}
	ck_assert_int_eq(solicit("fd12::5", false).reason, DROP_NOT_FOR_US);
	struct test_tuple t = members_tuple(WEB, "fd12::5", 0, "fd12::6", 0);
	t.ttl = 255;
	t.ip_options_bytes = 8;
	EXPECT_DROP(WEB, test_icmp(&t, ICMP6_NEIGHBOR_SOLICITATION, 0, 0, 0, test_ip6("fd00:a:0:7::6"), IP6_ADDR_BYTES),
	            DROP_ND_MALFORMED);
	fixture_fini(&f);
}
END_TEST

static bool is_answered_on_segment(const char *dip)
{
	static const struct mac all = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
	return pass(UPLINK, test_arp(ARP_REQUEST, &TEST_MAC_A, "10.0.0.1", &all, dip, &all)).verdict == AGENT_TO_UPLINK;
}

static bool is_announced_on_segment(const char *dip)
{
	uint8_t room[AGENT_FRAME_BYTES_MAX];
	const struct ip_addr address = test_addr(dip);
	return moves_write_announcement(&f.agent, &address, room) > 0;
}

START_TEST(a_shared_uplink_speaks_on_the_segment_for_members_alone)
{
	members_init(&f, 16);
	ck_assert(!is_answered_on_segment(WEB_DIP) && !is_announced_on_segment(WEB_DIP));
	f.agent.settings.proxies_members = true;
	ck_assert(is_answered_on_segment(WEB_DIP) && is_announced_on_segment(WEB_DIP));
	ck_assert(is_announced_on_segment("fd00:a:0:7::5"));
	ck_assert(!is_answered_on_segment(PLAIN_DIP) && !is_announced_on_segment(PLAIN_DIP));
	ck_assert(!is_answered_on_segment(FAR_DIP));
	fixture_fini(&f);
}
END_TEST

static bool answer_has(const void *bytes, size_t n)
{
	return last.verdict == AGENT_TO_VM && memmem(last.frame, last.len, bytes, n) != NULL;
}

START_TEST(dhcp_gives_the_private_address_and_the_subnets_mask_gateway_and_resolver)
{
	static const struct mac group = { { 0x33, 0x33, 0, 1, 0, 2 } };
	static const uint8_t solicit6[] = { 1, 'x', 'i', 'd', 0, 1, 0, 4, 9, 9, 9, 9, 0, 3, 0, 12, 0, 0, 0, 7, [27] = 0 };
	uint8_t renewal[244] = { 1, 1, 6, [12] = 10, 0, 0, 5, [236] = 99, 130, 83, 99, 53, 1, 3, 255 };
	members_init(&f, 16);
	memcpy(renewal + 28, web_mac(), MAC_BYTES);
	struct test_tuple t = members_tuple(WEB, "10.0.0.5", DHCP_CLIENT_PORT, "169.254.0.1", DHCP_SERVER_PORT);
	is_ip6 = false;
	EXPECT(WEB, test_udp(&t, renewal, sizeof renewal), WEB, "169.254.0.1", "10.0.0.5");
	ck_assert_uint_eq(load32(l4_of(last) + 8 + 16), test_ip4("10.0.0.5"));
	ck_assert(answer_has("\x01\x04\xff\xff\xff\0", 6) && answer_has("\x03\x04\x0a\0\0\x01", 6));
	ck_assert(answer_has("\x06\x04\xc0\0\x02\x35", 6) && !answer_has("\xc6\x12", 2));
	t = members_tuple(WEB, "fe80::5", DHCP6_CLIENT_PORT, "ff02::1:2", DHCP6_SERVER_PORT);
	t.dst_mac = &group;
	last = pass(WEB, test_udp(&t, solicit6, sizeof solicit6));
	ck_assert(answer_has(test_ip6("fd12::5"), IP6_ADDR_BYTES) &&
	          answer_has(test_ip6(fixture_ip6(RESOLVER)), IP6_ADDR_BYTES));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_further_nic_gets_no_default_route_and_as_many_of_its_networks_routes_as_fit)
{
	uint8_t renewal[247] = { 1, 1, 6, [12] = 10, 0, 0, 5, [236] = 99, 130, 83, 99, 53, 1, 3, 55, 1, 121, 255 };
	(void)begin(0);
	struct change c = members_network("shop");
	c.network->n_routes = GUEST_ROUTES_MAX;
	c.network->routes = memory_array(GUEST_ROUTES_MAX, sizeof *c.network->routes);
	for (uint32_t i = 0; i < GUEST_ROUTES_MAX; i++)
		c.network->routes[i] = (struct network_route){ { { ip_addr_from_v4(be32_from(0xc0a80001 + i)), 32 }, true },
			                                           test_addr("10.0.0.7") };
	fixture_change(&f, c);
	for (uint32_t port = WEB; port <= DB; port++) {
		c = members_put_dip(port == WEB ? WEB_DIP : DB_DIP, (uint16_t)port);
		(void)text_copy(c.dip.vm, sizeof c.dip.vm, "twin");
		c.dip.rank = DB - port;
		fixture_change(&f, c);
	}
	memcpy(renewal + 28, web_mac(), MAC_BYTES);
	const struct test_tuple t = members_tuple(WEB, "10.0.0.5", DHCP_CLIENT_PORT, "169.254.0.1", DHCP_SERVER_PORT);
	last = pass(WEB, test_udp(&t, renewal, sizeof renewal));
	ck_assert(!answer_has("\x03\x04\x0a\0\0\x01", 6) && answer_has("\x18\x0a\0\x05\x0a\0\0\x01", 8));
	for (uint8_t i = 1; i <= GUEST_ROUTES_MAX; i++) // the other subnet has taken the last one's place
		ck_assert_int_eq(answer_has((uint8_t[]){ 32, 192, 168, 0, i, 10, 0, 0, 1 }, 9), i < GUEST_ROUTES_MAX);
	fixture_change(&f, test_delete(OBJECT_VIP, FLOATING_IP));
	last = pass(WEB, test_udp(&t, renewal, sizeof renewal));
	ck_assert(answer_has("\x03\x04\x0a\0\0\x01", 6));
	fixture_fini(&f);
}
END_TEST

START_TEST(a_large_frame_between_members_passes_whole)
{
	for (int family = 0; begin(family); family++) {
		const struct test_tuple t = members_tuple(WEB, addr("10.0.0.5"), 4000, addr("10.0.0.7"), 22);
		frame = test_tcp(&t, TCP_ACK, NULL, 1800);
		last =
			(struct agent_packet){ .frame = test_data(&frame), .len = frame.len | AGENT_LARGE, .segment_bytes = 600 };
		ck_assert(members_enter(&f.agent, &last, WEB));
		agent_outbound(&f.agent, &last, 1);
		ck_assert_msg(arrives(last, UPLINK, WEB_DIP, FAR_DIP), "got %s", text_of(last));
	}
}
END_TEST

START_TEST(a_capture_shows_the_addresses_that_the_vm_sees)
{
	for (int family = 0; begin(family); family++) {
		frame = by_mux(WEB_DIP, tcp(UPLINK, FAR_DIP, 4000, PRIVATE_VIP, 80, TCP_SYN));
		network_port_show(f.config, AGENT_NO_PORT, test_data(&frame), frame.len);
		ck_assert(
			has_addresses(test_data(&frame) + ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES), "10.0.0.7", "10.0.0.200"));
		frame = udp(TELLER, "198.18.8.5", 1, FAR_BANK_DIP, 2);
		network_port_show(f.config, TELLER, test_data(&frame), frame.len);
		ck_assert(has_addresses(test_data(&frame) + ETH_BYTES, "10.0.0.5", "10.0.0.7"));
	}
}
END_TEST

static struct explain_answer explain(const char *dip, const char *dst)
{
	const struct explain_query query = { .is_from_vm = true,
		                                 .is_first = true,
		                                 .src = test_addr(addr(dip)),
		                                 .dst = test_addr(addr(dst)),
		                                 .src_port = 4000,
		                                 .dst_port = 22,
		                                 .protocol = IP_PROTO_TCP };
	struct explain_answer answer;
	struct agent_explainer *x = agent_explainer_create();
	ck_assert_uint_eq(agent_explain(x, &f.agent, &query, &answer), NO_SHARD);
	agent_explainer_destroy(x);
	return answer;
}

START_TEST(explain_follows_a_packet_through_the_port)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_uint_eq(explain(WEB_DIP, DB_DIP).verdict, EXPLAIN_DELIVERED);
		ck_assert_uint_eq(explain(WEB_DIP, "10.0.0.6").verdict, EXPLAIN_DELIVERED);
		struct explain_answer answer = explain("198.18.8.5", DB_DIP);
		ck_assert(answer.verdict == EXPLAIN_DROPPED && strcmp(answer.reason, "outside_network") == 0);
		answer = explain("198.18.8.5", CLIENT);
		ck_assert(answer.verdict == EXPLAIN_ANSWERED && strcmp(answer.reason, "outside_network") == 0);
	}
}
END_TEST

START_TEST(a_resolver_that_the_subnet_hides_is_reached_at_an_alias)
{
	uint8_t renewal[244] = { 1, 1, 6, [12] = 10, 0, 0, 5, [236] = 99, 130, 83, 99, 53, 1, 3, 255 };
	for (int family = 0; begin(family); family++) {
		const char *alias = is_ip6 ? "fd00:a9fe:53::6" : "169.254.53.6";
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
		c.settings.resolvers[c.settings.n_resolvers++].address = test_addr(addr("10.0.0.6")); // as DB has it
		c.settings.resolvers[c.settings.n_resolvers++].address = test_addr(addr("10.0.5.6"));
		fixture_change(&f, c);
		const struct test_tuple t = members_tuple(WEB, addr("10.0.0.5"), 4000, alias, 53);
		const struct test_frame query = test_udp(&t, nullptr, 32);
		const uint32_t n_bytes = is_ip6 ? IP6_ADDR_BYTES : 4;
		const struct ip_addr wanted = test_addr(alias);
		const uint8_t *alias_bytes = wanted.bytes + IP6_ADDR_BYTES - n_bytes;
		const uint32_t src_off = is_ip6 ? 8 : 12;
		EXPECT(WEB, query, UPLINK, WEB_DIP, "10.0.0.6");
		last = pass(UPLINK, udp(UPLINK, "10.0.0.6", 53, WEB_DIP, 4000));
		ck_assert(last.verdict == AGENT_TO_VM && test_checksums_ok(last.frame, last.len, nullptr));
		ck_assert_mem_eq(last.frame + ETH_BYTES + src_off, alias_bytes, n_bytes);
		last = pass(UPLINK, error(UPLINK, "10.0.0.6", WEB_DIP, udp(UPLINK, WEB_DIP, 4000, "10.0.0.6", 53)));
		ck_assert(last.verdict == AGENT_TO_VM && test_checksums_ok(last.frame, last.len, nullptr));
		ck_assert_mem_eq(l4_of(last) + 8 + src_off + n_bytes, alias_bytes, n_bytes);
		EXPECT_STOPPED(UPLINK, udp(UPLINK, "10.0.0.6", 22, WEB_DIP, 4000));
		const struct test_tuple to_ssh = members_tuple(TELLER, addr("10.0.0.5"), 4000, alias, 22);
		last = pass(TELLER, test_udp(&to_ssh, nullptr, 32));
		ck_assert_int_eq(last.reason, DROP_OUTSIDE_NETWORK);
		EXPECT(WEB, udp(WEB, "10.0.0.5", 4000, "10.0.0.6", 53), DB, "10.0.0.5", "10.0.0.6");
		EXPECT(DB, udp(DB, "10.0.0.6", 53, "10.0.0.5", 4000), WEB, "10.0.0.6", "10.0.0.5");
		if (is_ip6)
			continue;
		c = members_network("shop");
		c.network->n_dns = 0;
		fixture_change(&f, c);
		memcpy(renewal + 28, web_mac(), MAC_BYTES);
		const struct test_tuple to_agent =
			members_tuple(WEB, "10.0.0.5", DHCP_CLIENT_PORT, "169.254.0.1", DHCP_SERVER_PORT);
		last = pass(WEB, test_udp(&to_agent, renewal, sizeof renewal));
		ck_assert(answer_has("\x06\x08\xa9\xfe\x35\x06\xa9\xfe\x36\x06", 10) && answer_has("prod.internal", 13));
	}
}
END_TEST

SUITE_MAIN("agent members", a_subnet_may_have_the_addresses_of_any_block,
           the_walls_of_members_come_with_the_first_one_and_outlast_updates, a_plain_vm_cannot_pass_for_a_member,
           a_floating_prefix_opens_no_network_to_its_vm, an_http_probe_names_the_private_address,
           an_open_service_answers_a_member_that_has_asked_by_its_floating_ip_and_admits_nobody,
           members_of_one_network_see_private_addresses, a_member_cannot_name_a_dip, nobody_else_reaches_a_members_dip,
           a_private_vip_serves_only_the_members_of_its_network, a_backend_may_call_its_own_private_vip,
           a_public_vip_serves_no_dip_of_a_network_and_no_hidden_client,
           a_member_leaves_by_a_vip_even_towards_the_data_centre, a_member_without_a_way_out_is_refused,
           the_outside_address_serves_only_networks_that_ask_for_it,
           the_infrastructure_is_closed_to_members_whatever_the_settings_say,
           a_blocked_port_is_closed_to_members_on_every_way, an_open_service_sees_the_dip_and_may_only_answer,
           errors_arrive_with_private_addresses_and_cannot_be_forged_from_the_internet, groups_name_private_addresses,
           the_access_lists_of_a_public_vip_do_not_stand_between_members,
           a_flow_ends_when_a_new_subnet_hides_its_client, a_port_is_in_one_known_network_or_closed,
           each_subnet_has_a_gateway_and_probes_pass, a_shared_uplink_speaks_on_the_segment_for_members_alone,
           arp_and_neighbor_discovery_speak_private_addresses,
           dhcp_gives_the_private_address_and_the_subnets_mask_gateway_and_resolver,
           a_further_nic_gets_no_default_route_and_as_many_of_its_networks_routes_as_fit,
           a_large_frame_between_members_passes_whole, a_capture_shows_the_addresses_that_the_vm_sees,
           explain_follows_a_packet_through_the_port, a_resolver_that_the_subnet_hides_is_reached_at_an_alias)
