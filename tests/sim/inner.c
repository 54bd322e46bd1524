// Connections from VM to VM by way of VIPs: with Fastpath they change between the muxes and the direct way, and must keep their order.
#include "tests/sim/snat.h"

void inner_on_sent(struct sim *s, struct sim_packet *p)
{
	p->n_sent = ++s->connections[p->outbound].n_sent[p->answerer != NONE];
}

// Links may reorder what goes one way (--jitter), but nothing of one way may overtake what went the other way before.
void inner_on_arrival(struct sim *s, const struct sim_packet *p)
{
	struct connection *c = &s->connections[p->outbound];
	uint32_t direction = p->answerer != NONE;
	uint32_t *newest = c->n_arrived[direction];
	if (p->n_sent == 0) // the agent's own answer
		return;
	if (s->options.reorder == 0 && p->n_sent < newest[!p->went_by_mux])
		truth_violated(s, VIOLATION_ORDER, "packet %u of connection %u came %s after packet %u, which came %s",
		               p->n_sent, p->outbound, p->went_by_mux ? "by a mux" : "straight", newest[!p->went_by_mux],
		               p->went_by_mux ? "straight" : "by a mux");
	if (p->n_sent > newest[p->went_by_mux])
		newest[p->went_by_mux] = p->n_sent;
	s->stats.inner_direct += !p->went_by_mux;
	s->stats.inner_by_mux += p->went_by_mux;
}
