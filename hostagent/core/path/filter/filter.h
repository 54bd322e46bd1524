// Stage 5: may the decision stand? It only reads.
//
// The walls (walls/walls.h) evaluate a connection when its flow begins, and again when they change
// (conntrack/review.h). Packets of an existing flow pass without a check. A connection that is not translated gets a
// flow, too, where the walls must know its replies.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Replaces the decision about a large frame with AGENT_CUT, unless it holds for each of the frame's packets alike, and
// they fit.
void filter_large(const struct agent *a, const struct packet *p, struct decision *d);

// Evaluates an untranslated packet against the walls (WALLS_TRACK and WALLS_ANSWER), and plans its connection's flow. A
// refused TCP segment may pass as an empty keep-alive.
void filter_plain(const struct agent *a, const struct packet *p, struct decision *d);

// Drops a packet that the walls refuse. It opens no flow, and displaces none.
static inline void filter_refuse(struct decision *d, enum drop_reason reason)
{
	decide_drop(d, reason);
	d->notes |= NOTE_REFUSAL;
	d->flow_op = OP_NONE;
	d->n_displaced = 0;
}

// Checks the decision against the walls that d->walls names, and has a large frame cut where needed.
static HOT_PATH void filter(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->segment_bytes != 0)
		filter_large(a, p, d);
	if (d->walls == 0)
		return;
	if (d->walls >= WALLS_TRACK) {
		filter_plain(a, p, d);
		return;
	}
	enum drop_reason reason = DROP_NONE;
	if ((d->walls & WALLS_IN) != 0)
		reason = tuple_is_routed(a->config, &d->tuple) ? walls_check_routed(a->config->walls, &d->tuple, FLOW_INBOUND)
		                                               : walls_evaluate_in(a->config->walls, &d->tuple, 0);
	if (reason == DROP_NONE && (d->walls & WALLS_OUT) != 0)
		reason = walls_evaluate_out(a->config->walls, &d->tuple);
	if (reason != DROP_NONE)
		filter_refuse(d, reason);
}
