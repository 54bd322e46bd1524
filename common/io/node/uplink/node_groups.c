#include "common/io/node/uplink/node_groups.h"

#include <net/if.h>
#include <netinet/in.h>
#include <unistd.h>

#include "common/packet/nd.h"

enum { N_SOCKETS = NODE_GROUPS_MAX / NODE_GROUPS_PER_SOCKET };

void node_groups_init(struct node_groups *g, const char *interface)
{
	g->link_index = if_nametoindex(interface);
	for (int i = 0; i < N_SOCKETS; i++)
		g->fds[i] = -1;
}

void node_groups_fini(struct node_groups *g)
{
	for (int i = 0; i < N_SOCKETS; i++)
		if (g->fds[i] >= 0)
			close(g->fds[i]);
}

static bool set_membership(struct node_groups *g, uint32_t place, int option)
{
	struct ipv6_mreq request = { .ipv6mr_interface = g->link_index };
	int *fd = &g->fds[place / NODE_GROUPS_PER_SOCKET];
	memcpy(&request.ipv6mr_multiaddr, &g->groups[place].addr, sizeof request.ipv6mr_multiaddr);
	if (*fd < 0 && g->link_index != 0)
		*fd = socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return *fd >= 0 && setsockopt(*fd, IPPROTO_IPV6, option, &request, sizeof request) == 0;
}

// The group's place, or else a free one, or else NODE_GROUPS_MAX.
static uint32_t find_place(const struct node_groups *g, const struct ip_addr *group)
{
	uint32_t vacant = g->n_high;
	for (uint32_t i = 0; i < g->n_high; i++) {
		if (g->groups[i].n_users == 0)
			vacant = i;
		else if (ip_addr_equal(&g->groups[i].addr, group))
			return i;
	}
	return vacant;
}

bool node_groups_join(struct node_groups *g, uint32_t slot, const struct ip_addr *vip)
{
	struct ip_addr group;
	if (g->places[slot] != 0)
		return true;
	nd_solicited_node(vip->bytes, group.bytes);
	const uint32_t place = find_place(g, &group);
	if (place == NODE_GROUPS_MAX)
		return false;
	g->groups[place].addr = group;
	if (g->groups[place].n_users == 0 && !set_membership(g, place, IPV6_JOIN_GROUP))
		return false;
	g->groups[place].n_users++;
	g->n_high += place == g->n_high;
	g->places[slot] = (uint16_t)(place + 1);
	return true;
}

void node_groups_leave(struct node_groups *g, uint32_t slot)
{
	const uint32_t place = g->places[slot];
	if (place != 0 && --g->groups[place - 1].n_users == 0)
		(void)set_membership(g, place - 1, IPV6_LEAVE_GROUP);
	g->places[slot] = 0;
}
