#include "manager/clients/kubernetes/controller/served_check.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/node_state.h"
#include "manager/clients/api/facts/vip_verdict.h"

#define ACKS_MS 1000
#define CLAIM_US 500000 // muxes probe a new address for 200 ms before one answers for it
#define CLAIM_POLL_US 30000

static const char no_managers[] = "the managers do not answer";
static const char no_mux[] = "no mux announces it; `anantactl status` shows why";
static const char no_holder[] = "no mux answers ARP or ND for it; another machine may have the address";
static const char disputed[] = "another machine answers ARP or ND for it, such as a node with IPVS but no strictARP";

// An isolated mux still answers on the segment, and lists the VIPs that it cannot route.
static bool may_take_vips(const struct node_status *mux)
{
	const enum node_state state = node_state_parse(mux->state);
	return state == NODE_ANNOUNCING || state == NODE_ISOLATED;
}

void served_check_on_mux(struct served_check *c, const struct node_status *mux)
{
	const bool is_in_service = node_state_has_routes(node_state_parse(mux->state));
	const bool may_take = may_take_vips(mux);
	if (mux->version < c->check->version)
		return;
	for (uint32_t i = c->asked_idx; i < c->check->n_vips; i++) {
		struct kube_checked_vip *v = &c->check->vips[i];
		const struct announce_gaps gaps = mux_verdict_reported_gaps(mux, &v->vip);
		const bool is_possible = may_take && announce_gaps_level(gaps) >= LEVEL_ANNOUNCED;
		v->is_served |= mux_verdict_reported(mux, &v->vip) == VERDICT_ANNOUNCES;
		c->is_possible[i] |= is_possible;
		c->is_disputed[i] |= mux_verdict_find_conflict(mux, &v->vip) != nullptr;
		if (is_in_service)
			c->gaps[i] = c->has_gaps ? announce_gaps_merge(c->gaps[i], gaps) : gaps;
		if (is_possible && i == c->asked_idx && mux->arrivals.is_on_segment)
			v->why = no_holder;
	}
	c->has_gaps |= is_in_service;
}

// As in MetalLB, advertisements do not decide whether a Service gets its address. Another program may announce it.
static bool is_choice_of_pool(enum announce_gap gap)
{
	return gap == GAP_UNUSED || gap == GAP_NOT_SELECTED || gap == GAP_NO_INTERFACE || gap == GAP_NO_PEER;
}

const struct fault_row *served_check_find_fault(const struct served_check *c, const struct ip_addr *vip)
{
	static const struct store no_state;
	static const struct traffic_findings no_findings;
	const struct vip_facts facts = { .troubled = &no_state, .failing = &no_findings, .nodes = &c->muxes };
	return vip_verdict_of_addr(&facts, vip).cause;
}

// Moves a page of statuses to the check's list.
static bool keep_muxes(struct served_check *c, struct message *reply)
{
	struct node_status *items = memory_resize(c->muxes.items, c->muxes.n + reply->nodes.n + 1, sizeof *items);
	if (items == nullptr)
		return false;
	c->muxes.items = items;
	for (uint32_t i = 0; i < reply->nodes.n; i++)
		items[c->muxes.n++] = TAKE(reply->nodes.items[i]);
	return true;
}

void served_check_fini(struct served_check *c)
{
	node_list_fini(&c->muxes);
}

static void finish(struct served_check *c, const char *why)
{
	struct kube_context *x = c->context;
	for (uint32_t i = 0; i < c->check->n_vips; i++) {
		struct kube_checked_vip *v = &c->check->vips[i];
		if (v->is_served || announce_gaps_level(c->gaps[i]) < LEVEL_ANNOUNCED)
			v->gap = (uint8_t)announce_gaps_worst(c->gaps[i]);
		v->is_served |= is_choice_of_pool(v->gap);
		if (v->is_served && c->is_disputed[i])
			*v = (struct kube_checked_vip){ .vip = v->vip, .why = disputed };
		if (v->is_served && why != no_managers && !c->is_cut_short)
			v->fault = served_check_find_fault(c, &v->vip);
		if (v->why == nullptr)
			v->why = why;
	}
	c->check->is_unanswered = why == no_managers;
	served_check_fini(c);
	*c = (struct served_check){ .context = x };
	kube_sync_on_checked(x->sync, kube_context_now(x));
}

static bool is_open(const struct served_check *c)
{
	return !c->check->vips[c->asked_idx].is_served && c->is_possible[c->asked_idx];
}

static void choose_next(struct served_check *c)
{
	c->resume = kube_context_now(c->context);
	if (is_open(c) && mono_elapsed_us(c->acked, c->resume) < CLAIM_US) {
		c->resume = mono_add_us(c->resume, CLAIM_POLL_US);
		return;
	}
	do
		c->asked_idx++;
	while (c->asked_idx < c->check->n_vips && !is_open(c));
	if (c->asked_idx == c->check->n_vips)
		finish(c, no_mux);
}

static void on_muxes(struct message *reply, const struct error *err, void *user)
{
	struct served_check *c = user;
	c->context->wake(c->context);
	if (kube_reply_failure(reply, err, MESSAGE_NODES_REPLY) != nullptr) {
		finish(c, no_managers);
		return;
	}
	for (uint32_t i = 0; i < reply->nodes.n; i++)
		served_check_on_mux(c, &reply->nodes.items[i]);
	for (uint32_t i = 0; c->asked_idx == 0 && i < reply->nodes.n; i++)
		kube_sync_on_mux(c->context->sync, reply->nodes.items[i].name);
	c->is_cut_short |= !keep_muxes(c, reply);
	if (!reply->nodes.more)
		choose_next(c);
}

static void ask_muxes(struct served_check *c)
{
	const struct message m = { .type = MESSAGE_NODES_REQUEST,
		                       .nodes_request = { .role = ROLE_MUX,
		                                          .detail = DETAIL_BRIEF,
		                                          .vip_page = 1,
		                                          .arrivals_of = c->check->vips[c->asked_idx].vip } };
	c->resume.us = 0;
	c->has_gaps = false;
	node_list_fini(&c->muxes);
	memset(c->is_possible, 0, sizeof c->is_possible);
	c->context->counters.mux_queries++;
	kube_context_ask(c->context, &m, on_muxes, c);
}

// A node that is still late may be dead or another tenant's, so it holds up no Service.
static void on_acks(struct message *reply, const struct error *err, void *user)
{
	struct served_check *c = user;
	c->context->wake(c->context);
	if (kube_reply_failure(reply, err, MESSAGE_WAIT_REPLY) != nullptr)
		finish(c, no_managers);
	else
		c->acked = c->resume = kube_context_now(c->context);
}

static void begin(struct served_check *c)
{
	c->check = kube_sync_next_check(c->context->sync);
	if (c->check == nullptr)
		return;
	qsort(c->check->vips, c->check->n_vips, sizeof *c->check->vips, ip_addr_compare_items);
	if (c->check->is_review) {
		ask_muxes(c);
		return;
	}
	const struct message m = { .type = MESSAGE_WAIT_REQUEST, .wait_request = { c->check->version, ACKS_MS } };
	kube_context_ask(c->context, &m, on_acks, c);
}

struct mono_time served_check_step(struct served_check *c)
{
	if (c->check == nullptr)
		begin(c);
	else if (c->resume.us != 0 && !mono_is_before(kube_context_now(c->context), c->resume))
		ask_muxes(c);
	return c->resume.us != 0 ? c->resume : mono_from_us(UINT64_MAX);
}
