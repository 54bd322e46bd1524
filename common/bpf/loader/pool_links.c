#include "common/bpf/loader/pool_links.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"

SCOPED_PTR_DEFINE(struct ifaddrs *, freeifaddrs)

static int map_fd(const struct pool_links *p, const char *name)
{
	return bpf_object__find_map_fd_by_name(p->filter_set->object, name);
}

void pool_links_fini(struct pool_links *p)
{
	memory_free(p->subnets);
	memory_free(p->uses);
}

// ---- VIPs ----

// Returns the link's bit, or 0 if the link has no number.
static uint32_t find_link_bit(const struct pool_links *p, const char *name)
{
	if (name == nullptr || strcmp(name, p->node->uplink_interface) == 0)
		return SHARED_UPLINK_BIT;
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (strcmp(p->items[i].name, name) == 0)
			return 1u << i;
	return 0;
}

// Returns the link's bit, or 0 if all numbers are taken.
static uint32_t want_link(struct pool_links *p, const char *name)
{
	const uint32_t bit = find_link_bit(p, name);
	uint32_t vacant = 0;
	if (bit != 0)
		return bit;
	for (uint32_t i = SHARED_LINKS_MAX - 1; i > 0; i--)
		if (p->items[i].name[0] == 0)
			vacant = i;
	p->needs_update = true;
	if (vacant == 0) {
		text_copy(p->excess, sizeof p->excess, name);
		return 0;
	}
	text_copy(p->items[vacant].name, sizeof p->items[vacant].name, name);
	return 1u << vacant;
}

static const char *find_on_link(const struct pool_links *p, const struct ip_addr *vip)
{
	return link_choice_find_on_link(p->subnets, p->n_subnets, p->node->uplink_interface, vip);
}

static uint32_t want_links(struct pool_links *p, const struct vip_config *vip)
{
	uint32_t links = vip->announced.is_by_pool ? 0 : SHARED_UPLINK_BIT;
	for (uint32_t i = 0; i < vip->announced.n_own; i++) {
		const struct advertisement *a = &vip->announced.own[i];
		if (a->by == ADVERTISE_SEGMENT && a->n_interfaces == 0)
			links |= want_link(p, find_on_link(p, &vip->vip));
		for (uint32_t k = 0; k < a->n_interfaces; k++)
			links |= want_link(p, a->interfaces[k].name);
	}
	return links;
}

static struct placement_use *lookup_use(const struct pool_links *p, const struct shared_placement *placement)
{
	for (uint32_t i = 0; i < p->n_uses; i++)
		if (memcmp(&p->uses[i].placement, placement, sizeof *placement) == 0)
			return &p->uses[i];
	return nullptr;
}

static bool add_use(struct pool_links *p, const struct shared_placement *placement)
{
	struct placement_use *use = lookup_use(p, placement);
	if (use != nullptr) {
		use->n_vips++;
		return true;
	}
	struct placement_use *grown = memory_grow(p->uses, p->n_uses, &p->uses_capacity, sizeof *grown);
	if (grown == nullptr) {
		errno = ENOMEM;
		return false;
	}
	p->uses = grown;
	p->uses[p->n_uses++] = (struct placement_use){ *placement, 1 };
	p->needs_update = true;
	return true;
}

static void remove_use(struct pool_links *p, const struct shared_placement *placement)
{
	struct placement_use *use = lookup_use(p, placement);
	if (use == nullptr || --use->n_vips > 0)
		return;
	*use = p->uses[--p->n_uses];
	p->needs_update = true;
}

// An advertisement by BGP names interfaces if its peers are not on the uplink.
static bool needs_placement(const struct store *store, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->announced.n_own; i++)
		if (vip->announced.own[i].n_interfaces > 0)
			return true;
	return store_is_on_segment(store, vip);
}

bool pool_links_follow_vip(struct pool_links *p, const struct store *store, const struct ip_addr *vip)
{
	const struct vip_config *config = store_lookup_vip(store, vip);
	const bool is_placed = config != nullptr && needs_placement(store, config);
	if (!p->is_active && is_placed && config->announced.is_by_pool)
		p->is_active = p->needs_all = p->needs_update = true;
	if (!p->is_active || (p->needs_all && is_placed))
		return true;
	const int fd = map_fd(p, "placements");
	const struct shared_prefix key = { 128, shared_addr_of(vip) };
	struct shared_placement old;
	const bool had_one = bpf_map_lookup_elem(fd, &key, &old) == 0;
	if (is_placed) {
		const struct shared_placement wanted = { .links = want_links(p, config),
			                                     .is_by_pool = config->announced.is_by_pool,
			                                     .is_routed = store_is_routed(store, config),
			                                     .stays_at_holder = config->stays_at_holder };
		if (had_one && memcmp(&old, &wanted, sizeof old) == 0)
			return true;
		if (bpf_map_update_elem(fd, &key, &wanted, BPF_ANY) != 0 || !add_use(p, &wanted))
			return false;
	} else if (had_one && bpf_map_delete_elem(fd, &key) != 0) {
		return false;
	}
	if (had_one)
		remove_use(p, &old);
	return true;
}

// The walk steps past a key before it deletes that key, since a key that is gone would restart the walk.
bool pool_links_prune(struct pool_links *p, const struct store *store)
{
	const int fd = map_fd(p, "placements");
	struct shared_prefix next;
	for (int code = bpf_map_get_next_key(fd, nullptr, &next); code == 0;) {
		const struct shared_prefix key = next;
		struct ip_addr vip;
		memcpy(vip.bytes, &key.addr, sizeof vip.bytes);
		code = bpf_map_get_next_key(fd, &key, &next);
		if (store_lookup_vip(store, &vip) == nullptr && !pool_links_follow_vip(p, store, &vip))
			return false;
	}
	return true;
}

static int follow_all_vips(struct pool_links *p, const struct store *store, struct error *err)
{
	p->must_notify |= p->needs_all;
	p->needs_all = false;
	p->excess[0] = 0;
	for (uint32_t i = 0; i < store->vips.n; i++) {
		if (pool_links_follow_vip(p, store, &store_vip(store, i)->vip))
			continue;
		p->needs_all = true;
		return error_set(err, ERR_IO, "cannot give the filters a VIP's interfaces: %s", strerror(errno));
	}
	return 0;
}

static uint32_t find_usable(const struct pool_links *p)
{
	uint32_t links = SHARED_UPLINK_BIT;
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (p->published[i].fault == LINK_USABLE)
			links |= 1u << i;
	return links;
}

static uint32_t find_present(const struct pool_links *p)
{
	uint32_t links = SHARED_UPLINK_BIT;
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (p->published[i].fault != LINK_MISSING)
			links |= 1u << i;
	return links;
}

static bool falls_back_to_uplink(const struct pool_links *p, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->announced.n_own; i++)
		if (vip->announced.own[i].by == ADVERTISE_SEGMENT && vip->announced.own[i].n_interfaces > 0)
			return false;
	return find_on_link(p, &vip->vip) == nullptr;
}

static uint32_t find_segment_links(const struct pool_links *p, const struct vip_config *vip)
{
	uint32_t links = vip->announced.is_by_pool ? 0 : SHARED_UPLINK_BIT;
	for (uint32_t i = 0; i < vip->announced.n_own; i++) {
		const struct advertisement *a = &vip->announced.own[i];
		if (a->by != ADVERTISE_SEGMENT)
			continue;
		if (a->n_interfaces == 0)
			links |= find_link_bit(p, find_on_link(p, &vip->vip));
		for (uint32_t k = 0; k < a->n_interfaces; k++)
			links |= find_link_bit(p, a->interfaces[k].name);
	}
	return links;
}

struct vip_links pool_links_of_vip(const struct pool_links *p, const struct vip_config *vip)
{
	const struct shared_prefix key = { 128, shared_addr_of(&vip->vip) };
	struct shared_placement placement = {};
	(void)bpf_map_lookup_elem(map_fd(p, "placements"), &key, &placement);
	placement.links &= find_segment_links(p, vip);
	const uint32_t usable = placement.links & find_usable(p);
	const bool lacks_some = usable != (placement.links & find_present(p));
	return (struct vip_links){ usable, lacks_some || falls_back_to_uplink(p, vip) };
}

// ---- The machine ----

static struct ip_addr addr_of_socket(const void *addr, bool is_ip4)
{
	struct ip_addr ip6;
	if (is_ip4)
		return ip_addr_from_v4(((const struct sockaddr_in *)addr)->sin_addr.s_addr);
	memcpy(&ip6, &((const struct sockaddr_in6 *)addr)->sin6_addr, sizeof ip6);
	return ip6;
}

// Reads the subnet of an interface's address into *subnet, which must be zeroed. Returns false, and leaves *subnet
// zeroed, if the address cannot serve a pool.
static bool read_subnet(const struct ifaddrs *a, struct machine_subnet *subnet)
{
	if (a->ifa_addr == nullptr || a->ifa_netmask == nullptr || (a->ifa_flags & (IFF_NOARP | IFF_LOOPBACK)) != 0)
		return false;
	const bool is_ip4 = a->ifa_addr->sa_family == AF_INET;
	if (!is_ip4 && a->ifa_addr->sa_family != AF_INET6)
		return false;
	const struct ip_addr own = addr_of_socket(a->ifa_addr, is_ip4);
	const struct ip_addr mask = addr_of_socket(a->ifa_netmask, is_ip4);
	if (ip_addr_is_link_local6(&own))
		return false;
	subnet->own.addr = own;
	for (size_t i = is_ip4 ? 12 : 0; i < sizeof mask.bytes; i++)
		subnet->own.bits += (uint8_t)__builtin_popcount(mask.bytes[i]);
	const int n_name_bytes = (int)strcspn(a->ifa_name, ":"); // an address may have a label, such as eth1:0
	text_format(subnet->link, sizeof subnet->link, "%.*s", n_name_bytes, a->ifa_name);
	return true;
}

static int read_subnets(struct pool_links *p, struct error *err)
{
	SCOPED_PTR(freeifaddrs) struct ifaddrs *list = nullptr;
	uint32_t n_max = 1;
	uint32_t n = 0;
	if (getifaddrs(&list) != 0)
		return error_set(err, ERR_IO, "cannot list the machine's addresses: %s", strerror(errno));
	for (const struct ifaddrs *a = list; a != nullptr; a = a->ifa_next)
		n_max++;
	struct machine_subnet *subnets = memory_array(n_max, sizeof *subnets);
	if (subnets == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (const struct ifaddrs *a = list; a != nullptr; a = a->ifa_next)
		n += read_subnet(a, &subnets[n]);
	p->needs_all |= n != p->n_subnets || (n > 0 && memcmp(subnets, p->subnets, n * sizeof *subnets) != 0);
	memory_free(p->subnets);
	p->subnets = subnets;
	p->n_subnets = n;
	return 0;
}

static enum link_fault find_fault(const struct netlink_link *link, const char *name)
{
	if (!link->is_ethernet || (link->flags & IFF_NOARP) != 0)
		return LINK_NOT_ETHERNET;
	if (link->master_index != 0)
		return LINK_IS_PORT;
	if (strcmp(link->name, name) != 0) // no interface may get two numbers
		return LINK_ALTERNATIVE_NAME;
	if (!link->is_up)
		return LINK_DOWN;
	return link->has_carrier ? LINK_USABLE : LINK_NO_CARRIER;
}

static void read_link(struct netlink *nl, struct pool_link *item)
{
	struct netlink_link link = {};
	const int code = netlink_get_link(nl, item->name, &link, nullptr);
	if (code != 0 && code != ERR_NOT_FOUND)
		return;
	item->index = link.index;
	memcpy(item->mac, link.mac, sizeof item->mac);
	item->fault = (uint16_t)(code == 0 ? find_fault(&link, item->name) : LINK_MISSING);
}

static void free_unwanted(struct pool_links *p)
{
	uint32_t wanted = 0;
	for (uint32_t i = 0; i < p->n_uses; i++)
		wanted |= p->uses[i].placement.links;
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if ((wanted >> i & 1) == 0)
			p->items[i] = (struct pool_link){};
}

int pool_links_read(struct pool_links *p, const struct store *store, struct error *err)
{
	if (!p->is_active)
		return 0;
	TRY(read_subnets(p, err));
	free_unwanted(p); // this may make room for the excess
	if (p->needs_all || p->excess[0] != 0)
		TRY(follow_all_vips(p, store, err));
	free_unwanted(p);
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (p->items[i].name[0] != 0)
			read_link(p->nl, &p->items[i]);
	return 0;
}

// ---- The filters ----

static be32 find_own_ip4(const struct pool_links *p, const char *name)
{
	for (uint32_t i = 0; i < p->n_subnets; i++)
		if (ip_addr_is_v4(&p->subnets[i].own.addr) && strcmp(p->subnets[i].link, name) == 0)
			return ip_addr_to_v4(&p->subnets[i].own.addr);
	return 0;
}

static bool has_index(const struct pool_links *p, uint32_t index)
{
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (p->items[i].index == index && pool_link_gets_filters(&p->items[i]))
			return true;
	return false;
}

int pool_links_publish(struct pool_links *p, struct error *err)
{
	const int fd = map_fd(p, "pool_links");
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++) {
		const struct pool_link *link = &p->items[i];
		struct pool_link *old = &p->published[i];
		struct shared_link value = { .bit = 1u << i, .own = find_own_ip4(p, link->name) };
		memcpy(value.mac, link->mac, sizeof value.mac);
		if (pool_link_gets_filters(link) && bpf_map_update_elem(fd, &link->index, &value, BPF_ANY) != 0)
			return error_set(err, ERR_IO, "the kernel refuses %s for the filters: %s", link->name, strerror(errno));
		if (pool_link_gets_filters(old) && !has_index(p, old->index))
			(void)bpf_map_delete_elem(fd, &old->index);
		p->must_notify |= memcmp(old, link, sizeof *old) != 0;
		*old = *link;
	}
	return 0;
}

void pool_links_notify(struct pool_links *p)
{
	if (p->must_notify && p->on_change != nullptr)
		p->on_change(p->listener);
	p->must_notify = false;
}

uint64_t pool_links_count_dropped(const struct pool_links *p)
{
	uint64_t n = 0;
	if (p != nullptr)
		(void)bpf_map_lookup_elem(map_fd(p, "wrong_link"), &(uint32_t){ 0 }, &n);
	return n;
}

// ---- The trouble ----

// Returns the bits of the unusable links that deserve a trouble. A pool may list the names that a NIC has on different
// machines, so a missing interface counts only if none of the others exists. For a VIP that stays at its holder, an
// agent replies only beside a mux that has the interface.
static uint32_t find_reported(const struct pool_links *p)
{
	const uint32_t present = find_present(p);
	uint32_t links = 0;
	for (uint32_t i = 0; i < p->n_uses; i++) {
		const struct shared_placement *placement = &p->uses[i].placement;
		if (p->is_mux || !placement->stays_at_holder)
			links |= (placement->links & present) != 0 ? placement->links & present : placement->links;
	}
	return links & ~find_usable(p);
}

void pool_links_report(const struct pool_links *p, struct node_troubles *troubles)
{
	static const char *const causes[] = {
		[LINK_MISSING] = "the machine has no such interface",
		[LINK_NOT_ETHERNET] = "it is not an Ethernet interface with ARP",
		[LINK_IS_PORT] = "it belongs to a bridge or a bond, which the pool must name instead",
		[LINK_ALTERNATIVE_NAME] = "that is only an alternative name of the interface",
		[LINK_NO_FILTERS] = "it takes no tc filters, for example because of an `ingress` qdisc",
		[LINK_DOWN] = "it is down",
		[LINK_NO_CARRIER] = "it has no carrier",
	};
	const char *effect = p->is_mux ? "the mux cannot announce a pool there" : "a pool's replies cannot leave there";
	const uint32_t links = find_reported(p);
	char objects[POOL_LINKS_REPORTED][NAME_BYTES];
	uint32_t n = 0;
	if (p->excess[0] != 0) {
		text_copy(objects[n++], NAME_BYTES, p->excess);
		node_trouble_begin(troubles, TROUBLE_INTERFACE_UNUSABLE, p->excess,
		                   "%s: the pools name more than %d further interfaces", effect, SHARED_LINKS_MAX - 1);
	}
	for (uint32_t i = 1; i < SHARED_LINKS_MAX && n < POOL_LINKS_REPORTED; i++) {
		const struct pool_link *link = &p->published[i];
		if ((links >> i & 1) == 0)
			continue;
		text_copy(objects[n++], NAME_BYTES, link->name);
		node_trouble_begin(troubles, TROUBLE_INTERFACE_UNUSABLE, link->name, "%s: %s", effect, causes[link->fault]);
	}
	node_troubles_end_others(troubles, TROUBLE_INTERFACE_UNUSABLE, objects, n);
}
