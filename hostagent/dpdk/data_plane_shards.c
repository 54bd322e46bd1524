// The calls of data_plane.h that read the workers' state, or ask them.
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/path/cache/agent_punts.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/dpdk/data_plane_parts.h"
#include "hostagent/dpdk/explain.h"

uint32_t data_plane_shards(const struct data_plane *dp)
{
	return dp->n_shards;
}

// ---- Counters ----

struct counter_list {
	struct counter *values;
	uint32_t max;
	uint32_t n;
};

static void append(struct counter_list *list, enum agent_counter which, const char *label, uint64_t value)
{
	if (list->n < list->max)
		list->values[list->n] = counter_of_agent(which, label, value);
	list->n++;
}

// Returns the label of a port's counters. A long path keeps its end, which says more.
static const char *label_of(const char *interface)
{
	const size_t max = 33; // the labels of released metrics depend on it
	const size_t n = strlen(interface);
	return n > max ? interface + n - max : interface;
}

static uint32_t read_sums(const struct data_plane *dp, struct counter *ret_values, uint32_t max)
{
	struct agent_counters sums = {};
	struct agent_gauges gauges = {};
	for (uint32_t i = 0; i < dp->n_shards; i++) {
		const struct loop *l = dp->loops[i];
#define X(name, type, help) sums.name += counter_read(&l->agent.counters.name);
		AGENT_PATH_COUNTERS(X)
#undef X
		for (uint32_t reason = 0; reason < DROP_REASON_COUNT; reason++)
			sums.drops[reason] += counter_read(&l->agent.counters.drops[reason]);
		gauges.flows += atomic_load_explicit(&l->n_flows, memory_order_relaxed);
		gauges.flow_capacity += l->agent.flows.capacity;
		gauges.fastpath_flows += counter_read(&l->agent.fastpath->n_direct);
	}
	return agent_counters_read(&sums, &gauges, ret_values, max);
}

uint64_t data_plane_count_drops(const struct data_plane *dp, enum drop_reason reason)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < dp->n_shards; i++)
		n += counter_read(&dp->loops[i]->agent.counters.drops[reason]);
	return n;
}

bool data_plane_has_flows(const struct data_plane *dp)
{
	for (uint32_t i = 0; i < dp->n_shards; i++)
		if (atomic_load_explicit(&dp->loops[i]->n_flows, memory_order_relaxed) > 0)
			return true;
	return false;
}

static void append_port(struct counter_list *list, const struct data_plane *dp, uint16_t port)
{
	const char *interface = label_of(dp->vms.ports[port].interface);
	struct vm_counters sum = {};
	for (uint32_t i = 0; i < dp->n_shards; i++) {
		sum.rx_packets += counter_read(&dp->loops[i]->vms[port].rx_packets);
		sum.tx_packets += counter_read(&dp->loops[i]->vms[port].tx_packets);
	}
	sum.rx_packets += counter_read(&dp->loops[HOST_SHARD]->agent.n_cached[port][FLOW_REPLY]);
	sum.tx_packets += counter_read(&dp->loops[HOST_SHARD]->agent.n_cached[port][FLOW_INBOUND]);
	append(list, AGENT_interface_rx_packets, interface, sum.rx_packets);
	append(list, AGENT_interface_tx_packets, interface, sum.tx_packets);
	if (dp->n_shards > 1)
		append(list, AGENT_interface_on_worker, interface, dp->config->shard_of_port[port]);
}

static void append_worker(struct counter_list *list, const struct loop *l)
{
	char worker[4];
	uint64_t n_of_vms = 0;
	for (uint32_t i = 0; i < AGENT_PORTS_MAX; i++)
		n_of_vms += counter_read(&l->vms[i].rx_packets) + counter_read(&l->vms[i].tx_packets);
	text_format(worker, sizeof worker, "%u", l->agent.shard.index);
	append(list, AGENT_worker_rx_packets, worker, counter_read(&l->agent.counters.rx_packets));
	append(list, AGENT_worker_vm_packets, worker, n_of_vms);
	append(list, AGENT_worker_handed_over_packets, worker, counter_read(&l->n_handed_over));
	append(list, AGENT_worker_flows, worker, atomic_load_explicit(&l->n_flows, memory_order_relaxed));
	append(list, AGENT_worker_flow_capacity, worker, l->agent.flows.capacity);
	append(list, AGENT_worker_busy_percent, worker, busy_time_percent(&l->busy));
}

static void append_punts(struct counter_list *list, const struct data_plane *dp)
{
	const struct loop *l = dp->loops[HOST_SHARD];
	uint64_t n_received = counter_read(&l->agent.counters.rx_packets);
	if (dp->config != nullptr && dp->config->machine_port != AGENT_NO_PORT)
		n_received += counter_read(&l->vms[dp->config->machine_port].rx_packets);
	const struct punt_counts punts = agent_punts_total(&l->agent, n_received);
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		if (punt_reason_name(reason) != nullptr)
			append(list, AGENT_punts, punt_reason_name(reason), punts.packets[reason]);
}

uint32_t data_plane_read_counters(const struct data_plane *dp, struct counter *ret_values, uint32_t max)
{
	struct counter_list list = { ret_values, max, read_sums(dp, ret_values, max) };
	if (dp->loops[HOST_SHARD]->agent.punts != nullptr)
		append_punts(&list, dp);
	for (uint32_t i = 0; dp->n_shards > 1 && i < dp->n_shards; i++)
		append_worker(&list, dp->loops[i]);
	for (uint16_t i = 0; i < dp->vms.n; i++)
		if (dp->vms.ports[i].interface[0] != '\0')
			append_port(&list, dp, i);
	return list.n;
}

uint32_t data_plane_dip_flows(const struct data_plane *dp, struct addr_ref dip)
{
	return agent_dip_flows(&dp->loops[agent_config_shard_of(dp->config, dip)]->agent, dip);
}

bool data_plane_has_failures(const struct data_plane *dp)
{
	for (uint32_t i = 0; i < dp->n_shards; i++)
		if (counter_read(&dp->loops[i]->agent.meters->n_failing) > 0)
			return true;
	return false;
}

uint32_t data_plane_read_fastpath(const struct data_plane *dp, struct fastpath_vip *ret_vips, uint32_t max)
{
	struct fastpath_vip vips[FASTPATH_VIPS];
	uint32_t n = 0;
	for (uint32_t shard = 0; shard < dp->n_shards; shard++) {
		const uint32_t n_read = fastpath_read_vips(dp->loops[shard]->agent.fastpath, vips, FASTPATH_VIPS);
		for (const struct fastpath_vip *v = vips; v < vips + n_read; v++) {
			uint32_t at = 0;
			while (at < n && !addr_ref_equal(ret_vips[at].vip, v->vip))
				at++;
			if (at < n) {
				ret_vips[at].packets += v->packets;
				ret_vips[at].bytes += v->bytes;
			} else if (n < max) {
				ret_vips[n++] = *v;
			}
		}
	}
	return n;
}

struct refusals_query {
	const struct loop *loop;
	uint16_t port;
	uint32_t n;
	struct refusal *refusals;
};

static void read_refusals(void *user)
{
	struct refusals_query *q = user;
	q->n = refusal_log_read(&q->loop->refusals[q->port], q->loop->agent.now, q->refusals);
}

uint32_t data_plane_read_refusals(struct data_plane *dp, uint16_t port, struct refusal ret_refusals[REFUSALS_KEPT])
{
	struct loop *l = data_plane_loop_of(dp, port);
	struct refusals_query q = { .loop = l, .port = port, .refusals = ret_refusals };
	return dpdk_errands_run(&l->errands, &l->poller, EXPLAIN_PATIENCE_US, read_refusals, &q) ? q.n : 0;
}

// ---- SNAT ----

// What ends something goes to every shard, since the DIP may have left the configuration.
static bool is_for_shard(const struct data_plane *dp, const struct snat_order *order, uint32_t shard)
{
	return (order->kind != SNAT_ORDER_LEASE && order->kind != SNAT_ORDER_HEALTH && order->kind != SNAT_ORDER_REPORT) ||
	       agent_config_shard_of(dp->config, order->dip) == shard;
}

uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n)
{
	for (uint32_t shard = 0; shard < dp->n_shards; shard++)
		n = RTE_MIN(n, rte_ring_free_count(dp->loops[shard]->rings.orders));
	for (uint32_t shard = 0; shard < dp->n_shards; shard++) {
		uint32_t n_put = 0;
		for (uint32_t first = 0, end = 0; first < n;
		     first = ++end) { // in runs, so that a worker sees a grant as a whole
			while (end < n && is_for_shard(dp, &orders[end], shard))
				end++;
			n_put += snat_rings_put_orders(&dp->loops[shard]->rings, orders + first, end - first);
		}
		if (n_put > 0)
			dpdk_poller_wake(&dp->loops[shard]->poller);
	}
	return n;
}

int data_plane_report_fd(const struct data_plane *dp)
{
	return dp->loops[0]->rings.report_fd;
}

// The descriptor is cleared before the last look, so that a later report makes it readable again.
bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report)
{
	do {
		for (uint32_t i = 0; i < dp->n_shards; i++)
			if (snat_rings_next_report(&dp->loops[i]->rings, ret_report))
				return true;
	} while (snat_rings_take_signal(&dp->loops[0]->rings));
	return false;
}

uint32_t data_plane_snat_slots(const struct data_plane *dp)
{
	return dp->n_shards * snat_slots(dp->loops[0]->agent.snat);
}

bool data_plane_read_snat(const struct data_plane *dp, uint16_t slot, struct snat_dip_status *ret_status,
                          uint32_t *ret_n_held)
{
	const uint32_t shard = slot % dp->n_shards;
	const uint16_t own_slot = (uint16_t)(slot / dp->n_shards);
	const struct loop *l = dp->loops[shard];
	if (!snat_read_dip(l->agent.snat, own_slot, ret_status) ||
	    agent_config_shard_of(dp->config, ret_status->dip) != shard)
		return false;
	*ret_n_held = hold_queue_count(&l->held, own_slot);
	return true;
}

// ---- Cross-thread calls ----

struct agent_call {
	struct agent *agent;
	void (*work)(struct agent *a, void *arg);
	void *arg;
};

static void run_agent_call(void *user)
{
	const struct agent_call *e = user;
	if (e->agent->cache != nullptr)
		record_sync_catch_up(e->agent);
	e->work(e->agent, e->arg);
}

bool data_plane_run(struct data_plane *dp, uint32_t shard, void (*work)(struct agent *a, void *arg), void *arg)
{
	struct loop *l = dp->loops[shard];
	struct agent_call e = { .agent = &l->agent, .work = work, .arg = arg };
	return dpdk_errands_run(&l->errands, &l->poller, EXPLAIN_PATIENCE_US, run_agent_call, &e);
}

static void use_flows(struct agent *a, void *arg)
{
	agent_use_flows(a, arg);
	__atomic_store_n(&a->counters.flows_restored, a->flows.n_flows, __ATOMIC_RELAXED);
}

void data_plane_use_flows(struct data_plane *dp, const struct flow_table *tables)
{
	for (uint32_t i = 0; i < dp->n_shards; i++) {
		struct flow_table table = tables[i];
		while (!data_plane_run(dp, i, use_flows, &table)) // the worker cannot go on with its old copy
			continue;
	}
}

static void review_cache(struct agent *a, void *arg)
{
	agent_cache_review(a);
}

void data_plane_review_cache(struct data_plane *dp)
{
	if (dp->n_running == 0 || dp->loops[HOST_SHARD]->agent.cache == nullptr)
		return;
	while (!data_plane_run(dp, HOST_SHARD, review_cache, nullptr))
		continue; // a worker that hangs is the watchdog's finding
}

static void use_passive(struct agent *a, void *arg)
{
	agent_use_passive(a, arg);
}

void data_plane_set_passive(struct data_plane *dp, struct passive_table table)
{
	for (uint32_t i = 0; i < dp->n_shards; i++)
		while (!data_plane_run(dp, i, use_passive, &table))
			continue; // a worker that hangs is the watchdog's finding
	memory_free(dp->passive.items);
	dp->passive = table;
	data_plane_review_cache(dp);
}

uint32_t data_plane_flow_capacity(const struct data_plane *dp)
{
	return dp->loops[0]->agent.flows.capacity;
}

void data_plane_synchronize(struct data_plane *dp)
{
	dpdk_rcu_synchronize(&dp->rcu);
}

// ---- Captures ----

void data_plane_set_capture(struct data_plane *dp, struct capture_tap *const *taps)
{
	for (uint32_t i = 0; i < dp->n_shards; i++)
		atomic_store_explicit(&dp->loops[i]->capture_tap, taps != nullptr ? taps[i] : nullptr, memory_order_release);
	dpdk_rcu_synchronize(&dp->rcu);
	data_plane_review_cache(dp);
}

const char *data_plane_port_name(const struct data_plane *dp, uint16_t port)
{
	if (port == CAPTURED_UPLINK)
		return "uplink";
	return port < dp->vms.n ? dp->vms.ports[port].interface : "host";
}
