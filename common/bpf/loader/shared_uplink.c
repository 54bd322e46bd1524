#include "common/bpf/loader/shared_uplink.h"

#include <errno.h>
#include <netpacket/packet.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/netlink/link_local.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "common/model/routes/overlap.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/address_sets.h"
#include "common/bpf/loader/border.h"
#include "common/bpf/loader/arena_chunks.h"
#include "common/bpf/loader/hook_watch.h"
#include "common/bpf/loader/other_links.h"
#include "common/bpf/loader/link_setup.h"
#include "common/bpf/loader/second_pass.h"
#include "common/bpf/loader/tcx.h"
#include "common/bpf/loader/unread_reports.h"
#include "common/bpf/loader/xdp.h"
#include "common/model/value_text.h"

SCOPED_PTR_DEFINE(struct if_nameindex *, if_freenameindex)

// fd00:a9fe:101::2, next to the default source of health probes.
static const struct ip_addr hairpin6 = { { 0xfd, 0, 0xa9, 0xfe, 1, 1, [15] = 2 } };

enum { NETWORK_ROUTE_METRIC = 4096 }; // so that an operator's route for the same prefix wins

struct shared_uplink {
	const struct node_config *node;
	enum node_role role;
	const struct filter_builds *builds;
	struct netlink *nl;
	struct netlink_link link; // the machine's interface at the start
	struct veth port;
	struct veth machine; // only for an agent
	struct ip_addr hairpins[2]; // only for an agent
	struct filter_set filter_set;
	struct pool_links pool_links;
	struct other_links other_links;
	struct overlaps overlaps; // only for a mux
	struct xdp *xdp; // NULL unless a mux wants it
	struct hook_watch hooks;
	struct nic_counts nic; // only of a dedicated uplink
	struct nic_counts sampled_nic;
	struct border border;
	struct second_pass second_pass; // only for an agent
	struct error tcx_failure; // from the last repair
	const struct store *store; // NULL until the first configuration
	int multicast_fd;
	int refusal; // an errno of this update; 0: none
	bool has_sampled_agent; // of a mux: an agent's filter is on the interface
	bool needed_ip6; // at the last check of the addresses
	bool has_taken_over; // from the filters of an earlier process
	bool has_failed_to_grow; // the reply tables could not grow; repairs then try again, at their slower pace
	bool has_no_assigned_address; // false: the machine's veth may have some
	bool is_stopping;
};

static const char *port_of(enum node_role role)
{
	return role == ROLE_MUX ? SHARED_MUX_PORT : SHARED_AGENT_PORT;
}

static enum shared_role shared_role_of(enum node_role role)
{
	return role == ROLE_MUX ? SHARED_MUX : SHARED_AGENT;
}

static void stop_process(struct shared_uplink *u, const char *why)
{
	if (u->is_stopping)
		return;
	u->is_stopping = true;
	log_error("shared-uplink-lost",
	          "interface=%s text=\"%s; the program stops, and sets it up again at its next start\"",
	          u->node->uplink_interface, why);
	(void)raise(SIGTERM);
}

// ---- The kernel's state ----

// The program's uplink takes packets of any length, since a bridge may have reassembled them.
static int restore_veths(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	bool is_changed = false;
	int code = link_setup_restore_veth(u->nl, u->port, UINT16_MAX, u->link.mtu, &is_changed, err);
	if (code == 0 && u->machine.port != 0)
		code = link_setup_restore_veth(u->nl, u->machine, u->link.mtu, u->link.mtu, &is_changed, err);
	*repaired |= is_changed ? REPAIRED_LINK : 0;
	return code;
}

// Keeps our filter ahead of the tcx programs of other software. A failure is only a trouble, since those programs may
// pass our packets on.
static void keep_first(struct shared_uplink *u, struct filter_place at, uint32_t replaced_id, uint32_t *repaired)
{
	const enum filter_id filter = at.is_egress ? FILTER_EGRESS : FILTER_INGRESS;
	const struct tcx_program program = { .fd = u->filter_set.filters[filter].fd,
		                                 .id = u->filter_set.filters[filter].id,
		                                 .proxy_fd = u->filter_set.proxy_fds[filter],
		                                 .replaced_id = replaced_id };
	bool is_changed = false;
	if (tcx_keep_first(at, &program, &is_changed, &u->tcx_failure) == 0 && is_changed)
		*repaired |= REPAIRED_FILTERS;
}

static int update_other_links(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	TRY(pool_links_read(&u->pool_links, u->store, err));
	TRY(other_links_update(&u->other_links, u->has_taken_over, repaired, err));
	u->pool_links.needs_update = false;
	return 0;
}

// The filters of an earlier process stay until this one can serve their packets. On a dedicated uplink they go at once,
// since the mux reaches its managers through them.
static int restore_filters(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	const uint32_t in = SHARED_PRIORITY(shared_role_of(u->role), false);
	const uint32_t out = SHARED_PRIORITY(shared_role_of(u->role), true);
	const struct filter_place places[N_FILTERS] = {
		[FILTER_INGRESS] = { u->link.index, in, false }, [FILTER_EGRESS] = { u->link.index, out, true },
		[FILTER_SEND] = { u->port.peer, in, false },     [FILTER_DELIVER] = { u->machine.peer, in, false },
		[FILTER_REPLY] = { u->machine.peer, out, true },
	};
	for (int i = 0; i < N_FILTERS && places[i].link_index != 0; i++) {
		const uint32_t id = link_setup_find_filter(places[i]);
		if (!u->has_taken_over && id != 0 && u->node->uplink_is_shared)
			continue;
		if (i <= FILTER_EGRESS)
			keep_first(u, places[i], id, repaired);
		if (id == u->filter_set.filters[i].id)
			continue;
		if (i == FILTER_SEND && id != 0)
			unread_reports_fetch_usage(&u->filter_set, u->port.port, u->link.mac);
		TRY(link_setup_put_filter(places[i], u->filter_set.filters[i].fd, err));
		*repaired |= REPAIRED_FILTERS;
	}
	return u->node->uplink_is_shared ? update_other_links(u, repaired, err) : 0;
}

// Restores the routes to the hairpin addresses. Unconnected UDP sockets answer from the route's source address. An IPv6
// route silently loses its source when that address is removed, so the route is always rewritten.
static int restore_routes(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	for (int is_ip6 = 0; u->machine.peer != 0 && is_ip6 < 2; is_ip6++) {
		const struct ip_prefix *own = node_config_address(u->node, is_ip6);
		if (own == nullptr || !netlink_is_local(u->nl, &own->addr))
			continue;
		const struct netlink_route route = { .dst = { u->hairpins[is_ip6], is_ip6 ? 128 : 32 },
			                                 .source = own->addr,
			                                 .link_index = u->machine.peer,
			                                 .table = NETLINK_TABLE_MAIN,
			                                 .protocol = NETLINK_PROTOCOL_STATIC };
		bool is_added = false;
		TRY(netlink_ensure_route(u->nl, &route, &is_added, err));
		TRY(netlink_change_routes(u->nl, &route, 1, nullptr, 0, err));
		*repaired |= is_added ? REPAIRED_ROUTES : 0;
	}
	return 0;
}

// Keeps exactly these on-link routes for networks.prefixes. A mux and an agent on one machine keep the same ones.
static int set_network_routes(struct netlink *nl, const struct netlink_route *wanted, uint32_t n_wanted,
                              uint32_t *repaired, struct error *err)
{
	SCOPED_MEMORY struct netlink_route *present = nullptr;
	uint32_t n;
	TRY(netlink_list_routes(nl, NETLINK_TABLE_MAIN, NETLINK_PROTOCOL_NETWORKS, &present, &n, err));
	for (const struct netlink_route *r = present; r < present + n; r++) {
		bool is_wanted = false;
		for (uint32_t i = 0; i < n_wanted; i++)
			is_wanted |= ip_prefix_compare(&r->dst, &wanted[i].dst) == 0 && r->link_index == wanted[i].link_index;
		if (!is_wanted)
			TRY(netlink_change_routes(nl, nullptr, 0, r, 1, err));
	}
	for (uint32_t i = 0; i < n_wanted; i++) {
		bool is_added = false;
		TRY(netlink_ensure_route(nl, &wanted[i], &is_added, err));
		*repaired |= is_added ? REPAIRED_ROUTES : 0;
	}
	return 0;
}

// No router knows the members of a site that announces by ARP and ND. Their hosts answer for them on the segment.
static int restore_network_routes(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	struct netlink_route wanted[LIMIT_NETWORK_PREFIXES];
	uint32_t n = 0;
	if (u->store == nullptr || !u->node->uplink_is_shared)
		return 0;
	const struct cluster_settings *s = &u->store->settings;
	for (uint32_t i = 0; s->announces_on_segment && i < s->n_network_prefixes; i++)
		if (node_config_address(u->node, !ip_addr_is_v4(&s->network_prefixes[i].addr)) != nullptr)
			wanted[n++] = (struct netlink_route){ .dst = s->network_prefixes[i],
				                                  .link_index = u->link.index,
				                                  .table = NETLINK_TABLE_MAIN,
				                                  .metric = NETWORK_ROUTE_METRIC,
				                                  .protocol = NETLINK_PROTOCOL_NETWORKS };
	return set_network_routes(u->nl, wanted, n, repaired, err);
}

static int note_other_filters(struct shared_uplink *u, struct error *err)
{
	struct tcx_list list;
	second_pass_read(&u->second_pass, &u->filter_set, u->nl, u->link.index);
	(void)inspect_tcx(u->link.index, true, &list);
	if (list.n == 0 && netlink_last_filter(u->nl, u->link.index, true) <= SHARED_PRIORITY(SHARED_MUX, true))
		return 0;
	return reply_tables_expect_aliases(&u->filter_set.replies, err);
}

static int restore_kernel_state(struct shared_uplink *u, uint32_t *repaired, struct error *err)
{
	if (!u->node->uplink_is_shared) {
		TRY(restore_veths(u, repaired, err));
		return restore_filters(u, repaired, err);
	}
	if (u->role == ROLE_MUX)
		TRY(overlaps_read_addresses(&u->overlaps, u->nl, u->store, err));
	else
		TRY(note_other_filters(u, err));
	TRY(restore_veths(u, repaired, err));
	TRY(restore_filters(u, repaired, err));
	TRY(restore_routes(u, repaired, err));
	return restore_network_routes(u, repaired, err);
}

static bool is_same_link(const struct shared_uplink *u)
{
	struct netlink_link link;
	const int code = netlink_get_link(u->nl, u->node->uplink_interface, &link, nullptr);
	if (code != 0)
		return code != ERR_NOT_FOUND;
	return link.index == u->link.index && link.mtu == u->link.mtu &&
	       memcmp(link.mac, u->link.mac, sizeof link.mac) == 0;
}

// Does the work of shared_uplink_guard_link. `uplink` is the name that the uplink has now.
static void guard_link(const struct shared_uplink *u, uint32_t link_index, const char *uplink)
{
	struct netlink_link link;
	if (u->role != ROLE_AGENT || netlink_get_link_at(u->nl, link_index, &link, nullptr) != 0)
		return;
	if (link.index != u->link.index || memcmp(link.mac, u->link.mac, sizeof link.mac) != 0)
		other_links_guard(&u->other_links, &link, strcmp(link.name, uplink) == 0);
}

void shared_uplink_guard_link(void *uplink, uint32_t link_index)
{
	struct shared_uplink *u = uplink;
	guard_link(u, link_index, u->node->uplink_interface);
	if (u->role == ROLE_AGENT && link_index == u->link.index) // tcpdump may have started, and cannot wait for a repair
		second_pass_read(&u->second_pass, &u->filter_set, u->nl, link_index);
}

static bool needs_ip6(const struct shared_uplink *u)
{
	return !ip_addr_is_v4(&u->node->address.addr) || (u->store != nullptr && store_has_ip6_vip(u->store));
}

static int check_addresses(struct shared_uplink *u, struct error *err)
{
	u->needed_ip6 = needs_ip6(u);
	for (int is_ip6 = 0; is_ip6 <= u->needed_ip6; is_ip6++) {
		const struct ip_prefix *own = node_config_address(u->node, is_ip6);
		if (own != nullptr && !netlink_is_local(u->nl, &own->addr))
			return error_set(err, ERR_INVALID, "the machine does not have the address %s", IP_ADDR_TEXT(&own->addr));
	}
	return 0;
}

static int grow_reply_tables(struct shared_uplink *u, struct error *err)
{
	return reply_tables_grow(&u->filter_set.replies, reply_tables_read_clock(&u->filter_set.replies), err);
}

int shared_uplink_restore(void *uplink, uint32_t *repaired, struct error *err)
{
	struct shared_uplink *u = uplink;
	char interface[NODE_INTERFACE_BYTES];
	memcpy(interface, u->node->uplink_interface, sizeof interface);
	if (u->node->uplink_is_shared && node_config_follow_address(&u->node->address.addr, interface))
		stop_process(u, "the machine's address has moved to another interface");
	if (u->role == ROLE_AGENT && if_nametoindex(interface) == 0) // the agent must still run when the interface returns
		return error_set(err, ERR_IO, "the interface %s is gone", interface);
	if (!is_same_link(u)) {
		guard_link(u, if_nametoindex(interface), interface);
		stop_process(u, "the interface is gone, or has another MAC address or MTU");
		return 0;
	}
	u->tcx_failure.code = 0;
	int code = restore_kernel_state(u, repaired, err);
	pool_links_notify(&u->pool_links);
	if (code == 0 && u->tcx_failure.code != 0)
		code = error_copy(err, &u->tcx_failure);
	if (code == ERR_NOT_FOUND)
		stop_process(u, "a veth of the program was deleted");
	if (code == 0)
		code = check_addresses(u, err);
	bool had_lro = false;
	if (code == 0)
		code = link_setup_disable_lro(u->nl, u->node->uplink_interface, &had_lro, err);
	*repaired |= had_lro ? REPAIRED_LINK : 0;
	xdp_restore(u->xdp, u->has_taken_over, repaired);
	if (code == 0)
		code = grow_reply_tables(u, err);
	u->has_failed_to_grow &= code != 0;
	if (code == 0 && u->other_links.link_routes_failure.code != 0)
		code = error_copy(err, &u->other_links.link_routes_failure);
	return code;
}

static void sample_nic(struct shared_uplink *u)
{
	struct netlink *nl;
	struct netlink_link link;
	if (netlink_open(&nl, nullptr) != 0)
		return;
	if (netlink_get_link_at(nl, u->link.index, &link, nullptr) == 0)
		u->sampled_nic = (struct nic_counts){ clock_ms(CLOCK_MONOTONIC), link.rx_packets, link.rx_missed };
	netlink_close(nl);
}

static bool has_agent_filter(const struct shared_uplink *u)
{
	const struct filter_place at = { u->link.index, SHARED_PRIORITY(SHARED_AGENT, false), false };
	return link_setup_find_filter(at) != 0;
}

void shared_uplink_sample(void *uplink)
{
	struct shared_uplink *u = uplink;
	if (u->role == ROLE_MUX)
		u->has_sampled_agent = has_agent_filter(u);
	if (!u->node->uplink_is_shared)
		sample_nic(u);
	hook_watch_sample(&u->hooks);
	xdp_sample(u->xdp);
}

// Until the first configuration, the filters of an earlier process may get the packets.
bool shared_uplink_review(void *uplink, struct node_troubles *troubles)
{
	struct shared_uplink *u = uplink;
	u->nic = u->sampled_nic;
	const bool lacks_ports = !overlaps_poll(&u->overlaps, u->store); // the repair tries again, and reports the cause
	overlaps_report(&u->overlaps, troubles);
	pool_links_report(&u->pool_links, troubles);
	if (u->filter_set.cache_refusal != 0)
		node_trouble_begin(troubles, TROUBLE_NO_FLOW_CACHE, "uplink",
		                   "the kernel refuses the flow cache (%s), so the program carries every packet",
		                   strerror(u->filter_set.cache_refusal));
	if (!arena_chunks_poll(u->filter_set.object, &u->filter_set.cache))
		log_warn("flow-cache-not-grown", "text=\"%s\"", strerror(errno));
	other_links_poll(&u->other_links, troubles, clock_ms(CLOCK_MONOTONIC));
	if (u->role == ROLE_AGENT)
		second_pass_poll(&u->second_pass, &u->filter_set, u->link.index);
	else
		filter_set_put_precedes_agent(&u->filter_set, u->has_sampled_agent);
	border_poll(&u->border, &u->filter_set, troubles, clock_ms(CLOCK_MONOTONIC));
	const bool has_new_hooks = u->has_taken_over ? hook_watch_review(&u->hooks, troubles) : u->hooks.has_new_lists;
	const bool fails_to_grow = !u->has_failed_to_grow && grow_reply_tables(u, nullptr) != 0;
	u->has_failed_to_grow |= fails_to_grow;
	const bool has_xdp_changed = xdp_review(u->xdp, troubles);
	if (u->pool_links.needs_update || u->pool_links.must_notify || u->other_links.link_routes_failure.code != 0)
		return true;
	return lacks_ports || has_xdp_changed || has_new_hooks || fails_to_grow || needs_ip6(u) != u->needed_ip6 ||
	       other_links_has_firewall_changed(&u->other_links);
}

// ---- Addresses ----

static void note_outcome(struct shared_uplink *u, bool is_done)
{
	if (!is_done)
		u->refusal = errno;
}

void shared_uplink_follow_vip(struct shared_uplink *u, const struct store *store, const struct ip_addr *vip)
{
	if (u == nullptr)
		return;
	const bool is_wanted = address_sets_want_vip(u->role, store, vip);
	if (!is_wanted) // the filters must never have the VIP without its overlap
		note_outcome(u, filter_set_put(&u->filter_set, ADDRESS_SET_VIPS, vip, 0));
	if (u->node->uplink_is_shared) {
		note_outcome(u, overlaps_follow_vip(&u->overlaps, store, vip, u->store != nullptr));
		note_outcome(u, pool_links_follow_vip(&u->pool_links, store, vip));
	}
	note_outcome(u, address_sets_follow_vip(&u->filter_set, u->role, store, vip));
}

struct prefix_list {
	const struct ip_prefix *items; // by address
	uint32_t n;
};

static uint32_t bits_in_list(const struct ip_addr *addr, const void *user)
{
	const struct prefix_list *list = user;
	const struct ip_prefix *p = bsearch(addr, list->items, list->n, sizeof *p, ip_addr_compare_items);
	if (p == nullptr)
		return 0;
	return ip_addr_is_v4(addr) ? 96u + p->bits : p->bits;
}

static void replace_set(struct shared_uplink *u, enum address_set_id set, const struct ip_prefix *sorted, uint32_t n)
{
	const struct prefix_list list = { sorted, n };
	if (u == nullptr)
		return;
	for (uint32_t i = 0; i < n; i++)
		note_outcome(u, filter_set_put(&u->filter_set, set, &sorted[i].addr, bits_in_list(&sorted[i].addr, &list)));
	note_outcome(u, filter_set_prune(&u->filter_set, set, bits_in_list, &list));
}

void shared_uplink_set_addresses(struct shared_uplink *u, struct ip_prefix *prefixes, uint32_t n)
{
	qsort(prefixes, n, sizeof *prefixes, ip_addr_compare_items);
	replace_set(u, ADDRESS_SET_ADDRESSES, prefixes, n);
}

void shared_uplink_set_relayed(struct shared_uplink *u, const struct ip_prefix *prefixes, uint32_t n)
{
	if (u != nullptr && n > 0) // the first poll may be yet to come
		filter_set_put_precedes_agent(&u->filter_set, has_agent_filter(u));
	replace_set(u, ADDRESS_SET_RELAYED, prefixes, n);
}

void shared_uplink_commit(struct shared_uplink *u, const struct store *store, bool is_all)
{
	struct error err = {};
	if (u == nullptr)
		return;
	const bool is_first = u->store == nullptr;
	u->store = store;
	long_work_begin();
	if (is_all || is_first) {
		note_outcome(u, address_sets_prune_vips(&u->filter_set, u->role, store));
		note_outcome(u, pool_links_prune(&u->pool_links, store));
		note_outcome(u, overlaps_follow_all(&u->overlaps, store));
		for (uint32_t i = 0; i < store->vips.n; i++)
			shared_uplink_follow_vip(u, store, &store_vip(store, i)->vip);
		if (u->role == ROLE_AGENT) // the change of a mux concerns everything
			note_outcome(u, address_sets_follow_muxes(&u->filter_set, store));
		(void)restore_network_routes(u, &(uint32_t){ 0 }, nullptr); // the next repair reports a failure
	}
	if (u->pool_links.needs_update) // the next repair reports a failure
		(void)update_other_links(u, &(uint32_t){ 0 }, &err);
	note_outcome(u, border_follow(&u->border, &u->filter_set, store));
	if (u->node->forwarding_mac != 0)
		mac_peers_follow(
			&u->filter_set.macs, store,
			(const struct ip_prefix *[]){ node_config_address(u->node, false), node_config_address(u->node, true) });
	if (u->refusal != 0) {
		(void)error_set(&err, ERR_IO, "the kernel refuses an address for the filters: %s", strerror(u->refusal));
		stop_process(u, err.text);
	}
	long_work_end();
}

static int remove_filters(struct netlink *nl, enum node_role role, const struct shared_uplink *spared,
                          struct error *err);

// Fetches the reports of this format from the filters of an earlier agent, if there are any. Returns their number.
static uint32_t fetch_from_predecessor(struct shared_uplink *u, uint16_t format)
{
	const struct filter_place at = { u->port.peer, SHARED_PRIORITY(SHARED_AGENT, false), false };
	if (u->role != ROLE_AGENT || link_setup_find_filter(at) == u->filter_set.filters[FILTER_SEND].id)
		return 0;
	return unread_reports_fetch(&u->filter_set, u->port.port, u->link.mac, format);
}

void shared_uplink_take_over(struct shared_uplink *u)
{
	struct error err = {};
	if (u == nullptr || u->has_taken_over || u->is_stopping)
		return;
	u->has_taken_over = true;
	long_work_begin();
	(void)fetch_from_predecessor(u, CACHE_RECORD_FORMAT); // only now, since those filters remap until they are replaced
	if (restore_filters(u, &(uint32_t){ 0 }, &err) != 0)
		stop_process(u, err.text);
	if (remove_filters(u->nl, u->role, u, &err) != 0)
		log_warn("filters-left", "text=\"%s\"", err.text);
	xdp_restore(u->xdp, true, &(uint32_t){ 0 });
	long_work_end();
}

// Gives the machine's veth exactly these addresses, as shared_uplink_assign does.
static int assign_addresses(struct netlink *nl, const struct assigned_address *list, uint32_t n, struct error *err)
{
	const uint32_t link_index = if_nametoindex(SHARED_MACHINE_PORT SHARED_PEER_SUFFIX);
	SCOPED_MEMORY struct netlink_addr *own = nullptr;
	uint32_t n_own = 0;
	TRY(netlink_list_machine_addrs(nl, &own, &n_own, err));
	for (const struct netlink_addr *a = own; a < own + n_own; a++) {
		const struct ip_prefix prefix = { a->addr, ip_addr_is_v4(&a->addr) ? 32 : 128 };
		bool stays = a->link_index != link_index;
		for (uint32_t i = 0; !stays && i < n; i++)
			stays = ip_addr_equal(&list[i].addr, &a->addr);
		if (!stays)
			TRY(netlink_change_addr(nl, link_index, &prefix, false, err));
	}
	for (const struct assigned_address *w = list; w < list + n; w++) {
		const struct ip_prefix prefix = { w->addr, ip_addr_is_v4(&w->addr) ? 32 : 128 };
		bool is_missing = w->is_needed;
		for (uint32_t i = 0; is_missing && i < n_own; i++)
			is_missing = own[i].link_index != link_index || !ip_addr_equal(&own[i].addr, &w->addr);
		if (is_missing)
			TRY(netlink_change_addr(nl, link_index, &prefix, true, err));
	}
	return 0;
}

int shared_uplink_assign(struct shared_uplink *u, const struct assigned_address *list, uint32_t n, struct error *err)
{
	if (u == nullptr || (n == 0 && u->has_no_assigned_address))
		return 0;
	const int code = assign_addresses(u->nl, list, n, err);
	u->has_no_assigned_address = code == 0 && n == 0;
	return code;
}

// ---- Life ----

// An abstract socket belongs to its network namespace, and ends with its process.
bool shared_uplink_claim_role(enum node_role role)
{
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	const size_t n = strlen(port_of(role));
	memcpy(addr.sun_path + 1, port_of(role), n);
	if (fd < 0 || bind(fd, (const struct sockaddr *)&addr, (socklen_t)(sizeof addr.sun_family + 1 + n)) == 0)
		return true;
	close(fd);
	return false;
}

// Returns true if an earlier process may have put its filters on this link for a pool. Only the first configuration
// shows whether it did.
static bool may_be_pool_link(const struct shared_uplink *u, uint32_t link_index)
{
	const struct filter_place at = { link_index, SHARED_PRIORITY(shared_role_of(u->role), false), false };
	struct netlink_link link;
	if (u->has_taken_over || link_setup_find_filter(at) == 0)
		return false;
	return netlink_get_link_at(u->nl, link_index, &link, nullptr) == 0 && link.master_index == 0;
}

static bool needs_filters(const struct shared_uplink *u, uint32_t link_index)
{
	return link_index == u->link.index || link_index == u->port.peer || link_index == u->machine.peer ||
	       other_links_has(&u->other_links, link_index) || may_be_pool_link(u, link_index);
}

// Removes the role's filters from all interfaces, except those that `spared` needs. `spared` may be NULL.
static int remove_filters(struct netlink *nl, enum node_role role, const struct shared_uplink *spared,
                          struct error *err)
{
	SCOPED_PTR(if_freenameindex) struct if_nameindex *links = if_nameindex();
	if (links == nullptr)
		return error_set(err, ERR_IO, "cannot list the interfaces: %s", strerror(errno));
	for (const struct if_nameindex *l = links; l->if_index != 0; l++) {
		if (role == ROLE_MUX && (spared == nullptr || l->if_index != spared->link.index))
			TRY(xdp_remove(nl, l->if_index, err));
		if (spared != nullptr && needs_filters(spared, l->if_index))
			continue;
		TRY(tcx_remove(l->if_index, shared_role_of(role), err));
		TRY(link_setup_remove_filters(nl, l->if_index, shared_role_of(role), err));
	}
	return 0;
}

int shared_uplink_remove(struct netlink *nl, enum node_role role, struct error *err)
{
	const bool is_last = if_nametoindex(port_of(role == ROLE_MUX ? ROLE_AGENT : ROLE_MUX)) == 0;
	TRY(remove_filters(nl, role, nullptr, err));
	if (is_last)
		TRY(set_network_routes(nl, nullptr, 0, nullptr, err));
	if (role == ROLE_AGENT)
		TRY(link_setup_remove_veth(nl, SHARED_MACHINE_PORT, err));
	return link_setup_remove_veth(nl, port_of(role), err);
}

static int clear_sets(uint32_t link_index, struct error *err)
{
	for (int is_egress = 0; is_egress < 2; is_egress++) {
		struct tcx_list list;
		const uint32_t id = link_setup_find_filter(
			(struct filter_place){ link_index, SHARED_PRIORITY(SHARED_AGENT, is_egress), is_egress });
		(void)inspect_tcx(link_index, is_egress, &list);
		for (uint32_t i = 0; i <= list.n; i++) {
			const uint32_t program = i < list.n ? list.ids[i] : id;
			if (inspect_is_of_role(program, SHARED_AGENT) && !filter_set_clear_addresses_of(program))
				return error_set(err, ERR_IO, "cannot empty the filters' addresses: %s", strerror(errno));
		}
	}
	return 0;
}

int shared_uplink_release(struct netlink *nl, enum node_role role, struct error *err)
{
	if (role == ROLE_MUX)
		return shared_uplink_remove(nl, role, err);
	if (geteuid() != 0)
		return error_set(err, ERR_IO, "only root can change the filters of another process");
	SCOPED_PTR(if_freenameindex) struct if_nameindex *links = if_nameindex();
	if (links == nullptr)
		return error_set(err, ERR_IO, "cannot list the interfaces: %s", strerror(errno));
	for (const struct if_nameindex *l = links; l->if_index != 0; l++)
		TRY(clear_sets(l->if_index, err));
	return assign_addresses(nl, nullptr, 0, err); // no filter hides them from ARP any more
}

static int read_link(struct shared_uplink *u, struct error *err)
{
	char master[IF_NAMESIZE] = "";
	TRY(netlink_get_link(u->nl, u->node->uplink_interface, &u->link, err));
	if (!u->link.is_ethernet)
		return error_set(err, ERR_INVALID, "it is not an Ethernet interface");
	if (u->link.master_index != 0 && if_indextoname(u->link.master_index, master) != nullptr)
		return error_set(err, ERR_INVALID, "it belongs to %s: name the interface that has the machine's address",
		                 master);
	if (u->node->mtu > u->link.mtu)
		return error_set(err, ERR_INVALID, "its MTU is %u, and \"mtu\" says %u: leave that out", u->link.mtu,
		                 u->node->mtu);
	return 0;
}

static int load_filters(struct shared_uplink *u, uint32_t max_flows, struct error *err)
{
	struct shared_settings settings = { .role = shared_role_of(u->role),
		                                .uplink = u->link.index,
		                                .port_peer = u->port.peer,
		                                .machine_peer = u->machine.peer,
		                                .n_cache_sets = (u->node->uplink_cache_entries + CACHE_WAYS - 1) / CACHE_WAYS };
	settings.n_pin_sets = u->role == ROLE_MUX ? (max_flows + CACHE_PIN_WAYS - 1) / CACHE_PIN_WAYS : 0;
	settings.uses_xdp = u->node->uplink_xdp;
	settings.is_dedicated = !u->node->uplink_is_shared;
	settings.xdp_flags = xdp_program_flags(u->xdp);
	settings.has_partial_checksums = true; // the NIC of a VM looks like a real one, and may get them from its host
	memcpy(settings.mac, u->link.mac, sizeof settings.mac);
	if (u->role == ROLE_AGENT)
		u->hairpins[0] = link_local_choose(LINK_LOCAL_HAIRPIN, SHARED_MACHINE_PORT SHARED_PEER_SUFFIX);
	u->hairpins[1] = hairpin6;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix *own = node_config_address(u->node, is_ip6);
		settings.own[is_ip6] = shared_addr_of(own != nullptr ? &own->addr : &u->node->address.addr);
		settings.hairpin[is_ip6] = shared_addr_of(&u->hairpins[is_ip6]);
		if (own != nullptr)
			u->overlaps.own[is_ip6] = own->addr;
	}
	if (getrandom(&settings.link_secret, sizeof settings.link_secret, 0) < 0)
		return error_set(err, ERR_IO, "cannot get random bytes: %s", strerror(errno));
	u->pool_links = (struct pool_links){ u->node, u->nl, &u->filter_set, .secret = settings.link_secret,
		                                 .is_mux = u->role == ROLE_MUX };
	u->other_links.pool_links = &u->pool_links;
	u->other_links.node = u->node;
	u->other_links.nl = u->nl;
	u->other_links.filter_set = &u->filter_set;
	u->other_links.facts.uplink = u->link.index;
	u->overlaps.filter_set = &u->filter_set;
	u->overlaps.uplink_index = u->link.index;
	TRY(filter_set_init(&u->filter_set, u->builds, &settings, max_flows, err));
	if (u->filter_set.is_compat)
		log_info("filters-for-older-kernel", "text=\"this kernel runs the filters in their build for Linux 5.10\"");
	return 0;
}

// Makes the NIC receive all multicast, since it would drop solicitations for addresses that the kernel does not have.
// The membership ends with the socket, which receives nothing.
static int receive_multicast(struct shared_uplink *u, struct error *err)
{
	const struct packet_mreq all = { .mr_ifindex = (int)u->link.index, .mr_type = PACKET_MR_ALLMULTI };
	u->multicast_fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	if (u->multicast_fd < 0 || setsockopt(u->multicast_fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &all, sizeof all) != 0)
		return error_set(err, ERR_IO, "cannot receive all multicast: %s", strerror(errno));
	return 0;
}

// Takes the node's gateways from the uplink's default routes. Managers refuse a node's gateways as VIPs, and the
// firewall keeps VMs away from them.
static int learn_gateways(const struct shared_uplink *u, struct node_config *node, struct error *err)
{
	SCOPED_MEMORY struct netlink_route *routes = nullptr;
	uint32_t n;
	TRY(netlink_list_routes(u->nl, NETLINK_TABLE_MAIN, NETLINK_PROTOCOL_ANY, &routes, &n, err));
	for (uint32_t i = 0; i < n; i++) {
		if (routes[i].dst.bits != 0 || !routes[i].has_gateway || routes[i].link_index != u->link.index)
			continue;
		if (node->n_gateways == NODE_GATEWAYS_MAX) {
			log_warn("too-many-gateways", "limit=%d text=\"further ones count as ordinary machines\"",
			         NODE_GATEWAYS_MAX);
			break;
		}
		node->gateways[node->n_gateways++] = routes[i].gateway;
	}
	return 0;
}

void shared_uplink_fetch_reports(void *uplink)
{
	struct shared_uplink *u = uplink;
	const uint32_t n = u != nullptr ? fetch_from_predecessor(u, CACHE_REPORT_FORMAT) : 0;
	if (n > 0)
		log_info("reports-fetched", "n=%u text=\"packets that the kernel has carried since the last agent ended\"", n);
}

// The driver may reset the link, so this precedes the mux's first announcement.
static int set_up_xdp(struct shared_uplink *u, struct error *err)
{
	if (u->xdp == nullptr)
		return xdp_remove(u->nl, u->link.index, err);
	xdp_start(u->xdp);
	return 0;
}

// Prepares a dedicated NIC as the other drivers do. A mux that was killed may have left the filters of a packet socket
// there.
static int take_nic(struct shared_uplink *u, struct error *err)
{
	struct netlink_link link;
	TRY(netlink_get_link(u->nl, u->node->uplink_interface, &link, err));
	netlink_write_sysctl("ipv6", link.name, "disable_ipv6", "1");
	if (netlink_has_filter(u->nl, link.index, false))
		TRY(netlink_drop_received(u->nl, link.index, false, err));
	if (netlink_has_filter(u->nl, link.index, true))
		TRY(netlink_put_egress_program(u->nl, link.index, -1, err));
	if (link.mtu < u->node->mtu)
		TRY(netlink_set_mtu(u->nl, link.index, u->node->mtu, err));
	TRY(netlink_set_all_multicast(u->nl, link.index, err));
	return netlink_set_up(u->nl, link.index, true, err);
}

static int set_up_uplink(struct shared_uplink *u, uint32_t max_flows, struct error *err)
{
	if (!u->node->uplink_is_shared)
		TRY(take_nic(u, err));
	TRY(read_link(u, err));
	TRY(link_setup_make_veth(u->nl, port_of(u->role), false, &u->port, err));
	if (u->role == ROLE_AGENT)
		TRY(link_setup_make_veth(u->nl, SHARED_MACHINE_PORT, true, &u->machine, err));
	if (u->node->uplink_xdp) {
		u->xdp = xdp_create(u->nl, &u->filter_set, &u->link, !u->node->uplink_is_shared);
		if (u->xdp == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	TRY(load_filters(u, max_flows, err));
	TRY(restore_kernel_state(u, &(uint32_t){ 0 }, err));
	TRY(remove_filters(u->nl, u->role, u, err)); // an earlier process may have shared another interface
	(void)!link_setup_disable_lro(u->nl, u->link.name, &(bool){ false }, nullptr); // the first repair reports a failure
	if (u->role == ROLE_MUX)
		TRY(set_up_xdp(u, err));
	u->hooks = (struct hook_watch){ u->link.name, u->link.index, .activity_fd = u->filter_set.activity_fd };
	return receive_multicast(u, err);
}

int shared_uplink_create(struct node_config *node, enum node_role role, const struct filter_builds *builds,
                         uint32_t max_flows, struct shared_uplink **ret_uplink, struct error *err)
{
	const bool is_alone = shared_uplink_claim_role(role);
	const bool has_filters = node_config_has_filters(node);
	*ret_uplink = nullptr;
	if (!has_filters && (!is_alone || if_nametoindex(port_of(role)) == 0))
		return 0;
	if (!is_alone)
		return error_set(err, ERR_CONFLICT, "uplink: another %s runs on this machine", port_of(role));
	struct shared_uplink *u = memory_copy(
		&(struct shared_uplink){ .node = node, .role = role, .builds = builds, .multicast_fd = -1 }, sizeof *u);
	if (u == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = netlink_open(&u->nl, err);
	if (code == 0)
		code = has_filters ? set_up_uplink(u, max_flows, err) : shared_uplink_remove(u->nl, role, err);
	if (code == 0 && node->n_gateways == 0)
		code = learn_gateways(u, node, err);
	if (code != 0 || !has_filters) {
		const char *verb = node->uplink_is_shared ? "share" : "take";
		shared_uplink_destroy(u);
		return code == 0 ? 0 : error_prefix(err, "uplink: cannot %s %s: ", verb, node->uplink_interface);
	}
	struct node_info info = node_config_info(node);
	shared_uplink_set_addresses(u, info.encap_sources, node->n_encap_sources);
	node->shared_port = port_of(role);
	node->shared_mtu = u->link.mtu;
	memcpy(node->shared_mac, u->link.mac, sizeof node->shared_mac);
	const uint64_t mac = node->uplink_is_shared ? border_own_mac(node) : 0;
	node->segment_mac = node->routes_by_bgp ? 0 : mac;
	node->forwarding_mac = node->uplink_mac_forwarding && u->filter_set.cache.n_sets != 0 ? mac : 0;
	*ret_uplink = u;
	return 0;
}

void shared_uplink_destroy(struct shared_uplink *u)
{
	if (u == nullptr)
		return;
	if (u->multicast_fd >= 0)
		close(u->multicast_fd);
	xdp_destroy(u->xdp);
	pool_links_fini(&u->pool_links);
	other_links_fini(&u->other_links);
	overlaps_fini(&u->overlaps);
	filter_set_fini(&u->filter_set);
	netlink_close(u->nl);
	memory_free(u);
}

struct filter_set *shared_uplink_steering(struct shared_uplink *u)
{
	return u != nullptr ? &u->filter_set : nullptr;
}

const struct xdp *shared_uplink_xdp(const struct shared_uplink *u)
{
	return u != nullptr ? u->xdp : nullptr;
}

const struct nic_counts *shared_uplink_nic_counts(const struct shared_uplink *u)
{
	return u != nullptr && !u->node->uplink_is_shared ? &u->nic : nullptr;
}

struct ip_addr shared_uplink_hairpin(const struct shared_uplink *u, bool is_ip6)
{
	return u->hairpins[is_ip6];
}

const struct cache_memory *shared_uplink_cache(const struct shared_uplink *u)
{
	return u != nullptr && u->filter_set.cache.n_sets != 0 ? &u->filter_set.cache : nullptr;
}

int shared_uplink_vm_filter(const struct shared_uplink *u)
{
	return shared_uplink_cache(u) != nullptr ? u->filter_set.filters[FILTER_FROM_VM].fd : 0;
}

bool shared_uplink_is_bypassed(uint32_t link_index)
{
	struct tcx_list list;
	(void)inspect_tcx(link_index, false, &list);
	return list.n > 0;
}

const struct overlaps *shared_uplink_overlaps(const struct shared_uplink *u)
{
	return u != nullptr && u->node->uplink_is_shared ? &u->overlaps : nullptr;
}

const struct pool_links *shared_uplink_pool_links(const struct shared_uplink *u)
{
	return u != nullptr && u->node->uplink_is_shared ? &u->pool_links : nullptr;
}

void shared_uplink_watch_links(struct shared_uplink *u, void (*on_change)(void *listener), void *listener)
{
	if (u == nullptr)
		return;
	u->pool_links.on_change = on_change;
	u->pool_links.listener = listener;
}
