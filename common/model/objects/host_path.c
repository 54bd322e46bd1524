#include "common/model/objects/host_path.h"

#include "common/base/memory.h"
#include "common/model/objects/object.h"

const char *path_state_name(enum path_state state)
{
	static const char *const names[PATH_STATES] = { [PATH_UNKNOWN] = "unknown",
		                                            [PATH_REACHED] = "reached",
		                                            [PATH_SMALL_ONLY] = "small-only",
		                                            [PATH_SILENT] = "silent",
		                                            [PATH_HOST_ONLY] = "host-only" };
	return names[state];
}

uint32_t path_families_of_host(const struct node_info *host)
{
	const struct ip_addr *both[] = { &host->addr, &host->addr6 };
	uint32_t families = 0;
	if (host->awaits_agent)
		return 0;
	for (uint32_t i = 0; i < 2; i++)
		if (!ip_addr_is_unspecified(both[i]))
			families |= ip_addr_is_v4(both[i]) ? PATH_HAS_IP4 : PATH_HAS_IP6;
	if (host->is_shared && ip_addr_is_v4(&host->addr))
		families |= PATH_SPARE_IP6;
	return families;
}

void path_list_fini(struct path_list *list)
{
	memory_free(list->items);
	*list = (struct path_list){};
}

int path_list_append(struct path_list *list, const struct host_path *path)
{
	struct host_path *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	list->items = items;
	list->items[list->n++] = *path;
	return 0;
}
