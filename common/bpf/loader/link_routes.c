#include "common/bpf/loader/link_routes.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <stdlib.h>

#include "common/base/memory.h"

struct link_route {
	struct shared_link_prefix key;
	struct shared_route value;
};

struct draft {
	struct link_routes routes;
	bool is_incomplete;
};

static void add_route(struct draft *d, uint32_t links, struct ip_prefix to, struct shared_route value)
{
	struct link_routes *r = &d->routes;
	const uint32_t bits = ip_addr_is_v4(&to.addr) ? 96u + to.bits : to.bits;
	struct link_route *grown = memory_grow(r->items, r->n, &r->capacity, sizeof *grown);
	d->is_incomplete |= grown == nullptr;
	if (grown == nullptr)
		return;
	r->items = grown;
	r->items[r->n++] = (struct link_route){ { SHARED_LINKS_MAX + bits, links, shared_addr_of(&to.addr) }, value };
}

static void add_own_addresses(struct draft *d, uint32_t links, const struct pool_links *p, const struct pool_link *link)
{
	struct shared_route value = { .arrival = link->index };
	memcpy(value.arrival_mac, link->mac, sizeof value.arrival_mac);
	for (uint32_t i = 0; i < p->n_subnets; i++) {
		const struct ip_addr *own = &p->subnets[i].own.addr;
		if (strcmp(p->subnets[i].link, link->name) == 0)
			add_route(d, links, (struct ip_prefix){ *own, ip_addr_is_v4(own) ? 32 : 128 }, value);
	}
}

static void add_set(struct draft *d, uint32_t links, const struct pool_links *p, const struct route_facts *f)
{
	uint32_t indexes[SHARED_LINKS_MAX];
	uint32_t n = 0;
	bool has_ip4_default = false;
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++) {
		if ((links >> i & 1) == 0 || p->items[i].fault != LINK_USABLE)
			continue;
		indexes[n++] = p->items[i].index;
		add_own_addresses(d, links, p, &p->items[i]);
	}
	if (n == 0)
		return;
	if ((links & SHARED_UPLINK_BIT) != 0)
		indexes[n++] = f->uplink;
	for (uint32_t i = 0; i < f->n_routes; i++) {
		const struct netlink_route *r = &f->routes[i];
		if (!link_choice_takes_route(f, r, indexes, n))
			continue;
		struct shared_route value = { .has_gateway = r->has_gateway, .gateway = shared_addr_of(&r->gateway) };
		value.exit = r->link_index != f->uplink ? r->link_index : 0;
		add_route(d, links, r->dst, value);
		has_ip4_default |= r->dst.bits == 0 && ip_addr_is_v4(&r->dst.addr);
	}
	if (!has_ip4_default) // that of IPv6 would match
		add_route(d, links, (struct ip_prefix){ .addr = ip_addr_from_v4(0) }, (struct shared_route){});
}

static bool is_first_of_its_set(const struct pool_links *p, uint32_t use)
{
	for (uint32_t i = 0; i < use; i++)
		if (p->uses[i].placement.links == p->uses[use].placement.links)
			return false;
	return true;
}

static int compare_keys(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct shared_link_prefix));
}

// Returns an errno.
static int write_routes(int fd, const struct link_routes *old, const struct link_routes *wanted)
{
	int cause = 0;
	if (wanted->n > 0)
		qsort(wanted->items, wanted->n, sizeof *wanted->items, compare_keys);
	for (uint32_t i = 0; i < wanted->n; i++)
		if (bpf_map_update_elem(fd, &wanted->items[i].key, &wanted->items[i].value, BPF_ANY) != 0)
			cause = errno;
	for (uint32_t i = 0; i < old->n; i++) {
		const struct link_route *r = &old->items[i];
		if (wanted->n == 0 || bsearch(r, wanted->items, wanted->n, sizeof *r, compare_keys) == nullptr)
			(void)bpf_map_delete_elem(fd, &r->key);
	}
	return cause;
}

int link_routes_update(struct link_routes *r, const struct pool_links *links, const struct route_facts *facts,
                       struct error *err)
{
	struct draft d = {};
	for (uint32_t i = 1; i < SHARED_LINKS_MAX; i++)
		if (links->items[i].fault == LINK_USABLE)
			add_own_addresses(&d, 0, links, &links->items[i]);
	for (uint32_t i = 0; i < links->n_uses && d.routes.n <= SHARED_LINK_ROUTES_MAX; i++)
		if (is_first_of_its_set(links, i))
			add_set(&d, links->uses[i].placement.links, links, facts);
	if (d.is_incomplete || d.routes.n > SHARED_LINK_ROUTES_MAX) {
		memory_free(d.routes.items);
		if (d.is_incomplete)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		return error_set(err, ERR_LIMIT, "the pools' interfaces need more than %d routes", SHARED_LINK_ROUTES_MAX);
	}
	const int cause =
		write_routes(bpf_object__find_map_fd_by_name(links->filter_set->object, "link_routes"), r, &d.routes);
	memory_free(r->items);
	*r = d.routes;
	return cause == 0 ? 0 : error_set(err, ERR_IO, "the kernel refuses a route for the filters: %s", strerror(cause));
}
