#include "hostagent/dpdk/data_plane.h"

#include <inttypes.h>
#include <rte_lcore.h>
#include <rte_launch.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/port_io.h"
#include "common/io/log.h"
#include "common/io/netlink.h"
#include "common/io/pages.h"
#include "common/sharing/shared_uplink.h"
#include "hostagent/core/path/local/own_frames.h"
#include "hostagent/dpdk/explain.h"
#include "hostagent/dpdk/loop.h"
#include "hostagent/dpdk/loop_send.h"
#include "hostagent/dpdk/vm_ports.h"

#define HELD_PER_VM 256 // frames that may wait for ports, by the number of VMs; 2.4 KB each
#define HELD_MIN (2 * SNAT_HOLD_PACKETS) // of which one DIP gets half
#define HELD_MAX 4096
// For what VMs send: 256 lie ready, a burst of large frames takes as many, and so does the uplink's backlog.
#define FRAME_BUFFERS 1023u
#define UPLINK_FRAME_BUFFERS 256u // more, that lie ready for an uplink by AF_PACKET
#define FRAGMENT_DATAGRAMS 4096u // that come in fragments at a time, each way: 4.6 MB

struct data_plane {
	struct dpdk_eal eal;
	struct node_ports host;
	struct vm_ports vms;
	uint32_t n_port_workers;
	struct port_worker *port_workers[PORT_WORKERS_MAX];
	struct agent_config *config; // in use, owned
	uint64_t generation;
	bool has_room6; // the flow table has memory for the addresses of IPv6
	bool is_running;
	struct loop loop;
};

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

static void publish(struct data_plane *dp, const struct agent_config *config)
{
	const struct view *view = make_view(dp, config);
	free((void *)loop_publish(&dp->loop, view));
	for (uint16_t i = 0; i < AGENT_PORTS_MAX; i++) // the worker has let go of them
		if (view->port[i] == NULL)
			vm_macs_forget(&dp->loop.agent.vm_macs, i);
	dpdk_poller_wake(&dp->loop.poller);
}

// The worker lets go of the marked ports, then they close.
static void close_marked(struct data_plane *dp)
{
	publish(dp, dp->config);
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
	const struct flow_table *t = &dp->loop.agent.flows; // what is read of it never changes
	size_t bytes = t->capacity * sizeof *t->addrs6;
	if (dp->has_room6 || !has_ip6(config))
		return;
	dp->has_room6 = pages_populate(t->addrs6, bytes) == 0;
	if (!dp->has_room6)
		log_error(
			"flows-without-ipv6",
			"text=\"no room for the addresses of IPv6 flows: connections over IPv6 are dropped (drop_flow_table_full); "
			"state_dir needs %zu MB more\"",
			(bytes >> 20) + 1);
}

static void change_macs(struct vm_macs *macs, const struct agent_config *before, const struct agent_config *now)
{
	for (uint16_t i = 0; before != NULL && i < now->n_ports && i < before->n_ports; i++)
		if (strcmp(before->ports[i].interface, now->ports[i].interface) == 0 &&
		    memcmp(&before->ports[i].mac, &now->ports[i].mac, sizeof(struct mac)) != 0)
			vm_macs_change(macs, i);
}

struct agent_config *data_plane_set_config(struct data_plane *dp, struct agent_config *config)
{
	struct agent_config *old = dp->config;
	make_room6(dp, config);
	agent_config_set_machine_mac(config, &dp->loop.agent.settings.uplink_mac);
	if (vm_ports_mark_unwanted(&dp->vms, config))
		close_marked(dp);
	vm_ports_set_wanted(&dp->vms, config);
	dp->config = config;
	publish(dp, config);
	change_macs(&dp->loop.agent.vm_macs, old, config);
	return old;
}

const struct agent_config *data_plane_get_config(const struct data_plane *dp)
{
	return dp->config;
}

// What ports drop themselves; the worker does not count these.
static void count_drops_of_ports(struct data_plane *dp)
{
	const struct frame_port_counters c = vm_ports_read_counters(&dp->vms);
	uint64_t *drops = dp->loop.agent.counters.drops;
	__atomic_store_n(&drops[DROP_VM_OFFLOAD], c.rx_refused, __ATOMIC_RELAXED);
	__atomic_store_n(&drops[DROP_VM_MISSED], c.rx_missed, __ATOMIC_RELAXED);
	__atomic_store_n(&drops[DROP_VM_MTU], c.tx_refused, __ATOMIC_RELAXED);
	atomic_store_explicit(&dp->loop.n_unsent, c.tx_unsent, memory_order_relaxed);
}

static void count_losses_of_uplink(struct data_plane *dp)
{
	struct agent_counters *counters = &dp->loop.agent.counters;
	struct frame_port *uplink = dp->host.uplink_frames;
	const struct port_io_counters c = port_io_read_counters(dp->host.uplink.id, uplink);
	const uint64_t rx_refused = uplink != NULL ? counter_read(&uplink->counters.rx_refused) : 0;
	__atomic_store_n(&counters->rx_missed, c.rx_missed, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->uplink_refused, rx_refused + c.tx_refused, __ATOMIC_RELAXED);
	__atomic_store_n(&counters->uplink_resets, c.resets, __ATOMIC_RELAXED);
}

struct failover_watch_parts data_plane_uplink(struct data_plane *dp)
{
	return (struct failover_watch_parts){ .ports = &dp->host, .rcu = &dp->loop.rcu };
}

bool data_plane_tend_ports(struct data_plane *dp)
{
	if (vm_ports_mark_vanished(&dp->vms))
		close_marked(dp);
	count_drops_of_ports(dp);
	count_losses_of_uplink(dp);
	if (!vm_ports_open_one(&dp->vms))
		return false;
	publish(dp, dp->config);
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

enum vm_mac data_plane_judge_mac(const struct data_plane *dp, uint16_t port, uint8_t ret_mac[6])
{
	static const struct mac none;
	const struct vm_macs *macs = &dp->loop.agent.vm_macs;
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

uint32_t data_plane_failed_gateways(const struct data_plane *dp, bool is_ip6)
{
	return atomic_load_explicit(&dp->loop.failed_gateways[is_ip6], memory_order_relaxed);
}

uint32_t data_plane_read_duplicates(const struct data_plane *dp, struct duplicate *ret_duplicates)
{
	return duplicates_read(&dp->loop.agent.duplicates, loop_now(), ret_duplicates);
}

int data_plane_vm_events_fd(const struct data_plane *dp)
{
	return dp->vms.events_fd;
}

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
	const struct loop *l = &dp->loop;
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
	return agent_dip_flows(&dp->loop.agent, dip);
}

bool data_plane_has_failures(const struct data_plane *dp)
{
	return counter_read(&dp->loop.agent.meters->n_failing) > 0;
}

uint32_t data_plane_read_fastpath(const struct data_plane *dp, struct fastpath_vip *ret_vips, uint32_t max)
{
	return fastpath_read_vips(dp->loop.agent.fastpath, ret_vips, max);
}

int data_plane_explain(struct data_plane *dp, const struct explain_query *query, struct explain_answer *ret_answer,
                       struct error *err)
{
	return loop_explain(&dp->loop, query, ret_answer, err);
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
	struct refusals_question q = { .loop = &dp->loop, .port = port, .refusals = ret_refusals };
	return dpdk_errands_run(&dp->loop.errands, &dp->loop.poller, EXPLAIN_PATIENCE_US, read_refusals, &q) ? q.n : 0;
}

// ---- SNAT ----

uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n)
{
	uint32_t n_taken = snat_rings_put_orders(&dp->loop.rings, orders, n);
	if (n_taken > 0)
		dpdk_poller_wake(&dp->loop.poller);
	return n_taken;
}

int data_plane_report_fd(const struct data_plane *dp)
{
	return dp->loop.rings.report_fd;
}

bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report)
{
	return snat_rings_next_report(&dp->loop.rings, ret_report);
}

uint32_t data_plane_snat_slots(const struct data_plane *dp)
{
	return snat_slots(dp->loop.agent.snat);
}

bool data_plane_read_snat(const struct data_plane *dp, uint16_t slot, struct snat_dip_status *ret_status,
                          uint32_t *ret_n_held)
{
	if (!snat_read_dip(dp->loop.agent.snat, slot, ret_status))
		return false;
	*ret_n_held = hold_queue_count(&dp->loop.held, slot);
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
	struct agent_errand e = { .agent = &dp->loop.agent, .work = work, .arg = arg };
	return dpdk_errands_run(&dp->loop.errands, &dp->loop.poller, EXPLAIN_PATIENCE_US, run_errand, &e);
}

uint32_t data_plane_flow_capacity(const struct data_plane *dp)
{
	return dp->loop.agent.flows.capacity;
}

bool data_plane_take_first_frame(struct data_plane *dp, uint16_t port)
{
	return atomic_exchange_explicit(&dp->loop.has_first_frame[port], false, memory_order_relaxed);
}

struct announcement {
	struct loop *loop;
	const struct ip_addr *addr;
};

static void announce(struct agent *a, void *arg)
{
	const struct announcement *what = arg;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	const uint32_t n = moves_write_announcement(a, what->addr, frame);
	if (n > 0 && loop_write_uplink(what->loop, frame, n))
		loop_send_uplink(what->loop);
}

void data_plane_announce(struct data_plane *dp, const struct ip_addr *addr)
{
	if (dp->loop.agent.settings.proxy_arp) // which never changes
		(void)data_plane_run(dp, announce, &(struct announcement){ .loop = &dp->loop, .addr = addr });
}

struct tunnel_probe {
	struct loop *loop;
	const struct dip_info *dip;
	const struct ip_addr *host;
};

static void probe_tunnel(struct agent *a, void *arg)
{
	const struct tunnel_probe *probe = arg;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	const uint32_t n = moves_write_tunnel_probe(a, probe->dip, probe->host, frame);
	if (n > 0 && loop_write_uplink(probe->loop, frame, n))
		loop_send_uplink(probe->loop);
}

void data_plane_probe_tunnel(struct data_plane *dp, const struct dip_info *dip, const struct ip_addr *host)
{
	(void)data_plane_run(dp, probe_tunnel, &(struct tunnel_probe){ &dp->loop, dip, host });
}

// ---- Captures ----

void data_plane_set_capture(struct data_plane *dp, struct capture_tap *tap)
{
	atomic_store_explicit(&dp->loop.capture_tap, tap, memory_order_release);
	dpdk_rcu_synchronize(&dp->loop.rcu);
}

const char *data_plane_port_name(const struct data_plane *dp, uint16_t port)
{
	if (port == CAPTURED_UPLINK)
		return "uplink";
	return port < dp->vms.n ? dp->vms.ports[port].interface : "host";
}

// ---- Start and stop ----

static uint32_t held_max(const struct data_plane_config *config)
{
	uint32_t n = config->max_vms * HELD_PER_VM;
	if (n < HELD_MIN)
		return HELD_MIN;
	return n < HELD_MAX ? n : HELD_MAX;
}

static struct agent_settings make_settings(const struct data_plane *dp, const struct data_plane_config *config)
{
	const struct ip_prefix *address = node_config_address(config->node, false);
	const struct ip_prefix *address6 = node_config_address(config->node, true);
	const struct ip_addr *probe = &config->probe_address;
	struct agent_settings settings = {
		.uplink_mac = dp->host.uplink.mac,
		.address = address != NULL ? ip_addr_to_v4(&address->addr) : 0,
		.mtu = dp->host.uplink.mtu,
		.mss = config->mss,
		.max_dip_flows = config->max_dip_flows,
		.max_dip_evictable = config->max_dip_evictable,
		.proxy_arp = config->proxy_arp,
		.probe_address = ip_addr_is_unspecified(probe) ? 0 : ip_addr_to_v4(probe),
	};
	if (address6 != NULL)
		memcpy(settings.address6, address6->addr.bytes, sizeof settings.address6);
	memcpy(settings.probe_address6, config->probe_address6.bytes, sizeof settings.probe_address6);
	return settings;
}

// The address that the kernel gives the tap by its MAC (RFC 4291 appendix A), with which a host that has no other of IPv6 asks for
// gateways: its VMs' packets of IPv6 may well leave there.
static void use_link_local(struct neighbor_table *neighbors6, const struct mac *mac)
{
	const uint8_t *m = mac->bytes;
	const uint8_t addr[IP6_ADDR_BYTES] = { 0xfe,     0x80, 0,    0,    0,    0,    0,    0, //
		                                   m[0] ^ 2, m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5] };
	memcpy(neighbors6->my_ip6, addr, sizeof addr);
}

static int init_agent(struct data_plane *dp, const struct data_plane_config *config)
{
	const struct node_config *node = config->node;
	struct agent_settings settings = make_settings(dp, config);
	struct loop *l = &dp->loop;
	agent_init(&l->agent, &settings, node->gateways, node->n_gateways);
	if (node->uplink_is_shared)
		shared_uplink_route(&l->agent.neighbors, &l->agent.neighbors6);
	if (node_config_address(node, true) == NULL)
		use_link_local(&l->agent.neighbors6, &settings.uplink_mac);
	l->agent.meters = meters_create(TRAFFIC_METERS_MAX, &l->agent.volumes);
	if (l->agent.meters == NULL)
		return ERR_NO_MEMORY;
	agent_use_flows(&l->agent, &config->flows);
	dp->has_room6 = !config->flows.lacks_room6;
	l->agent.snat = config->snat;
	l->agent.refusals = l->refusals;
	l->agent.counters.flows_restored = config->is_restored ? config->flows.n_flows : 0;
	l->uplink = dp->host.uplink.id;
	l->uplink_frames = dp->host.uplink_frames;
	if (l->uplink_frames != NULL)
		l->poller.idle_polls = POLLER_SOCKET_IDLE_POLLS;
	l->tap = dp->host.tap.id;
	l->pool = dp->eal.pool;
	l->tended = loop_now();
	atomic_init(&l->n_flows, config->flows.n_flows);
	return 0;
}

static int add_probe_address(struct netlink *nl, uint32_t link_index, const struct ip_addr *address, struct error *err)
{
	struct ip_prefix prefix = { .addr = *address, .bits = ip_addr_is_v4(address) ? 32 : 128 };
	return ip_addr_is_unspecified(address) ? 0 : netlink_add_addr(nl, link_index, &prefix, err);
}

// Over IPv6 the kernel takes a DIP for a neighbour by this route, which is for packets from the probe address only; over IPv4
// sockets say so themselves.
static int add_probe_route(struct netlink *nl, uint32_t link_index, const struct ip_addr *address, struct error *err)
{
	struct netlink_route route = { .dst = { .addr = { { 0 } } },
		                           .src = { .addr = *address, .bits = 128 },
		                           .link_index = link_index,
		                           .table = NETLINK_TABLE_MAIN,
		                           .protocol = NETLINK_PROTOCOL_STATIC };
	return netlink_add_route(nl, &route, err);
}

// A kernel without IPv6, or without routes by source, is no reason not to serve: only probes of DIPs of IPv6 are not made then.
static void add_probe_address6(struct netlink *nl, uint32_t link_index, const struct ip_addr *address)
{
	struct error err = { 0 };
	if (ip_addr_is_unspecified(address))
		return;
	int code = add_probe_address(nl, link_index, address, &err);
	if (code == 0)
		code = add_probe_route(nl, link_index, address, &err);
	if (code != 0)
		log_warn("probes-without-ipv6", "text=\"probe_address6: %s\"", err.text);
}

static int add_probe_addresses(const struct data_plane_config *config, struct error *err)
{
	struct netlink *nl;
	struct netlink_link link;
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = netlink_get_link(nl, config->node->tap, &link, err);
	if (code == 0)
		code = add_probe_address(nl, link.index, &config->probe_address, err);
	if (code == 0)
		add_probe_address6(nl, link.index, &config->probe_address6);
	netlink_close(nl);
	return code == 0 ? 0 : error_prefix(err, "probe_address: ");
}

static int start_port_workers(struct data_plane *dp, uint32_t n, struct error *err)
{
	for (; dp->n_port_workers < n; dp->n_port_workers++) {
		struct port_worker **w = &dp->port_workers[dp->n_port_workers];
		int code = port_worker_start(dp->eal.workers[1 + dp->n_port_workers], dp->eal.frame_pool, w, err);
		if (code != 0)
			return code;
	}
	memcpy(dp->vms.workers, dp->port_workers, sizeof dp->port_workers);
	dp->vms.n_workers = n;
	return 0;
}

static int start_ports(struct data_plane *dp, const struct data_plane_config *config, struct error *err)
{
	struct loop *l = &dp->loop;
	int code = node_ports_open(&dp->host, config->node, 1, &dp->eal, err);
	if (code == 0)
		code = add_probe_addresses(config, err);
	if (code == 0)
		code = dpdk_poller_init(&l->poller, err);
	if (code == 0)
		code = dpdk_poller_add_port(&l->poller, &dp->host.uplink, err);
	if (code == 0)
		code = link_ports_watch(dp->host.links, &l->poller, 0, err);
	if (code == 0)
		code = dpdk_poller_add_port(&l->poller, &dp->host.tap, err);
	if (code == 0)
		code = vm_ports_init(&dp->vms, config->max_vms, dp->eal.frame_pool, &l->poller, &l->rcu, err);
	l->vm_events_fd = dp->vms.events_fd;
	dp->vms.host = (struct host_interfaces){ .uplink = config->node->uplink_interface,
		                                     .second_link = config->node->links[1].interface,
		                                     .tap = config->node->tap };
	if (code == 0)
		code = start_port_workers(dp, config->n_workers - 1, err);
	return code;
}

static int start_worker(struct data_plane *dp, const struct data_plane_config *config, struct error *err)
{
	struct loop *l = &dp->loop;
	if (dpdk_rcu_init(&l->rcu, 1) != 0)
		return error_set(err, ERR_NO_MEMORY, "no memory for RCU");
	if (init_agent(dp, config) != 0)
		return error_set(err, ERR_NO_MEMORY, "no memory for the connection counters");
	l->agent.fragments = agent_fragments_create(FRAGMENT_DATAGRAMS, hash_mix64(config->flows.seed));
	if (l->agent.fragments == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for %u datagrams in fragments", FRAGMENT_DATAGRAMS);
	l->agent.fastpath = fastpath_create(config->flows.capacity, hash_mix64(config->flows.seed + 1));
	if (l->agent.fastpath == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for Fastpath of %" PRIu32 " flows", config->flows.capacity);
	l->agent.fastpath->stream.is_possible = true;
	if (hold_queue_init(&l->held, snat_slots(config->snat), held_max(config)) != 0)
		return error_set(err, ERR_NO_MEMORY, "no memory for %u held frames", held_max(config));
	int code = snat_rings_init(&l->rings, err);
	if (code != 0)
		return code;
	atomic_init(&l->is_stopping, false);
	atomic_init(&l->has_ended, false);
	atomic_init(&l->view, make_view(dp, NULL));
	if (rte_eal_remote_launch(loop_run, l, dp->eal.workers[0]) != 0)
		return error_set(err, ERR_IO, "the worker does not start");
	dp->is_running = true;
	log_info("data-plane-started", "uplink=%s tap=%s mtu=%u flows=%" PRIu32 " flow_capacity=%" PRIu32,
	         dp->host.uplink.name, dp->host.tap.interface, dp->host.uplink.mtu, config->flows.n_flows,
	         config->flows.capacity);
	return 0;
}

int data_plane_start(const struct data_plane_config *config, struct data_plane **ret_dp, struct error *err)
{
	struct data_plane *dp = memory_array(1, sizeof *dp);
	if (dp == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for the data plane");
	dp->loop.poller.epoll_fd = -1;
	dp->loop.poller.wake_fd = -1;
	dp->loop.rings.report_fd = -1;
	dp->vms.events_fd = -1;
	struct dpdk_eal_config eal = {
		.program = "ananta-agent",
		.node = config->node,
		.n_workers = config->n_workers,
		.n_without_queues = config->n_workers - 1,
		.n_ports_max = 2, // the uplink and the tap
		.n_vhost_ports = config->max_vms,
		.n_buffers_held = held_max(config) + AGENT_FRAGMENT_SLOTS + FASTPATH_HOLD_PACKETS + FIRST_FRAMES_MAX +
		                  FAIR_QUEUE_BUFFERS + SHAPER_PACKETS,
		.n_frame_buffers = FRAME_BUFFERS +
		                   (config->node->uplink_is_auto || strcmp(config->node->uplink_driver, "af_packet") == 0
		                        ? UPLINK_FRAME_BUFFERS
		                        : 0) +
		                   (config->n_workers - 1) * PORT_WORKER_BUFFERS,
	};
	int code = dpdk_eal_start(&eal, &dp->eal, err);
	if (code == 0)
		code = start_ports(dp, config, err);
	if (code == 0)
		code = start_worker(dp, config, err);
	if (code != 0) {
		data_plane_stop(dp);
		return code;
	}
	*ret_dp = dp;
	return 0;
}

void data_plane_stop(struct data_plane *dp)
{
	if (dp == NULL)
		return;
	if (dp->is_running) {
		loop_stop(&dp->loop);
		rte_eal_wait_lcore(dp->eal.workers[0]);
		(void)atomic_load_explicit(&dp->loop.has_ended, memory_order_acquire);
		flow_table_leave(&dp->loop.agent.flows);
	}
	for (uint32_t i = 0; i < dp->n_port_workers; i++)
		port_worker_stop(dp->port_workers[i]);
	loop_free_held(&dp->loop);
	hold_queue_fini(&dp->loop.held);
	snat_rings_fini(&dp->loop.rings);
	agent_fragments_destroy(dp->loop.agent.fragments);
	fastpath_destroy(dp->loop.agent.fastpath);
	memory_free(dp->loop.agent.meters);
	vm_ports_fini(&dp->vms);
	for (uint32_t i = 0; i < dp->n_port_workers; i++)
		port_worker_destroy(dp->port_workers[i]);
	node_ports_close(&dp->host);
	dpdk_poller_fini(&dp->loop.poller);
	free((void *)atomic_load(&dp->loop.view));
	dpdk_rcu_fini(&dp->loop.rcu);
	agent_config_destroy(dp->config);
	if (dp->eal.pool != NULL)
		dpdk_eal_stop(&dp->eal);
	memory_free(dp);
}
