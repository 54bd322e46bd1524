// Lists and shows muxes and hosts.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "common/io/rpc/status_report.h"
#include "common/model/node_state.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/node_json.h"
#include "manager/clients/api/nodes/nodes.h"
#include "manager/audit/object_json.h"
#include "manager/core/queries/query_filter.h"
#include "manager/core/queries/query_keys.h"

static enum node_role role_of(enum object_kind kind)
{
	return kind == OBJECT_MUX ? ROLE_MUX : ROLE_AGENT;
}

static enum node_counters read_counters(const json_t *args, enum node_counters otherwise)
{
	const char *word = json_get_text(args, "counters");
	if (word[0] == '\0')
		return otherwise;
	if (strcmp(word, "none") == 0)
		return NODE_COUNTERS_NONE;
	return strcmp(word, "own") == 0 ? NODE_COUNTERS_OWN : NODE_COUNTERS_ALL;
}

// ---- one node ----

int node_read_key(struct api_call *call, const json_t *args, enum object_kind kind, struct object_key *ret_key)
{
	const char *name = json_get_text(args, "name");
	*ret_key = object_key_of_name(kind, text_is_name(name) ? name : "");
	return ret_key->name[0] != '\0' ? 0 : api_refuse(call, "name: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
}

int node_fetch(struct api_call *call, const json_t *args, enum object_kind kind, struct object_key *ret_key)
{
	TRY(node_read_key(call, args, kind, ret_key));
	const struct identity who = object_tag_identity(ret_key);
	const struct ip_addr id = identity_id(&who);
	const struct query node = query_name(kind, QUERY_KEY, ret_key->name, kind == OBJECT_HOST ? WITH_PREFIXES : 0);
	if (kind == OBJECT_MUX)
		return api_query(call, node);
	TRY(api_query(call, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0)));
	return api_query_more(call, node);
}

int node_refuse_unknown(struct api_call *call, const struct object_key *key)
{
	const char *noun = node_noun(key->kind);
	return error_set(&call->err, ERR_NOT_FOUND, "%s: no %s \"%s\" is known; `anantactl %s list` lists them", noun, noun,
	                 key->name, noun);
}

static void put_grant(json_t *result, const struct store *state, const struct object_key *key)
{
	const struct identity who = object_tag_identity(key);
	const struct grant *g = store_lookup_grant(state, &who);
	if (g == nullptr)
		return;
	json_t *grant = object_json_of_grant(g);
	json_object_del(grant, "who");
	json_object_del(grant, "vip_prefixes");
	json_object_del(grant, "verbs");
	json_object_set_new(result, "grant", grant);
}

static void put_added_prefixes(json_t *result, const struct node_info *node)
{
	if (node != nullptr && node->n_added_prefixes > 0)
		json_object_set_new(result, "added_prefixes",
		                    object_json_of_prefixes(node->added_prefixes, node->n_added_prefixes));
}

// Returns the usage of the prefixes that the last query has brought, or nullptr if there are none.
static json_t *make_prefix_usage(const struct query_page *page)
{
	json_t *list = page->n_prefixes > 0 ? json_array() : nullptr;
	for (const struct prefix_usage *u = page->prefixes; u < page->prefixes + page->n_prefixes; u++)
		json_array_append_new(list, json_pack("{s:s, s:I, s:I}", "prefix", IP_PREFIX_TEXT(&u->prefix), "used",
		                                      (json_int_t)u->n_used, "free", (json_int_t)(u->n_addrs - u->n_used)));
	return list;
}

static int show_node(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	const enum node_counters counters = read_counters(args, NODE_COUNTERS_OWN);
	struct nodes_request which = { .role = role_of(kind), .vip_page = counters != NODE_COUNTERS_ALL };
	struct object_key key;
	TRY(node_fetch(call, args, kind, &key));
	json_auto_t *usage = make_prefix_usage(client_last_page(call->client));
	if (kind == OBJECT_HOST && call->state.hosts.n == 0) // a tenant sees only the marks
		TRY(api_query_more(call, query_name(OBJECT_HOST_GONE, QUERY_KEY, key.name, 0)));
	memcpy(which.name, key.name, sizeof which.name);
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	if (call->nodes.n == 0)
		return node_refuse_unknown(call, &key);
	edit_set_etag(call, key);
	*ret_result = node_json_make(&call->state, &call->nodes.items[0], counters);
	put_grant(*ret_result, &call->state, &key);
	put_added_prefixes(*ret_result, store_lookup(&call->state, &key));
	if (usage != nullptr)
		json_object_set(*ret_result, "prefix_usage", usage);
	return 0;
}

int nodes_show_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return show_node(call, args, OBJECT_MUX, ret_result);
}

int nodes_show_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return show_node(call, args, OBJECT_HOST, ret_result);
}

// ---- lists ----

struct listing {
	struct api_call *call;
	enum object_kind kind;
	enum node_counters counters;
	struct nodes_request request; // `from` has no name after the last batch
	json_t *items;
	bool is_full;
	const char *drain; // only the hosts whose drain has this word; NULL: any
};

// Fetches the stored objects of the nodes in call->nodes. These objects are adjacent, unless a filter has skipped some
// nodes.
static int fetch_objects(struct listing *l)
{
	struct api_call *call = l->call;
	struct query adjacent = { .kind = l->kind, .limit = call->nodes.n };
	memcpy(adjacent.from.name, call->nodes.items[0].name, NAME_BYTES);
	memcpy(adjacent.filter.text, l->request.text, NAME_BYTES);
	TRY(api_query(call, adjacent));
	if (store_objects(&call->state, l->kind)->n == 0) { // a tenant sees only the marks of hosts
		adjacent = (struct query){ .kind = OBJECT_HOST_GONE, .from = adjacent.from };
		return l->kind == OBJECT_HOST ? api_query_more(call, adjacent) : 0;
	}
	for (uint32_t i = 0; i < call->nodes.n; i++)
		if (node_lookup_info(&call->state, &call->nodes.items[i]) == nullptr)
			TRY(api_query_more(call, query_name(l->kind, QUERY_KEY, call->nodes.items[i].name, 0)));
	return 0;
}

// Adds a mux that has the counters of thousands of VIPs. Such a mux ends the page.
static int add_large_mux(struct listing *l, const char *name)
{
	struct node_list whole;
	TRY(client_get_nodes(l->call->client, ROLE_MUX, name, &whole, &l->call->err));
	if (whole.n > 0)
		json_array_append_new(l->items, node_json_make(&l->call->state, whole.items, l->counters));
	node_list_fini(&whole);
	l->is_full = l->request.limit != 0;
	if (l->is_full) {
		memcpy(l->request.from.name, name, NAME_BYTES);
		query_keys_skip_name(l->request.from.name);
	}
	return 0;
}

// Adds the next batch of nodes. The leader decides how many nodes it asks at a time.
static int add_batch(struct listing *l)
{
	struct api_call *call = l->call;
	const struct message request = { .type = MESSAGE_NODES_REQUEST, .nodes_request = l->request };
	struct message reply;
	TRY(client_request(call->client, &request, MESSAGE_NODES_REPLY, &reply, &call->err));
	node_list_fini(&call->nodes);
	call->nodes = (struct node_list){ reply.nodes.n, reply.nodes.items };
	memcpy(l->request.from.name, reply.nodes.next.name, NAME_BYTES);
	if (call->nodes.n > 0)
		TRY(fetch_objects(l));
	for (uint32_t i = 0; !l->is_full && i < call->nodes.n; i++) {
		const struct node_status *node = &call->nodes.items[i];
		const char *drain = host_drain_state(node->census.drain, node);
		if (l->drain != nullptr && (drain == nullptr || strcmp(drain, l->drain) != 0))
			continue;
		if (l->counters == NODE_COUNTERS_ALL && node->role == ROLE_MUX && node->n_vip_pages > 1)
			TRY(add_large_mux(l, node->name));
		else
			json_array_append_new(l->items, node_json_make(&call->state, node, l->counters));
	}
	return 0;
}

static int list_nodes(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	const size_t limit = json_get_number(args, "limit");
	struct listing l = { .call = call,
		                 .kind = kind,
		                 .counters = read_counters(args, NODE_COUNTERS_NONE),
		                 .request = {
							 .role = role_of(kind), .from.role = role_of(kind), .is_paged = true, .vip_page = 1 } };
	struct nodes_request *r = &l.request;
	r->detail = l.counters == NODE_COUNTERS_NONE ? DETAIL_NONZERO : DETAIL_FULL;
	query_filter_set_text(r->prefix, sizeof r->prefix, json_get_text(args, "prefix"));
	query_filter_set_text(r->text, sizeof r->text, json_get_text(args, "q"));
	query_filter_set_text(r->state, sizeof r->state, json_get_text(args, "state"));
	const enum node_state state = node_state_parse(r->state);
	if (kind == OBJECT_HOST && (state == NODE_DRAINING || state == NODE_DRAINED)) {
		l.drain = node_state_name(state);
		text_copy(r->state, sizeof r->state, host_drain_name(HOST_DRAINED)); // the leader selects both
	}
	query_filter_set_text(r->from.name, sizeof r->from.name, json_get_text(args, "cursor"));
	if (strcmp(r->from.name, json_get_text(args, "cursor")) != 0)
		return api_refuse(call, "cursor: must be the \"next\" of a page of this list");
	json_auto_t *items = json_array();
	l.items = items;
	do {
		r->limit = limit != 0 ? (uint32_t)(limit - json_array_size(l.items)) : 0;
		TRY(add_batch(&l));
		l.is_full |= limit != 0 && json_array_size(l.items) >= limit;
	} while (!l.is_full && r->from.name[0] != '\0');
	*ret_result = page_make(TAKE(items), r->from.name);
	return 0;
}

int nodes_list_muxes(struct api_call *call, json_t *args, json_t **ret_result)
{
	return list_nodes(call, args, OBJECT_MUX, ret_result);
}

int nodes_list_hosts(struct api_call *call, json_t *args, json_t **ret_result)
{
	return list_nodes(call, args, OBJECT_HOST, ret_result);
}
