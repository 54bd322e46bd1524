// Stage 5: may the decision stand? It only reads.
//
// The walls (walls/walls.h) judge a connection when its flow begins, and again when they change (conntrack/review.h). Packets of a flow that exists
// pass without a question. A connection that is not translated gets a flow, too, where the walls must know its replies.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// A large frame is cut, unless the decision holds for each of its packets alike, and they fit.
void filter_large(const struct agent *a, const struct packet *p, struct decision *d);

// WALLS_TRACK and WALLS_ANSWER. It plans the connection's flow. A refused TCP segment may pass as an empty keep-alive.
void filter_plain(const struct agent *a, const struct packet *p, struct decision *d);

// A refused packet opens no flow, and displaces none.
static inline void filter_refuse(struct decision *d, enum drop_reason reason)
{
	decide_drop(d, reason);
	d->notes |= NOTE_REFUSAL;
	d->flow_op = OP_NONE;
	d->n_in_way = 0;
}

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
		                                               : walls_judge_in(a->config->walls, &d->tuple, 0);
	if (reason == DROP_NONE && (d->walls & WALLS_OUT) != 0)
		reason = walls_judge_out(a->config->walls, &d->tuple);
	if (reason != DROP_NONE)
		filter_refuse(d, reason);
}
