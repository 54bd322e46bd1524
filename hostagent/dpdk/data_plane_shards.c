// The calls of data_plane.h that read the workers' state, or ask them.
#include <string.h>

#include "hostagent/dpdk/data_plane_parts.h"
#include "hostagent/dpdk/explain.h"

// ---- Counters ----

static void append(struct counter *values, uint32_t max, uint32_t *n, enum agent_counter which, const char *interface,
                   uint64_t value)
{
	if (*n < max)
		values[*n] = counter_of_agent(which, interface, value);
	++*n;
}

// Of a long path the end, which says more; programs of 0.1.0 take no longer names of counters.
static const char *label_of(const char *interface)
{
	const size_t max = COUNTER_SHORT_TEXT_BYTES - sizeof "vm__rx_packets";
	const size_t n = strlen(interface);
	return n > max ? interface + n - max : interface;
}

uint32_t data_plane_read_counters(const struct data_plane *dp, struct counter *ret_values, uint32_t max)
{
	const struct loop *l = dp->loops[0];
	struct agent_gauges gauges = {
		.flows = atomic_load_explicit(&l->n_flows, memory_order_relaxed),
		.flow_capacity = l->agent.flows.capacity,
		.fastpath_flows = counter_read(&l->agent.fastpath->n_direct),
	};
	uint32_t n = agent_counters_read(&l->agent.counters, &gauges, ret_values, max);
	for (uint16_t i = 0; i < dp->vms.n; i++) {
		const char *interface = label_of(dp->vms.ports[i].interface);
		if (interface[0] == '\0')
			continue;
		append(ret_values, max, &n, AGENT_interface_rx_packets, interface, counter_read(&l->vms[i].rx_packets));
		append(ret_values, max, &n, AGENT_interface_tx_packets, interface, counter_read(&l->vms[i].tx_packets));
	}
	return n;
}

uint32_t data_plane_dip_flows(const struct data_plane *dp, struct addr_ref dip)
{
	return agent_dip_flows(&dp->loops[0]->agent, dip);
}

bool data_plane_has_failures(const struct data_plane *dp)
{
	return counter_read(&dp->loops[0]->agent.meters->n_failing) > 0;
}

uint32_t data_plane_read_fastpath(const struct data_plane *dp, struct fastpath_vip *ret_vips, uint32_t max)
{
	return fastpath_read_vips(dp->loops[0]->agent.fastpath, ret_vips, max);
}

struct refusals_question {
	const struct loop *loop;
	uint16_t port;
	uint32_t n;
	struct refusal *refusals;
};

static void read_refusals(void *user)
{
	struct refusals_question *q = user;
	q->n = refusal_log_read(&q->loop->refusals[q->port], q->loop->agent.now, q->refusals);
}

uint32_t data_plane_read_refusals(struct data_plane *dp, uint16_t port, struct refusal ret_refusals[REFUSALS_KEPT])
{
	struct refusals_question q = { .loop = dp->loops[0], .port = port, .refusals = ret_refusals };
	return dpdk_errands_run(&dp->loops[0]->errands, &dp->loops[0]->poller, EXPLAIN_PATIENCE_US, read_refusals, &q) ? q.n
	                                                                                                               : 0;
}

// ---- SNAT ----

uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n)
{
	uint32_t n_taken = snat_rings_put_orders(&dp->loops[0]->rings, orders, n);
	if (n_taken > 0)
		dpdk_poller_wake(&dp->loops[0]->poller);
	return n_taken;
}

int data_plane_report_fd(const struct data_plane *dp)
{
	return dp->loops[0]->rings.report_fd;
}

bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report)
{
	return snat_rings_next_report(&dp->loops[0]->rings, ret_report);
}

uint32_t data_plane_snat_slots(const struct data_plane *dp)
{
	return snat_slots(dp->loops[0]->agent.snat);
}

bool data_plane_read_snat(const struct data_plane *dp, uint16_t slot, struct snat_dip_status *ret_status,
                          uint32_t *ret_n_held)
{
	if (!snat_read_dip(dp->loops[0]->agent.snat, slot, ret_status))
		return false;
	*ret_n_held = hold_queue_count(&dp->loops[0]->held, slot);
	return true;
}

// ---- Moves ----

struct agent_errand {
	struct agent *agent;
	void (*work)(struct agent *a, void *arg);
	void *arg;
};

static void run_errand(void *user)
{
	const struct agent_errand *e = user;
	e->work(e->agent, e->arg);
}

bool data_plane_run(struct data_plane *dp, void (*work)(struct agent *a, void *arg), void *arg)
{
	struct agent_errand e = { .agent = &dp->loops[0]->agent, .work = work, .arg = arg };
	return dpdk_errands_run(&dp->loops[0]->errands, &dp->loops[0]->poller, EXPLAIN_PATIENCE_US, run_errand, &e);
}

uint32_t data_plane_flow_capacity(const struct data_plane *dp)
{
	return dp->loops[0]->agent.flows.capacity;
}

// ---- Captures ----

void data_plane_set_capture(struct data_plane *dp, struct capture_tap *tap)
{
	atomic_store_explicit(&dp->loops[0]->capture_tap, tap, memory_order_release);
	dpdk_rcu_synchronize(&dp->rcu);
}

const char *data_plane_port_name(const struct data_plane *dp, uint16_t port)
{
	if (port == CAPTURED_UPLINK)
		return "uplink";
	return port < dp->vms.n ? dp->vms.ports[port].interface : "host";
}
