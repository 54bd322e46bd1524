// The addresses of members: the loop's calls of core/path/network/port.h and locators.h.
#include "hostagent/core/path/network/locators.h"
#include "hostagent/core/path/network/port.h"
#include "hostagent/dpdk/loop_parts.h"

#include "common/dpdk/frame_checksum.h"

// The core never sees the frame, so a capture hears of it here.
COLD_PATH static void capture_drop(struct loop *l, struct rte_mbuf *m, uint16_t port)
{
	const struct rte_mbuf *const frames[] = { m };
	struct agent_packet p;
	loop_begin_packet(&p, m, port);
	captured_begin(&l->capture, &l->agent, &p, frames, 1, port);
	p.verdict = AGENT_DROP;
	p.reason = DROP_OUTSIDE_NETWORK;
	captured_end(&l->capture, &p, frames, 1);
}

COLD_PATH static void drop(struct loop *l, struct rte_mbuf *m, uint16_t port, enum port_direction direction)
{
	if (direction == PORT_FROM_VM && l->capture.tap != nullptr)
		capture_drop(l, m, port);
	counter_add(&l->agent.counters.drops[DROP_OUTSIDE_NETWORK], frame_packets(m));
	rte_pktmbuf_free(m);
}

static HOT_PATH uint16_t swap_all(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port,
                                  enum port_direction direction)
{
	const struct agent_config *c = l->agent.config;
	const struct agent_network *network = c->network_of_port[port];
	struct rte_mbuf **kept = frames;
	for (struct rte_mbuf **at = frames; at != frames + n; at++) {
		struct rte_mbuf *m = *at;
		if (network_port_swap(c, network, direction, rte_pktmbuf_mtod(m, uint8_t *), m->data_len) == DROP_NONE)
			*kept++ = m;
		else
			drop(l, m, port, direction);
	}
	counter_add(&l->agent.counters.member_frames, (uint64_t)(kept - frames));
	return (uint16_t)(kept - frames);
}

uint16_t loop_swap_from_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port)
{
	return swap_all(l, frames, n, port, PORT_FROM_VM);
}

uint16_t loop_swap_to_member(struct loop *l, struct rte_mbuf **frames, uint16_t n, uint16_t port)
{
	return swap_all(l, frames, n, port, PORT_TO_VM);
}

void loop_swap_from_uplink(struct loop *l, struct rte_mbuf **frames, uint16_t n)
{
	for (struct rte_mbuf **at = frames; at != frames + n; at++) {
		struct rte_mbuf *m = *at;
		const uint32_t n_removed = locators_from_uplink(l->agent.config, rte_pktmbuf_mtod(m, uint8_t *), m->data_len);
		if (__builtin_expect(n_removed != 0, 0))
			(void)rte_pktmbuf_adj(m, (uint16_t)n_removed);
	}
}

void loop_swap_to_uplink(struct loop *l, struct rte_mbuf *m)
{
	if (locators_to_uplink(l->agent.config, rte_pktmbuf_mtod(m, uint8_t *), m->data_len))
		counter_add(&l->agent.counters.located_frames, 1);
}
