// The kinds of maps that a snapshot (config.h) has several of.
#pragma once

#include "hostagent/core/config/config.h"
#include "hostagent/core/maps/map.h"

extern const struct map_kind config_addrs; // struct addr_map
extern const struct map_kind config_pairs; // struct addr_pair_map
