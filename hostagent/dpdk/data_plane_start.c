// Starting and stopping the data plane.
#include <inttypes.h>
#include <rte_launch.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink.h"
#include "common/io/os/pages.h"
#include "common/io/node/watchdog_counter.h"
#include "common/bpf/loader/shared_uplink.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/dpdk/data_plane_parts.h"
#include "hostagent/dpdk/exchange.h"

#define HELD_PER_VM 256 // frames that may wait for ports, by the number of VMs; 2.4 KB each
#define HELD_MIN (2 * SNAT_HOLD_PACKETS) // one DIP gets half of the held frames
#define HELD_MAX 4096
// Buffers for frames from VMs: 256 lie ready, a burst of large frames takes as many, and so does the uplink's backlog.
#define FRAME_BUFFERS 1023u
#define UPLINK_FRAME_BUFFERS 256u // further buffers that lie ready for an AF_PACKET uplink
#define LEAST_FRAME_BUFFERS 896u // of each further shard: ready, in a burst, and in its cache
#define FRAGMENT_DATAGRAMS 4096u // fragmented datagrams at a time, each way: 4.6 MB

SCOPED_PTR_DEFINE(struct netlink *, netlink_close)
SCOPED_PTR_DEFINE(struct data_plane *, data_plane_stop)

static uint32_t held_max(const struct data_plane_config *config)
{
	uint32_t n = config->max_vms * HELD_PER_VM / config->n_workers;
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
		.address = address != nullptr ? ip_addr_to_v4(&address->addr) : 0,
		.mtu = dp->host.uplink.mtu,
		.mss = config->mss,
		.max_dip_flows = config->max_dip_flows,
		.max_dip_evictable = config->max_dip_evictable,
		.proxy_arp = config->proxy_arp,
		.proxies_members = config->proxies_members,
		.probe_address = ip_addr_is_unspecified(probe) ? 0 : ip_addr_to_v4(probe),
	};
	if (address6 != nullptr)
		memcpy(settings.address6, address6->addr.bytes, sizeof settings.address6);
	memcpy(settings.probe_address6, config->probe_address6.bytes, sizeof settings.probe_address6);
	settings.direct.has_bgp = config->node->routes_by_bgp;
	if (address != nullptr && config->node->n_links == 0)
		settings.direct.subnets[0] = *address;
	if (address6 != nullptr && config->node->n_links == 0)
		settings.direct.subnets[1] = *address6;
	return settings;
}

static void watch_gateways(struct loop *l)
{
	struct agent *a = &l->agent;
	a->neighbors.is_watched = true;
	a->neighbors6.is_watched = true;
	a->neighbors.is_sparing = true;
	a->neighbors6.is_sparing = true;
	l->gateways = gateway_list_of_segment(&a->neighbors, &a->neighbors6);
}

static int init_agent(struct data_plane *dp, const struct data_plane_config *config, uint32_t shard)
{
	const struct node_config *node = config->node;
	struct agent_settings settings = make_settings(dp, config);
	const struct shard_memory *memory = &config->shards[shard];
	struct loop *l = dp->loops[shard];
	agent_init(&l->agent, &settings, node->gateways, node->n_gateways);
	l->agent.shard = (struct agent_shard){ .index = (uint8_t)shard, .n_others = (uint8_t)(dp->n_shards - 1) };
	if (node->uplink_is_shared)
		shared_uplink_route(&l->agent.neighbors, &l->agent.neighbors6);
	else if (shard == HOST_SHARD)
		watch_gateways(l);
	if (node_config_address(node, true) == nullptr) // its VMs may still use an IPv6 gateway
		nd_link_local(&settings.uplink_mac, l->agent.neighbors6.my_ip6);
	l->agent.meters = meters_create(TRAFFIC_METERS_MAX, &l->agent.volumes);
	if (l->agent.meters == nullptr)
		return ERR_NO_MEMORY;
	agent_use_flows(&l->agent, &memory->flows);
	l->growth.is_on = memory->flows.n_usable < memory->flows.capacity;
	if (shard == HOST_SHARD && config->cache != nullptr && !agent_cache_create(&l->agent, config->cache))
		return ERR_NO_MEMORY;
	if (node->uplink_is_shared && !agent_punts_create(&l->agent))
		return ERR_NO_MEMORY;
	l->growth.n_usable6 = memory->flows.lacks_room6 ? 0 : memory->flows.n_usable;
	dp->has_room6 &= !memory->flows.lacks_room6;
	l->agent.snat = memory->snat;
	l->agent.refusals = l->refusals;
	l->agent.counters.flows_restored = memory->is_restored ? memory->flows.n_flows : 0;
	l->tap = dp->host.tap.id;
	l->pool = dp->eal.pool;
	l->tended = loop_now();
	atomic_init(&l->n_flows, memory->flows.n_flows);
	return 0;
}

static int add_probe_address(struct netlink *nl, uint32_t link_index, const struct ip_addr *address, struct error *err)
{
	struct ip_prefix prefix = { .addr = *address, .bits = ip_addr_is_v4(address) ? 32 : 128 };
	return ip_addr_is_unspecified(address) ? 0 : netlink_add_addr(nl, link_index, &prefix, err);
}

// Adds the IPv6 route that makes the kernel treat a DIP as a neighbor. It applies only to packets from the probe
// address. IPv4 needs no such route, because its sockets set SO_DONTROUTE.
static int add_probe_route(struct netlink *nl, uint32_t link_index, const struct ip_addr *address, struct error *err)
{
	struct netlink_route route = { .dst = { .addr = { { 0 } } },
		                           .src = { .addr = *address, .bits = 128 },
		                           .link_index = link_index,
		                           .table = NETLINK_TABLE_MAIN,
		                           .protocol = NETLINK_PROTOCOL_STATIC };
	return netlink_add_route(nl, &route, err);
}

// Only warns if the kernel lacks IPv6 or source routes. The agent can still serve, though it cannot probe IPv6 DIPs.
static void add_probe_address6(struct netlink *nl, uint32_t link_index, const struct ip_addr *address)
{
	struct error err = {};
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
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	struct netlink_link link;
	TRY(netlink_open(&nl, err));
	if (netlink_get_link(nl, config->node->tap, &link, err) != 0)
		return error_prefix(err, "probe_address: ");
	if (add_probe_address(nl, link.index, &config->probe_address, err) != 0)
		return error_prefix(err, "probe_address: ");
	add_probe_address6(nl, link.index, &config->probe_address6);
	return 0;
}

static int open_ports(struct data_plane *dp, const struct data_plane_config *config, struct error *err)
{
	const uint16_t n_queues = dp->eal.wanted_mb == 0 ? (uint16_t)dp->n_shards : 1;
	TRY(node_ports_open(&dp->host, config->node, n_queues, &dp->eal, err));
	TRY(add_probe_addresses(config, err));
	TRY(vm_ports_init(&dp->vms, config->max_vms, dp->eal.frame_pool, &dp->rcu, err));
	dp->vms.filter = config->vm_filter;
	dp->vms.host = (struct host_interfaces){ .uplink = config->node->uplink_interface,
		                                     .second_link = config->node->links[1].interface,
		                                     .tap = config->node->tap };
	return 0;
}

static int connect_uplink(struct data_plane *dp, uint16_t shard, struct error *err)
{
	struct loop *l = dp->loops[shard];
	l->lacks_queue = shard >= dp->host.uplink.n_queues;
	if (l->lacks_queue)
		return 0;
	l->uplink = dp->host.uplink.id;
	l->uplink_frames = frame_port_queue(dp->host.uplink_frames, shard);
	TRY(dpdk_poller_add_queue(&l->poller, &dp->host.uplink, shard, err));
	return link_ports_watch(dp->host.links, &l->poller, shard, err);
}

static int connect_ports(struct data_plane *dp, uint16_t shard, struct error *err)
{
	struct loop *l = dp->loops[shard];
	l->rcu = &dp->rcu;
	l->vm_events_fd = dp->vms.events_fd;
	TRY(dpdk_poller_init(&l->poller, err));
	TRY(connect_uplink(dp, shard, err));
	if (shard == HOST_SHARD)
		TRY(dpdk_poller_add_port(&l->poller, &dp->host.tap, err));
	return vm_ports_add_shard(&dp->vms, &l->poller, err);
}

static int create_tables(struct loop *l, uint32_t n_held, struct error *err)
{
	const struct flow_table *flows = &l->agent.flows;
	const uint64_t seed = flows->seed + 2u * l->agent.shard.index;
	l->agent.fragments = agent_fragments_create(FRAGMENT_DATAGRAMS, hash_mix64(seed));
	if (l->agent.fragments == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for %u datagrams in fragments", FRAGMENT_DATAGRAMS);
	l->agent.fastpath = fastpath_create(flows->capacity, hash_mix64(seed + 1));
	if (l->agent.fastpath == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for Fastpath of %" PRIu32 " flows", flows->capacity);
	l->agent.fastpath->stream.is_possible = true;
	if (hold_queue_init(&l->held, snat_slots(l->agent.snat), n_held) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory for %u held frames", n_held);
	return 0;
}

static int join_shards(struct data_plane *dp, uint16_t shard, struct error *err)
{
	struct shards *s = &dp->shards;
	s->n = dp->n_shards;
	s->n_queues = dp->host.uplink.n_queues;
	s->loops[shard] = dp->loops[shard];
	s->inboxes[shard] = inbox_create(s->n);
	if (s->inboxes[shard] == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the queues between workers");
	dp->loops[shard]->shards = s;
	return 0;
}

static int create_loop(struct data_plane *dp, const struct data_plane_config *config, uint16_t shard, struct error *err)
{
	struct loop *l = dp->loops[shard] = memory_aligned(64, sizeof *l);
	if (l == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for a worker");
	l->poller.epoll_fd = l->poller.wake_fd = l->rings.report_fd = -1;
	if (config->iterations != nullptr)
		l->iterations = &config->iterations[shard];
	if (dp->host.links != nullptr)
		link_ports_record_bgp(dp->host.links, config->bgp_book);
	else if (shard == HOST_SHARD)
		l->bgp_book = config->bgp_book;
	if (init_agent(dp, config, shard) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the connection counters");
	TRY(create_tables(l, held_max(config), err));
	TRY(snat_rings_init(&l->rings, shard > 0 ? &dp->loops[0]->rings : nullptr, err));
	if (dp->n_shards > 1)
		TRY(join_shards(dp, shard, err));
	TRY(connect_ports(dp, shard, err));
	l->poller.idling.never_yields = config->node->uplink_is_shared;
	l->poller.is_busy_polling = config->node->uplink_busy_poll;
	l->idle_sleep_us = config->idle_sleep_us;
	if (config->node->uplink_is_shared)
		pages_trim(l, sizeof *l);
	return 0;
}

static void destroy_loop(struct loop *l)
{
	if (l == nullptr)
		return;
	if (l->shards != nullptr) {
		exchange_discard(l);
		memory_free(loop_inbox(l));
	}
	loop_free_held(l);
	hold_queue_fini(&l->held);
	snat_rings_fini(&l->rings);
	agent_fragments_destroy(l->agent.fragments);
	fastpath_destroy(l->agent.fastpath);
	flow_cache_destroy(l->agent.cache);
	memory_free(l->agent.punts);
	memory_free(l->agent.meters);
	dpdk_poller_fini(&l->poller);
	memory_free(l);
}

static int start_workers(struct data_plane *dp, const struct data_plane_config *config, struct error *err)
{
	uint64_t n_flows = 0;
	uint64_t capacity = 0;
	if (dpdk_rcu_init(&dp->rcu, dp->n_shards) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory for RCU");
	data_plane_publish(dp);
	for (uint32_t i = 0; i < dp->n_shards; i++) {
		if (rte_eal_remote_launch(loop_run, dp->loops[i], dp->eal.workers[i]) != 0)
			return error_set(err, ERR_IO, "worker %u does not start", i);
		dp->n_running++;
		n_flows += config->shards[i].flows.n_flows;
		capacity += config->shards[i].flows.capacity;
	}
	log_info("data-plane-started",
	         "uplink=%s tap=%s mtu=%u flows=%" PRIu64 " flow_capacity=%" PRIu64 " workers=%u queues=%u",
	         dp->host.uplink.name, dp->host.tap.interface, dp->host.uplink.mtu, n_flows, capacity, dp->n_shards,
	         dp->host.uplink.n_queues);
	return 0;
}

// Returns the number of buffers that each queue of the uplink needs. Many drivers keep a sent buffer until they need
// its descriptor again.
static uint32_t uplink_frame_buffers(const struct node_config *node)
{
	if (node->uplink_device[0] != '\0')
		return DPDK_DEVICE_DESCRIPTORS * (node->n_links > 0 ? node->n_links : 1);
	return node->uplink_is_auto || strcmp(node->uplink_driver, "af_packet") == 0 ? UPLINK_FRAME_BUFFERS : 0;
}

// Returns the smallest pools that work: one queue, no offloads, and the held frames of one shard.
static struct dpdk_eal_config shrink_pools(struct dpdk_eal_config eal)
{
	const uint32_t n_of_uplink = eal.node->uplink_device[0] != '\0' ? 0 : uplink_frame_buffers(eal.node);
	eal.n_without_queues = eal.n_workers - 1;
	eal.n_buffers_held /= eal.n_workers;
	eal.n_frame_buffers = FRAME_BUFFERS + n_of_uplink + (eal.n_workers - 1) * LEAST_FRAME_BUFFERS;
	return eal;
}

// The pools are shared, and hold all that each shard can keep, so that none takes another's buffers.
static int start_eal(struct data_plane *dp, const struct data_plane_config *config, struct error *err)
{
	const uint32_t n_in_inbox = config->n_workers > 1 ? INBOX_BUFFERS + (config->n_workers > 2 ? INBOX_RESERVE : 0) : 0;
	const uint32_t n_held = held_max(config) + AGENT_FRAGMENT_SLOTS + FASTPATH_HOLD_PACKETS + FIRST_FRAMES_MAX +
	                        FAIR_QUEUE_BUFFERS + SHAPER_PACKETS;
	struct dpdk_eal_config eal = {
		.program = "ananta-agent",
		.node = config->node,
		.n_workers = config->n_workers,
		.n_ports_max = 2, // the uplink and the tap
		.n_vhost_ports = config->max_vms,
		.n_buffers_held =
			config->n_workers * n_held, // the tap's queue, which only one shard has, leaves room for the inboxes
		.n_frame_buffers = config->n_workers * (FRAME_BUFFERS + uplink_frame_buffers(config->node) + n_in_inbox),
	};
	const struct dpdk_eal_config least = shrink_pools(eal);
	eal.fallback = least.n_frame_buffers < eal.n_frame_buffers ? &least : nullptr;
	TRY(dpdk_eal_start(&eal, &dp->eal, err));
	if (dp->eal.wanted_mb != 0)
		log_warn("packet-memory-short",
		         "text=\"the uplink runs with one queue and without offloads, and workers compete for buffers: "
		         "raise -m of eal, or the free hugepages, to %u MB\"",
		         dp->eal.wanted_mb);
	return 0;
}

int data_plane_start(const struct data_plane_config *config, struct data_plane **ret_dp, struct error *err)
{
	SCOPED_PTR(data_plane_stop) struct data_plane *dp = memory_array(1, sizeof *dp);
	if (dp == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the data plane");
	dp->vms.events_fd = -1;
	dp->n_shards = config->n_workers;
	dp->has_room6 = true;
	TRY(start_eal(dp, config, err));
	if (config->before_ports != nullptr)
		config->before_ports(config->user);
	TRY(open_ports(dp, config, err));
	for (uint32_t i = 0; i < dp->n_shards; i++)
		TRY(create_loop(dp, config, (uint16_t)i, err));
	TRY(start_workers(dp, config, err));
	*ret_dp = TAKE(dp);
	return 0;
}

void data_plane_stop(struct data_plane *dp)
{
	if (dp == nullptr)
		return;
	for (uint32_t i = 0; i < dp->n_running; i++)
		loop_stop(dp->loops[i]);
	for (uint32_t i = 0; i < dp->n_running; i++) {
		rte_eal_wait_lcore(dp->eal.workers[i]);
		(void)atomic_load_explicit(&dp->loops[i]->has_ended, memory_order_acquire);
	}
	for (uint32_t i = 0; i < dp->n_shards; i++)
		destroy_loop(dp->loops[i]);
	vm_ports_fini(&dp->vms);
	node_ports_close(&dp->host);
	free(dp->view);
	memory_free(dp->usage);
	dpdk_rcu_fini(&dp->rcu);
	agent_config_destroy(dp->config);
	memory_free(dp->passive.items);
	if (dp->eal.pool != nullptr)
		dpdk_eal_stop(&dp->eal);
	memory_free(dp);
}
