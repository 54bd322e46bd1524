#include "common/base/scope.h"
#include "common/model/limits.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/metrics/cluster_metrics.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/facts/vip_status.h"
#include "manager/clients/api/facts/vip_verdict.h"
#include "manager/clients/api/metrics/metric_names.h"
#include "manager/clients/api/metrics/traffic_metrics.h"
#include "manager/clients/api/metrics/usage_metrics.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/state/vip_health.h"

#define SUMMED_VIPS_AT_ONCE 100000 // of all muxes that are asked together, which bounds the memory

// The manager, mux, host or VIP that a sample describes.
struct sampled {
	enum metric_subject kind;
	const char *name; // NULL: all of this kind together
};

static void add_of(struct metrics *m, enum own_metric metric, const char *of, const char *label, double value)
{
	const struct own_metric_info *info = &own_metrics[metric];
	const struct metric_label labels[METRIC_LABELS_MAX] = { { metric_subject_label(info->subject), of },
		                                                    { info->label, label } };
	char name[METRIC_NAME_BYTES];
	metrics_add(m, metric_format_own(metric, name), info->help, labels, value);
}

static void add_sample(struct metrics *m, enum own_metric metric, const char *of, double value)
{
	add_of(m, metric, of, nullptr, value);
}

static void add_counter(struct metrics *m, const struct sampled *s, const struct counter *c)
{
	enum counter_program program = s->kind == OF_MUX    ? COUNTERS_OF_MUX
	                               : s->kind == OF_HOST ? COUNTERS_OF_AGENT
	                                                    : COUNTERS_OF_MANAGER;
	const struct counter_info *info = counter_info_lookup(program, c->name);
	const char *subject_label = s->name != nullptr ? metric_subject_label(s->kind) : nullptr;
	const struct metric_label labels[METRIC_LABELS_MAX] = { { subject_label, s->name },
		                                                    { counter_label_name(c), c->label } };
	char name[METRIC_NAME_BYTES];
	if (info == nullptr && c->name[strspn(c->name, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0')
		return; // one wrong line, and Prometheus takes none of the others
	double factor = metric_format_counter(s->kind, c->name, info, name);
	metrics_add(m, name, info != nullptr ? info->help : "Counted by a program that is newer than this anantactl.",
	            labels, (double)c->value * factor);
}

static void add_manager(struct metrics *m, const struct replica_view *r)
{
	char id[24];
	text_format(id, sizeof id, "%llu", (unsigned long long)r->info.id);
	const struct sampled s = { OF_MANAGER, r->info.id != 0 ? id : r->info.api };
	add_sample(m, METRIC_MANAGER_UP, s.name, r->has_answered);
	if (!r->has_answered)
		return;
	add_sample(m, METRIC_MANAGER_LEADER, s.name, r->reply.is_leader);
	add_sample(m, METRIC_MANAGER_TERM, s.name, (double)r->reply.term);
	add_sample(m, METRIC_MANAGER_APPLIED_INDEX, s.name, (double)r->reply.applied_index);
	add_sample(m, METRIC_MANAGER_VERSION, s.name, (double)r->reply.version);
	for (uint32_t i = 0; i < r->reply.n_counters; i++)
		add_counter(m, &s, &r->reply.counters[i]);
}

// Adds one sample for each kind of alarm that the node reports, with the number of such alarms.
static void add_troubles(struct metrics *m, enum own_metric metric, const struct node_status *node)
{
	for (uint32_t i = 0; i < node->n_troubles; i++) {
		const char *what = node->troubles[i].what;
		uint32_t n_before = 0;
		uint32_t n = 0;
		for (uint32_t k = 0; k < node->n_troubles; k++) {
			bool is_same = strcmp(node->troubles[k].what, what) == 0;
			n += is_same;
			n_before += is_same && k < i;
		}
		if (n_before == 0)
			add_of(m, metric, node->name, what, n);
	}
}

static void add_sessions(struct metrics *m, const struct node_status *mux)
{
	char router[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < mux->n_sessions; i++) {
		const struct bgp_session *s = &mux->sessions[i];
		add_of(m, METRIC_MUX_BGP_UP, mux->name, ip_addr_format(&s->router, router), s->is_up);
		if (s->bfd != BFD_NONE)
			add_of(m, METRIC_MUX_BFD_UP, mux->name, router, s->bfd == BFD_UP);
	}
}

// Adds a sample about an uplink. `metric` names the metric of a mux. For a host, the host's counterpart is used.
static void add_of_uplink(struct metrics *m, enum own_metric metric, const struct node_status *node,
                          const struct metric_label labels[METRIC_LABELS_MAX], double value)
{
	char name[METRIC_NAME_BYTES];
	if (node->role != ROLE_MUX)
		metric += METRIC_HOST_UPLINK_UP - METRIC_MUX_UPLINK_UP;
	metrics_add(m, metric_format_own(metric, name), own_metrics[metric].help, labels, value);
}

static void add_uplink(struct metrics *m, const struct sampled *s, const struct node_status *node,
                       const struct uplink_status *u)
{
	struct metric_label labels[METRIC_LABELS_MAX] = { { metric_subject_label(s->kind), s->name },
		                                              { "uplink", u->name } };
	if (u->speed_mbps != 0)
		add_of_uplink(m, METRIC_MUX_UPLINK_SPEED, node, labels, u->speed_mbps * 1e6 / 8);
	add_of_uplink(m, METRIC_MUX_NIC_MISSED, node, labels, (double)u->rx_missed);
	add_of_uplink(m, METRIC_MUX_NIC_DROPPED, node, labels, (double)u->rx_dropped);
	add_of_uplink(m, METRIC_MUX_NIC_DAMAGED, node, labels, (double)u->rx_errors);
	add_of_uplink(m, METRIC_MUX_NIC_UNSENT, node, labels, (double)u->tx_errors);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const enum proof_result result = uplink_result(u, is_ip6);
		labels[2] = (struct metric_label){ "family", is_ip6 ? "ipv6" : "ipv4" };
		if (result == PROOF_PASSED || proof_has_failed(result))
			add_of_uplink(m, METRIC_MUX_UPLINK_PROVED, node, labels, result == PROOF_PASSED);
	}
	labels[2] = (struct metric_label){ "driver", u->driver };
	labels[3] = (struct metric_label){ "mode", uplink_mode_name(u->mode) };
	add_of_uplink(m, METRIC_MUX_UPLINK_UP, node, labels, u->has_link);
}

static void add_groups(struct metrics *m, const struct store *state, const struct node_status *host)
{
	char name[GROUP_TEXT_BYTES];
	for (uint32_t i = 0; i < host->n_groups; i++) {
		const struct security_group *g = store_lookup_group(state, &host->groups[i].id);
		if (g == nullptr)
			continue;
		add_of(m, METRIC_HOST_GROUP_IN, host->name, security_group_format(g, name), (double)host->groups[i].n_in);
		add_of(m, METRIC_HOST_GROUP_OUT, host->name, name, (double)host->groups[i].n_out);
	}
}

static void add_node(struct metrics *m, const struct store *state, const struct node_status *node)
{
	bool is_mux = node->role == ROLE_MUX;
	const struct sampled s = { is_mux ? OF_MUX : OF_HOST, node->name };
	if (!is_mux && host_is_dormant(state, node->name)) {
		add_of(m, METRIC_HOST_STATE, node->name, "dormant", 1);
		return;
	}
	add_sample(m, is_mux ? METRIC_MUX_UP : METRIC_HOST_UP, node->name, !node_is_unreachable(node));
	add_of(m, is_mux ? METRIC_MUX_STATE : METRIC_HOST_STATE, node->name,
	       is_mux ? node->state : host_count_state(state, node), 1);
	add_sessions(m, node);
	if (node_is_unreachable(node))
		return;
	add_troubles(m, is_mux ? METRIC_MUX_TROUBLE : METRIC_HOST_TROUBLE, node);
	for (uint32_t i = 0; i < node->n_uplinks; i++)
		add_uplink(m, &s, node, &node->uplinks[i]);
	add_groups(m, state, node);
	add_sample(m, is_mux ? METRIC_MUX_LAG : METRIC_HOST_LAG, node->name, (double)node_find_lag(state, node));
	for (uint32_t i = 0; i < node->n_counters; i++)
		add_counter(m, &s, &node->counters[i]);
}

// Adds the mux's counters to the sums, whose keys are the counters' texts, and leaves only its gauges in the status.
static int move_to_sums(struct node_status *mux, json_t *sums)
{
	char text[COUNTER_TEXT_BYTES];
	uint32_t n_gauges = 0;
	for (uint32_t i = 0; i < mux->n_counters; i++) {
		const struct counter *c = &mux->counters[i];
		const struct counter_info *info = counter_info_lookup(COUNTERS_OF_MUX, c->name);
		if (info != nullptr && info->type == GAUGE) {
			mux->counters[n_gauges++] = *c;
			continue;
		}
		const uint64_t sum = (uint64_t)json_integer_value(json_object_get(sums, counter_format(c, text))) + c->value;
		if (json_object_set_new_nocheck(sums, text, json_integer((json_int_t)sum)) != 0)
			return ERR_NO_MEMORY;
	}
	mux->n_counters = n_gauges;
	return 0;
}

// Asks the muxes a few at a time, since all their counters of VIPs together may not fit into memory.
static int add_summed_muxes(struct api_call *call, struct metrics *m)
{
	struct node_name names[LIMIT_MUXES];
	SCOPED(node_list_fini) struct node_list all = {};
	json_auto_t *sums = json_object();
	const uint32_t n_at_once = 1 + SUMMED_VIPS_AT_ONCE / (call->state.vips.n + 1);
	const struct nodes_request briefly = { .role = ROLE_MUX, .detail = DETAIL_BRIEF };
	TRY(client_list_nodes(call->client, &briefly, &all, &call->err));
	for (uint32_t next = 0; next < all.n;) {
		struct nodes_request which = { .role = ROLE_MUX, .only = names };
		SCOPED(node_list_fini) struct node_list muxes = {};
		for (; next < all.n && which.n_only < MIN(n_at_once, LIMIT_MUXES); next++) {
			names[which.n_only].role = ROLE_MUX;
			memcpy(names[which.n_only++].name, all.items[next].name, NAME_BYTES);
		}
		TRY(client_list_nodes(call->client, &which, &muxes, &call->err));
		for (uint32_t i = 0; i < muxes.n; i++) {
			if (move_to_sums(&muxes.items[i], sums) != 0)
				return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
			add_node(m, &call->state, &muxes.items[i]);
		}
	}
	for (void *at = json_object_iter(sums); at != nullptr; at = json_object_iter_next(sums, at)) {
		struct counter sum = {};
		counter_parse(json_object_iter_key(at), &sum);
		sum.value = (uint64_t)json_integer_value(json_object_iter_value(at));
		add_counter(m, &(struct sampled){ .kind = OF_MUX }, &sum);
	}
	return 0;
}

// Adds a series with the tenant and name of each VIP. A further label would change the identity of the released series,
// so queries join those with this series.
static void add_vip_names(struct metrics *m, const struct store *state)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char name[METRIC_NAME_BYTES];
	metric_format_own(METRIC_VIP_INFO, name);
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		const struct metric_label labels[METRIC_LABELS_MAX] = { { "vip", ip_addr_format(&vip->vip, addr) },
			                                                    { "tenant", vip->tenant },
			                                                    { "name", vip->name } };
		metrics_add(m, name, own_metrics[METRIC_VIP_INFO].help, labels, 1);
	}
}

static bool has_backups(const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_count_backups(&vip->endpoints[i]) > 0)
			return true;
	return false;
}

static void add_vips(struct metrics *m, const struct store *state, const struct store *troubled,
                     const struct leases_reply *leases)
{
	char vip[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *found = store_lookup_vip(troubled, &store_vip(state, i)->vip);
		ip_addr_format(&store_vip(state, i)->vip, vip);
		add_sample(m, METRIC_VIP_ENDPOINTS_DOWN, vip, found != nullptr ? vip_status_count_down(troubled, found) : 0);
		const struct vip_health health = vip_health_among(troubled, store_vip(state, i));
		if (has_backups(store_vip(state, i)))
			add_sample(m, METRIC_VIP_BACKUPS_SERVING, vip, health.n_serving_backups);
		if (store_vip(state, i)->when_all_down == ALL_DOWN_WITHDRAW)
			add_sample(m, METRIC_VIP_WITHDRAWN, vip, health.is_withdrawn);
		const char *away = vip_health_away(state, &store_vip(state, i)->vip);
		if (away != nullptr)
			add_of(m, METRIC_VIP_AWAY, vip, away, 1);
	}
	for (uint32_t i = 0; i < leases->n_pools; i++) {
		const struct snat_pool_status *p = &leases->pools[i];
		ip_addr_format(&p->vip, vip);
		add_sample(m, METRIC_VIP_SNAT_PORTS, vip, p->n_ports);
		add_sample(m, METRIC_VIP_SNAT_LEASED_PORTS, vip, p->n_held);
		add_sample(m, METRIC_VIP_SNAT_QUARANTINED_PORTS, vip, p->n_quarantined);
	}
}

// Adds the causes of ananta_vip_failing that the muxes report. They concern all endpoints of a VIP alike.
static int add_verdicts(struct api_call *call, const struct store *troubled, struct metrics *m)
{
	SCOPED(node_list_fini) struct node_list muxes = {};
	TRY(vip_arrivals_ask_all(call->client, &muxes, &call->err));
	const struct vip_facts facts = { troubled, &call->failing, &muxes, nullptr };
	for (uint32_t i = 0; i < call->state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&call->state, i);
		const struct vip_verdict v = vip_verdict_of(&facts, vip);
		if (vip_verdict_is_by_muxes(&v))
			add_of(m, METRIC_VIP_FAILING, IP_ADDR_TEXT(&vip->vip), v.cause->word, MAX(vip->n_endpoints, 1));
	}
	return 0;
}

// Fills call->nodes. The first page of each host's rows comes with its counters, which spares a second round.
static int ask_nodes(struct api_call *call, enum node_role role, struct metrics *m)
{
	struct traffic_metrics traffic = traffic_metrics_plan(m, &call->state);
	struct usage_metrics usage = { .metrics = m };
	struct traffic_reader reader = { .ask = traffic.ask,
		                             .on_row = traffic_metrics_add_row,
		                             .user = &traffic,
		                             .on_usage = usage_metrics_add_row,
		                             .usage_user = &usage };
	const struct nodes_request which = { .role = role, .traffic = traffic.ask };
	TRY(traffic_fetch_findings(call->client, nullptr, &call->failing, &call->err));
	TRY(client_list_nodes(call->client, &which, &call->nodes, &call->err));
	TRY(traffic_fetch_rest(call->client, &call->nodes, &reader, &call->err));
	traffic_metrics_finish(&traffic, &call->failing);
	usage_metrics_finish(&usage);
	return 0;
}

static void add_pool(struct metrics *m, const struct pool *pool)
{
	for (int i = 0; i < 2; i++) {
		const struct pool_usage *u = &pool->usage[i];
		const char *family = i == 0 ? "ipv4" : "ipv6";
		if (u->n_addrs == 0)
			continue;
		add_of(m, METRIC_POOL_SIZE, pool->name, family, (double)u->n_addrs);
		add_of(m, METRIC_POOL_USED, pool->name, family, (double)u->n_used);
		add_of(m, METRIC_POOL_RESTING, pool->name, family, (double)u->n_resting);
		add_of(m, METRIC_POOL_FREE, pool->name, family, (double)u->n_free);
	}
}

// Adds the metrics that only a leader can provide.
static int add_cluster(struct api_call *call, bool sums_muxes, struct metrics *m)
{
	const struct leases_request pools = { .port = 1 }; // nobody leases that port
	const struct query unhealthy = { .kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS };
	const struct store *state = &call->state;
	const struct node_list *nodes = &call->nodes;
	TRY(api_query(call, query_all(OBJECT_VIP, 0)));
	TRY(api_query_more(call, query_all(OBJECT_GROUP, 0)));
	TRY(api_query_more(call, query_all(OBJECT_POOL, 0)));
	TRY(api_query_more(call, query_all(OBJECT_HOST_GONE, 0)));
	const struct store *troubled = &call->troubled;
	TRY(client_query(call->client, unhealthy, &call->troubled, &call->err));
	TRY(client_get_leases(call->client, &pools, &call->leases, &call->err));
	TRY(ask_nodes(call, sums_muxes ? ROLE_AGENT : ROLE_NONE, m));
	if (sums_muxes)
		TRY(add_summed_muxes(call, m));
	TRY(add_verdicts(call, troubled, m));
	for (uint32_t i = 0; i < nodes->n; i++) {
		add_node(m, state, &nodes->items[i]);
		node_status_fini(&call->nodes.items[i]); // its counters take more memory than their text
	}
	add_vip_names(m, state);
	add_vips(m, state, troubled, &call->leases);
	for (uint32_t i = 0; i < state->pools.n; i++)
		add_pool(m, store_at(&state->pools, i));
	return 0;
}

static void add_row_of_tenant(const struct traffic_row *row, const char *host, void *user)
{
	struct traffic_metrics *traffic = user;
	if (store_lookup_vip(traffic->state, &row->key.vip) != nullptr)
		traffic_metrics_add_row(row, host, traffic);
}

// Adds only the traffic of the tenant's DIPs, and asks only their hosts. No other tenant's DIPs count against the limit
// on pairs.
static int add_tenant(struct api_call *call, struct metrics *m, const char *tenant)
{
	TRY(api_query(call, query_name(OBJECT_VIP, QUERY_TENANT, tenant, WITH_DIPS)));
	struct traffic_metrics traffic = traffic_metrics_plan(m, &call->state);
	struct usage_metrics usage = { .metrics = m, .tenant = tenant };
	struct traffic_reader reader = { .ask = traffic.ask,
		                             .wants_snat_refusals = true,
		                             .on_row = add_row_of_tenant,
		                             .user = &traffic,
		                             .on_usage = usage_metrics_add_row,
		                             .usage_user = &usage };
	TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_TENANT, tenant, 0)));
	TRY(traffic_fetch_rows(call->client, &call->state, &reader, &call->err));
	traffic_metrics_finish(&traffic, &(struct traffic_findings){});
	usage_metrics_finish(&usage);
	add_vip_names(m, &call->state);
	return 0;
}

static int add_all(struct api_call *call, bool sums_muxes, struct metrics *m, bool *ret_has_no_leader)
{
	struct cluster_view *view = memory_array(1, sizeof *view);
	if (view == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	int code = cluster_view_ask(call->managers, false, view, &call->err);
	for (uint32_t i = 0; code == 0 && i < view->n; i++)
		add_manager(m, &view->items[i]);
	*ret_has_no_leader = code == 0 && cluster_view_leader(view) == nullptr;
	memory_free(view);
	if (code == 0)
		code = *ret_has_no_leader ? error_set(&call->err, ERR_UNAVAILABLE, "the managers have no leader")
		                          : add_cluster(call, sums_muxes, m);
	add_sample(m, METRIC_CLUSTER_UP, nullptr, code == 0);
	return code;
}

static char *show_label(void *client, const char *value)
{
	return private_show_text_in_full(client, value);
}

int cluster_metrics_gather(struct api_call *call, struct metrics_scope scope, struct metrics *m,
                           bool *ret_has_no_leader)
{
	*ret_has_no_leader = false;
	network_cache_expire(call->client);
	metrics_rewrite_labels(m, show_label, call->client);
	const int code = scope.tenant != nullptr ? add_tenant(call, m, scope.tenant)
	                                         : add_all(call, scope.sums_muxes, m, ret_has_no_leader);
	metrics_rewrite_labels(m, nullptr, nullptr);
	api_call_clear(call);
	return code;
}

void cluster_metrics_add_down(struct metrics *m)
{
	add_sample(m, METRIC_CLUSTER_UP, nullptr, 0);
}
