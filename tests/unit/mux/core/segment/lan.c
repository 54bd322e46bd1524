#include "tests/unit/mux/core/segment/lan.h"

#include <stdlib.h>

#include "common/base/check.h"
#include "common/packet/arp.h"
#include "common/packet/nd.h"
#include "tests/support/vip_builder.h"

enum { NEIGHBOR = 100, FIRST_VIP = 1000 }; // machines have numbers, as muxes do

static struct mac mac_of(uint32_t machine)
{
	return (struct mac){ { 2, 0, 0, 0, 0, (uint8_t)machine } };
}

static struct ip_addr addr_of(const struct lan *l, uint32_t number)
{
	struct ip_addr addr = l->is_ip6 ? (struct ip_addr){ { 0x20, 0x01, 0x0d, 0xb8 } } : ip_addr_from_v4(0);
	store32(addr.bytes + 12, be32_from(0x0a000001 + number));
	return addr;
}

static void put(struct store *store, struct change change)
{
	CHECK(store_apply(store, &change) == 0);
}

struct lan *lan_create(bool is_ip6, uint32_t n_muxes, uint32_t n_vips, unsigned seed)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct store vips;
	struct lan *l = calloc(1, sizeof *l);
	l->is_ip6 = is_ip6;
	l->seed = seed;
	l->now = mono_from_us(10000000);
	l->n_muxes = n_muxes;
	l->n_vips = n_vips;
	memset(l->cache, -1, sizeof l->cache);
	store_init(&vips);
	for (uint32_t i = 0; i < n_vips; i++) {
		const struct ip_addr vip = addr_of(l, FIRST_VIP + i);
		put(&vips, test_put_vip(test_empty_vip(ip_addr_format(&vip, text))));
	}
	vip_slots_init(&l->slots);
	CHECK(vip_slots_update(&l->slots, &vips, NULL) == 0);
	store_fini(&vips);
	for (uint32_t m = 0; m < n_muxes; m++) {
		struct store *store = &l->muxes[m].store;
		store_init(store);
		store->keys = cluster_keys_begin((struct cluster_key[]){ { .bytes = "first" }, { .bytes = "second" } });
		for (uint32_t k = 0; k < n_muxes; k++) {
			const struct ip_addr addr = addr_of(l, k);
			put(store, test_put_node(OBJECT_MUX, (char[]){ (char)('a' + k), 0 }, ip_addr_format(&addr, text)));
		}
		lan_start(l, m);
	}
	return l;
}

void lan_destroy(struct lan *l)
{
	for (uint32_t m = 0; m < l->n_muxes; m++) {
		store_fini(&l->muxes[m].store);
		free(l->muxes[m].segment);
	}
	free(l);
}

static struct mono_time clock_of(const struct lan *l, uint32_t mux)
{
	return mono_from_us(l->now.us - l->muxes[mux].lag_us);
}

static void step(struct lan *l, uint32_t mux)
{
	l->muxes[mux].due = mono_add_us(segment_step(l->muxes[mux].segment, clock_of(l, mux)), l->muxes[mux].lag_us);
}

void lan_start(struct lan *l, uint32_t mux)
{
	struct lan_mux *m = &l->muxes[mux];
	const struct segment_config config = { .subnet = { { addr_of(l, mux), l->is_ip6 ? 64 : 16 }, true },
		                                   .mac = mac_of(mux),
		                                   .random = (uint64_t)rand_r(&l->seed) << 33,
		                                   .boot_id = m->n_reboots + 1,
		                                   .router = l->has_router ? addr_of(l, NEIGHBOR) : (struct ip_addr){ { 0 } },
		                                   .settings = &m->store.settings,
		                                   .slots = &l->slots,
		                                   .out = &m->out };
	free(m->segment);
	m->segment = calloc(1, sizeof *m->segment);
	m->is_up = true;
	m->lag_us = 0;
	segment_init(m->segment, &config, l->now);
	for (uint32_t i = 0; i < l->n_vips; i++)
		segment_set_vip(m->segment, i, &l->slots.slots[i].vip, false);
	lan_commit(l, mux);
	lan_set_level(l, mux, HELLO_SERVING);
}

void lan_set_local(struct lan *l, uint32_t mux, bool has_vip)
{
	l->muxes[mux].has_vip = has_vip;
	lan_commit(l, mux);
}

void lan_commit(struct lan *l, uint32_t mux)
{
	segment_commit(l->muxes[mux].segment, &l->muxes[mux].store, clock_of(l, mux));
	segment_set_local(l->muxes[mux].segment, &l->slots.slots[0].vip, l->muxes[mux].has_vip);
	step(l, mux);
}

void lan_set_level(struct lan *l, uint32_t mux, enum hello_level level)
{
	election_set_level(&l->muxes[mux].segment->election, level);
	step(l, mux);
}

void lan_set_vip(struct lan *l, uint32_t mux, uint32_t vip, bool is_there)
{
	segment_set_vip(l->muxes[mux].segment, vip, is_there ? &l->slots.slots[vip].vip : NULL, false);
	lan_commit(l, mux);
}

void lan_create_vip(struct lan *l, uint32_t vip)
{
	for (uint32_t m = 0; m < l->n_muxes; m++)
		lan_set_vip(l, m, vip, false);
	lan_run(l, 100);
	l->cache[vip] = -1;
	l->n_probes = l->n_announcements = 0;
	for (uint32_t m = 0; m < l->n_muxes; m++) {
		segment_set_vip(l->muxes[m].segment, vip, &l->slots.slots[vip].vip, true);
		lan_commit(l, m);
	}
}

void lan_deliver(struct lan *l, uint32_t mux, const struct segment_frame *frame)
{
	if (!l->muxes[mux].is_up || l->muxes[mux].is_cut || l->muxes[mux].is_paused)
		return;
	segment_on_frame(l->muxes[mux].segment, frame->data, frame->len, clock_of(l, mux));
	step(l, mux);
}

// ---- the switch ----

// What a frame of ARP or ND says.
struct saying {
	struct ip_addr claimed;
	struct ip_addr asked;
	struct mac mac; // at which the claimed address is
	struct nd_info nd;
};

// False: it is a hello.
static bool read_frame(const struct lan *l, const struct segment_frame *f, struct saying *s)
{
	struct arp_info arp;
	struct parsed p = { 0 };
	if (frame_ether_type(f->data) == be16_from(ETHER_ARP)) {
		CHECK(arp_parse(f->data, f->len, &arp) == DROP_NONE);
		s->claimed = ip_addr_from_v4(arp.sender_ip);
		s->mac = arp.sender_mac;
		if (arp.operation == ARP_REQUEST && arp.sender_ip != arp.target_ip)
			s->asked = ip_addr_from_v4(arp.target_ip);
		return true;
	}
	CHECK((l->is_ip6 ? parse_ip6(f->data, f->len, ETH_BYTES, &p) : parse_ip4(f->data, f->len, ETH_BYTES, &p)) ==
	      DROP_NONE);
	if (hello_has_port(&p))
		return false;
	CHECK(nd_parse(f->data, &p, &s->nd) == DROP_NONE);
	s->mac = s->nd.mac;
	memcpy(s->nd.type == ICMP6_NEIGHBOR_ADVERTISEMENT ? &s->claimed : &s->asked, s->nd.target, sizeof s->nd.target);
	return true;
}

// As a machine's kernel does.
static void answer(struct lan *l, uint32_t machine, uint32_t asker, struct segment_frame f, const struct saying *s)
{
	const struct mac macs[] = { mac_of(machine), mac_of(asker) };
	if (l->is_ip6) {
		nd_write_advertisement(f.data, &macs[0], &s->nd, &macs[1], ND_HOST, false);
		f.len = ND_ADVERTISEMENT_BYTES;
	} else {
		arp_write_reply(f.data, &macs[0]);
	}
	lan_deliver(l, asker, &f);
}

static void deliver_without_bids(struct lan *l, uint32_t to, struct segment_frame f)
{
	const struct cluster_keys *keys = &l->muxes[to].store.keys;
	const struct mac mac = mac_of(to);
	struct parsed p = { 0 };
	struct hello h;
	CHECK((l->is_ip6 ? parse_ip6 : parse_ip4)(f.data, f.len, ETH_BYTES, &p) == DROP_NONE);
	CHECK(hello_decode(f.data, &p, 0, keys, &h));
	if (h.bids.page > 0)
		return;
	h.bids.n = h.bids.n < l->n_bids_left ? h.bids.n : l->n_bids_left;
	h.bids.has_more = false;
	f.len = hello_encode(&h, 0, &keys->signing, &mac, f.data);
	lan_deliver(l, to, &f);
}

static void carry(struct lan *l, uint32_t from, const struct segment_frame *f)
{
	struct saying s = { 0 };
	const bool is_hello = !read_frame(l, f, &s);
	const bool is_to_all = (f->data[0] & 1) != 0;
	const uint32_t slot = vip_slots_lookup(&l->slots, &s.claimed);
	l->muxes[from].n_sent++;
	if (slot != VIP_SLOT_NONE && (is_to_all || f->data[5] == NEIGHBOR)) {
		l->cache[slot] = (int8_t)s.mac.bytes[5];
		l->n_answers++;
		l->muxes[from].n_claims++;
		l->is_override = s.nd.is_override;
	}
	CHECK(f->data[11] == from);
	l->n_announcements += slot == 0 && is_to_all && s.mac.bytes[5] == from;
	l->n_probes += vip_slots_lookup(&l->slots, &s.asked) == 0;
	const struct ip_addr neighbor = addr_of(l, NEIGHBOR);
	if (ip_addr_equal(&s.asked, &neighbor))
		answer(l, NEIGHBOR, from, *f, &s);
	if (l->has_squatter && vip_slots_lookup(&l->slots, &s.asked) == 0)
		answer(l, LAN_SQUATTER, from, *f, &s);
	for (uint32_t to = 0; to < l->n_muxes; to++) {
		const struct ip_addr addr = addr_of(l, to);
		if (to == from || !(is_to_all || f->data[5] == to) || rand_r(&l->seed) % 100 < l->loss_percent[from][to])
			continue;
		if (is_hello && (l->muxes[from].lacks_bids || l->muxes[to].lacks_bids)) {
			deliver_without_bids(l, to, *f);
			continue;
		}
		if (is_hello)
			l->hellos[from][to] = *f;
		lan_deliver(l, to, f);
		if (l->muxes[to].has_vip && vip_slots_lookup(&l->slots, &s.asked) == 0)
			answer(l, to, from, *f, &s);
		if (l->muxes[to].is_up && ip_addr_equal(&s.asked, &addr) && l->loss_percent[to][from] < 100)
			answer(l, to, from, *f, &s);
	}
}

static void flush(struct lan *l)
{
	struct segment_frame f;
	for (uint32_t m = 0; m < l->n_muxes; m++)
		while (segment_ring_take(&l->muxes[m].out, &f))
			if (l->muxes[m].is_up && !l->muxes[m].is_cut)
				carry(l, m, &f);
}

void lan_run(struct lan *l, uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i++) {
		l->now.us += 1000;
		for (struct lan_mux *m = l->muxes; m < l->muxes + l->n_muxes; m++)
			if (m->is_paused && m->has_stopped_clock)
				m->lag_us += 1000;
		for (uint32_t m = 0; m < l->n_muxes; m++)
			if (l->muxes[m].is_up && !l->muxes[m].is_paused && !mono_is_before(l->now, l->muxes[m].due))
				step(l, m);
		flush(l);
	}
}

uint32_t lan_ask(struct lan *l, uint32_t vip, bool is_probe)
{
	const struct mac mac = mac_of(NEIGHBOR);
	const struct ip_addr own = addr_of(l, NEIGHBOR);
	const struct ip_addr *target = &l->slots.slots[vip].vip;
	struct segment_frame f = { .len = ND_SOLICITATION_BYTES };
	if (!l->is_ip6)
		arp_write_request(f.data, &mac, is_probe ? 0 : ip_addr_to_v4(&own), ip_addr_to_v4(target), NULL);
	else if (is_probe)
		nd_write_probe(f.data, &mac, target->bytes);
	else
		nd_write_solicitation(f.data, &mac, own.bytes, target->bytes, NULL);
	l->n_answers = 0;
	for (uint32_t m = 0; m < l->n_muxes; m++)
		lan_deliver(l, m, &f);
	flush(l);
	return l->n_answers;
}

uint32_t lan_holders(const struct lan *l, uint32_t vip)
{
	uint32_t holders = 0;
	for (uint32_t m = 0; m < l->n_muxes; m++)
		if (l->muxes[m].is_up && segment_holds(l->muxes[m].segment, &l->slots.slots[vip].vip))
			holders |= 1u << m;
	return holders;
}

bool lan_is_settled(const struct lan *l)
{
	for (uint32_t i = 0; i < l->n_vips; i++)
		if (l->cache[i] < 0 || lan_holders(l, i) != 1u << l->cache[i])
			return false;
	return true;
}
