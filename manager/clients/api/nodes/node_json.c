#include "manager/clients/api/nodes/node_json.h"

#include <string.h>

#include "common/model/objects/spreading.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/facts/host_reach.h"
#include "manager/clients/api/facts/kernel_share.h"
#include "manager/clients/api/facts/segment_view.h"
#include "manager/clients/api/facts/vm_address.h"

const struct node_info *node_lookup_info(const struct store *state, const struct node_status *node)
{
	return node->role == ROLE_MUX ? store_lookup_mux(state, node->name) : store_lookup_host(state, node->name);
}

const struct store_mark *node_lookup_mux_drain(const struct store *state, const char *mux)
{
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, mux);
	return store_lookup_mark(state, &key);
}

static json_t *make_sum(const struct node_status *node, const char *name)
{
	return node_is_unreachable(node) ? json_null() : json_integer((json_int_t)node_sum_counter(node, name));
}

static json_t *make_counters(const struct node_status *node, enum node_counters which)
{
	json_t *object = json_object();
	for (uint32_t i = 0; i < node->n_counters; i++) {
		const struct counter *c = &node->counters[i];
		const char *label = counter_label_name(c);
		if (which == NODE_COUNTERS_ALL || label == nullptr || strcmp(label, "vip") != 0)
			json_object_set_new(object, COUNTER_TEXT(c), json_integer((json_int_t)c->value));
	}
	return object;
}

static json_t *make_troubles(const struct node_status *node)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < node->n_troubles; i++) {
		const struct trouble *t = &node->troubles[i];
		json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:o}", "what", t->what, "object", t->object, "cause",
		                                      t->cause, "since", json_from_time(t->since_ms)));
	}
	return list;
}

static json_t *make_paths(const struct node_status *mux)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < mux->n_paths; i++) {
		const struct host_path *path = &mux->paths[i];
		json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "host", path->host, "ipv4", path_state_name(path->ip4),
		                                      "ipv6", path_state_name(path->ip6)));
	}
	return list;
}

static const char *name_bfd(enum bfd_state state)
{
	switch (state) {
	case BFD_NONE: return "none";
	case BFD_DOWN: return "down";
	case BFD_UP: return "up";
	}
	return "";
}

static json_t *make_sessions(const struct node_status *mux)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < mux->n_sessions; i++) {
		const struct bgp_session *s = &mux->sessions[i];
		json_array_append_new(list,
		                      json_pack("{s:o, s:s, s:b, s:o, s:s, s:s}", "router", json_from_addr(&s->router), "state",
		                                s->state, "up", (int)s->is_up, "since", json_from_time(s->since_ms), "bfd",
		                                name_bfd(s->bfd), "last_error", s->error));
		if (s->name[0] != '\0')
			json_object_set_new(json_array_get(list, i), "name", json_string(s->name));
		if (s->interface[0] != '\0')
			json_object_set_new(json_array_get(list, i), "interface", json_string(s->interface));
		if (s->notification[0] != '\0')
			json_object_set_new(json_array_get(list, i), "notification", json_string(s->notification));
	}
	return list;
}

static json_t *make_gateways(const struct node_status *node)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < node->n_gateways; i++) {
		const struct gateway_status *g = &node->gateways[i];
		json_t *address = ip_addr_is_unspecified(&g->address) ? json_null() : json_from_addr(&g->address);
		json_array_append_new(list, json_pack("{s:o, s:s, s:s, s:b, s:s, s:s}", "address", address, "family",
		                                      g->is_ip6 ? "ipv6" : "ipv4", "link", g->link, "used", (int)g->is_used,
		                                      "state", g->state, "cause", g->cause));
	}
	return list;
}

static json_t *make_uplinks(const struct node_status *node)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < node->n_uplinks; i++) {
		const struct uplink_status *u = &node->uplinks[i];
		json_t *row =
			json_pack("{s:s, s:s, s:s, s:s, s:o, s:I, s:s, s:s}", "name", u->name, "driver", u->driver, "mode",
		              uplink_mode_name(u->mode), "link", u->has_link ? "up" : "down", "speed_mbps",
		              u->speed_mbps != 0 ? json_integer(u->speed_mbps) : json_null(), "mtu", (json_int_t)u->mtu, "ipv4",
		              proof_result_name(u->ip4), "ipv6", proof_result_name(u->ip6));
		json_object_update_new(row, json_pack("{s:I, s:I, s:I, s:I}", "rx_missed", (json_int_t)u->rx_missed,
		                                      "rx_dropped", (json_int_t)u->rx_dropped, "rx_errors",
		                                      (json_int_t)u->rx_errors, "tx_errors", (json_int_t)u->tx_errors));
		json_array_append_new(list, row);
	}
	return list;
}

static json_t *make_encap_sources_json(const struct node_info *mux)
{
	json_t *list = json_array();
	for (uint32_t i = 0; mux != nullptr && i < mux->n_encap_sources; i++)
		json_array_append_new(list, json_string(IP_PREFIX_TEXT(&mux->encap_sources[i])));
	return list;
}

static json_t *make_spreading(const struct node_status *mux)
{
	const char *host = mux->spreading_host;
	return json_pack("{s:s, s:s?, s:s+}", "state", mux->spreading, "host", host[0] != '\0' ? host : nullptr, "text",
	                 spreading_describe(mux->spreading), host);
}

static void put_mux_facts(json_t *document, const struct store *state, const struct node_status *node)
{
	json_object_set_new(document, "encap_sources", make_encap_sources_json(node_lookup_info(state, node)));
	const struct store_mark *drain = node_lookup_mux_drain(state, node->name);
	json_object_set_new(document, "lag",
	                    node_is_unreachable(node) ? json_null() : json_integer((json_int_t)node_find_lag(state, node)));
	json_object_set_new(document, "drained_since",
	                    drain != nullptr ? json_from_time(drain->info.since_ms) : json_null());
	json_object_set_new(document, "hosts_not_reached", make_paths(node));
	json_object_set_new(document, "bgp", make_sessions(node));
	if (node->spreading[0] != '\0')
		json_object_set_new(document, "spreading", make_spreading(node));
	segment_view_put_mux(document, node);
}

// Adds the workers of an agent, which reports their counters only if it has several. The counters of the workers come
// in order, and before those that assign interfaces to them.
static void put_workers(json_t *document, const struct node_status *host)
{
	static const char prefix[] = "worker_";
	json_auto_t *workers = json_array();
	for (uint32_t i = 0; i < host->n_counters; i++) {
		const struct counter *c = &host->counters[i];
		const size_t n = json_array_size(workers);
		if (strcmp(c->name, "worker_rx_packets") == 0)
			json_array_append_new(workers, json_pack("{s:I, s:[]}", "worker", (json_int_t)n, "interfaces"));
		if (strncmp(c->name, prefix, strlen(prefix)) == 0)
			json_object_set_new(json_array_get(workers, json_array_size(workers) - 1), c->name + strlen(prefix),
			                    json_integer((json_int_t)c->value));
		if (strcmp(c->name, "interface_on_worker") == 0)
			json_array_append_new(json_object_get(json_array_get(workers, c->value), "interfaces"),
			                      json_string(c->label));
	}
	if (json_array_size(workers) > 0)
		json_object_set(document, "workers", workers);
}

static void put_host_facts(json_t *document, const struct store *state, const struct node_status *node)
{
	char reach[HOST_REACH_TEXT_BYTES];
	json_object_set_new(document, "vms", json_integer(node->census.n_attached));
	json_object_set_new(document, "flows", make_sum(node, "flows"));
	if (node->n_sessions > 0)
		json_object_set_new(document, "bgp", make_sessions(node));
	host_reach_put(document, state, node);
	json_object_set_new(document, "reach_text", json_string(host_reach_format(state, node, reach)));
	const struct node_info *info = node_lookup_info(state, node);
	if (info != nullptr)
		json_object_set_new(document, "outside", outside_make(&node->census, info));
	json_object_update_new(document,
	                       json_pack("{s:s?, s:o}", "drain", host_drain_state(node->census.drain, node),
	                                 "drained_since", json_from_time(info != nullptr ? info->drained_since_ms : 0)));
}

json_t *node_json_make(const struct store *state, const struct node_status *node, enum node_counters counters)
{
	const struct node_info *info = node_lookup_info(state, node);
	json_t *document = json_pack("{s:s}", "name", node->name);
	if (info != nullptr) {
		bool has_both = !ip_addr_is_unspecified(&info->addr6);
		json_object_set_new(document, "address", json_from_addr(&info->addr));
		json_object_set_new(document, "address6", has_both ? json_from_addr(&info->addr6) : json_null());
		if (info->is_shared)
			json_object_set_new(document, "shared", json_true());
	}
	json_object_set_new(document, "state", json_string(node->state));
	json_object_set_new(document, "version", json_integer((json_int_t)node->version));
	if (node->role == ROLE_MUX)
		put_mux_facts(document, state, node);
	else
		put_host_facts(document, state, node);
	json_object_set_new(document, "troubles", make_troubles(node));
	if (node->n_gateways > 0)
		json_object_set_new(document, "gateways", make_gateways(node));
	if (node->n_uplinks > 0)
		json_object_set_new(document, "uplinks", make_uplinks(node));
	json_object_set_new(document, "program_version", json_string(node->program_version));
	json_object_set_new(document, "packets", make_sum(node, "rx_packets"));
	json_object_set_new(document, "drops", make_sum(node, "drops"));
	json_t *kernel = counters != NODE_COUNTERS_NONE ? kernel_share_make_of_node(node) : nullptr;
	if (kernel != nullptr)
		json_object_set_new(document, "kernel", kernel);
	json_object_set_new(document, "sampled_ms", node_make_sampled(node));
	if (counters != NODE_COUNTERS_NONE && node->role == ROLE_AGENT)
		put_workers(document, node);
	if (counters != NODE_COUNTERS_NONE)
		json_object_set_new(document, "counters", make_counters(node, counters));
	return document;
}
