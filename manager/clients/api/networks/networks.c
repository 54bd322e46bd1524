// Lists, shows, replaces and deletes networks.
#include "manager/clients/api/networks/networks.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/networks/network_map.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/plan/network_warnings.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/network_json.h"

#define SINGLE_QUERIES_MAX 16 // an unpaged list of more networks fetches all DIPs at once

SCOPED_PTR_DEFINE(struct network *, network_destroy)

static int locate_network(struct api_call *call, const json_t *args, struct document_place *ret_place)
{
	char name[NAME_BYTES];
	char tenant[NAME_BYTES];
	if (edit_read_name(args, "tenant", tenant, &call->err) != 0 ||
	    edit_read_name(args, "network", name, &call->err) != 0)
		return api_bad_request(call);
	const struct ip_addr id = network_id(tenant, name);
	ret_place->key = object_key_of_addr(OBJECT_NETWORK, &id);
	text_format(ret_place->name, sizeof ret_place->name, "%s@%s", name, tenant);
	return 0;
}

// Replaces call->state with the network that the path names, and sets call->etag to its version. If the network does
// not exist, *ret_network is null and call->etag is 0.
static int fetch_network(struct api_call *call, const json_t *args, struct ip_addr *ret_id,
                         const struct network **ret_network)
{
	struct document_place place;
	TRY(locate_network(call, args, &place));
	*ret_id = place.key.addr;
	TRY(api_query(call, query_addr(OBJECT_NETWORK, QUERY_KEY, ret_id, 0)));
	*ret_network = store_lookup_network(&call->state, ret_id);
	call->etag = *ret_network != nullptr ? client_last_page(call->client)->found_version : 0;
	return 0;
}

// ---- reading ----

static int fetch_members(struct api_call *call, bool is_all)
{
	if (is_all && call->state.networks.n > SINGLE_QUERIES_MAX)
		return api_query_more(call, query_all(OBJECT_DIP, 0));
	for (uint32_t i = 0; i < call->state.networks.n; i++) {
		const struct network *n = store_at(&call->state.networks, i);
		TRY(api_query_more(call, query_addr(OBJECT_DIP, QUERY_NETWORK, &n->id, 0)));
	}
	return 0;
}

struct network_row {
	const struct network *network;
	uint32_t n_addresses;
};

static int compare_names(const void *a, const void *b)
{
	const struct network *x = ((const struct network_row *)a)->network;
	const struct network *y = ((const struct network_row *)b)->network;
	const int order = strcmp(x->tenant, y->tenant);
	return order != 0 ? order : strcmp(x->name, y->name);
}

// Returns a row for each network of the store, sorted by name, or null if out of memory. The caller frees the rows with
// memory_free.
static struct network_row *make_rows(const struct store *state)
{
	SCOPED(network_map_fini) struct network_map map = {};
	SCOPED_MEMORY struct network_row *rows = memory_array(state->networks.n, sizeof *rows);
	if (rows == nullptr || network_map_fill(&map, &state->networks) != 0)
		return nullptr;
	for (uint32_t i = 0; i < state->networks.n; i++)
		rows[i].network = store_at(&state->networks, i);
	for (uint32_t i = 0; i < store_n_addresses(state); i++) {
		const struct network *n = network_map_lookup(&map, &store_address(state, i)->dip);
		if (n == nullptr)
			continue;
		const struct object_key key = object_key_of(OBJECT_NETWORK, n);
		rows[store_seek(&state->networks, &key)].n_addresses++;
	}
	qsort(rows, state->networks.n, sizeof *rows, compare_names);
	return TAKE(rows);
}

int networks_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES] = "";
	const char *tenant = json_string_value(json_object_get(args, "tenant"));
	const bool is_brief = json_get_flag(args, "brief");
	const struct query query =
		tenant != nullptr ? query_name(OBJECT_NETWORK, QUERY_TENANT, tenant, 0) : query_all(OBJECT_NETWORK, 0);
	TRY(page_query(call, args, query, next));
	if (!is_brief)
		TRY(fetch_members(call, tenant == nullptr && json_given(args, "limit") == nullptr));
	SCOPED_MEMORY struct network_row *rows = make_rows(&call->state);
	if (rows == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	json_t *items = json_array();
	for (const struct network_row *row = rows; row < rows + call->state.networks.n; row++) {
		json_t *item = network_json_make(row->network);
		if (!is_brief)
			json_object_set_new(item, "status", json_pack("{s:i}", "addresses", (int)row->n_addresses));
		json_array_append_new(items, item);
	}
	*ret_result = page_make(items, next);
	return 0;
}

static json_t *list_members(const struct store *state, const struct network *n)
{
	struct ip_addr address;
	json_t *members = json_array();
	for (uint32_t i = 0; i < store_n_addresses(state); i++) {
		const struct dip_info *dip = store_address(state, i);
		const char *own_state = dip->is_stopped ? "stopped" : "attached";
		if (network_to_address(n, &dip->dip, &address))
			json_array_append_new(members, json_pack("{s:o, s:s, s:s, s:s?, s:s}", "address", json_from_addr(&address),
			                                         "vm", dip->vm, "host", dip->host, "mac",
			                                         dip_info_has_mac(dip) ? MAC_TEXT(dip->mac) : nullptr, "state",
			                                         dip_info_is_shared(dip) ? "shared" : own_state));
	}
	return members;
}

static json_t *list_vips(const struct store *state, const struct network *n)
{
	json_t *vips = json_array();
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		struct ip_addr address = vip->vip;
		if (vip->is_private && !network_to_address(n, &vip->vip, &address))
			continue;
		json_array_append_new(vips,
		                      json_pack("{s:o, s:s?, s:b}", "address", json_from_addr(&address), "name",
		                                vip->name[0] != '\0' ? vip->name : nullptr, "private", (int)vip->is_private));
	}
	return vips;
}

static json_t *list_blocks(const struct network *n)
{
	json_t *blocks = json_array();
	for (uint32_t i = 0; i < n->n_blocks; i++)
		json_array_append_new(blocks, json_string(IP_PREFIX_TEXT(&n->blocks[i])));
	return blocks;
}

int networks_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct ip_addr id;
	const struct network *n = nullptr;
	TRY(fetch_network(call, args, &id, &n));
	if (n == nullptr)
		return network_json_refuse_unknown(args, &call->err);
	call->has_etag = true;
	*ret_result = network_json_make(n);
	if (json_get_flag(args, "brief"))
		return 0;
	TRY(fetch_members(call, false));
	TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_NETWORK, &id, 0)));
	json_object_set_new(*ret_result, "status",
	                    json_pack("{s:I, s:o, s:o, s:o*}", "version", (json_int_t)call->etag, "members",
	                              list_members(&call->state, n), "vips", list_vips(&call->state, n), "blocks",
	                              json_get_flag(args, "blocks") ? list_blocks(n) : nullptr));
	return 0;
}

// ---- changing ----

// Stores the network that the path names, or deletes it if `n` is null.
static int submit_network(struct api_call *call, const json_t *args, struct network *n, json_t **ret_result)
{
	struct vip_expect expect = { .version = json_get_number(args, "if_version") };
	const struct network *old = nullptr;
	TRY(fetch_network(call, args, &expect.vip, &old));
	if (n == nullptr && old == nullptr)
		return network_json_refuse_unknown(args, &call->err);
	struct change change = { .key = object_key_of_addr(OBJECT_NETWORK, &expect.vip),
		                     .is_delete = n == nullptr,
		                     .network = n };
	const bool is_conditional = json_given(args, "if_version") != nullptr;
	bool is_new = old == nullptr; // the leader confirms it, since the command then expects version 0
	struct submission s = { .changes = { 1, 1, &change }, .terms.expects = { is_conditional || is_new, 1, &expect } };
	int code = api_submit(call, args, &s);
	if (!is_conditional && error_row(&call->err)->retry == RETRY_AFRESH) {
		is_new = false;
		s.terms.expects.n = 0;
		code = api_submit(call, args, &s);
	}
	if (code != 0)
		return code;
	if (s.is_unchanged && s.version != call->state.version) // the ETag may be outdated
		TRY(fetch_network(call, args, &expect.vip, &old));
	const bool is_changed = !s.is_unchanged && !s.terms.is_dry_run;
	call->is_created = is_new;
	call->etag = is_changed ? s.version : call->etag;
	call->has_etag = n != nullptr && call->etag != 0;
	*ret_result = submission_result(&s, n != nullptr ? "applied" : "deleted",
	                                json_pack("{s:s, s:s, s:o}", "network", json_get_text(args, "network"), "tenant",
	                                          json_get_text(args, "tenant"), "warnings",
	                                          network_warnings_make(call->client, &call->state.settings, n)));
	if (!s.terms.is_dry_run)
		return 0;
	json_t *plan = nullptr;
	s.changes.n = !s.is_unchanged;
	TRY(dry_run_plan(call, &s, s.is_unchanged, true, &plan));
	json_object_set_new(*ret_result, "plan", plan);
	return 0;
}

int networks_put(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED_PTR(network_destroy) struct network *n = nullptr;
	json_auto_t *document = json_copy(json_object_get(args, "document"));
	TRY(body_follow_path(document, "tenant", json_get_text(args, "tenant"), &call->err));
	TRY(body_follow_path(document, "network", json_get_text(args, "network"), &call->err));
	TRY(network_json_read(document, "", &n, &call->err));
	return submit_network(call, args, n, ret_result);
}

int networks_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	return submit_network(call, args, nullptr, ret_result);
}

static json_t *make_network(struct api_call *call, const void *network)
{
	return network_json_make(network);
}

const struct document_kind network_documents = {
	OBJECT_NETWORK, locate_network, networks_show, networks_put, make_network, nullptr, nullptr,
};
