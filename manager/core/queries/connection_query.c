#include "manager/core/queries/connection_query.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/connection_order.h"
#include "manager/core/index/object_index.h"
#include "manager/core/state/addr_list.h"

// ---- hosts ----

struct host_search {
	struct connection_query *query;
	const struct cluster_state *state;
	uint32_t n_looks;
	int code;
};

// Counts one step of the search. Returns false if the search must stop.
static bool may_look(struct host_search *s)
{
	if (s->code == 0 && ++s->n_looks > CONNECTION_QUERY_LOOKS_MAX)
		s->code = ERR_LIMIT;
	return s->code == 0;
}

static void add_host(struct host_search *s, const char *name)
{
	struct connection_query *q = s->query;
	struct host_name *hosts = memory_grow(q->hosts, q->n_hosts, &q->capacity, sizeof *hosts);
	if (hosts == nullptr) {
		s->code = ERR_NO_MEMORY;
		return;
	}
	q->hosts = hosts;
	text_copy(hosts[q->n_hosts++].text, sizeof hosts->text, name);
}

static void add_host_of_dip(struct host_search *s, const struct dip_info *dip)
{
	if (may_look(s) && dip != nullptr && end_filter_has_addr(&s->query->request.dip, &dip->dip))
		add_host(s, dip->host);
}

// A backend that was removed keeps its connections for as long as the history has it.
static void add_hosts_of_vip(struct host_search *s, const struct vip_config *vip)
{
	const struct store *store = &s->state->store;
	const struct vip_history *history = store_lookup_history(store, &vip->vip);
	struct history_walk walk = {};
	SCOPED(addr_list_fini) struct addr_list dips = {};
	for (const struct ip_addr *dip; history != nullptr && (dip = vip_history_next_dip(history, &walk)) != nullptr;)
		if (may_look(s) && !vip_history_is_gone(history, dip))
			s->code = addr_list_append(&dips, dip);
	if (s->code == 0)
		s->code = addr_list_of_dips(vip, &dips);
	for (uint32_t i = 0; s->code == 0 && i < dips.n; i++)
		add_host_of_dip(s, store_lookup_member(store, &vip->vip, &dips.items[i]));
}

static void add_hosts_of_tenant(struct host_search *s, const char *tenant)
{
	const struct store *store = &s->state->store;
	const struct vip_config *vip;
	if (strcmp(tenant, GRANT_ALL_TENANTS) == 0) {
		for (uint32_t i = 0; i < store->vips.n && may_look(s); i++)
			add_hosts_of_vip(s, store_vip(store, i));
		return;
	}
	for (uint32_t i = 0; (vip = cluster_state_next_vip_of(s->state, tenant, &i)) != nullptr && may_look(s);)
		add_hosts_of_vip(s, vip);
}

static void add_hosts_in_prefix(struct host_search *s, const struct ip_prefix *prefix)
{
	const struct store *store = &s->state->store;
	const struct ip_addr lowest = object_index_first_of(prefix);
	const struct object_key first = object_key_of_addr(OBJECT_DIP, &lowest);
	for (uint32_t i = store_seek(&store->dips, &first); s->code == 0 && i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		const bool may_sort_inside = ip_addr_is_v4(&dip->dip) && !ip_addr_is_v4(&prefix->addr); // as in ::/0
		if (!ip_prefix_contains(prefix, &dip->dip) && !may_sort_inside)
			break;
		add_host_of_dip(s, dip);
	}
}

// A VM that has moved keeps its connections from its first host's outside address.
static void add_hosts_of_outside(struct host_search *s, const struct node_info *host)
{
	const struct dip_info *dip;
	for (uint32_t i = 0; (dip = cluster_state_next_involved(s->state, host->name, &i)) != nullptr;)
		add_host_of_dip(s, dip);
}

static int add_hosts_of_address(struct host_search *s, const struct sight *sight, const struct ip_addr *addr,
                                struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_config *vip = store_match_vip(&s->state->store, addr);
	const struct node_info *host = sight_is_whole(sight) ? store_find_outside(&s->state->store, addr) : nullptr;
	ip_addr_format(addr, text);
	if (host != nullptr)
		add_hosts_of_outside(s, host);
	else if (vip == nullptr || !sight_has_vip(sight, &vip->vip))
		return error_set(err, ERR_NOT_FOUND, "vip: %s is not configured", text);
	else if (vip_config_has_vm(vip) && vip->n_endpoints == 0)
		return error_set(err, ERR_INVALID, "vip: %s is a floating IP, whose connections are not tracked", text);
	else
		add_hosts_of_vip(s, vip);
	return 0;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void remove_repeated_hosts(struct connection_query *q)
{
	uint32_t n = 0;
	if (q->n_hosts > 0)
		qsort(q->hosts, q->n_hosts, sizeof *q->hosts, compare_names);
	for (uint32_t i = 0; i < q->n_hosts; i++)
		if (n == 0 || strcmp(q->hosts[n - 1].text, q->hosts[i].text) != 0)
			q->hosts[n++] = q->hosts[i];
	q->n_hosts = n;
}

static int choose_hosts(struct connection_query *q, const struct sight *sight, struct error *err)
{
	const struct store *store = &sight->state->store;
	struct host_search s = { .query = q, .state = sight->state };
	uint32_t n_further = 0;
	if (q->request.vip.addrs.is_set) {
		TRY(add_hosts_of_address(&s, sight, &q->request.vip.addrs.prefix.addr, err));
	} else if (!sight_is_whole(sight)) {
		for (uint32_t i = 0; sight->grant != nullptr && i < sight->grant->n_tenants; i++)
			add_hosts_of_tenant(&s, sight->grant->tenants[i].name);
	} else if (q->request.dip.addrs.is_set) {
		add_hosts_in_prefix(&s, &q->request.dip.addrs.prefix);
	} else {
		while (s.code == 0 && q->n_hosts < store->hosts.n && q->n_hosts < CONNECTIONS_HOSTS_MAX)
			add_host(&s, store_host(store, q->n_hosts)->name);
		n_further = store->hosts.n - q->n_hosts;
	}
	if (s.code == ERR_LIMIT)
		return error_set(err, ERR_LIMIT, "the request covers more than %d VIPs and backends; name one VIP",
		                 CONNECTION_QUERY_LOOKS_MAX);
	if (s.code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	remove_repeated_hosts(q);
	q->reply.n_unanswered = q->n_hosts + n_further;
	if (q->n_hosts > CONNECTIONS_HOSTS_MAX)
		q->n_hosts = CONNECTIONS_HOSTS_MAX;
	return 0;
}

int connection_query_init(struct connection_query *q, const struct sight *sight,
                          const struct connections_request *request, struct error *err)
{
	*q = (struct connection_query){ .request = *request, .reply.is_paged = true };
	q->request.before[0] = '\0';
	q->request.n_tenants = 0;
	q->request.tenants = nullptr;
	q->reply.items = memory_array(request->limit, sizeof *q->reply.items);
	q->reply.missing = memory_array(CONNECTIONS_MISSING_MAX, sizeof *q->reply.missing);
	if (q->reply.items == nullptr || q->reply.missing == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return choose_hosts(q, sight, err);
}

void connection_query_fini(struct connection_query *q)
{
	memory_free(q->hosts);
	memory_free(q->reply.items);
	memory_free(q->reply.missing);
}

struct connections_request connection_query_for_host(const struct connection_query *q, const struct sight *sight)
{
	struct connections_request request = q->request;
	if (q->reply.n_items == request.limit && request.limit > 0)
		connection_format_key(&q->reply.items[0], request.before);
	request.is_restricted = !sight_is_whole(sight);
	if (request.is_restricted && sight->grant != nullptr) {
		request.n_tenants = sight->grant->n_tenants;
		request.tenants = sight->grant->tenants;
	}
	return request;
}

// ---- replies ----

// A host speaks only for its own DIPs. The VIP or the DIP may also have changed its owner since the host was asked.
static bool may_show(const struct sight *sight, const char *host, const struct listed_connection *c)
{
	const struct dip_info *dip = store_lookup_member(&sight->state->store, &c->vip.addr, &c->dip.addr);
	return dip != nullptr && dip_info_involves(dip, host) && sight_has_vip(sight, &c->vip.addr);
}

static bool may_name(const struct sight *sight, const char *host)
{
	return sight_is_whole(sight) || visibility_has_dip_on(sight, host);
}

void connection_query_merge(struct connection_query *q, const struct sight *sight, const char *host,
                            const struct connections_reply *from)
{
	struct connections_reply *to = &q->reply;
	if (from->failure[0] != '\0') {
		connection_query_note_missing(q, sight, host, from->failure);
		return;
	}
	if (from->action != q->request.action) {
		connection_query_note_missing(q, sight, host, "its agent is too old to close connections");
		return;
	}
	const char *shown_host = from->n_items > 0 && may_name(sight, host) ? host : "";
	if (!from->is_paged && from->n_left_out > 0) { // its rows are an arbitrary choice, so no page gets the others
		connection_query_note_missing(q, sight, host, "its agent is too old to list all connections");
	} else {
		to->n_answered++;
		to->n_unanswered--;
		to->n_left_out += from->n_left_out;
	}
	to->n_closed += from->n_closed;
	to->n_kernel_only += from->n_kernel_only;
	for (uint32_t i = 0; i < from->n_items; i++) {
		struct listed_connection c = from->items[i];
		if (!may_show(sight, host, &c) || !connection_state_matches(q->request.state, c.state))
			continue;
		c.phase = connection_phase_of(c.state);
		if (c.age_s < c.idle_s)
			c.age_s = c.idle_s;
		text_copy(c.host, sizeof c.host, shown_host);
		(void)connection_page_offer(to, &q->request, &c);
	}
}

void connection_query_note_missing(struct connection_query *q, const struct sight *sight, const char *host,
                                   const char *reason)
{
	if (q->reply.n_missing == CONNECTIONS_MISSING_MAX || !may_name(sight, host))
		return;
	struct missing_host *missing = &q->reply.missing[q->reply.n_missing++];
	text_copy(missing->name, sizeof missing->name, host);
	text_copy(missing->reason, sizeof missing->reason, reason);
}
