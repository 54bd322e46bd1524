#include "manager/clients/api/vips/vip_report.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/limits.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/api/facts/role_view.h"
#include "manager/clients/api/facts/copy_source.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/api/facts/segment_view.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/facts/vip_status.h"
#include "manager/clients/api/facts/vip_traffic.h"
#include "manager/clients/api/facts/vm_address.h"
#include "manager/clients/api/vips/vip_list.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/state/vip_health.h"

#define DIPS_DEFAULT 512

enum urgency { URGENCY_TROUBLE, URGENCY_DRAINED, URGENCY_NONE };

// A DIP in one of the VIP's lists.
struct row {
	struct traffic_key key;
	uint32_t list_idx; // of the endpoint; n_endpoints for SNAT
	uint32_t dip_idx;
	enum urgency urgency;
};

struct report {
	struct api_call *call;
	const json_t *args;
	const struct store *state; // empty for a stored version
	const struct vip_config *vip;
	const struct node_list *muxes; // NULL: they were not asked
	char text[NAME_BYTES];
	uint32_t max_rows;
	uint32_t n_rows;
	struct row *rows;
};

// ---- which DIPs are listed ----

static bool has_text(const struct report *r, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(r->state, dip);
	const struct network *network = r->text[0] != '\0' ? network_cache_match(r->call->client, dip) : nullptr;
	if (network != nullptr && query_text_is_in(r->text, NETWORK_DIP_TEXT(network, dip, true)))
		return true;
	return query_text_is_in(r->text, IP_ADDR_TEXT(dip)) ||
	       (info != nullptr && (query_text_is_in(r->text, info->vm) || query_text_is_in(r->text, info->host)));
}

static enum urgency urgency_of(const struct report *r, const struct row *row)
{
	const struct traffic_key *key = &row->key;
	const struct traffic_findings *failing = &r->call->failing;
	const struct endpoint *e = key->kind == TRAFFIC_OF_SNAT ? nullptr : &r->vip->endpoints[row->list_idx];
	const struct dip_health h = e == nullptr ? dip_health_of_vip(r->state, &key->vip, &key->dip)
	                                         : dip_health_of_backend(r->state, &key->vip, e, &e->dips[row->dip_idx]);
	if (dip_health_is_faulty(&h) ||
	    sorted_lookup(key, failing->items, failing->n, sizeof *failing->items, traffic_key_compare) != nullptr)
		return URGENCY_TROUBLE;
	return store_lookup_drain(r->state, &key->dip, &key->vip) != nullptr ? URGENCY_DRAINED : URGENCY_NONE;
}

static void add_row(struct report *r, struct traffic_key key, uint32_t list_idx, uint32_t dip_idx)
{
	if (r->text[0] != '\0' && !has_text(r, &key.dip))
		return;
	struct row *row = &r->rows[r->n_rows++];
	*row = (struct row){ .key = key, .list_idx = list_idx, .dip_idx = dip_idx };
	row->urgency = urgency_of(r, row);
}

// The lists take turns, so that a long one does not crowd out the others.
static int compare_places(const void *a, const void *b)
{
	const struct row *x = a;
	const struct row *y = b;
	return x->dip_idx != y->dip_idx ? (int)x->dip_idx - (int)y->dip_idx : (int)x->list_idx - (int)y->list_idx;
}

static int compare_urgencies(const void *a, const void *b)
{
	const int order = (int)((const struct row *)a)->urgency - (int)((const struct row *)b)->urgency;
	return order != 0 ? order : compare_places(a, b);
}

static int choose_rows(struct report *r)
{
	const struct vip_config *vip = r->vip;
	uint32_t n = vip->n_snat_dips;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].n_dips;
	r->rows = memory_array(n, sizeof *r->rows);
	if (r->rows == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t k = 0; k < e->n_dips; k++)
			add_row(r, (struct traffic_key){ vip->vip, e->dips[k].dip, e->port, e->protocol, TRAFFIC_OF_ENDPOINT }, i,
			        k);
	}
	const bool omits_unused = vip->network[0] != '\0' && r->state->has_cluster; // the list may be a whole subnet
	for (uint32_t k = 0; k < vip->n_snat_dips; k++) {
		const struct ip_addr *dip = &vip->snat_dips[k];
		if (!omits_unused || store_lookup_address(r->state, dip) != nullptr)
			add_row(r, (struct traffic_key){ vip->vip, *dip, 0, 0, TRAFFIC_OF_SNAT }, vip->n_endpoints, k);
	}
	if (r->n_rows > r->max_rows) {
		qsort(r->rows, r->n_rows, sizeof *r->rows, compare_urgencies);
		r->n_rows = r->max_rows;
	}
	return 0;
}

// ---- facts from the stored state ----

static json_t *make_member(const struct store *state, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(state, dip);
	return json_pack("{s:o, s:s?, s:s?}", "dip", json_from_addr(dip), "host", info != nullptr ? info->host : nullptr,
	                 "vm", info != nullptr ? info->vm : nullptr);
}

static json_t *make_endpoint_dip(const struct report *r, const struct row *row)
{
	char text[DIP_HEALTH_TEXT_BYTES];
	const struct ip_addr *vip = &r->vip->vip;
	const struct endpoint *e = &r->vip->endpoints[row->list_idx];
	const struct endpoint_dip *d = &e->dips[row->dip_idx];
	const struct dip_health health = dip_health_of_backend(r->state, vip, e, d);
	const struct store_mark *drain = store_lookup_drain(r->state, &d->dip, vip);
	json_t *item = make_member(r->state, &d->dip);
	json_object_update_new(
		item,
		json_pack("{s:o, s:i, s:i, s:o, s:s?, s:s}", "port", e->last_port != 0 ? json_null() : json_integer(d->port),
	              "weight", (int)d->weight, "start_percent", (int)dip_health_start_percent(r->state, vip, e, &d->dip),
	              "drained_since", json_from_time(drain != nullptr ? drain->info.since_ms : 0), "health",
	              dip_health_word(&health), "health_text", dip_health_format(&health, false, text)));
	if (d->is_backup)
		json_object_set_new(item, "backup", json_true());
	if (endpoint_count_backups(e) > 0 && r->state->has_cluster) {
		const struct vip_history *history = store_lookup_history(r->state, vip);
		const bool serves = endpoint_history_serves(vip_history_lookup(history, e->protocol, e->port), d);
		json_object_set_new(item, "serving", json_boolean(serves));
	}
	if (d->is_backup)
		json_object_set_new(item, "priority", json_integer(endpoint_dip_priority(d)));
	if (d->own_probe != 0)
		json_object_set_new(item, "probe", vip_status_make_probe(endpoint_probe_of(e, d)));
	if (health.is_standby)
		json_object_set_new(item, "standby", json_true());
	if (drain != nullptr)
		json_object_set_new(item, "drain",
		                    json_pack("{s:s, s:b}", "of", drain->key.name[0] == '\0' ? "all" : "vip", "by_operator",
		                              drain->info.is_of_operator));
	return item;
}

static void put_lists(const struct report *r, json_t *status)
{
	const struct vip_config *vip = r->vip;
	json_t *endpoints = json_array();
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		json_array_append_new(endpoints, vip_status_sum_endpoint(r->state, vip, &vip->endpoints[i]));
	if (vip->n_snat_dips > 0)
		json_object_set_new(status, "snat",
		                    json_pack("{s:i, s:i, s:[]}", "n_dips", (int)vip->n_snat_dips, "prealloc_ports",
		                              (int)vip_config_prealloc_ports(vip), "dips"));
	for (const struct row *row = r->rows; row < r->rows + r->n_rows; row++) {
		const bool is_snat = row->key.kind == TRAFFIC_OF_SNAT;
		const json_t *list = is_snat ? json_object_get(status, "snat") : json_array_get(endpoints, row->list_idx);
		json_array_append_new(json_object_get(list, "dips"),
		                      is_snat ? make_member(r->state, &row->key.dip) : make_endpoint_dip(r, row));
	}
	json_object_set_new(status, "endpoints", endpoints);
	if (vip_config_has_vm(vip)) {
		json_t *vm = vm_address_make_status(r->state, vip);
		json_object_set_new(vm, "dip", json_from_addr(&vip->vm.dip));
		json_object_set_new(status, "vm", vm);
	}
}

// The verdicts from the stored state describe the decisions of a leader. Without a leader, only the muxes know the fate
// of new connections.
static void put_live_verdicts(const struct report *r, const struct live_view *live, json_t *status)
{
	for (uint32_t i = 0; i < r->vip->n_endpoints; i++) {
		const struct live_verdict seen = live_view_endpoint(live, r->state, r->vip, &r->vip->endpoints[i]);
		json_t *verdict = json_object_get(json_array_get(json_object_get(status, "endpoints"), i), "verdict");
		json_object_update_new(verdict, json_pack("{s:i, s:s?}", "fit", (int)seen.n_healthy, "new_connections",
		                                          seen.is_refused ? "refused" : nullptr));
	}
}

static const char *or_null(const char *text)
{
	return text[0] != '\0' ? text : nullptr;
}

static json_t *make_status(const struct report *r, uint64_t version)
{
	const struct vip_config *vip = r->vip;
	json_t *labels = json_object();
	for (uint32_t i = 0; i < vip->n_labels; i++)
		json_object_set_new(labels, vip->labels[i].key, json_string(vip->labels[i].value));
	json_t *status =
		json_pack("{s:o, s:s, s:s?, s:s?, s:s?, s:o, s:o, s:o}", "vip", json_from_addr(&vip->vip), "tenant",
	              vip->tenant, "name", or_null(vip->name), "pool", or_null(vip->pool), "owner", or_null(vip->owner),
	              "labels", labels, "version", version != 0 ? json_integer((json_int_t)version) : json_null(), "away",
	              vip_status_make_away(r->state, &vip->vip));
	if (vip->network[0] != '\0')
		json_object_set_new(status, "network", json_string(vip->network));
	const struct vip_facts facts = { r->state, &r->call->failing, r->muxes, client_live_view(r->call->client) };
	if (r->state->has_cluster)
		vip_list_put_health(status, &facts, vip);
	put_lists(r, status);
	if (r->state->has_cluster && client_live_view(r->call->client) != nullptr)
		put_live_verdicts(r, client_live_view(r->call->client), status);
	if (json_get_flag(r->args, "document"))
		json_object_set_new(status, "document", vip_find_document(r->call, vip));
	return status;
}

// The document has a "status" only if there is anything to report.
static void annotate_document(const struct report *r, const json_t *status)
{
	json_auto_t *notes = vip_status_make(r->state, r->vip);
	notes = notes != nullptr ? notes : json_object();
	json_object_update_new(notes,
	                       json_pack("{s:o*, s:O*, s:O*}", "vm",
	                                 vip_config_has_vm(r->vip) ? vm_address_make_status(r->state, r->vip) : nullptr,
	                                 "held_by", json_object_get(json_object_get(status, "segment"), "held_by"),
	                                 "traffic", json_object_get(status, "traffic")));
	json_object_update_new(notes, json_pack("{s:O*, s:O*, s:O*}", "route", json_object_get(status, "route"),
	                                        "routed_by", json_object_get(status, "routed_by"), "announce_gap",
	                                        json_object_get(status, "announce_gap")));
	if (json_given(status, "traffic") != nullptr)
		json_object_set(notes, "verdict", json_object_get(json_object_get(status, "health"), "verdict"));
	if (json_array_size(json_object_get(status, "servers")) > 0)
		json_object_set(notes, "servers", json_object_get(status, "servers"));
	if (client_live_view(r->call->client) != nullptr) {
		json_object_del(notes, "down");
		json_object_set_new(notes, "copy", copy_source_make(client_copy_source(r->call->client)));
		json_object_set(notes, "state", json_object_get(status, "state"));
		json_object_set(notes, "observed", json_object_get(json_object_get(status, "health"), "observed"));
	}
	if (json_object_size(notes) > 0)
		json_object_set(json_object_get(status, "document"), "status", notes);
}

// ---- facts from the nodes ----

static int put_traffic(const struct report *r, json_t *status)
{
	SCOPED_MEMORY struct traffic_key *keys = memory_array(r->n_rows, sizeof *keys);
	struct traffic_choice choice = { .n_keys = r->n_rows, .keys = keys };
	if (choice.keys == nullptr)
		return error_set(&r->call->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < r->n_rows; i++)
		choice.keys[i] = r->rows[i].key;
	qsort(choice.keys, choice.n_keys, sizeof *choice.keys, traffic_key_compare);
	choice.n_keys = 0;
	for (uint32_t i = 0; i < r->n_rows; i++) // the instances of an address share a key
		if (i == 0 || traffic_key_compare(&keys[i], &keys[choice.n_keys - 1]) != 0)
			keys[choice.n_keys++] = keys[i];
	if (r->text[0] == '\0')
		choice.n_others = r->max_rows == LIMIT_DIPS_PER_VIP ? UINT32_MAX : r->max_rows - r->n_rows;
	return vip_traffic_put(r->call, r->vip, choice, status);
}

static void put_arrivals(const struct report *r, json_t *status)
{
	SCOPED(unused_vips_fini) struct unused_vips unused = {};
	unused_vips_add(&unused, &r->call->nodes, r->state);
	const bool is_unused = unused_vips_has(&unused, &r->vip->vip);
	json_object_set_new(json_object_get(status, "traffic"), "no_packets", json_boolean(is_unused));
	if (is_unused)
		json_object_set_new(status, "advice", unused_vips_make_advice(&unused));
}

// The VM's host knows whether it uses ARP or ND for a direct VIP. The report is complete without its answer.
static void put_direct_holder(const struct report *r, json_t *status)
{
	const struct ip_addr *vip = &r->vip->vip;
	const struct dip_info *dip = store_lookup_dip(r->state, &r->vip->vm.dip);
	if (dip == nullptr)
		return;
	struct nodes_request which = { .role = ROLE_AGENT, .vip_page = 1, .arrivals_of = *vip };
	SCOPED(node_list_fini) struct node_list hosts = {};
	memcpy(which.name, dip->host, sizeof which.name);
	if (client_list_nodes(r->call->client, &which, &hosts, &(struct error){}) != 0)
		return;
	if (hosts.n == 1 && hosts.items[0].arrivals.is_on_segment) {
		const char *verb = hosts.items[0].arrivals.is_held ? "answers" : "cannot answer";
		const char *protocol = ip_addr_is_v4(vip) ? "ARP" : "ND";
		json_t *sentence = json_sprintf("host %s %s %s for %s", dip->host, verb, protocol, IP_ADDR_TEXT(vip));
		json_object_set_new(status, "segment",
		                    json_pack("{s:o, s:o}", "held_by", segment_view_holders(&hosts), "text", sentence));
	}
}

static void put_route(const struct report *r, json_t *status)
{
	char cover[ROUTE_VIEW_TEXT_BYTES];
	if (route_view_is_undelivered(&r->call->nodes, &r->vip->vip))
		json_object_set_new(status, "route",
		                    json_pack("{s:s, s:s}", "what", "undelivered", "text", ROUTE_VIEW_UNDELIVERED));
	else if (route_view_explain_cover(&r->call->nodes, r->state, r->vip, cover) != nullptr)
		json_object_set_new(status, "route", json_pack("{s:s, s:s}", "what", "covered", "text", cover));
}

static void put_routing_muxes(const struct report *r, json_t *status)
{
	const struct node_list *muxes = &r->call->nodes;
	const struct vip_health h = vip_health_of(r->state, r->vip);
	json_t *names = json_array();
	for (uint32_t i = 0; !h.is_withdrawn && i < muxes->n; i++)
		if (route_view_announces(&muxes->items[i], &r->vip->vip))
			json_array_append_new(names, json_string(muxes->items[i].name));
	json_object_set_new(status, "routed_by", names);
}

static void put_gap(const struct report *r, json_t *status)
{
	const struct announce_gaps gaps = gap_view_reported(&r->call->nodes, &r->vip->vip);
	const enum announce_gap worst = announce_gaps_worst(gaps);
	if (worst == GAP_NONE || worst == GAP_UNDELIVERED) // put_route reports the latter
		return;
	json_object_set_new(status, "announce_gap",
	                    json_pack("{s:b, s:s}", "announced", announce_gaps_level(gaps) >= LEVEL_ANNOUNCED, "text",
	                              GAP_VIEW_EXPLAIN_TEXT(&r->call->nodes, r->state, &r->vip->vip, gaps)));
}

static bool wants_traffic(const struct report *r)
{
	return !json_is_false(json_object_get(r->args, "traffic"));
}

// Returns true if more than the verdict depends on the muxes' statuses.
static bool needs_muxes(const struct report *r)
{
	return store_is_on_segment(r->state, r->vip) || r->vip->announced.is_by_pool || wants_traffic(r);
}

static int ask_muxes(struct report *r)
{
	struct api_call *call = r->call;
	if (vip_arrivals_ask(call->client, &r->vip->vip, &call->nodes, &call->err) != 0)
		return !needs_muxes(r) && vip_arrivals_forgive(&call->err) ? 0 : call->err.code;
	r->muxes = &call->nodes;
	return 0;
}

static int ask_nodes(const struct report *r, json_t *status)
{
	char text[SEGMENT_VIEW_TEXT_BYTES];
	struct api_call *call = r->call;
	const bool is_on_segment = store_is_on_segment(r->state, r->vip);
	if (is_on_segment && call->nodes.n > 0)
		json_object_set_new(status, "segment",
		                    json_pack("{s:o, s:s}", "held_by", segment_view_holders(&call->nodes), "text",
		                              segment_view_format(&call->nodes, &r->vip->vip, text)));
	if (r->vip->vm.is_direct)
		put_direct_holder(r, status);
	if (r->vip->stays_at_holder)
		json_object_update_new(status, json_pack("{s:o, s:s*}", "servers",
		                                         role_view_servers(&call->nodes, r->state, &r->vip->vip),
		                                         "servers_limit", role_view_explain(&call->nodes, r->state, r->vip)));
	if (r->vip->announced.by_bgp)
		put_routing_muxes(r, status);
	if (needs_muxes(r)) { // scripts compare the plain document
		put_route(r, status);
		put_gap(r, status);
	}
	if (wants_traffic(r) && put_traffic(r, status) == 0)
		put_arrivals(r, status);
	return call->err.code;
}

static int report_vip(struct api_call *call, const json_t *args, struct found_vip vip, json_t **ret_result)
{
	struct report r = {
		.call = call, .args = args, .state = &call->state, .vip = vip.config, .max_rows = DIPS_DEFAULT
	};
	if (json_given(args, "max_dips") != nullptr)
		r.max_rows = (uint32_t)json_get_number(args, "max_dips");
	query_filter_set_text(r.text, sizeof r.text, json_get_text(args, "q"));
	if (r.state->has_cluster)
		TRY(ask_muxes(&r));
	if (choose_rows(&r) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	*ret_result = make_status(&r, vip.version);
	if (r.state->has_cluster && ask_nodes(&r, *ret_result) == 0 && json_get_flag(args, "document"))
		annotate_document(&r, *ret_result);
	memory_free(r.rows);
	return call->err.code;
}

static int report_version(struct api_call *call, const json_t *args, uint64_t version, json_t **ret_result)
{
	struct ip_addr addr;
	SCOPED(vip_version_list_fini) struct vip_version_list list = {};
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &addr));
	TRY(client_get_versions(call->client, &addr, version, &list, &call->err));
	store_fini(&call->state);
	if (list.n == 0 || list.items[0].config == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "vip: %s was deleted at version %" PRIu64, IP_ADDR_TEXT(&addr),
		                 version);
	return report_vip(call, args, (struct found_vip){ list.items[0].config, version }, ret_result);
}

int vip_report_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct found_vip found;
	if (json_given(args, "version") != nullptr)
		return report_version(call, args, json_get_number(args, "version"), ret_result);
	TRY(vip_find(call, json_get_text(args, "vip"), WITH_HISTORY | WITH_DIPS, &found));
	TRY(traffic_fetch_findings(call->client, &found.config->vip, &call->failing, &call->err));
	return report_vip(call, args, found, ret_result);
}
