#include "hostagent/core/config/config_maps.h"

static bool addr_is_used(const void *slot)
{
	return ((const struct addr_slot *)slot)->is_used;
}

static uint32_t addr_start(const void *slot)
{
	return addr_map_start(((const struct addr_slot *)slot)->addr);
}

static bool pair_is_used(const void *slot)
{
	return !addr_ref_is_none(((const struct addr_pair_slot *)slot)->key);
}

static uint32_t pair_start(const void *slot)
{
	return addr_map_start(((const struct addr_pair_slot *)slot)->key);
}

const struct map_kind config_addrs = { sizeof(struct addr_slot), addr_is_used, addr_start };
const struct map_kind config_pairs = { sizeof(struct addr_pair_slot), pair_is_used, pair_start };
