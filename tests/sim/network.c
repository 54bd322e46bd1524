// Links that delay, lose, double and reorder; routers that spread packets over the muxes that announce.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/flow_hash.h"
#include "tests/sim/failover.h"
#include "tests/sim/locators.h"
#include "tests/sim/networks.h"
#include "tests/sim/sim.h"

#define REORDER_JITTERS 20
#define RESILIENT_BUCKETS 4096

static uint64_t link_delay(struct sim *s, uint32_t base_us)
{
	uint64_t jitter = s->options.jitter_us;
	if (random_hits(&s->net, s->options.reorder))
		jitter *= REORDER_JITTERS;
	return base_us + random_below(&s->net, jitter + 1);
}

static void send(struct sim *s, struct sim_packet *p, enum place to, uint32_t idx, uint32_t base_us)
{
	p->to = (uint8_t)to;
	p->to_idx = idx;
	sim_at(s, s->now_us + link_delay(s, base_us), EVENT_PACKET, p->idx);
}

static void send_over_link(struct sim *s, struct sim_packet *p, enum place to, uint32_t idx, uint32_t base_us)
{
	if (random_hits(&s->net, s->options.loss)) {
		s->stats.lost++;
		packet_give_back(s, p);
		return;
	}
	if (random_hits(&s->net, s->options.duplicate))
		send(s, packet_copy(s, p), to, idx, base_us);
	send(s, p, to, idx, base_us);
}

void network_to(struct sim *s, struct sim_packet *p, enum place to, uint32_t idx)
{
	send_over_link(s, p, to, idx,
	               to == AT_CLIENT || to == AT_SERVER ? s->options.client_delay_us : s->options.delay_us);
}

static void lose(struct sim *s, struct sim_packet *p)
{
	s->stats.lost++;
	packet_give_back(s, p);
}

// Returns the bucket's mux. Each bucket ranks the muxes, so a mux that returns gets its old buckets back.
static uint32_t resilient_next_hop(const struct sim_router *r, uint64_t bucket)
{
	uint32_t best = r->next_hops[0];
	for (uint32_t i = 1; i < r->n_next_hops; i++)
		if (hash_mix64(bucket << 32 | r->next_hops[i]) > hash_mix64(bucket << 32 | best))
			best = r->next_hops[i];
	return best;
}

uint32_t router_next_hop(const struct sim_router *r, enum router_hash method, uint64_t hash)
{
	if (method == ROUTER_RESILIENT)
		return resilient_next_hop(r, 1 + hash % RESILIENT_BUCKETS);
	if (method == ROUTER_THRESHOLD)
		return r->next_hops[(hash >> 32) * r->n_next_hops >> 32];
	return r->next_hops[hash % r->n_next_hops];
}

static void route(struct sim *s, struct sim_packet *p, uint32_t router, uint32_t delay_us)
{
	const uint8_t *ip = packet_frame(p) + ETH_BYTES;
	const struct sim_router *r = &s->routers[router];
	if (r->n_next_hops == 0) {
		lose(s, p);
		return;
	}
	const uint8_t *l4 = header_payload(ip);
	uint64_t hash =
		flow_hash_v4(header_src(ip), header_dst(ip), load16(l4), load16(l4 + 2), header_protocol(ip), r->hash_seed);
	send_over_link(s, p, AT_MUX, router_next_hop(r, s->options.router_hash, hash), delay_us);
}

void network_from_client(struct sim *s, struct sim_packet *p, uint32_t connection)
{
	route(s, p, (uint32_t)(hash_mix64(connection ^ 0x70) % s->options.n_routers), s->options.client_delay_us);
}

void network_to_muxes(struct sim *s, struct sim_packet *p)
{
	uint32_t late_us = sim_is_sabotaged(s, "slow-muxes") ? 50000 : 0;
	route(s, p, (uint32_t)(hash_mix64(load32(packet_frame(p) + ETH_BYTES + 12)) % s->options.n_routers),
	      s->options.delay_us + late_us);
}

void network_by_mac(struct sim *s, struct sim_packet *p, uint32_t from_server, uint32_t to_server)
{
	if (failover_is_cut(s, from_server, to_server))
		lose(s, p);
	else
		network_to(s, p, AT_HOST, to_server);
}

void network_by_address(struct sim *s, struct sim_packet *p)
{
	const uint8_t *ip = packet_frame(p) + ETH_BYTES;
	uint32_t dst = be32_to(header_dst(ip));
	if (p->is_detoured && sim_is_sabotaged(s, "lost-chain")) {
		lose(s, p);
		return;
	}
	const uint32_t vm = dip_number(s, be32_from(dst));
	const uint32_t located = locators_find_host(s, be32_from(dst));
	p->is_relayed = vm != NONE && !locators_is_routed(s, vm);
	s->stats.relayed += p->is_relayed;
	if (located != NONE)
		network_to(s, p, AT_HOST, located);
	else if (p->is_relayed)
		network_to_muxes(s, p);
	else if (vm != NONE && failover_is_cut(s, p->to_idx, s->vms[vm].routed))
		lose(s, p);
	else if (vm != NONE)
		network_to(s, p, AT_HOST, s->vms[vm].routed);
	else if (dst - HOST_BASE < s->options.n_hosts)
		network_to(s, p, AT_HOST, dst - HOST_BASE);
	else if (is_client(be32_from(dst)))
		network_to(s, p, AT_CLIENT, 0);
	else if (dst - VIP_BASE < s->options.n_vips || is_private_vip_dip(s, be32_from(dst)))
		network_to_muxes(s, p);
	else if (is_server(be32_from(dst)))
		network_to(s, p, AT_SERVER, dst - SERVER_BASE); // host.c has looked at it
	else
		lose(s, p);
}

static uint32_t take_pin_frame(struct sim *s)
{
	uint32_t i = s->free_pin_frame;
	if (i != NONE) {
		s->free_pin_frame = s->pin_frames[i].next_free;
		return i;
	}
	if (s->n_pin_frames == s->pin_frames_capacity) {
		s->pin_frames_capacity = s->pin_frames_capacity == 0 ? 256 : s->pin_frames_capacity * 2;
		s->pin_frames = memory_resize(s->pin_frames, s->pin_frames_capacity, sizeof *s->pin_frames);
		CHECK(s->pin_frames != NULL);
	}
	return s->n_pin_frames++;
}

void network_pins(struct sim *s, uint32_t mux, const uint8_t *frame, uint32_t n_bytes)
{
	if (random_hits(&s->net, s->options.loss)) {
		s->stats.lost++;
		return;
	}
	uint32_t i = take_pin_frame(s);
	struct pin_frame *f = &s->pin_frames[i];
	f->mux = mux;
	f->n_bytes = n_bytes;
	memcpy(f->bytes, frame, n_bytes);
	sim_at(s, s->now_us + link_delay(s, s->options.delay_us), EVENT_PINS, i);
}

static bool mux_announces(const struct sim *s, uint32_t mux)
{
	const struct sim_mux *m = &s->muxes[mux];
	if (m->is_restarting)
		return true;
	return m->is_alive && m->has_tables && !m->is_fenced && m->hangs_until_us <= s->now_us;
}

void network_on_router(struct sim *s, uint32_t router)
{
	struct sim_router *r = &s->routers[router];
	r->n_next_hops = 0;
	for (uint32_t i = 0; i < s->options.n_muxes; i++)
		if (mux_announces(s, i))
			r->next_hops[r->n_next_hops++] = i;
}

void network_mux_changed(struct sim *s)
{
	uint64_t detect_us = us_of(s->options.detect_s);
	for (uint32_t i = 0; i < s->options.n_routers; i++)
		sim_at(s, s->now_us + detect_us / 2 + random_below(&s->trouble, detect_us + 1), EVENT_ROUTER, i);
}
