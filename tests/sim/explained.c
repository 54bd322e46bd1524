#include "tests/sim/explained.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/sample_packet.h"
#include "hostagent/core/path/explain/agent_explain.h"
#include "mux/core/path/explain/mux_explain.h"
#include "tests/sim/snat.h"

struct explained {
	struct mux_explainer *mux;
	struct agent_explainer *agent;
	struct gate *gate; // open: what a mux can do is not asked here
	uint64_t n_seen; // packets at muxes and agents
	bool is_asked; // about the one that is under way
	struct explain_query query;
	struct explain_answer answer;
};

void explained_create(struct sim *s)
{
	if (s->options.explain == 0)
		return;
	struct explained *e = memory_array(1, sizeof *e);
	CHECK(e != NULL);
	e->mux = memory_aligned(64, sizeof *e->mux);
	e->agent = agent_explainer_create();
	e->gate = memory_array(1, sizeof *e->gate);
	CHECK(e->mux != NULL && e->agent != NULL && e->gate != NULL);
	gate_init(e->gate, 0, (struct mono_time){ 0 });
	s->explained = e;
}

void explained_destroy(struct sim *s)
{
	if (s->explained == NULL)
		return;
	memory_free(s->explained->mux);
	agent_explainer_destroy(s->explained->agent);
	memory_free(s->explained->gate);
	memory_free(s->explained);
}

static bool is_turn(struct sim *s)
{
	struct explained *e = s->explained;
	if (e == NULL)
		return false;
	e->is_asked = e->n_seen++ % s->options.explain == 0;
	s->stats.explained += e->is_asked;
	return e->is_asked;
}

static void wrong(struct sim *s, const char *where, const char *what)
{
	const struct explained *e = s->explained;
	truth_violated(
		s, VIOLATION_EXPLAINED,
		"%s explained a packet wrongly (%s): verdict %u, reason \"%s\", flow \"%s\", begins %d, from a VM %d", where,
		what, e->answer.verdict, e->answer.reason, e->answer.flow, e->answer.begins, e->query.is_from_vm);
}

// ---- muxes ----

void explained_ask_mux(struct sim *s, const struct mux_worker *w, const struct mux_tables *t,
                       const struct mux_frame *frame)
{
	const uint8_t *ip = frame->data + ETH_BYTES;
	const uint8_t *l4 = ip + IP4_BYTES;
	if (!is_turn(s))
		return;
	struct explained *e = s->explained;
	e->query = (struct explain_query){ .src = ip_addr_from_v4(load32(ip + 12)),
		                               .dst = ip_addr_from_v4(load32(ip + 16)),
		                               .src_port = be16_to(load16(l4)),
		                               .dst_port = be16_to(load16(l4 + 2)),
		                               .protocol = ip[9],
		                               .is_first = ip[9] == IP_PROTO_TCP && (l4[13] & (TCP_SYN | TCP_ACK)) == TCP_SYN };
	mux_explain(e->mux, w, e->gate, t, &e->query, &e->answer);
}

void explained_check_mux(struct sim *s, const struct mux_frame *frame)
{
	const struct explained *e = s->explained;
	if (e == NULL || !e->is_asked)
		return;
	const uint8_t *outer = frame->data + ETH_BYTES;
	if (frame->verdict == MUX_DROP) {
		if (e->answer.verdict != EXPLAIN_DROPPED || strcmp(e->answer.reason, drop_reason_name(frame->reason)) != 0)
			wrong(s, "a mux", "it was dropped");
	} else if (outer[9] == IP_PROTO_IPIP) {
		if (e->answer.verdict != EXPLAIN_SENT || ip_addr_to_v4(&e->answer.to) != load32(outer + 16))
			wrong(s, "a mux", "it was sent to another DIP");
		else if (memcmp(e->answer.outer.packet + 4, outer + 4, 4) != 0) // whether it has passed a pin
			wrong(s, "a mux", "it was marked in another way");
	} else if (e->answer.verdict != EXPLAIN_ANSWERED) {
		wrong(s, "a mux", "it was answered");
	}
}

// ---- agents ----

void explained_ask_agent(struct sim *s, struct agent *a, const struct agent_packet *p, bool is_from_vm)
{
	const uint32_t n = p->len - ETH_BYTES;
	if (p->was_held || a->fastpath != NULL || n > EXPLAIN_PACKET_BYTES ||
	    !is_turn(s)) { // messages of Fastpath come with packets
		if (s->explained != NULL)
			s->explained->is_asked = false;
		return;
	}
	struct explained *e = s->explained;
	e->query = (struct explain_query){ .is_from_vm = is_from_vm, .inner.n_packet = (uint16_t)n };
	memcpy(e->query.inner.packet, p->frame + ETH_BYTES, n);
	if (is_from_vm)
		e->query.src = ip_addr_from_v4(load32(p->frame + ETH_BYTES + 12));
	agent_explain(e->agent, a, &e->query, &e->answer);
}

static enum explain_verdict verdict_of(const struct agent_packet *p)
{
	if (p->verdict == AGENT_DROP)
		return p->reason == DROP_NONE ? EXPLAIN_OWN : EXPLAIN_DROPPED;
	if (p->verdict == AGENT_HOLD)
		return EXPLAIN_HELD;
	if (p->reason != DROP_NONE)
		return EXPLAIN_ANSWERED;
	return p->verdict == AGENT_TO_VM ? EXPLAIN_DELIVERED : EXPLAIN_SENT;
}

void explained_check_agent(struct sim *s, const struct agent_packet *p)
{
	const struct explained *e = s->explained;
	if (e == NULL || !e->is_asked)
		return;
	const char *reason = p->reason != DROP_NONE ? drop_reason_name(p->reason) : "";
	const uint32_t n = p->len - ETH_BYTES;
	if (e->answer.is_direct || p->verdict == AGENT_HOLD_STREAM)
		return; // by Fastpath, which is said beside it
	const uint8_t *l4 = e->query.inner.packet + IP4_BYTES;
	if (e->query.is_from_vm && e->query.inner.packet[9] == IP_PROTO_TCP && l4[13] == TCP_SYN &&
	    e->answer.flow[0] != '\0')
		return; // in the place of a connection that is over, whose port is free by then
	if (e->answer.verdict != verdict_of(p) || strcmp(e->answer.reason, reason) != 0)
		wrong(s, "an agent", reason[0] != '\0' ? reason : "another verdict");
	else if (p->verdict == AGENT_DROP || e->answer.verdict == EXPLAIN_HELD)
		return;
	else if (e->answer.outer.n_packet != n || memcmp(e->answer.outer.packet, p->frame + ETH_BYTES, n) != 0)
		wrong(s, "an agent", "another packet came out");
}
