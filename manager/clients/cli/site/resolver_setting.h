// This machine's entries in the setting `networks.resolvers`, which `resolver enable`, `disable` and `reset` change.
#pragma once

#include <jansson.h>

#include "common/model/objects/object.h"

struct resolver_addresses {
	uint32_t n;
	struct ip_addr items[LIMIT_RESOLVERS];
};

bool resolver_address_is_local(const struct ip_addr *addr);
struct resolver_addresses resolver_setting_find_own(const struct cluster_settings *settings);

// Builds the arguments of settings.set that add (sign '+') or remove ('-') these resolvers.
json_t *resolver_setting_make_args(const struct resolver_addresses *list, char sign, bool is_dry_run);
