// Carries out core/site/mux_drains.h.
#include "manager/clients/kubernetes/core/site/mux_drains.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/model/node_state.h"
#include "manager/clients/kubernetes/site/round.h"

// With the value followNodes off, all Nodes are alike, so the site's drains end.
static const struct kube_node *find_node(const struct site_round *r, const char *name)
{
	if (!json_is_true(json_object_get(r->values, "follow_nodes")))
		return nullptr;
	for (uint32_t i = 0; i < r->n_nodes; i++)
		if (strcmp(r->nodes[i].name, name) == 0)
			return r->nodes[i].object;
	return nullptr;
}

static void list_muxes(const struct site_round *r, const struct node_list *reports, struct site_muxes *all)
{
	for (uint32_t i = 0; i < all->n; i++) {
		const struct node_info *info = store_mux(all->state, i);
		const struct node_status *status = node_list_lookup(reports, ROLE_MUX, info->name);
		const enum node_state state = status != nullptr ? node_state_parse(status->state) : NODE_DOWN;
		all->items[i] = (struct site_mux){ info, find_node(r, info->name), .is_announcing = state == NODE_ANNOUNCING };
		if (state != NODE_DOWN && state != NODE_UNREACHABLE && state != NODE_NO_CONFIG)
			all->items[i].means =
				(struct mux_means){ &status->announce, status->sessions, status->n_sessions, state == NODE_ISOLATED };
	}
}

static int submit_step(const struct site_round *r, const struct site_mux *mux, enum site_mux_step step,
                       struct error *err)
{
	struct change change = { .key = object_key_of_name(OBJECT_MUX_DRAIN, mux->info->name) };
	change.is_delete = step == SITE_MUX_UNDRAIN;
	if (step == SITE_MUX_DRAIN)
		text_copy(change.mark.cause, sizeof change.mark.cause, site_mux_cause(mux));
	return client_command(r->client, &(struct change_list){ 1, 1, &change }, &(uint64_t){ 0 }, err);
}

// Reads the drains last, so that an operator's drain is not mistaken for the site's while a mux is slow to answer.
static int fetch_facts(const struct site_round *r, struct node_list *reports, struct store *state, struct error *err)
{
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	TRY(client_query(r->client, query_all(OBJECT_VIP, 0), state, err));
	TRY(client_query_more(r->client, query_all(OBJECT_POOL, 0), state, err));
	TRY(client_list_nodes(r->client, &which, reports, err));
	return client_query_more(r->client, query_all(OBJECT_MUX, 0), state, err);
}

static int review_muxes(const struct site_round *r, struct site_muxes *all, struct error *err)
{
	SCOPED(node_list_fini) struct node_list reports = {};
	SCOPED(store_fini) struct store state = {};
	TRY(fetch_facts(r, &reports, &state, err));
	struct site_muxes fresh = { &state, all->items, state.muxes.n };
	list_muxes(r, &reports, &fresh);
	for (const struct site_mux *mux = fresh.items; mux < fresh.items + fresh.n; mux++) {
		const enum site_mux_step step = site_mux_step(&fresh, mux);
		if (step != SITE_MUX_STAYS)
			TRY(submit_step(r, mux, step, err));
	}
	return 0;
}

// A failure is only logged: the next round tries again, and the site works meanwhile.
int site_drain_muxes(struct site_round *r, struct error *err)
{
	struct error failure = {};
	struct site_muxes all = { &r->state, memory_array(LIMIT_MUXES, sizeof *all.items), r->state.muxes.n };
	if (all.items == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	list_muxes(r, &(struct node_list){}, &all);
	if (site_muxes_need_review(&all) && review_muxes(r, &all, &failure) != 0)
		log_warn("site-warning", "text=\"%s\"", failure.text);
	memory_free(all.items);
	return 0;
}
