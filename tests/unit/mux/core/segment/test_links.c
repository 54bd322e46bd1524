// A mux that announces a VIP on further links. Each test runs for both families.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/packet/arp.h"
#include "common/packet/ethernet.h"
#include "common/packet/nd.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/mux/core/segment/lan.h"

static bool is_ip6;
static struct lan *lan;
static struct segment *mux;
static const struct ip_addr *vip;

static void set_link(uint8_t number, uint8_t version)
{
	segment_set_link(mux, number,
	                 &(struct segment_link){ "eth", { { 6, version, number } }, { { 0x33, 0x33, 7, number } } });
}

static void set_links(uint32_t links)
{
	segment_set_pool_vip(mux, 0, vip, false, links);
	claims_set_service(&mux->claims, 0, (struct vip_service){ .placement = 1, .is_barred = links == 0 });
}

// From its return on, the mux hears only the frames of the test.
static void begin(uint32_t n_muxes)
{
	lan = lan_create(is_ip6, n_muxes, 1, 1);
	lan->has_router = true;
	lan_start(lan, 0);
	lan_run(lan, 5000);
	mux = lan->muxes[0].segment;
	vip = &lan->slots.slots[0].vip;
	for (uint32_t i = 1; i < SEGMENT_LINKS; i++)
		set_link((uint8_t)i, 0);
}

// The set of links on which the mux has claimed the VIP, with the MAC address of that link.
static uint32_t take_claims(void)
{
	struct segment_frame f;
	uint32_t links = 0;
	while (segment_ring_take(mux->config.out, &f)) {
		const uint8_t *nd = f.data + ETH_BYTES + IP6_BYTES;
		const struct arp_packet *arp = (const struct arp_packet *)(f.data + ETH_BYTES);
		if (is_ip6 ? nd[0] != ICMP6_NEIGHBOR_ADVERTISEMENT : arp->sender_ip != ip_addr_to_v4(vip))
			continue;
		const uint32_t number = f.data[MAC_BYTES] == 0x33 ? f.data[MAC_BYTES + 3] : 0;
		ck_assert_mem_eq(is_ip6 ? f.data + f.len - MAC_BYTES : arp->sender_mac.bytes, &mux->links[number].mac,
		                 MAC_BYTES);
		links |= 1u << number;
	}
	return links;
}

static uint32_t announcements_within(uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i += 20) {
		lan->now.us += 20000;
		(void)segment_step(mux, lan->now);
	}
	return take_claims();
}

// A machine on that link asks for the VIP, or claims it.
static uint32_t hear(uint32_t number, const struct mac *mac, bool is_claim)
{
	uint8_t frame[ND_FRAME_BYTES_MAX] = { 0 };
	struct nd_info nd = { 0 };
	const struct ip_addr client = test_addr(is_ip6 ? "fd09::50" : "10.9.0.50");
	memcpy(nd.target, vip, sizeof nd.target);
	if (!is_ip6)
		arp_write_request(frame, mac, ip_addr_to_v4(is_claim ? vip : &client), ip_addr_to_v4(vip), NULL);
	else if (is_claim)
		nd_write_advertisement(frame, mac, &nd, mac, ND_HOST, false);
	else
		nd_write_solicitation(frame, mac, client.bytes, vip->bytes, NULL);
	if (number != 0)
		memcpy(frame + (is_ip6 ? 0 : MAC_BYTES), &mux->links[number].tag, MAC_BYTES);
	segment_on_frame(mux, frame, sizeof frame, lan->now);
	return take_claims();
}

static const struct mac neighbor = { { 2, 9, 9 } };

START_TEST(a_vip_is_announced_and_answered_on_exactly_its_links_whichever_they_are)
{
	unsigned seed = 1;
	begin(1);
	for (int round = 0; round < 50; round++) {
		const uint32_t links = (uint32_t)rand_r(&seed) << round % 2;
		set_links(links);
		ck_assert_uint_eq(announcements_within(2000), links);
		for (uint32_t i = 0; i < SEGMENT_LINKS; i++)
			ck_assert_uint_eq(hear(i, &neighbor, false), links & 1u << i);
	}
	lan_destroy(lan);
}

START_TEST(a_new_mac_address_is_announced)
{
	begin(1);
	set_links(2);
	(void)announcements_within(2000);
	set_link(2, 1);
	ck_assert_uint_eq(announcements_within(100), 0);
	set_link(1, 1);
	ck_assert_uint_eq(announcements_within(100), 2);
	lan_destroy(lan);
}

START_TEST(the_probation_waits_for_a_link_and_heeds_only_other_machines_there)
{
	begin(1);
	segment_set_vip(mux, 0, NULL, false);
	set_links(0);
	lan_commit(lan, 0);
	ck_assert(announcements_within(10000) == 0 && !segment_is_probing(mux, vip, lan->now));
	set_links(6);
	(void)announcements_within(100);
	(void)hear(0, &neighbor, true);
	(void)hear(1, &mux->links[2].mac, true);
	ck_assert(segment_holds(mux, vip));
	(void)hear(1, &neighbor, true);
	ck_assert(!segment_holds(mux, vip));
	lan_destroy(lan);
}

START_TEST(a_mux_that_hears_neither_its_peer_nor_its_router_leaves_the_other_links_alone)
{
	begin(2);
	set_links(3);
	(void)announcements_within(500);
	ck_assert_uint_eq(announcements_within(2000), SEGMENT_UPLINK);
	ck_assert_uint_eq(hear(1, &neighbor, false), 0);
	contact_on_answer(&mux->roles.contact, &mux->config.router, &neighbor, lan->now);
	ck_assert_uint_eq(announcements_within(100), 3);
	lan_destroy(lan);
}

int main(void)
{
	const TTest *const tests[] = { a_vip_is_announced_and_answered_on_exactly_its_links_whichever_they_are,
		                           a_new_mac_address_is_announced,
		                           the_probation_waits_for_a_link_and_heeds_only_other_machines_there,
		                           a_mux_that_hears_neither_its_peer_nor_its_router_leaves_the_other_links_alone };
	const int status = suite_run("segment-links, IPv4", tests, sizeof tests / sizeof *tests);
	is_ip6 = true;
	return suite_run("segment-links, IPv6", tests, sizeof tests / sizeof *tests) | status;
}
