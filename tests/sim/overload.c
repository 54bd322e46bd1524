// Floods, and muxes that can do --max-pps packets a second: the real gate and budget, asked in the order of mux/dpdk/loop.c.
#include "common/base/check.h"
#include "common/base/memory.h"
#include "mux/core/overload/packet_budget.h"
#include "mux/core/path/gate.h"
#include "tests/sim/sim.h"

#define FLOOD_BASE 0x0b000000u // 11.0.0.0/8: nobody's addresses
#define FLOOD_TURN_US 1000u
#define SETTLED_US 1000000u // after its begin others are to feel nothing of a flood

struct mux_limits {
	struct gate gate;
	struct packet_budget budget;
};

// ---- muxes ----

struct mux_limits *overload_limits_create(const struct sim *s)
{
	if (s->options.max_pps == 0)
		return NULL;
	struct mux_limits *l = memory_array(1, sizeof *l);
	CHECK(l != NULL);
	gate_init(&l->gate, s->options.max_pps, sim_now(s));
	packet_budget_init(&l->budget, s->options.max_pps, sim_now(s));
	return l;
}

static void note_beside(struct sim *s, struct sim_packet *p, bool passes)
{
	const struct flood *f = &s->flood;
	if (load32(packet_frame(p) + ETH_BYTES + 16) == vip_address(f->vip))
		return;
	s->stats.beside_flood += s->now_us < f->until_us;
	if (passes)
		return;
	s->stats.crowded_out++;
	if (s->now_us - f->began_us >= SETTLED_US)
		s->stats.violations[VIOLATION_CROWDED]++;
}

bool overload_lets_in(struct sim *s, struct mux_limits *l, struct mux_worker *w, const struct mux_tables *t,
                      struct sim_packet *p)
{
	struct overload_window *seen = &l->gate.seen;
	w->now = sim_now(s);
	if (gate_is_window_over(&l->gate, w->now))
		gate_end_window(&l->gate, w->now);
	bool is_asked = t != NULL && !gate_is_open(&l->gate, t) && !sim_is_sabotaged(s, "no-shares");
	bool is_in = !is_asked || gate_ask(&l->gate, w, t, packet_frame(p), p->len) == DROP_NONE;
	bool is_policing = gate_is_policing(&l->gate) && !sim_is_sabotaged(s, "no-shares");
	bool passes = is_in && (is_policing || packet_budget_take(&l->budget, 1, w->now) == 1);
	seen->n_turns++;
	seen->n_offered++;
	seen->n_served += passes;
	seen->n_over += is_in && !passes;
	s->stats.flood_let_in += passes && p->is_flood;
	note_beside(s, p, passes);
	return passes;
}

// ---- floods ----

// SYNs to one VIP, each from another address, for half a period.
void flood_begin(struct sim *s, uint32_t pps, uint64_t period_us)
{
	bool is_on = s->flood.until_us > s->now_us;
	s->flood = (struct flood){ .dice = random_make(s->options.seed, random_next(&s->trouble)),
		                       .vip = (uint32_t)random_below(&s->trouble, s->options.n_vips),
		                       .pps = pps,
		                       .began_us = s->now_us,
		                       .until_us = s->now_us + period_us / 2 };
	if (!is_on)
		sim_at(s, s->now_us, EVENT_FLOOD, 0);
}

void flood_on_turn(struct sim *s)
{
	struct flood *f = &s->flood;
	for (; f->n_sent < (s->now_us - f->began_us) * f->pps / 1000000; f->n_sent++) {
		uint64_t drawn = random_next(&f->dice);
		struct datagram d = { .src = be32_from(FLOOD_BASE + (uint32_t)(drawn & 0xffffff)),
			                  .dst = vip_address(f->vip),
			                  .src_port = be16_from((uint16_t)(1024 + (drawn >> 24) % 60000)),
			                  .dst_port = be16_from(VIP_TCP_PORT),
			                  .protocol = IP_PROTO_TCP,
			                  .tcp = { .flags = TCP_SYN, .seq = (uint32_t)(drawn >> 32) } };
		struct sim_packet *p = packet_take(s);
		p->is_message = p->is_flood = true;
		packet_write(s, p, &d, NULL, &router_mac, &router_mac);
		network_from_client(s, p, (uint32_t)drawn);
		s->stats.flood++;
	}
	if (s->now_us < f->until_us)
		sim_at(s, s->now_us + FLOOD_TURN_US, EVENT_FLOOD, 0);
}
