#include "common/bpf/loader/overlaps.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink_listeners.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/routes/overlap.h"

#define LISTENERS_FRESH_MS 100

void overlaps_fini(struct overlaps *o)
{
	memory_free(o->addrs);
	memory_free(o->listeners.items);
	for (uint32_t i = 0; i < o->n; i++)
		memory_free(o->ports[i].items);
}

static const struct netlink_addr *lookup_addr(const struct overlaps *o, const struct ip_addr *addr)
{
	return o->n_addrs == 0 ? nullptr : bsearch(addr, o->addrs, o->n_addrs, sizeof *o->addrs, ip_addr_compare_items);
}

// Returns the VIP at this address, or NULL if there is no overlap there.
static const struct vip_config *find_overlap(const struct overlaps *o, const struct store *store,
                                             const struct ip_addr *addr)
{
	const struct netlink_addr *own = lookup_addr(o, addr);
	const struct vip_config *vip = own != nullptr ? store_lookup_vip(store, addr) : nullptr;
	if (vip == nullptr || vip->vm.is_direct)
		return nullptr;
	return overlap_exists(vip, store_is_on_segment(store, vip), own->link_index == o->uplink_index) ? vip : nullptr;
}

// Refreshes the list of the machine's listening sockets. Without that list, probes alone decide when a port is taken
// over.
static void read_listeners(struct overlaps *o, uint64_t now_ms)
{
	struct error err = {};
	if (o->listed_ms != 0 && now_ms - o->listed_ms < LISTENERS_FRESH_MS)
		return;
	memory_free(o->listeners.items);
	if (netlink_list_listeners(&o->listeners, &err) != 0 && o->listed_ms == 0)
		log_warn("listeners-unknown", "text=\"%s\"", err.text);
	o->listed_ms = now_ms;
}

// An endpoint that is not new has been probed long ago, and may have connections.
static struct takeover find_takeover(const struct overlap_ports *ports, const struct endpoint *e, bool is_new)
{
	for (uint32_t i = 0; i < ports->n; i++)
		if (ports->items[i].port == e->port && ports->items[i].protocol == e->protocol)
			return ports->items[i];
	return (struct takeover){ e->port, e->protocol, is_new ? TAKEOVER_DOWN : TAKEOVER_PROBING, .has_served = !is_new };
}

static bool put_ports(struct overlaps *o, const struct store *store, const struct vip_config *vip,
                      struct overlap_ports *ports, bool may_be_new)
{
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	read_listeners(o, now_ms);
	const struct takeover_facts facts = { .vip = vip,
		                                  .history = store_lookup_history(store, &vip->vip),
		                                  .listeners = o->listeners,
		                                  .own = o->own[!ip_addr_is_v4(&vip->vip)],
		                                  .now = mono_from_us(now_ms * 1000) };
	SCOPED_MEMORY struct takeover *items = memory_array(vip->n_endpoints, sizeof *items);
	if (items == nullptr)
		return false;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		items[i] = find_takeover(ports, &vip->endpoints[i], may_be_new || ports->items != nullptr);
		takeover_step(&items[i], &facts, &vip->endpoints[i]);
	}
	if (!filter_set_put_overlap(o->filter_set, &vip->vip, vip, items))
		return false;
	memory_free(ports->items);
	*ports = (struct overlap_ports){ vip->n_endpoints, TAKE(items) };
	return true;
}

static bool remove_overlap(struct overlaps *o, uint32_t i)
{
	if (!filter_set_put_overlap(o->filter_set, &o->vips[i], nullptr, nullptr))
		return false;
	memory_free(o->ports[i].items);
	o->version++;
	o->n--;
	o->vips[i] = o->vips[o->n];
	o->ports[i] = o->ports[o->n];
	o->ports[o->n] = (struct overlap_ports){};
	return true;
}

bool overlaps_follow_vip(struct overlaps *o, const struct store *store, const struct ip_addr *vip, bool may_be_new)
{
	const struct vip_config *config = find_overlap(o, store, vip);
	uint32_t i = 0;
	while (i < o->n && !ip_addr_equal(&o->vips[i], vip))
		i++;
	if (i == o->n && config == nullptr)
		return true;
	if (i == FILTER_OVERLAPS_MAX) {
		if (!o->has_overflowed)
			log_warn("too-many-overlaps", "limit=%d text=\"further VIPs take all ports of the server's addresses\"",
			         FILTER_OVERLAPS_MAX);
		o->has_overflowed = true;
		return true;
	}
	if (config == nullptr)
		return remove_overlap(o, i);
	if (!put_ports(o, store, config, &o->ports[i], may_be_new))
		return false;
	if (i == o->n) {
		o->version++;
		o->vips[o->n++] = *vip;
	}
	return true;
}

// An update may be under way, so a VIP that is gone keeps its overlap until the filters have lost the VIP.
bool overlaps_poll(struct overlaps *o, const struct store *store)
{
	for (uint32_t i = 0; i < o->n; i++) {
		bool is_done = true;
		for (uint32_t k = 0; k < o->ports[i].n; k++)
			is_done &= o->ports[i].items[k].state == TAKEOVER_DONE;
		const struct vip_config *vip = is_done ? nullptr : find_overlap(o, store, &o->vips[i]);
		if (vip != nullptr && !put_ports(o, store, vip, &o->ports[i], true))
			return false;
	}
	return true;
}

bool overlaps_follow_all(struct overlaps *o, const struct store *store)
{
	for (uint32_t i = o->n; i-- > 0;) {
		const struct ip_addr vip = o->vips[i];
		if (find_overlap(o, store, &vip) == nullptr && !overlaps_follow_vip(o, store, &vip, false))
			return false;
	}
	for (uint32_t i = 0; i < o->n_addrs; i++)
		if (!overlaps_follow_vip(o, store, &o->addrs[i].addr, false))
			return false;
	return true;
}

// If several interfaces have an address, the uplink's entry stays.
static void remove_duplicates(struct overlaps *o)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < o->n_addrs; i++) {
		if (n == 0 || !ip_addr_equal(&o->addrs[n - 1].addr, &o->addrs[i].addr))
			o->addrs[n++] = o->addrs[i];
		else if (o->addrs[i].link_index == o->uplink_index)
			o->addrs[n - 1] = o->addrs[i];
	}
	o->n_addrs = n;
}

int overlaps_read_addresses(struct overlaps *o, struct netlink *nl, const struct store *store, struct error *err)
{
	struct netlink_addr *old = o->addrs;
	TRY(netlink_list_machine_addrs(nl, &o->addrs, &o->n_addrs, err));
	memory_free(old);
	if (o->n_addrs > 0)
		qsort(o->addrs, o->n_addrs, sizeof *o->addrs, ip_addr_compare_items);
	remove_duplicates(o);
	if (store != nullptr && !overlaps_follow_all(o, store))
		return error_set(err, ERR_IO, "the kernel refuses the ports of a VIP for the filters: %s", strerror(errno));
	return 0;
}

// ---- Reports ----

// Returns the first port that a service of the machine keeps for a cause that needs an operator, or NULL.
static const struct takeover *find_occupied_port(const struct overlaps *o, uint32_t idx)
{
	for (uint32_t i = 0; i < o->ports[idx].n; i++) {
		const struct takeover *t = &o->ports[idx].items[i];
		const struct listener service = { o->vips[idx], t->port, t->protocol };
		if (t->state == TAKEOVER_BOUND || (t->state == TAKEOVER_DOWN && listeners_accept(&o->listeners, &service)))
			return t;
	}
	return nullptr;
}

void overlaps_report(const struct overlaps *o, struct node_troubles *troubles)
{
	char objects[OVERLAPS_REPORTED][NAME_BYTES];
	const uint32_t n = o->n < OVERLAPS_REPORTED ? o->n : OVERLAPS_REPORTED;
	const char *more = n < o->n ? " (further such VIPs are not listed)" : "";
	for (uint32_t i = 0; i < n; i++) {
		event_object_format_addr(EVENT_OBJECT_VIP, &o->vips[i], objects[i]);
		const struct takeover *occupied = find_occupied_port(o, i);
		if (occupied == nullptr)
			node_trouble_begin(troubles, TROUBLE_VIP_OVERLAP, objects[i],
			                   "this server already has the address, and keeps the ports that the VIP does not serve%s",
			                   more);
		else
			node_trouble_begin(troubles, TROUBLE_VIP_OVERLAP, objects[i], "this server keeps %s port %u until %s%s",
			                   protocol_name(occupied->protocol), occupied->port,
			                   occupied->state == TAKEOVER_BOUND
			                       ? "its service also listens on the server's own address"
			                       : "a backend is healthy",
			                   more);
	}
	node_troubles_end_others(troubles, TROUBLE_VIP_OVERLAP, objects, n);
}

static struct ip_addr *list_addrs(const struct overlaps *o, bool is_on_uplink, uint32_t *ret_n)
{
	struct ip_addr *list = memory_array(ANNOUNCE_ADDRS_MAX, sizeof *list);
	*ret_n = 0;
	for (uint32_t i = 0; list != nullptr && i < o->n_addrs && *ret_n < ANNOUNCE_ADDRS_MAX; i++)
		if ((o->addrs[i].link_index == o->uplink_index) == is_on_uplink)
			list[(*ret_n)++] = o->addrs[i].addr;
	return list;
}

static int compare_ports(const void *a, const void *b)
{
	return ((const struct listener *)a)->port - ((const struct listener *)b)->port;
}

static void add_bound_services(const struct overlaps *o, const struct listeners *of_port,
                               struct announce_status *status)
{
	for (uint32_t i = 0; i < of_port->n && status->n_bound_services < ANNOUNCE_ADDRS_MAX; i++) {
		const struct listener *s = &of_port->items[i];
		const struct listener at_own = { o->own[!ip_addr_is_v4(&s->addr)], s->port, s->protocol };
		if (ip_addr_is_usable(&s->addr) && !listeners_accept(of_port, &at_own))
			status->bound_services[status->n_bound_services++] = *s;
	}
}

// A media server has tens of thousands of sockets, so each socket is compared only with the others on its port.
static void list_bound_services(const struct overlaps *o, struct announce_status *status)
{
	struct listeners all;
	struct error err = {};
	if (netlink_list_listeners(&all, &err) == 0 && all.n > 0) {
		qsort(all.items, all.n, sizeof *all.items, compare_ports);
		status->bound_services = memory_array(ANNOUNCE_ADDRS_MAX, sizeof *status->bound_services);
	}
	for (uint32_t first = 0, end = 0; status->bound_services != nullptr && first < all.n; first = end) {
		while (end < all.n && all.items[end].port == all.items[first].port)
			end++;
		add_bound_services(o, &(struct listeners){ end - first, all.items + first }, status);
	}
	memory_free(all.items);
}

void overlaps_fill_status(const struct overlaps *o, struct announce_status *status)
{
	list_bound_services(o, status);
	status->uplink_addrs = list_addrs(o, true, &status->n_uplink_addrs);
	status->other_addrs = list_addrs(o, false, &status->n_other_addrs);
}
