#include "hostagent/dpdk/data_plane.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/dpdk/port_io.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"
#include "hostagent/core/path/local/own_frames.h"
#include "hostagent/dpdk/data_plane_parts.h"
#include "hostagent/dpdk/explain.h"
#include "hostagent/dpdk/loop_send.h"

// ---- Views ----

// Out of memory here would mean to go on with a port that is closed: no way to answer that but to stop. Views are small.
static struct view *make_view(struct data_plane *dp, const struct agent_config *config)
{
	struct view *view = calloc(1, sizeof *view);
	if (view == NULL) {
		log_error("no-memory", "what=view");
		abort();
	}
	view->generation = ++dp->generation;
	view->config = config;
	view->has_room6 = dp->has_room6;
	vm_ports_fill_view(&dp->vms, view);
	return view;
}

void data_plane_publish(struct data_plane *dp)
{
	struct view *view = make_view(dp, dp->config);
	free((void *)loop_publish(dp->loops, dp->n_shards, view));
	dp->view = view;
	for (uint16_t i = 0; i < AGENT_PORTS_MAX; i++) // the workers have let go of them
		if (view->port[i] == NULL)
			vm_macs_forget(&data_plane_loop_of(dp, i)->agent.vm_macs, i);
	for (uint32_t i = 0; i < dp->n_shards; i++)
		dpdk_poller_wake(&dp->loops[i]->poller);
	data_plane_review_cache(dp);
}

int data_plane_set_usage(struct data_plane *dp, struct usage_counts *ports, const struct site_table *site)
{
	if (dp->usage != nullptr && dp->usage->ports == ports && memcmp(&dp->usage->site, site, sizeof *site) == 0)
		return 0;
	struct usage_view *usage = memory_array(1, sizeof *usage);
	if (usage == nullptr)
		return ERR_NO_MEMORY;
	usage->ports = ports;
	usage->site = *site;
	for (uint32_t i = 0; i < dp->n_shards; i++)
		atomic_store_explicit(&dp->loops[i]->usage_view, usage, memory_order_release);
	data_plane_synchronize(dp);
	memory_free(dp->usage);
	dp->usage = usage;
	return 0;
}

void data_plane_hold_uplink(struct data_plane *dp, bool holds)
{
	atomic_store_explicit(&dp->loops[HOST_SHARD]->holds_uplink, holds, memory_order_relaxed);
}

void data_plane_pass_anywhere(struct data_plane *dp)
{
	for (uint32_t i = 0; i < dp->n_shards; i++)
		__atomic_store_n(&dp->loops[i]->agent.passes_anywhere, true, __ATOMIC_RELAXED);
}

void data_plane_open_machine(struct data_plane *dp)
{
	if (dp->config->machine_port != AGENT_NO_PORT && vm_ports_open(&dp->vms, dp->config->machine_port))
		data_plane_publish(dp);
}

// The worker lets go of the marked ports, then they close.
static void close_marked(struct data_plane *dp)
{
	data_plane_publish(dp);
	vm_ports_close_marked(&dp->vms);
}

static bool has_ip6(const struct agent_config *config)
{
	bool has = false;
	for (uint16_t i = 0; i < config->n_ports; i++)
		has |= config->ports[i].has_ip6;
	return has;
}

// With the first DIP of IPv6 the flow table gets memory for addresses. If there is none, that is tried again with each configuration.
static void make_room6(struct data_plane *dp, const struct agent_config *config)
{
	size_t bytes = 0; // that are missing
	if (dp->has_room6 || !has_ip6(config))
		return;
	for (uint32_t i = 0; i < dp->n_shards; i++) {
		const struct flow_table *t = &dp->loops[i]->agent.flows; // what is read of it never changes
		if (!dp->loops[i]->growth.is_on && pages_populate(t->addrs6, t->capacity * sizeof *t->addrs6) != 0)
			bytes += t->capacity * sizeof *t->addrs6;
	}
	dp->has_room6 = bytes == 0;
	if (!dp->has_room6)
		log_error(
			"flows-without-ipv6",
			"text=\"no room for the addresses of IPv6 flows: connections over IPv6 are dropped (drop_flow_table_full); "
			"state_dir needs %zu MB more\"",
			(bytes >> 20) + 1);
}

static void change_macs(struct data_plane *dp, const struct agent_config *before, const struct agent_config *now)
{
	for (uint16_t i = 0; before != NULL && i < now->n_ports && i < before->n_ports; i++)
		if (strcmp(before->ports[i].interface, now->ports[i].interface) == 0 &&
		    memcmp(&before->ports[i].mac, &now->ports[i].mac, sizeof(struct mac)) != 0)
			vm_macs_change(&data_plane_loop_of(dp, i)->agent.vm_macs, i);
}

static void add_route(struct fanout_routes *routes, const struct agent_config *c, struct addr_ref to,
                      struct addr_ref dip)
{
	struct ip_addr addr;
	addr_handles_expand(c->handles, to, addr.bytes);
	fanout_routes_add(routes, &addr, agent_config_shard_of(c, dip));
}

static void add_dip_routes(struct fanout_routes *routes, const struct agent_config *c, struct addr_ref dip)
{
	const struct addr_ref way = agent_config_tunnel_dst(c, dip);
	add_route(routes, c, dip, dip);
	if (!addr_ref_equal(way, dip))
		add_route(routes, c, way, dip);
}

// Has the kernel give each shard the frames of its VMs. Workers pass on what it does not steer, so a failure costs only speed.
static void steer_uplink(struct data_plane *dp, const struct agent_config *c)
{
	struct fanout_routes routes = { 0 };
	struct error err = { 0 };
	for (uint32_t i = 0; i < c->n_dips; i++)
		if (c->dips[i].port != AGENT_NO_PORT)
			add_dip_routes(&routes, c, c->dips[i].ref);
	for (uint32_t i = 0; i < c->n_moves; i++)
		if (!c->moves[i].is_here)
			add_dip_routes(&routes, c, c->moves[i].dip);
	for (uint32_t i = 0; i <= c->local_locators.mask; i++)
		if (!addr_ref_is_none(c->local_locators.slots[i].key))
			add_route(&routes, c, c->local_locators.slots[i].key, c->local_locators.slots[i].value);
	for (uint32_t i = 0; c->wholes.n > 0 && i <= c->wholes.mask; i++) {
		const struct agent_whole *w = &c->wholes.slots[i];
		if (!addr_ref_is_none(w->key) && addr_ref_equal(w->key, w->vip) && w->is_direct)
			add_route(&routes, c, w->vip, w->dip);
	}
	fanout_routes_sort(&routes);
	if (memcmp(&routes, &dp->routes, sizeof routes) == 0)
		return;
	dp->routes = routes;
	if (node_ports_steer(&dp->host, &routes, &err) != 0)
		log_warn("uplink-not-steered", "text=\"%s\"", err.text);
}

struct agent_config *data_plane_set_config(struct data_plane *dp, struct agent_config *config)
{
	struct agent_config *old = dp->config;
	make_room6(dp, config);
	if (dp->host.uplink_frames != NULL && dp->host.uplink.n_queues > 1)
		steer_uplink(dp, config);
	agent_config_set_machine_mac(config, &dp->loops[HOST_SHARD]->agent.settings.uplink_mac);
	if (vm_ports_mark_unwanted(&dp->vms, config))
		close_marked(dp);
	vm_ports_set_wanted(&dp->vms, config);
	dp->config = config;
	data_plane_publish(dp);
	change_macs(dp, old, config);
	return old;
}

const struct agent_config *data_plane_get_config(const struct data_plane *dp)
{
	return dp->config;
}

// The ports count these themselves, and the worker does not.
static void count_vm_ports(struct data_plane *dp)
{
	const struct frame_port_counters c = vm_ports_read_counters(&dp->vms);
	struct agent_counters *counters = &dp->loops[HOST_SHARD]->agent.counters;
	uint64_t *drops = counters->drops;
	__atomic_store_n(&counters->vhost_pauses, c.pauses, __ATOMIC_RELAXED);
	__atomic_store_n(&drops[DROP_VM_OFFLOAD], c.rx_refused, __ATOMIC_RELAXED);
	__atomic_store_n(&drops[DROP_VM_MISSED], c.rx_missed, __ATOMIC_RELAXED);
	__atomic_store_n(&drops[DROP_VM_MTU], c.tx_refused, __ATOMIC_RELAXED);
}

static void count_uplink(struct data_plane *dp)
{
	struct agent_counters *counters = &dp->loops[HOST_SHARD]->agent.counters;
	struct frame_port *uplink = dp->host.uplink_frames;
	const struct port_io_counters c = port_io_read_counters(dp->host.uplink.id, uplink);
	const struct offload_counters nic =
		uplink == NULL ? port_io_read_offloads(dp->host.uplink.id) : (struct offload_counters){ 0 };
	uint64_t rx_refused = nic.refused;
	for (const struct frame_port *queue = uplink; queue != NULL; queue = queue->next_queue)
		rx_refused += counter_read(&queue->counters.rx_refused);
	__atomic_store_n(&counters->rx_missed, c.rx_missed, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->uplink_refused, rx_refused + c.tx_refused, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->uplink_resets, c.resets, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->nic_cut_packets, nic.cut, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->nic_checked_packets, nic.checked, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->nic_merged_packets, nic.merged, __ATOMIC_RELAXED);
}

struct uplink_parts data_plane_uplink(struct data_plane *dp)
{
	return (struct uplink_parts){ .ports = &dp->host, .rcu = &dp->rcu };
}

static void report_growth(struct data_plane *dp)
{
	const bool is_stuck = atomic_load_explicit(&dp->loops[HOST_SHARD]->growth.has_failed, memory_order_relaxed);
	if (is_stuck && !dp->is_growth_stuck)
		log_error("flow-table-stuck", "text=\"state_dir has no room for more flows, so the table counts as full\"");
	dp->is_growth_stuck = is_stuck;
}

bool data_plane_lacks_state_room(const struct data_plane *dp)
{
	return dp->is_growth_stuck || (!dp->has_room6 && dp->config != nullptr && has_ip6(dp->config));
}

bool data_plane_tend_ports(struct data_plane *dp)
{
	if (vm_ports_mark_vanished(&dp->vms))
		close_marked(dp);
	count_vm_ports(dp);
	count_uplink(dp);
	report_growth(dp);
	if (!vm_ports_open_one(&dp->vms))
		return false;
	data_plane_publish(dp);
	return true;
}

enum vm_port_state data_plane_port_state(const struct data_plane *dp, uint16_t port)
{
	if (port >= dp->vms.n)
		return VM_PORT_UNUSED;
	const struct vm_port *p = &dp->vms.ports[port];
	if (p->state != VM_PORT_OPEN || !p->is_down)
		return p->state;
	return p->is_starting ? VM_PORT_STARTING : VM_PORT_DOWN;
}

const char *data_plane_port_trouble(const struct data_plane *dp, uint16_t port)
{
	return port < dp->vms.n ? dp->vms.ports[port].trouble : NULL;
}

const char *data_plane_judge_interface(const struct data_plane *dp, const char *interface, char *buf)
{
	return vm_ports_judge(&dp->vms, interface, buf);
}

bool data_plane_may_carry_host(const struct data_plane *dp, const char *interface)
{
	return vm_ports_may_carry_host(&dp->vms, interface);
}

enum vm_mac data_plane_judge_mac(const struct data_plane *dp, uint16_t port, uint8_t ret_mac[6])
{
	static const struct mac none;
	const struct vm_macs *macs = &data_plane_loop_of(dp, port)->agent.vm_macs;
	struct mac seen;
	if (dp->config == NULL || port >= dp->config->n_ports)
		return VM_MAC_FINE;
	const struct mac *known = &dp->config->ports[port].mac;
	const bool is_known = memcmp(known, &none, sizeof none) != 0;
	const bool was_asked = vm_macs_was_asked(macs, port);
	if (!vm_macs_other(macs, port, &seen))
		return !is_known && was_asked ? VM_MAC_SILENT : VM_MAC_FINE;
	if (is_known && (!was_asked || memcmp(&seen, known, sizeof seen) == 0)) // it may only pass on what others send
		return VM_MAC_FINE;
	memcpy(ret_mac, &seen, sizeof seen);
	return is_known ? VM_MAC_OTHER : VM_MAC_SEEN;
}

struct gateway_sets data_plane_gateways(struct data_plane *dp)
{
	return (struct gateway_sets){ &dp->loops[HOST_SHARD]->gateway_set, link_ports_gateways(dp->host.links) };
}

uint32_t data_plane_read_duplicates(const struct data_plane *dp, struct duplicate *ret_duplicates)
{
	return duplicates_read(&dp->loops[HOST_SHARD]->agent.duplicates, loop_now(), ret_duplicates);
}

int data_plane_vm_events_fd(const struct data_plane *dp)
{
	return dp->vms.events_fd;
}

int data_plane_explain(struct data_plane *dp, const struct explain_query *query, struct explain_answer *ret_answer,
                       struct error *err)
{
	return loop_explain(dp->loops, query, ret_answer, err);
}

// ---- Moves ----

bool data_plane_take_first_frame(struct data_plane *dp, uint16_t port)
{
	return atomic_exchange_explicit(&data_plane_loop_of(dp, port)->has_first_frame[port], false, memory_order_relaxed);
}

struct announcement {
	struct loop *loop;
	const struct ip_addr *addr;
};

static void announce(void *arg)
{
	const struct announcement *what = arg;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	const uint32_t n = moves_write_announcement(&what->loop->agent, what->addr, frame);
	if (n > 0 && loop_write_uplink(what->loop, frame, n))
		loop_send_uplink(what->loop);
}

void data_plane_announce(struct data_plane *dp, const struct ip_addr *addr)
{
	const struct agent_settings *settings = &dp->loops[HOST_SHARD]->agent.settings; // they never change
	const bool is_member = dp->config != NULL && agent_config_is_member(dp->config, addr);
	if (settings->proxy_arp || (settings->proxies_members && is_member))
		(void)dpdk_errands_run(&dp->loops[HOST_SHARD]->errands, &dp->loops[HOST_SHARD]->poller, EXPLAIN_PATIENCE_US,
		                       announce, &(struct announcement){ .loop = dp->loops[HOST_SHARD], .addr = addr });
}

struct direct_frames {
	struct loop *loop;
	const struct direct_frame *items;
	uint32_t n;
};

static void send_direct(void *arg)
{
	const struct direct_frames *what = arg;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	for (uint32_t i = 0; i < what->n; i++)
		if (!loop_write_uplink(what->loop, frame, own_write_direct(&what->loop->agent, &what->items[i], frame)))
			break; // announcements and probes are repeated
	loop_send_uplink(what->loop);
}

void data_plane_send_direct(struct data_plane *dp, const struct direct_frame *frames, uint32_t n)
{
	struct loop *loop = dp->loops[HOST_SHARD];
	(void)dpdk_errands_run(&loop->errands, &loop->poller, EXPLAIN_PATIENCE_US, send_direct,
	                       &(struct direct_frames){ loop, frames, n });
}

const struct direct_means *data_plane_direct_means(const struct data_plane *dp)
{
	return &dp->loops[HOST_SHARD]->agent.settings.direct; // they never change
}

struct tunnel_probe {
	struct loop *loop;
	const struct dip_info *dip;
	const struct ip_addr *host;
};

static void probe_tunnel(void *arg)
{
	const struct tunnel_probe *probe = arg;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	const uint32_t n = moves_write_tunnel_probe(&probe->loop->agent, probe->dip, probe->host, frame);
	if (n > 0 && loop_write_uplink(probe->loop, frame, n))
		loop_send_uplink(probe->loop);
}

void data_plane_probe_tunnel(struct data_plane *dp, const struct dip_info *dip, const struct ip_addr *host)
{
	(void)dpdk_errands_run(&dp->loops[HOST_SHARD]->errands, &dp->loops[HOST_SHARD]->poller, EXPLAIN_PATIENCE_US,
	                       probe_tunnel, &(struct tunnel_probe){ dp->loops[HOST_SHARD], dip, host });
}
