#include "manager/clients/api/status/cluster_map.h"

#include <stdcountof.h>
#include <string.h>

#include "common/io/rpc/manager_link.h"
#include "common/model/node_state.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/core/joining/dormant.h"
#include "manager/clients/documents/json_values.h"

// The members are objects whose keys are names or addresses, in the order of their insertion.
struct map {
	const struct status_facts *facts;
	json_t *mux_faults; // "fail" or "warn", the worst first
	json_t *host_faults;
	json_t *routers;
	json_t *hosts;
	json_t *groups;
};

static json_t *find_faults(const struct findings *findings, const char *kind)
{
	json_t *faults = json_object();
	for (uint32_t i = 0; i < findings->n; i++) {
		const char *name = finding_name_of(&findings->items[i], kind);
		if (name != nullptr && json_object_get(faults, name) == nullptr)
			json_object_set_new(faults, name, json_string(finding_severity_name(&findings->items[i])));
	}
	return faults;
}

static const char *health_of(const json_t *faults, const char *name, const char *state)
{
	const char *fault = json_get_text(faults, name);
	if (fault[0] != '\0')
		return fault;
	const enum node_state known = node_state_parse(state);
	return known == NODE_READY || known == NODE_ANNOUNCING ? "ok" : "idle";
}

static json_int_t add_to(json_t *object, const char *field, json_int_t n)
{
	n += json_integer_value(json_object_get(object, field));
	json_object_set_new(object, field, json_integer(n));
	return n;
}

// Takes the object.
static json_t *list_values(json_t *object)
{
	json_t *list = json_array();
	const char *key;
	json_t *value;
	json_object_foreach(object, key, value)
	{
		json_array_append(list, value);
	}
	json_decref(object);
	return list;
}

// ---- traffic ----

static const struct {
	const char *field;
	const char *of_mux;
	const char *of_host;
} counters[] = {
	{ "packets_in", "rx_packets", "inbound_packets" },
	{ "bytes_in", "rx_bytes", "inbound_bytes" },
	{ "packets_out", "forwarded_packets", "outbound_packets" },
	{ "bytes_out", "forwarded_bytes", "outbound_bytes" },
};

static json_t *sum_rows(const struct traffic_page *page, uint64_t at_ms)
{
	struct traffic_counts sum = {};
	for (uint32_t i = 0; i < page->n_rows; i++)
		traffic_counts_add(&sum, &page->rows[i].counts);
	return json_pack("{s:I, s:I, s:I, s:I, s:I}", "at_ms", (json_int_t)at_ms, "packets_in", (json_int_t)sum.packets_in,
	                 "bytes_in", (json_int_t)sum.bytes_in, "packets_out", (json_int_t)sum.packets_out, "bytes_out",
	                 (json_int_t)sum.bytes_out);
}

static json_t *make_traffic(const struct map *m, const struct node_status *node)
{
	const uint64_t at_ms = node_sum_counter(node, LINK_CLOCK_COUNTER) / 1000;
	if (node->traffic.is_known && !node->traffic.has_more)
		return sum_rows(&node->traffic, m->facts->now_ms);
	if (at_ms == 0) // the node has not answered, or the caller may not see its counters
		return json_null();
	json_t *traffic = json_pack("{s:I}", "at_ms", (json_int_t)at_ms);
	for (size_t i = 0; i < countof(counters); i++)
		add_to(traffic, counters[i].field,
		       (json_int_t)node_sum_counter(node, node->role == ROLE_MUX ? counters[i].of_mux : counters[i].of_host));
	return traffic;
}

// ---- hosts ----

// NULL stands for a host that the leader has left out, because the host itself reports no trouble.
static const char *state_of_host(const struct map *m, const struct node_status *host)
{
	if (host == nullptr)
		return "ready";
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host->name);
	const struct store_mark *gone = store_lookup_mark(m->facts->state, &key);
	if (gone != nullptr && !store_mark_is_awaited(gone) && !mark_is_dormant(&gone->info))
		return "gone"; // also if its agent is unreachable
	return host_count_state(m->facts->state, host);
}

static void name_host(struct map *m, const char *name, const char *state, json_t *traffic)
{
	json_object_set_new(m->hosts, name,
	                    json_pack("{s:s, s:s, s:s, s:o}", "name", name, "state", state, "health",
	                              health_of(m->host_faults, name, state), "traffic", traffic));
}

// Counts n hosts that are like the one of this name. "" stands for one without findings.
static void count_hosts(struct map *m, const char *name, const char *state, json_int_t n)
{
	char key[NAME_BYTES];
	const char *health = health_of(m->host_faults, name, state);
	if (n == 0 || json_object_get(m->hosts, name) != nullptr)
		return;
	text_format(key, sizeof key, "%s %s", state, health);
	if (json_object_get(m->groups, key) == nullptr)
		json_object_set_new(m->groups, key, json_pack("{s:s, s:s}", "state", state, "health", health));
	if (add_to(json_object_get(m->groups, key), "count", n) <= 0)
		json_object_del(m->groups, key);
}

static void group_hosts(struct map *m, const struct node_list *nodes)
{
	json_int_t n_unlisted = 0; // hosts with findings, which another host's n_alike includes
	const char *name;
	json_t *fault;
	json_object_foreach(m->host_faults, name, fault)
	{
		const struct node_status *host = node_list_lookup(nodes, ROLE_AGENT, name);
		if (json_object_size(m->hosts) < MAP_FAULTY_HOSTS_MAX)
			name_host(m, name, state_of_host(m, host), json_null());
		count_hosts(m, name, "ready", host == nullptr);
		n_unlisted += host == nullptr;
	}
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct node_status *host = &nodes->items[i];
		if (host->role != ROLE_AGENT)
			continue;
		count_hosts(m, host->name, state_of_host(m, host), 1);
		count_hosts(m, "", host->state, host->n_alike);
	}
	count_hosts(m, "", "ready", -n_unlisted);
}

// ---- routers and muxes ----

static void count_session(struct map *m, const struct bgp_session *session)
{
	char address[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&session->router, address);
	if (json_object_get(m->routers, address) == nullptr && json_object_size(m->routers) < MAP_ROUTERS_MAX)
		json_object_set_new(m->routers, address, json_pack("{s:s}", "address", address));
	json_t *router = json_object_get(m->routers, address);
	if (router == nullptr)
		return;
	const json_int_t n = add_to(router, "sessions", 1);
	const json_int_t n_up = add_to(router, "sessions_up", session->is_up);
	json_object_set_new(router, "health", json_string(n_up == n ? "ok" : n_up > 0 ? "warn" : "fail"));
}

static void count_sessions(struct map *m, const struct node_list *nodes, bool are_up)
{
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		for (uint32_t k = 0; k < nodes->items[i].n_sessions; k++)
			if (nodes->items[i].sessions[k].is_up == are_up)
				count_session(m, &nodes->items[i].sessions[k]);
}

static json_t *make_sessions(const struct map *m, const struct node_status *mux)
{
	char address[IP_ADDR_TEXT_BYTES];
	json_t *list = json_array();
	for (uint32_t i = 0; i < mux->n_sessions; i++)
		if (json_object_get(m->routers, ip_addr_format(&mux->sessions[i].router, address)) != nullptr)
			json_array_append_new(list, json_pack("{s:s, s:b}", "address", address, "up", mux->sessions[i].is_up));
	return list;
}

static void put_path(const struct map *m, json_t *paths, const char *host, const char *state)
{
	if (json_object_get(m->hosts, host) != nullptr)
		json_object_set_new(paths, host, json_pack("{s:s, s:s}", "host", host, "state", state));
}

static json_t *make_bad_paths(const struct map *m, const struct node_status *mux)
{
	json_t *paths = json_object();
	for (uint32_t i = 0; i < mux->n_troubles; i++)
		if (trouble_is(&mux->troubles[i], TROUBLE_PATH_LOSSY))
			put_path(m, paths, mux->troubles[i].object, "lossy");
	for (uint32_t i = 0; i < mux->n_paths; i++) {
		const struct host_path *p = &mux->paths[i];
		const enum path_state state = host_path_is_about_ip6(p) ? p->ip6 : p->ip4;
		if (state > PATH_REACHED)
			put_path(m, paths, p->host, path_state_name(state));
	}
	return list_values(paths);
}

static json_t *make_mux(const struct map *m, const struct node_status *mux)
{
	return json_pack("{s:s, s:s, s:s, s:o, s:o, s:I, s:o}", "name", mux->name, "state", mux->state, "health",
	                 health_of(m->mux_faults, mux->name, mux->state), "traffic", make_traffic(m, mux), "routers",
	                 make_sessions(m, mux), "segment_vips", (json_int_t)mux->announce.held_vips, "bad_paths",
	                 make_bad_paths(m, mux));
}

json_t *cluster_map_make(const struct status_facts *facts, const struct findings *findings,
                         const struct node_list *hosts)
{
	static const struct node_list none;
	const struct node_list *nodes = facts->nodes != nullptr ? facts->nodes : &none;
	struct map m = { .facts = facts,
		             .mux_faults = find_faults(findings, "mux"),
		             .host_faults = find_faults(findings, "host"),
		             .routers = json_object(),
		             .hosts = json_object(),
		             .groups = json_object() };
	json_t *muxes = json_array();
	for (uint32_t i = 0; i < hosts->n; i++)
		name_host(&m, hosts->items[i].name, state_of_host(&m, &hosts->items[i]), make_traffic(&m, &hosts->items[i]));
	if (hosts->n == 0)
		group_hosts(&m, nodes);
	count_sessions(&m, nodes, false); // first, so that their routers find room
	count_sessions(&m, nodes, true);
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++)
		json_array_append_new(muxes, make_mux(&m, &nodes->items[i]));
	json_decref(m.mux_faults);
	json_decref(m.host_faults);
	return json_pack("{s:o, s:o, s:o, s:o}", "routers", list_values(m.routers), "muxes", muxes, "hosts",
	                 list_values(m.hosts), "host_groups", list_values(m.groups));
}
