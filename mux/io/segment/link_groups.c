#include "mux/io/segment/link_groups.h"

#include <net/if.h>

#include "common/base/memory.h"

void link_groups_set_index(struct link_groups *g, uint32_t number, uint32_t index)
{
	if (g->indexes[number] == index)
		return;
	if (g->of_link[number] != nullptr)
		node_groups_fini(g->of_link[number]);
	memory_free(g->of_link[number]);
	g->of_link[number] = nullptr;
	g->indexes[number] = index;
}

void link_groups_fini(struct link_groups *g)
{
	for (uint32_t i = 0; i < SEGMENT_LINKS; i++)
		link_groups_set_index(g, i, 0);
}

// NULL: the interface is gone, or out of memory.
static struct node_groups *open_groups(struct link_groups *g, int number)
{
	char name[IF_NAMESIZE];
	if (g->of_link[number] != nullptr || if_indextoname(g->indexes[number], name) == nullptr)
		return g->of_link[number];
	g->of_link[number] = memory_array(1, sizeof(struct node_groups));
	if (g->of_link[number] != nullptr)
		node_groups_init(g->of_link[number], name);
	return g->of_link[number];
}

bool link_groups_join(struct link_groups *g, uint32_t links, uint32_t slot, const struct ip_addr *vip)
{
	bool has_all = true;
	for (; links != 0; links &= links - 1) {
		struct node_groups *groups = open_groups(g, __builtin_ctz(links));
		has_all &= groups != nullptr && node_groups_join(groups, slot, vip);
	}
	return has_all;
}

void link_groups_leave(struct link_groups *g, uint32_t links, uint32_t slot)
{
	for (; links != 0; links &= links - 1)
		if (g->of_link[__builtin_ctz(links)] != nullptr)
			node_groups_leave(g->of_link[__builtin_ctz(links)], slot);
}
