#include "manager/clients/api/search/search.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/pools/pools.h"
#include "manager/clients/api/tenants/tenants.h"
#include "manager/clients/rpc/access_client.h"
#include "manager/core/queries/query_filter.h"

#define PER_KIND_DEFAULT 8
#define SCAN_PAGES_MAX 8 // of the leader: enough for all VIPs and hosts

struct search;

struct searched_kind {
	void (*find)(struct search *s);
	void (*add)(struct search *s, const void *object, const struct query *q); // for the objects that a query returns
};

struct search {
	struct api_call *call;
	const struct searched_kind *row; // that is being searched
	const char *typed;
	struct search_words words;
	uint32_t per_kind;
	uint32_t n_of_kind; // matches of the kind that is being searched
	json_t *exact; // this and `partial` hold the matches by their paths
	json_t *partial;
	json_t *vms; // the names of those that were found, each with its host and tenant
	bool is_complete;
};

struct search_words search_words_parse(const char *typed)
{
	char host[VIP_NAME_BYTES];
	uint16_t port;
	struct error err = {};
	struct search_words w = {};
	const char *scheme = strstr(typed, "://");
	if (scheme != nullptr) {
		text_format(host, sizeof host, "%.*s", (int)strcspn(scheme + 3, "/?#"), scheme + 3);
		typed = host;
	}
	query_filter_set_text(w.text, sizeof w.text, typed);
	const char *start = w.text + (w.text[0] == '[');
	text_format(host, sizeof host, "%.*s", (int)strcspn(start, "]/"), start);
	w.is_addr = ip_addr_parse(host, &w.addr, nullptr) == 0 || ip_endpoint_parse(host, &w.addr, &port, &err) == 0;
	if (w.is_addr)
		ip_addr_format(&w.addr, w.text);
	return w;
}

// ---- matches ----

struct match {
	const char *kind;
	const char *list; // in its path
	const char *id;
	const char *title;
	json_t *detail;
	bool is_exact;
};

static bool is_typed(const struct search *s, const char *name)
{
	return strcasecmp(s->words.text, name) == 0;
}

static void add_match(struct search *s, struct match m)
{
	char path[3 * NAME_BYTES];
	text_format(path, sizeof path, "/v1/%s/%s", m.list, m.id);
	m.is_exact = m.is_exact || is_typed(s, m.id) || is_typed(s, m.title);
	if (json_object_get(s->exact, path) == nullptr && json_object_get(s->partial, path) == nullptr) {
		if (s->n_of_kind++ < s->per_kind)
			json_object_set_new(m.is_exact ? s->exact : s->partial, path,
			                    json_pack("{s:s, s:s, s:s, s:O, s:s, s:b}", "kind", m.kind, "id", m.id, "title",
			                              m.title, "detail", m.detail, "path", path, "exact", m.is_exact));
		else
			s->is_complete = false;
	}
	json_decref(m.detail);
}

static void add_vip(struct search *s, const void *object, const struct query *q)
{
	const struct vip_config *vip = object;
	char addr[IP_ADDR_TEXT_BYTES];
	const bool has_name = vip->name[0] != '\0';
	ip_addr_format(&vip->vip, addr);
	json_t *detail = json_sprintf("%s%stenant %s%s", has_name ? addr : "", has_name ? ", " : "", vip->tenant,
	                              q->by == QUERY_DIP ? ", uses this DIP" : "");
	add_match(s, (struct match){ "vip", "vips", addr, has_name ? vip->name : addr, detail,
	                             q->by == QUERY_KEY || q->by == QUERY_NAMED });
}

// Adds a DIP. A VM that is found by its name is added once, with its first address.
static void add_dip(struct search *s, const void *object, const struct query *q)
{
	const struct dip_info *dip = object;
	const struct dip_policy *policy = store_lookup_policy(&s->call->state, &dip->dip);
	char addr[IP_ADDR_TEXT_BYTES];
	char vm[3 * NAME_BYTES];
	const bool is_vm = q->by != QUERY_KEY && q->by != QUERY_PREFIX && !dip_info_is_shared(dip) &&
	                   query_text_is_in(s->words.text, dip->vm);
	text_format(vm, sizeof vm, "%s %s %s", dip->vm, dip->host, policy != nullptr ? policy->tenant : "");
	if (is_vm && json_object_get(s->vms, vm) != nullptr)
		return;
	if (is_vm)
		json_object_set_new(s->vms, vm, json_true());
	ip_addr_format(&dip->dip, addr);
	json_t *detail = json_sprintf("%s%s on %s", is_vm ? addr : dip->vm, dip->is_stopped ? ", stopped" : "", dip->host);
	add_match(s, (struct match){ is_vm ? "vm" : "dip", "addresses", addr, is_vm ? dip->vm : addr, detail,
	                             q->by == QUERY_KEY });
}

static void add_node(struct search *s, const void *object, const struct query *q)
{
	const struct node_info *node = object;
	const bool is_mux = q->kind == OBJECT_MUX;
	const bool has_addr =
		s->words.is_addr && (ip_addr_equal(&node->addr, &s->words.addr) || ip_addr_equal(&node->addr6, &s->words.addr));
	add_match(s, (struct match){ is_mux ? "mux" : "host", is_mux ? "muxes" : "hosts", node->name, node->name,
	                             json_from_addr(&node->addr), has_addr || q->by == QUERY_OUTSIDE });
}

static void add_group(struct search *s, const void *object, const struct query *q)
{
	const struct security_group *g = object;
	char id[2 * NAME_BYTES];
	text_format(id, sizeof id, "%s/%s", g->tenant, g->name);
	add_match(s, (struct match){ "group", "groups", id, g->name, json_sprintf("tenant %s", g->tenant), false });
}

static void add_network(struct search *s, const void *object, const struct query *q)
{
	const struct network *n = object;
	char id[2 * NAME_BYTES];
	text_format(id, sizeof id, "%s/%s", n->tenant, n->name);
	json_t *detail = json_sprintf("%s, tenant %s", IP_PREFIX_TEXT(&n->subnets[0]), n->tenant);
	add_match(s, (struct match){ "network", "networks", id, n->name, detail, false });
}

// ---- queries ----

// Runs a query, and adds its objects as matches. Does nothing after a failure, or if the kind has enough matches.
static void add_query_matches(struct search *s, struct query q)
{
	struct api_call *call = s->call;
	q.limit = s->per_kind + 1;
	q.with |= q.kind == OBJECT_DIP ? WITH_POLICY : 0;
	q.max_pages = SCAN_PAGES_MAX;
	if (call->err.code != 0 || s->n_of_kind > s->per_kind || api_query(call, q) != 0)
		return;
	s->is_complete &= client_next_cursor(call->client) == nullptr;
	const struct paged_array *found = store_objects(&call->state, q.kind);
	for (uint32_t i = 0; i < (q.kind == OBJECT_DIP ? store_n_addresses(&call->state) : found->n); i++)
		s->row->add(s, q.kind == OBJECT_DIP ? store_address(&call->state, i) : store_at(found, i), &q);
}

static void scan_kind(struct search *s, enum object_kind kind)
{
	struct query q = query_all(kind, 0);
	memcpy(q.filter.text, s->words.text, sizeof q.filter.text);
	add_query_matches(s, q);
}

// Finds the VIPs or DIPs by address. A whole address is also searched as a prefix, since it may be the beginning of a
// longer address.
static void find_addresses(struct search *s, enum object_kind kind)
{
	struct query prefix = query_name(kind, QUERY_PREFIX, s->words.text, 0);
	for (char *c = prefix.name; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	if (s->words.is_addr)
		add_query_matches(s, query_addr(kind, QUERY_KEY, &s->words.addr, 0));
	if (s->words.is_addr && kind == OBJECT_VIP)
		add_query_matches(s, query_addr(kind, QUERY_DIP, &s->words.addr, 0));
	if (prefix.name[strspn(prefix.name, "0123456789abcdef.:")] == '\0')
		add_query_matches(s, prefix);
	if (!s->words.is_addr || client_has_networks(s->call->client)) // a private address is no key
		scan_kind(s, kind);
}

static void find_vips(struct search *s)
{
	struct error err = {};
	struct vip_reference r;
	if (vip_reference_parse(s->words.text, &r, &err) == 0 && r.name[0] != '\0') {
		const struct ip_addr id = vip_name_id(r.tenant, r.name);
		add_query_matches(s, query_addr(OBJECT_VIP, QUERY_NAMED, &id, 0));
	}
	find_addresses(s, OBJECT_VIP);
}

static void find_dips(struct search *s)
{
	add_query_matches(s, query_name(OBJECT_DIP, QUERY_VM, s->words.text, 0));
	find_addresses(s, OBJECT_DIP);
}

static void find_hosts(struct search *s)
{
	add_query_matches(s, s->words.is_addr ? query_addr(OBJECT_HOST, QUERY_OUTSIDE, &s->words.addr, 0)
	                                      : query_name(OBJECT_HOST, QUERY_KEY, s->words.text, 0));
	scan_kind(s, OBJECT_HOST);
}

static void find_muxes(struct search *s)
{
	add_query_matches(s, query_name(OBJECT_MUX, QUERY_KEY, s->words.text, 0));
	scan_kind(s, OBJECT_MUX);
}

static void find_groups(struct search *s)
{
	char tenant[NAME_BYTES];
	const char *text = s->words.text;
	const char *slash = strchr(text, '/');
	if (slash != nullptr && text_is_name(slash + 1) &&
	    text_format(tenant, sizeof tenant, "%.*s", (int)(slash - text), text)) {
		const struct ip_addr id = security_group_id(tenant, slash + 1);
		add_query_matches(s, query_addr(OBJECT_GROUP, QUERY_KEY, &id, 0));
	}
	if (!s->words.is_addr)
		scan_kind(s, OBJECT_GROUP);
}

// Returns the text for a search among subnets and ranges, in which a prefix keeps its length.
static const char *range_text(const struct search *s)
{
	struct addr_range range;
	return addr_range_parse(s->typed, &range, &(struct error){}) == 0 ? s->typed : s->words.text;
}

static void find_networks(struct search *s)
{
	struct query q = query_all(OBJECT_NETWORK, 0);
	query_filter_set_text(q.filter.text, sizeof q.filter.text, range_text(s));
	add_query_matches(s, q);
}

static void find_pools(struct search *s)
{
	json_auto_t *args = json_pack("{s:s}", "q", range_text(s));
	json_auto_t *page = nullptr;
	if (s->call->err.code != 0 || pools_list(s->call, args, &page) != 0)
		return;
	const json_t *items = json_object_get(page, "items");
	for (size_t i = 0; i < json_array_size(items); i++) {
		const char *name = json_get_text(json_array_get(items, i), "pool");
		json_t *first = json_array_get(json_object_get(json_array_get(items, i), "addresses"), 0);
		add_match(s, (struct match){ "pool", "pools", name, name, json_incref(first), false });
	}
}

// Finds the access tokens by a part of their name, or by their whole ID.
static void find_tokens(struct search *s)
{
	struct access_request r = { .step = ACCESS_LIST };
	for (uint32_t n_pages = 0; n_pages == 0 || (r.id[0] != '\0' && n_pages < SCAN_PAGES_MAX); n_pages++) {
		SCOPED(access_reply_fini) struct access_reply reply = {};
		if (s->words.is_addr || s->call->err.code != 0)
			return;
		if (access_client_ask(s->call->client, &r, &reply, &(struct error){}) != 0) { // only a leader lists tokens
			s->is_complete = false;
			return;
		}
		for (uint32_t i = 0; i < reply.n_tokens; i++) {
			const struct access_token *t = &reply.tokens[i];
			if (is_typed(s, t->id) || (t->kind == ACCESS_TOKEN && query_text_is_in(s->words.text, t->name)))
				add_match(s, (struct match){ "token", "tokens", t->id, t->name, json_string(t->id), false });
		}
		memcpy(r.id, reply.next, sizeof r.id);
	}
	s->is_complete &= r.id[0] == '\0';
}

static void ask_for_tenants(struct search *s, const char *from)
{
	json_auto_t *args = json_pack("{s:s, s:s, s:i}", "q", s->words.text, "cursor", from, "limit", (int)s->per_kind + 1);
	json_auto_t *page = nullptr;
	if (s->call->err.code != 0 || tenants_list(s->call, args, &page) != 0)
		return;
	const json_t *items = json_object_get(page, "items");
	for (size_t i = 0; i < json_array_size(items); i++) {
		const char *name = json_get_text(json_array_get(items, i), "tenant");
		const unsigned n = (unsigned)json_get_number(json_array_get(items, i), "vips");
		add_match(s, (struct match){ "tenant", "tenants", name, name, json_sprintf("%u VIP%s", n, n == 1 ? "" : "s"),
		                             false });
	}
}

// Finds the matching tenants. The tenants whose names begin with the text come first.
static void find_tenants(struct search *s)
{
	if (s->words.is_addr)
		return;
	if (text_is_name(s->words.text))
		ask_for_tenants(s, s->words.text);
	ask_for_tenants(s, "");
}

// The kinds of objects that are searched, in the order of their matches. A test compares them with the table of
// all kinds.
static const struct searched_kind kinds[] = {
	{ find_vips, add_vip },   { find_dips, add_dip },     { find_hosts, add_node },
	{ find_muxes, add_node }, { find_groups, add_group }, { find_networks, add_network },
	{ find_pools, nullptr },  { find_tenants, nullptr },  { find_tokens, nullptr },
};

// Parses the search text, and replaces a member of a private network with its DIP. Text that names no member is kept,
// since it may still be a part of a member's name.
static struct search_words read_words(struct client *client, const char *typed)
{
	struct error err = {};
	SCOPED_MEMORY char *resolved = nullptr;
	const bool is_member = private_resolve_text(client, typed, "", &resolved, &err) == 0 && resolved != nullptr;
	return search_words_parse(is_member ? resolved : typed);
}

int search_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *vms = json_object();
	struct search s = { .call = call,
		                .typed = json_get_text(args, "q"),
		                .vms = vms,
		                .words = read_words(call->client, json_get_text(args, "q")),
		                .is_complete = true };
	if (s.words.text[0] == '\0')
		return api_refuse(call, "q: must be a name or an address, or a part of one");
	s.per_kind =
		json_given(args, "per_kind") != nullptr ? (uint32_t)json_get_number(args, "per_kind") : PER_KIND_DEFAULT;
	s.exact = json_object();
	s.partial = json_object();
	for (s.row = kinds; s.row < kinds + countof(kinds); s.row++) {
		s.n_of_kind = 0;
		s.row->find(&s);
	}
	json_t *items = json_array();
	json_object_update_new(s.exact, s.partial);
	for (void *at = json_object_iter(s.exact); at != nullptr; at = json_object_iter_next(s.exact, at))
		json_array_append(items, json_object_iter_value(at));
	json_decref(s.exact);
	*ret_result = json_pack("{s:o, s:b}", "items", items, "complete", s.is_complete);
	return call->err.code;
}
