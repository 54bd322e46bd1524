#include "manager/clients/rpc/traffic_fetch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/rpc/status_report.h"

#define FINDINGS_TOGETHER QUERY_ADDRS_MAX // one query can name their VIPs
#define HOSTS_TOGETHER 100 // that one request names

// Fetches the findings page by page. If `last` is given, the fetch stops after that VIP, or once it has
// FINDINGS_TOGETHER findings.
static int fetch_findings(struct client *c, struct findings_request which, const struct ip_addr *last,
                          struct traffic_findings *all, struct error *err)
{
	struct message m = { .type = MESSAGE_FINDINGS_REQUEST, .findings_request = which };
	all->has_more = false;
	all->n = 0;
	for (bool has_more = true; has_more && !all->has_more;) {
		SCOPED(message_fini) struct message reply = {};
		TRY(client_request(c, &m, MESSAGE_FINDINGS_REPLY, &reply, err));
		if (reply.findings.n == 0)
			return 0;
		struct traffic_finding *items = memory_resize(all->items, all->n + reply.findings.n, sizeof *items);
		if (items == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		memcpy(items + all->n, reply.findings.items, reply.findings.n * sizeof *items);
		all->items = items;
		all->n += reply.findings.n;
		m.findings_request.after = items[all->n - 1].key;
		has_more =
			reply.findings.has_more && (last == nullptr || ip_addr_compare(&items[all->n - 1].key.vip, last) <= 0);
		all->has_more = has_more && last != nullptr && all->n >= FINDINGS_TOGETHER;
	}
	return 0;
}

int traffic_fetch_findings(struct client *c, const struct ip_addr *vip, struct traffic_findings *all, struct error *err)
{
	struct findings_request which = {};
	if (vip != nullptr)
		which.vip = *vip;
	return fetch_findings(c, which, nullptr, all, err);
}

int traffic_fetch_findings_in(struct client *c, const struct addr_range *vips, struct traffic_findings *all,
                              struct error *err)
{
	struct findings_request which = { .after.vip = vips->first };
	// A finding about limits has only the VIP as its key, so the list begins at the address before.
	for (size_t i = sizeof vips->first; !ip_addr_is_unspecified(&vips->first) && i-- > 0;)
		if (which.after.vip.bytes[i]-- != 0)
			break;
	return fetch_findings(c, which, &vips->last, all, err);
}

struct host_cursor {
	const struct node_status *host; // with the first page
	struct traffic_key last;
	bool has_more;
};

// A change of the configuration between two pages may repeat rows.
static void read_page(struct traffic_reader *r, struct host_cursor *at, const struct traffic_page *page)
{
	r->n_silent += !page->is_known;
	at->has_more = page->has_more;
	for (uint32_t i = 0; r->on_usage != nullptr && i < page->n_usage; i++)
		r->on_usage(&page->usage[i], r->usage_user);
	for (uint32_t i = 0; i < page->n_rows; i++) {
		struct traffic_row row = page->rows[i];
		if (traffic_key_compare(&row.key, &at->last) <= 0)
			continue;
		at->last = row.key;
		for (uint32_t k = 0; row.key.kind == TRAFFIC_OF_SNAT && k < at->host->n_dips; k++)
			if (ip_addr_equal(&at->host->dips[k].dip, &row.key.dip))
				row.counts.outcomes[TRAFFIC_LIMITED] = at->host->dips[k].snat.refused;
		if (r->on_row != nullptr)
			r->on_row(&row, at->host->name, r->user);
	}
}

static int read_further_pages(struct client *c, struct traffic_reader *r, struct host_cursor *cursors, uint32_t n,
                              struct error *err)
{
	struct node_name names[HOSTS_TOGETHER];
	struct nodes_request which = { .role = ROLE_AGENT, .detail = DETAIL_BRIEF, .only = names, .traffic = r->ask };
	for (which.traffic.page = 2; n > 0 && which.traffic.page <= TRAFFIC_PAGES_MAX; which.traffic.page++) {
		struct node_list nodes;
		which.n_only = n;
		for (uint32_t i = 0; i < n; i++) {
			names[i].role = ROLE_AGENT;
			memcpy(names[i].name, cursors[i].host->name, NAME_BYTES);
		}
		TRY(client_list_nodes(c, &which, &nodes, err));
		n = 0;
		for (uint32_t i = 0; i < which.n_only; i++) {
			const struct node_status *host = node_list_lookup(&nodes, ROLE_AGENT, names[i].name);
			struct host_cursor at = cursors[i];
			read_page(r, &at, host != nullptr ? &host->traffic : &(struct traffic_page){});
			if (at.has_more)
				cursors[n++] = at;
		}
		node_list_fini(&nodes);
	}
	return 0;
}

int traffic_fetch_rest(struct client *c, const struct node_list *nodes, struct traffic_reader *r, struct error *err)
{
	struct host_cursor cursors[HOSTS_TOGETHER];
	for (uint32_t i = 0; i < nodes->n;) {
		uint32_t n = 0;
		for (; i < nodes->n && n < HOSTS_TOGETHER; i++) {
			cursors[n] = (struct host_cursor){ .host = &nodes->items[i] };
			if (nodes->items[i].role == ROLE_AGENT)
				read_page(r, &cursors[n], &nodes->items[i].traffic);
			if (nodes->items[i].role == ROLE_AGENT && r->on_host != nullptr)
				r->on_host(&nodes->items[i], r->user);
			n += cursors[n].has_more;
		}
		TRY(read_further_pages(c, r, cursors, n, err));
	}
	return 0;
}

// Reads the rows of the selected hosts, one batch of the leader's answer at a time.
static int read_hosts(struct client *c, struct nodes_request which, struct traffic_reader *r, struct error *err)
{
	do {
		SCOPED(message_fini) struct message reply = {};
		TRY(client_request(c, &(struct message){ .type = MESSAGE_NODES_REQUEST, .nodes_request = which },
		                   MESSAGE_NODES_REPLY, &reply, err));
		TRY(traffic_fetch_rest(c, &(struct node_list){ .n = reply.nodes.n, .items = reply.nodes.items }, r, err));
		which.from = reply.nodes.next;
	} while (which.from.role != ROLE_NONE);
	return 0;
}

int traffic_fetch_rows(struct client *c, const struct store *of, struct traffic_reader *r, struct error *err)
{
	struct nodes_request which = { .role = ROLE_AGENT,
		                           .detail = r->wants_snat_refusals ? DETAIL_NONZERO : DETAIL_BRIEF,
		                           .is_paged = true,
		                           .traffic = r->ask };
	which.traffic.page = 1;
	if (r->on_host != nullptr)
		which.arrivals_of = r->ask.vips[0];
	if (of == nullptr)
		return read_hosts(c, which, r, err);
	SCOPED_MEMORY struct node_name *hosts = memory_array(of->dips.n, sizeof *hosts);
	if (hosts == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < of->dips.n; i++) {
		hosts[i].role = ROLE_AGENT;
		memcpy(hosts[i].name, store_dip(of, i)->host, NAME_BYTES);
	}
	const uint32_t n = node_names_make_set(hosts, of->dips.n);
	for (uint32_t i = 0; i < n; i += HOSTS_TOGETHER) {
		which.only = hosts + i;
		which.n_only = n - i < HOSTS_TOGETHER ? n - i : HOSTS_TOGETHER;
		TRY(read_hosts(c, which, r, err));
	}
	return 0;
}
