#include "manager/clients/api/status/overview.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/status/cluster_map.h"
#include "manager/clients/api/status/cluster_notes.h"
#include "manager/clients/api/status/gather.h"
#include "manager/clients/api/status/status_json.h"
#include "manager/clients/api/status/top.h"

#define BUSIEST_MAX 10

// Removes the findings about single muxes and managers, which concern only the operator. If a tenant is affected, there
// is a finding about all muxes, all managers or its VIP.
static void drop_infrastructure(struct findings *f)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < f->n; i++)
		if (finding_name_of(&f->items[i], "mux") == nullptr && finding_name_of(&f->items[i], "manager") == nullptr)
			memmove(&f->items[n++], &f->items[i], sizeof *f->items);
	f->n = n;
}

static json_t *make_first_findings(const struct findings *f)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < f->n && json_array_size(list) < OVERVIEW_FINDINGS; i++)
		if (i < OVERVIEW_FINDINGS_PER_KIND ||
		    strcmp(f->items[i - OVERVIEW_FINDINGS_PER_KIND].what, f->items[i].what) != 0)
			json_array_append_new(list, status_json_finding(&f->items[i]));
	return list;
}

json_t *overview_make(const struct status_facts *facts, struct findings *findings, const struct node_list *hosts)
{
	struct status_summary s;
	status_summarise(facts, &s);
	if (facts->is_partial)
		drop_infrastructure(findings);
	json_t *first = make_first_findings(findings);
	const size_t n_more = findings->n - json_array_size(first) + facts->failing.census.n_unlisted;
	json_t *o =
		json_pack("{s:o, s:s, s:o, s:I, s:o}", "time", json_from_time(facts->now_ms), "verdict",
	              findings->n > 0 ? finding_severity_name(findings->items) : "ok", "findings", first, "more_findings",
	              (json_int_t)n_more, "notes", facts->is_partial ? json_array() : cluster_notes_of_site(facts, &s));
	status_json_put_counts(o, &s, facts->state != nullptr);
	if (facts->is_partial)
		json_object_set_new(o, "managers", json_null());
	json_object_set_new(o, "dips", facts->is_partial || facts->state == nullptr ? json_null() : json_integer(s.n_dips));
	json_object_set_new(o, "map", cluster_map_make(facts, findings, hosts));
	return o;
}

// Asks the hosts for the traffic rows of a tenant's VIPs, since a tenant does not see a host's counters. The request
// names these VIPs, which keeps the rows of other tenants out of the page.
static int ask_rows(struct api_call *call, uint32_t n_vips, struct node_list *ret_hosts)
{
	struct ip_addr vips[TRAFFIC_ASK_VIPS_MAX];
	struct nodes_request which = { .role = ROLE_AGENT, .detail = DETAIL_BRIEF, .traffic = { .page = 1, .vips = vips } };
	struct store own = {};
	if (n_vips <= TRAFFIC_ASK_VIPS_MAX)
		TRY(client_query(call->client, query_all(OBJECT_VIP, 0), &own, &call->err));
	for (uint32_t i = 0; i < own.vips.n && i < TRAFFIC_ASK_VIPS_MAX; i++)
		vips[which.traffic.n_vips++] = store_vip(&own, i)->vip;
	store_fini(&own);
	which.traffic.page = n_vips > 0;
	return client_list_nodes(call->client, &which, ret_hosts, &call->err);
}

// Asks the hosts for the traffic that the map shows. The list stays empty if there are too many hosts to ask.
static int ask_hosts(struct api_call *call, const struct status_facts *facts, struct node_list *ret_hosts)
{
	const struct nodes_request which = { .role = ROLE_AGENT, .detail = DETAIL_NONZERO };
	uint32_t n = 0;
	for (uint32_t i = 0; i < call->nodes.n; i++)
		if (call->nodes.items[i].role == ROLE_AGENT)
			n += 1 + call->nodes.items[i].n_alike;
	if (n == 0 || n > MAP_HOSTS_MAX)
		return 0;
	return facts->is_partial ? ask_rows(call, status_facts_totals(facts).n_vips, ret_hosts)
	                         : client_list_nodes(call->client, &which, ret_hosts, &call->err);
}

static json_t *make_busy_vip(const struct vip_config *vip, const struct vip_load *load)
{
	const uint64_t dropped_pps = load->over_share_pps + load->over_limit_pps + load->denied_pps;
	return json_pack("{s:o, s:s?, s:s, s:I, s:I, s:I}", "vip", json_from_addr(&vip->vip), "name",
	                 vip->name[0] != '\0' ? vip->name : nullptr, "tenant", vip->tenant, "pps",
	                 (json_int_t)load->offered_pps, "bps", (json_int_t)load->offered_bps, "dropped_pps",
	                 (json_int_t)dropped_pps);
}

// Adds the busiest VIPs to the overview. This replaces call->state.
static int put_busiest(struct api_call *call, json_t *overview)
{
	struct ip_addr vips[BUSIEST_MAX];
	struct query query = { .kind = OBJECT_VIP, .by = QUERY_KEY, .addrs = vips };
	struct load_list sums;
	if (top_add_up(&call->nodes, &sums) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < sums.n && i < BUSIEST_MAX; i++)
		vips[query.n_addrs++] = sums.items[i].vip;
	const int code = sums.n > 0 ? api_query(call, query) : 0;
	json_t *list = json_array();
	for (uint32_t i = 0; i < query.n_addrs; i++) {
		const struct vip_config *vip = store_lookup_vip(&call->state, &vips[i]);
		if (vip != nullptr)
			json_array_append_new(list, make_busy_vip(vip, &sums.items[i]));
	}
	json_object_set_new(overview, "busiest", list);
	memory_free(sums.items);
	return code;
}

int overview_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(gathering_fini) struct gathering g = {};
	SCOPED(node_list_fini) struct node_list hosts = {};
	TRY(gathering_init(&g, call, GATHER_WORST));
	TRY(ask_hosts(call, &g.facts, &hosts));
	*ret_result = overview_make(&g.facts, &g.findings, &hosts);
	return put_busiest(call, *ret_result);
}
