// Shared addresses at the agent: what becomes a claim, and where VRRP goes. Each test runs in both families, and its
// addresses are written as those of IPv4.
#include <string.h>

#include "common/packet/arp.h"
#include "hostagent/core/claims.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define SHARED "10.1.9.100"
#define FIRST "10.1.1.11" // at port 0
#define SECOND "10.1.1.12" // at port 1
#define FAR "10.1.2.11" // on host2
#define GROUP "224.0.0.18"
#define VRRP 112

static struct agent_fixture f;
static bool is_ip6;

static const char *addr(const char *ip4)
{
	if (is_ip6 && strcmp(ip4, GROUP) == 0)
		return "ff02::12";
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static const struct mac *mac_of(uint16_t port)
{
	return port == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
}

// FAR holds it, unless `holder` is FIRST.
static void share(const char *holder, const char *const *sharers)
{
	struct change c = test_put_dip(addr(SHARED), strcmp(holder, FIRST) == 0 ? "host1" : "host2", "vm1");
	memcpy(c.dip.mac, &FIXTURE_VM1_MAC, sizeof c.dip.mac);
	c.dip.sharing = (struct dip_sharing){ .holder = test_addr(addr(holder)), .is_claimed = true };
	while (*sharers != NULL)
		c.dip.sharing.sharers[c.dip.sharing.n_sharers++] = test_addr(addr(*sharers++));
	fixture_change(&f, c);
	claims_carry_over(NULL, f.config, f.agent.now);
}
#define SHARE(holder, ...) share(holder, (const char *const[]){ __VA_ARGS__, NULL })

// Sets up a new host for family 0 (IPv4) or 1 (IPv6), and takes down the last one. False: both are done.
static bool begin(int family)
{
	if (family > 0)
		fixture_fini(&f);
	if (family == 2)
		return false;
	is_ip6 = family == 1;
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	SHARE(FAR, FIRST, FAR);
	return true;
}

static void pass_ms(uint64_t ms)
{
	agent_set_now(&f.agent, mono_add_us(f.agent.now, ms * 1000));
}

// ---- claims ----

// The VM says that it has the shared address, unasked or in answer to a probe.
static struct agent_packet show_address(uint16_t port, bool is_announcement)
{
	static const struct mac none;
	static struct test_frame frame;
	struct nd_info probe = { 0 };
	frame = test_arp(is_announcement ? ARP_REQUEST : ARP_REPLY, mac_of(port), SHARED, &none,
	                 is_announcement ? SHARED : "0.0.0.0", &FIXTURE_GATEWAY_MAC);
	if (is_ip6) {
		memcpy(probe.target, test_ip6(addr(SHARED)), sizeof probe.target);
		memcpy(probe.src, test_ip6(is_announcement ? "::" : "fe80::1"), sizeof probe.src);
		nd_write_advertisement(test_data(&frame), mac_of(port), &probe, &FIXTURE_GATEWAY_MAC, ND_HOST, false);
		frame.len = ND_ADVERTISEMENT_BYTES;
	}
	return fixture_outbound(&f, port, &frame);
}

static struct dip_sharing collect(bool is_applied)
{
	struct change_list changes = { 0 };
	ck_assert_int_eq(claims_collect(f.config, &f.store, f.agent.now, &changes), 0);
	ck_assert_uint_le(changes.n, 1);
	const struct dip_sharing claim = changes.n > 0 ? changes.items[0].dip.sharing : (struct dip_sharing){ 0 };
	const struct ip_addr sharer = test_addr(addr(FIRST));
	ck_assert(changes.n == 0 ||
	          (ip_addr_equal(&claim.holder, &sharer) && strcmp(changes.items[0].dip.host, "host1") == 0));
	claims_on_answer(f.config, is_applied);
	change_list_fini(&changes);
	return claim;
}

START_TEST(an_announcement_is_claimed_with_its_age_until_the_leader_has_answered)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(collect(true).step, SHARING_NONE);
		ck_assert_int_eq(show_address(0, true).reason, DROP_NONE);
		ck_assert_int_eq(collect(false).step, SHARING_ANNOUNCED);
		pass_ms(1200);
		const struct dip_sharing again = collect(true);
		ck_assert(again.step == SHARING_ANNOUNCED && again.claimed_ms == 1200);
		pass_ms(1000);
		ck_assert_int_ne(collect(true).step, SHARING_ANNOUNCED);
		ck_assert_uint_eq(f.agent.counters.shared_announcements, 1);
	}
}
END_TEST

START_TEST(a_flood_of_announcements_gives_one_claim_a_second)
{
	for (int family = 0; begin(family); family++) {
		uint32_t n = 0;
		for (int i = 0; i < 500; i++, pass_ms(10)) {
			(void)show_address(0, true);
			n += collect(true).step != SHARING_NONE;
		}
		ck_assert_uint_eq(n, 5);
	}
}
END_TEST

START_TEST(a_claim_that_has_waited_is_void_unless_the_vm_still_answers)
{
	for (int family = 0; begin(family); family++) {
		(void)show_address(0, true);
		pass_ms(CLAIM_SILENCE_US / 1000);
		ck_assert_int_eq(collect(false).step, SHARING_NONE);
		(void)show_address(0, false);
		ck_assert_int_eq(collect(true).step, SHARING_ANNOUNCED);
	}
}
END_TEST

START_TEST(an_announcement_outlasts_a_change_of_the_configuration)
{
	for (int family = 0; begin(family); family++) {
		struct agent_config *before = f.config;
		(void)show_address(0, true);
		ck_assert_int_eq(agent_config_create(&f.store, "host1", 4, f.handles, before, &f.config, NULL), 0);
		claims_carry_over(before, f.config, f.agent.now);
		agent_config_destroy(before);
		f.agent.config = f.config;
		ck_assert_int_eq(collect(true).step, SHARING_ANNOUNCED);
	}
}
END_TEST

START_TEST(the_host_reports_a_vm_whose_answers_contradict_the_state)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(show_address(0, false).reason, DROP_NONE);
		ck_assert_int_eq(collect(true).step, SHARING_PRESENT);
		ck_assert_int_eq(collect(true).step, SHARING_NONE);
		SHARE(FIRST, FIRST, FAR);
		ck_assert_int_eq(collect(true).step, SHARING_NONE); // it has not been probed yet
		for (int i = 0; i < 5; i++, pass_ms(1000)) {
			(void)show_address(0, false);
			ck_assert_int_eq(collect(true).step, SHARING_NONE);
		}
		pass_ms(1500);
		ck_assert_int_eq(collect(true).step, SHARING_ABSENT);
	}
}
END_TEST

START_TEST(a_vm_that_is_no_sharer_cannot_claim)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(show_address(1, true).reason, DROP_SPOOFED_SOURCE);
		ck_assert_int_eq(collect(true).step, SHARING_NONE);
	}
}
END_TEST

START_TEST(a_backup_finds_no_duplicate_but_reaches_its_master)
{
	static const struct mac none;
	ck_assert(begin(0));
	struct test_frame probe = test_arp(ARP_REQUEST, mac_of(0), "0.0.0.0", &none, SHARED, &FIXTURE_GATEWAY_MAC);
	struct test_frame request = test_arp(ARP_REQUEST, mac_of(0), FIRST, &none, SHARED, &FIXTURE_GATEWAY_MAC);
	ck_assert_int_eq(fixture_outbound(&f, 0, &probe).verdict, AGENT_DROP);
	ck_assert_int_eq(fixture_outbound(&f, 0, &request).verdict, AGENT_TO_VM);
	fixture_fini(&f);
}
END_TEST

// ---- VRRP ----

static struct test_frame advertisement(uint16_t port, const char *src, const char *dst, uint32_t n_bytes)
{
	static const struct mac group = { { 1, 0, 0x5e, 0, 0, 18 } };
	const bool is_multicast = strcmp(dst, GROUP) == 0;
	const struct test_tuple t = { .src = is_ip6 && is_multicast ? "fe80::5" : addr(src),
		                          .dst = addr(dst),
		                          .src_mac = mac_of(port),
		                          .dst_mac = is_multicast ? &group : &FIXTURE_GATEWAY_MAC,
		                          .ttl = 255 };
	return test_ip_proto(&t, VRRP, NULL, n_bytes);
}

static struct test_frame tunnelled; // the last copy for the uplink

static bool has_packet(const struct agent_packet *p, struct test_frame *sent)
{
	return p->len == sent->len && memcmp(p->frame + ETH_BYTES, test_data(sent) + ETH_BYTES, p->len - ETH_BYTES) == 0;
}

// Where its copies go: "vm1 uplink ". Otherwise the reason of its drop.
static const char *relay(uint16_t port, struct test_frame frame)
{
	static char text[64];
	uint8_t room[VRRP_ROOM_BYTES];
	struct agent_packet copy;
	struct test_frame sent = frame;
	const struct agent_packet p = fixture_outbound(&f, port, &frame);
	if (p.verdict != AGENT_RELAY)
		return drop_reason_name(p.reason);
	text[0] = '\0';
	for (uint32_t cursor = 0; agent_next_copy(&f.agent, &p, &cursor, room, &copy);) {
		char *end = text + strlen(text);
		if (copy.verdict == AGENT_TO_VM) {
			ck_assert(has_packet(&copy, &sent));
			(void)text_format(end, 8, "vm%u ", copy.port);
			continue;
		}
		(void)text_copy(end, 8, "uplink ");
		tunnelled = (struct test_frame){ .offset = TEST_HEADROOM, .len = copy.len };
		memcpy(test_data(&tunnelled), copy.frame, copy.len);
		memcpy(test_data(&tunnelled), &TEST_MAC_B, MAC_BYTES);
	}
	return text;
}

static void become_host2(void)
{
	fixture_fini(&f);
	fixture_init_host2(&f, 64);
	fixture_add_ip6(&f);
}

START_TEST(vrrp_reaches_the_other_sharers_unchanged_whatever_their_groups_say)
{
	for (int i = 0; i < 2; i++)
		for (int family = 0; begin(family); family++) {
			struct test_frame sent = advertisement(0, FIRST, i == 0 ? GROUP : FAR, 20);
			fixture_change(&f, test_put_group("shop", "web", "in tcp 80 from anywhere, out tcp 80 to anywhere"));
			fixture_change(&f, test_put_policy(addr(FIRST), "shop", "web"));
			ck_assert_str_eq(relay(0, sent), "uplink ");
			SHARE(FAR, FIRST, SECOND, FAR);
			ck_assert_str_eq(relay(0, sent), i == 0 ? "vm1 uplink " : "uplink ");
			ck_assert_str_eq(relay(1, advertisement(1, SECOND, FIRST, 20)), "vm0 ");
			become_host2();
			SHARE(FAR, FIRST, FAR);
			const struct agent_packet p = fixture_inbound(&f, &tunnelled);
			ck_assert(p.verdict == AGENT_TO_VM && p.port == 0 && has_packet(&p, &sent));
		}
}
END_TEST

START_TEST(vrrp_of_anybody_else_is_not_relayed)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_str_eq(relay(1, advertisement(1, SECOND, GROUP, 20)), "not_for_us");
		ck_assert_str_eq(relay(0, advertisement(0, SECOND, FAR, 20)), "spoofed_source");
		ck_assert_str_eq(relay(0, advertisement(0, FIRST, SECOND, 20)), "none"); // an ordinary packet
		ck_assert_str_eq(relay(0, advertisement(0, FIRST, GROUP, 20)), "uplink ");
		become_host2();
		SHARE(FAR, SECOND, FAR); // the sender's host has not heard of this yet
		ck_assert_int_eq(fixture_inbound(&f, &tunnelled).reason, DROP_ENCAP_SOURCE);
	}
}
END_TEST

START_TEST(vrrp_is_limited_in_size_and_rate)
{
	for (int family = 0; begin(family); family++) {
		const uint32_t most_bytes = VRRP_PACKET_BYTES_MAX - (is_ip6 ? IP6_BYTES : IP4_BYTES);
		ck_assert_str_eq(relay(0, advertisement(0, FIRST, GROUP, most_bytes + 1)), "too_big");
		for (uint32_t i = 0; i < AGENT_VRRP_PPS; i++)
			ck_assert_str_eq(relay(0, advertisement(0, FIRST, GROUP, most_bytes)), "uplink ");
		ck_assert_str_eq(relay(0, advertisement(0, FIRST, GROUP, 20)), "vrrp_limited");
	}
}
END_TEST

SUITE_MAIN("agent shared addresses", an_announcement_is_claimed_with_its_age_until_the_leader_has_answered,
           a_flood_of_announcements_gives_one_claim_a_second,
           a_claim_that_has_waited_is_void_unless_the_vm_still_answers,
           an_announcement_outlasts_a_change_of_the_configuration,
           the_host_reports_a_vm_whose_answers_contradict_the_state, a_vm_that_is_no_sharer_cannot_claim,
           a_backup_finds_no_duplicate_but_reaches_its_master,
           vrrp_reaches_the_other_sharers_unchanged_whatever_their_groups_say, vrrp_of_anybody_else_is_not_relayed,
           vrrp_is_limited_in_size_and_rate)
