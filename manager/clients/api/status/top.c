#include "manager/clients/api/status/top.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

static int compare_sources(const void *a, const void *b)
{
	const struct source_load *x = a;
	const struct source_load *y = b;
	return x->pps != y->pps ? (x->pps < y->pps ? 1 : -1) : ip_addr_compare(&x->addr, &y->addr);
}

// Merges the sources of `load` into `sum`, and keeps the heaviest.
static void add_sources(struct vip_load *sum, const struct vip_load *load)
{
	struct source_load all[2 * LOAD_SOURCES_MAX];
	uint32_t n = sum->n_sources;
	memcpy(all, sum->sources, n * sizeof *all);
	for (uint32_t i = 0; i < load->n_sources; i++) {
		uint32_t k = 0;
		while (k < n && !ip_addr_equal(&all[k].addr, &load->sources[i].addr))
			k++;
		if (k == n)
			all[n++] = load->sources[i];
		else
			all[k].pps += load->sources[i].pps;
	}
	qsort(all, n, sizeof *all, compare_sources);
	sum->n_sources = n < LOAD_SOURCES_MAX ? n : LOAD_SOURCES_MAX;
	memcpy(sum->sources, all, sum->n_sources * sizeof *all);
}

static void add_load(struct vip_load *sum, const struct vip_load *load)
{
	sum->vip = load->vip;
	sum->offered_pps += load->offered_pps;
	sum->offered_bps += load->offered_bps;
	sum->long_pps += load->long_pps;
	sum->long_bps += load->long_bps;
	sum->over_share_pps += load->over_share_pps;
	sum->over_limit_pps += load->over_limit_pps;
	sum->denied_pps += load->denied_pps;
	sum->share_pps += load->share_pps;
	add_sources(sum, load);
}

static int compare_loads(const void *a, const void *b)
{
	const struct vip_load *x = a;
	const struct vip_load *y = b;
	if (x->offered_pps != y->offered_pps)
		return x->offered_pps < y->offered_pps ? 1 : -1;
	return ip_addr_compare(&x->vip, &y->vip);
}

int top_add_up(const struct node_list *nodes, struct load_list *ret_sums)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < nodes->n; i++)
		n += nodes->items[i].n_talkers;
	struct load_list sums = { .items = memory_array(n, sizeof *sums.items) };
	if (sums.items == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < nodes->n; i++) {
		for (uint32_t t = 0; t < nodes->items[i].n_talkers; t++) {
			const struct vip_load *load = &nodes->items[i].talkers[t];
			uint32_t k = 0;
			while (k < sums.n && !ip_addr_equal(&sums.items[k].vip, &load->vip))
				k++;
			sums.n += k == sums.n;
			add_load(&sums.items[k], load);
		}
	}
	qsort(sums.items, sums.n, sizeof *sums.items, compare_loads);
	*ret_sums = sums;
	return 0;
}

static json_t *make_load(const struct vip_load *load)
{
	json_t *sources = json_array();
	for (uint32_t i = 0; i < load->n_sources; i++)
		json_array_append_new(sources, json_pack("{s:o, s:I}", "address", json_from_addr(&load->sources[i].addr), "pps",
		                                         (json_int_t)load->sources[i].pps));
	return json_pack(
		"{s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "vip", json_from_addr(&load->vip), "pps",
		(json_int_t)load->offered_pps, "bps", (json_int_t)load->offered_bps, "pps_10s", (json_int_t)load->long_pps,
		"bps_10s", (json_int_t)load->long_bps, "over_share_pps", (json_int_t)load->over_share_pps, "over_limit_pps",
		(json_int_t)load->over_limit_pps, "denied_pps", (json_int_t)load->denied_pps, "share_pps",
		load->share_pps == 0 ? json_null() : json_integer((json_int_t)load->share_pps), "sources", sources);
}

static json_t *make_loads(const struct vip_load *loads, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, make_load(&loads[i]));
	return list;
}

int top_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF };
	const struct node_list *nodes = &call->nodes;
	const char *mux = json_get_text(args, "mux");
	struct load_list sums;
	if (mux[0] != '\0' && !text_is_name(mux))
		return api_refuse(call, "mux: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
	text_copy(which.name, sizeof which.name, mux);
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	if (nodes->n == 0 && mux[0] != '\0')
		return error_set(&call->err, ERR_NOT_FOUND, "mux: no mux \"%s\" is known", mux);
	if (top_add_up(nodes, &sums) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	json_t *muxes = json_array();
	for (uint32_t i = 0; i < nodes->n; i++)
		json_array_append_new(muxes,
		                      json_pack("{s:s, s:s, s:o}", "name", nodes->items[i].name, "state", nodes->items[i].state,
		                                "vips", make_loads(nodes->items[i].talkers, nodes->items[i].n_talkers)));
	*ret_result = json_pack("{s:o, s:o}", "vips", make_loads(sums.items, sums.n), "muxes", muxes);
	memory_free(sums.items);
	return 0;
}
