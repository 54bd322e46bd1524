#include "manager/clients/api/plan/pool_effects.h"

#include <string.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/model/objects/announced.h"
#include "manager/audit/object_json.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/json_values.h"

#define NAMED_IN_WARNING 5 // VIPs

// ---- Warnings about the document ----

// An omitted list of peers or muxes means all of them, so its loss announces the pool more widely.
static void warn_of_lost_fields(const json_t *changes, json_t *warnings)
{
	for (size_t i = 0; i < json_array_size(changes); i++) {
		const json_t *change = json_array_get(changes, i);
		const char *path = json_get_text(change, "field");
		const char *dot = strrchr(path, '.');
		if (strncmp(path, "announce", strlen("announce")) != 0 || json_given(change, "to") != nullptr ||
		    (json_is_string(json_object_get(change, "from")) && path[strlen(path) - 1] == ']'))
			continue;
		const char *effect = "";
		if (dot != nullptr && strcmp(dot, ".peers") == 0)
			effect = ", so every peer learns it";
		else if (dot != nullptr && strcmp(dot, ".muxes") == 0)
			effect = ", so every mux announces it";
		const char *lost = DOCUMENT_CHANGE_TEXT(change) + strlen("- ");
		json_array_append_new(warnings, json_sprintf("the pool loses %s%s", lost, effect));
	}
}

// Warns of each unknown mux that the pool names. Such a name is not an error, since the mux may join later.
static void warn_of_unknown_muxes(const struct store *site, const struct pool *pool, json_t *warnings)
{
	for (uint32_t i = 0; pool != nullptr && i < pool->n_advertisements; i++) {
		const struct advertisement *a = &pool->advertisements[i];
		for (uint32_t k = 0; k < a->n_muxes; k++)
			if (store_lookup_mux(site, a->muxes[k].name) == nullptr)
				json_array_append_new(
					warnings, json_sprintf("announce[%u].muxes: there is no mux \"%s\"; see `anantactl mux list`", i,
				                           a->muxes[k].name));
	}
}

// ---- VIPs that are cut off ----

static bool has_all_ranges(const struct pool *pool, const struct pool *of)
{
	for (uint32_t i = 0; of != nullptr && i < of->n_ranges; i++) {
		bool is_there = false;
		for (uint32_t k = 0; pool != nullptr && k < pool->n_ranges; k++)
			is_there |= memcmp(&pool->ranges[k], &of->ranges[i], sizeof *of->ranges) == 0;
		if (!is_there)
			return false;
	}
	return true;
}

static bool may_change_announcing(const struct pool *old, const struct pool *next)
{
	if ((old == nullptr || old->n_advertisements == 0) && (next == nullptr || next->n_advertisements == 0))
		return false;
	return !has_all_ranges(old, next) || !has_all_ranges(next, old) || !fields_equal(&pool_announce_record, old, next);
}

// Fills a store with the settings and this pool alone, which is all that a prediction for its VIPs reads.
static int make_side(const struct store *site, const struct pool *pool, struct store *ret_side)
{
	SCOPED(change_fini) struct change copy = {};
	ret_side->settings = site->settings;
	if (pool == nullptr)
		return 0;
	TRY(change_copy(&(struct change){ object_key_of(OBJECT_POOL, pool), .pool = (struct pool *)pool }, &copy));
	return store_apply(ret_side, &copy);
}

// Returns true if clients would reach the VIP. *ret_gaps says why not.
static bool is_reached(const struct node_list *muxes, const struct store *side, const struct vip_config *vip,
                       struct announce_gaps *ret_gaps)
{
	const struct vip_announcement summary = announced_summary(announced_pool_of(side, vip), vip);
	bool is_known = false;
	*ret_gaps = (struct announce_gaps){ GAP_UNUSED, GAP_UNUSED };
	if (summary.is_by_pool && !summary.on_segment && !summary.by_bgp)
		return false;
	*ret_gaps = ANNOUNCE_GAPS_OF_NO_MUX;
	for (uint32_t i = 0; i < muxes->n; i++) {
		if (node_is_unreachable(&muxes->items[i]))
			continue;
		is_known = true;
		*ret_gaps = announce_gaps_merge(*ret_gaps, gap_view_predict(&muxes->items[i], side, vip));
		if (announce_gaps_level(*ret_gaps) == LEVEL_REACHABLE)
			return true;
	}
	return !is_known;
}

static void list_cut_off(const struct store *site, const struct node_list *muxes, const struct store *before,
                         const struct store *after, json_t *list)
{
	struct announce_gaps gaps;
	for (uint32_t i = 0; i < site->vips.n; i++) {
		const struct vip_config *vip = store_vip(site, i);
		if (vip->vm.is_direct ||
		    (announced_pool_of(before, vip) == nullptr && announced_pool_of(after, vip) == nullptr))
			continue;
		if (!is_reached(muxes, before, vip, &gaps) || is_reached(muxes, after, vip, &gaps))
			continue;
		json_array_append_new(list, json_pack("{s:o, s:s, s:s*, s:s}", "vip", json_from_addr(&vip->vip), "tenant",
		                                      vip->tenant, "name", vip->name[0] != '\0' ? vip->name : nullptr, "cause",
		                                      GAP_VIEW_EXPLAIN_TEXT(muxes, after, &vip->vip, gaps)));
	}
}

static int find_cut_off(struct client *c, struct store *site, const struct pool *old, const struct pool *next,
                        json_t *list, struct error *err)
{
	const struct nodes_request which = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	SCOPED(node_list_fini) struct node_list muxes = {};
	SCOPED(store_fini) struct store before = {};
	SCOPED(store_fini) struct store after = {};
	TRY(client_query_more(c, query_all(OBJECT_VIP, 0), site, err)); // a VIP need not name the pool that it lies in
	if (site->vips.n > 0)
		TRY(client_list_nodes(c, &which, &muxes, err));
	if (make_side(site, old, &before) != 0 || make_side(site, next, &after) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	list_cut_off(site, &muxes, &before, &after, list);
	return 0;
}

static void warn_of_cut_off(const json_t *list, json_t *warnings)
{
	char names[ERROR_TEXT_BYTES] = "";
	const size_t n = json_array_size(list);
	for (size_t i = 0; i < n && i < NAMED_IN_WARNING; i++) {
		const json_t *vip = json_array_get(list, i);
		prose_append(names, sizeof names, "%s%s", i > 0 ? ", " : "", json_get_text(vip, "vip"));
		if (json_given(vip, "name") != nullptr)
			prose_append(names, sizeof names, " (%s)", json_get_text(vip, "name"));
	}
	if (n > NAMED_IN_WARNING)
		prose_append(names, sizeof names, " and %zu more", n - NAMED_IN_WARNING);
	if (n > 0)
		json_array_append_new(warnings, json_sprintf("this cuts off %zu VIP%s, %s: %s", n, n == 1 ? "" : "s", names,
		                                             json_get_text(json_array_get(list, 0), "cause")));
}

// ---- The plan ----

static json_t *make_body(const struct pool *pool)
{
	json_t *document = pool != nullptr ? object_json_of_pool(pool) : json_object();
	json_object_del(document, "pool");
	return document;
}

json_t *pool_effects_plan(struct client *c, const struct pool *old, const struct pool *next)
{
	struct error err = {};
	SCOPED(store_fini) struct store site = {};
	json_auto_t *from = make_body(old);
	json_auto_t *to = make_body(next);
	json_t *fields = document_diff(from, to);
	json_t *cut_off = json_array();
	json_t *warnings = json_array();
	int code = client_query(c, query_all(OBJECT_CLUSTER, 0), &site, &err);
	if (code == 0)
		code = client_query_more(c, query_all(OBJECT_MUX, 0), &site, &err);
	if (code == 0 && may_change_announcing(old, next))
		code = find_cut_off(c, &site, old, next, cut_off, &err);
	warn_of_cut_off(cut_off, warnings);
	if (next != nullptr)
		warn_of_lost_fields(fields, warnings);
	if (code == 0)
		warn_of_unknown_muxes(&site, next, warnings);
	else
		json_array_append_new(warnings, json_sprintf("the effect on its VIPs is not known: %s", err.text));
	const char *action = next != nullptr ? "change" : "delete";
	return json_pack("{s:s, s:s, s:o, s:o, s:o}", "pool", (next != nullptr ? next : old)->name, "action",
	                 old == nullptr ? "create" : action, "fields", fields, "cut_off", cut_off, "warnings", warnings);
}
