#include "common/io/netlink/kernel_claims.h"

#include <fcntl.h>
#include <unistd.h>

static struct kernel_claims claims;

struct kernel_claims *kernel_claims_get(void)
{
	return &claims;
}

static struct link_claim *find_slot(uint32_t link_index)
{
	for (uint32_t i = 0; i < claims.n_links; i++)
		if (claims.links[i].index == link_index)
			return &claims.links[i];
	return nullptr;
}

struct link_claim *kernel_claims_lookup(uint32_t link_index)
{
	return link_index != 0 ? find_slot(link_index) : nullptr;
}

// Adds it if it is new. NULL: there is no room.
static struct link_claim *take_link(uint32_t link_index)
{
	struct link_claim *l = find_slot(link_index);
	if (l != nullptr)
		return l;
	l = find_slot(0);
	if (l == nullptr && claims.n_links < CLAIMED_LINKS_MAX)
		l = &claims.links[claims.n_links++];
	if (l != nullptr)
		*l = (struct link_claim){ .index = link_index, .needs_check = true, .egress_fd = -1, .xdp_fd = -1 };
	return l;
}

static void replace_fd(int *fd, int new_fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = new_fd;
}

void kernel_claim_flag(uint32_t link_index, uint32_t flag, bool is_set)
{
	struct link_claim *l = take_link(link_index);
	if (l == nullptr)
		return;
	l->flag_mask |= flag;
	l->flags = is_set ? l->flags | flag : l->flags & ~flag;
}

void kernel_claim_drop(uint32_t link_index)
{
	struct link_claim *l = take_link(link_index);
	if (l != nullptr)
		l->drops_received = true;
}

void kernel_claim_ingress(uint32_t link_index, int program_fd)
{
	struct link_claim *l = kernel_claims_lookup(link_index);
	if (l != nullptr)
		l->ingress_fd = program_fd;
}

void kernel_claim_egress(uint32_t link_index, int program_fd)
{
	struct link_claim *l = program_fd >= 0 ? take_link(link_index) : kernel_claims_lookup(link_index);
	if (l != nullptr)
		replace_fd(&l->egress_fd, program_fd >= 0 ? fcntl(program_fd, F_DUPFD_CLOEXEC, 0) : -1);
}

void kernel_claim_xdp(uint32_t link_index, struct netlink_xdp xdp, int program_fd)
{
	struct link_claim *l = take_link(link_index);
	if (l == nullptr) {
		replace_fd(&program_fd, -1);
		return;
	}
	l->xdp = xdp;
	replace_fd(&l->xdp_fd, program_fd);
}

void kernel_claim_addr(uint32_t link_index, const struct ip_prefix *addr)
{
	struct addr_claim *slot = nullptr;
	for (struct addr_claim *a = claims.addrs; a < claims.addrs + CLAIMED_ADDRS_MAX; a++)
		if (a->link_index == 0 ? slot == nullptr
		                       : a->link_index == link_index && ip_prefix_compare(&a->addr, addr) == 0)
			slot = a;
	if (slot != nullptr && take_link(link_index) != nullptr)
		*slot = (struct addr_claim){ link_index, *addr };
}

static bool replaces(const struct netlink_route *a, const struct netlink_route *b)
{
	return a->table == b->table && a->metric == b->metric && ip_prefix_compare(&a->dst, &b->dst) == 0 &&
	       ip_prefix_compare(&a->src, &b->src) == 0;
}

void kernel_claim_route(const struct netlink_route *route)
{
	struct netlink_route *slot = nullptr;
	for (struct netlink_route *r = claims.routes; r < claims.routes + CLAIMED_ROUTES_MAX; r++)
		if (r->link_index == 0 ? slot == nullptr : replaces(route, r))
			slot = r;
	if (slot != nullptr && take_link(route->link_index) != nullptr)
		*slot = *route;
}

void kernel_claim_policy(const struct netlink_policy *policy)
{
	claims.policies[!ip_addr_is_v4(&policy->source)] = *policy;
}

void kernel_claims_release(uint32_t link_index)
{
	struct link_claim *l = kernel_claims_lookup(link_index);
	if (l == nullptr)
		return;
	replace_fd(&l->egress_fd, -1);
	replace_fd(&l->xdp_fd, -1);
	l->index = 0;
	for (uint32_t i = 0; i < CLAIMED_ADDRS_MAX; i++)
		if (claims.addrs[i].link_index == link_index)
			claims.addrs[i].link_index = 0;
	for (uint32_t i = 0; i < CLAIMED_ROUTES_MAX; i++)
		if (claims.routes[i].link_index == link_index)
			claims.routes[i].link_index = 0;
	for (uint32_t i = 0; i < 2; i++)
		if (claims.policies[i].link_index == link_index)
			claims.policies[i].link_index = 0;
}
