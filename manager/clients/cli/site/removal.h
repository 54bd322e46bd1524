// What `server remove`, `server replace` and `server expel` share: finding a server, and taking it out of the cluster.
#pragma once

#include "manager/clients/cli/shell/command.h"
#include "manager/core/machines/lost_server.h"

struct removal {
	struct lost_server lost;
	bool has_gateway;
	bool accepts_removed; // a name of which only removed identities or a gateway remain
	struct cluster_view managers;
	struct change_list changes;
};

// Queries the managers into `view`. If they have no leader, it asks the operator and then recovers the site.
NODISCARD enum status removal_ensure_leader(struct cli *cli, struct cluster_view *view);

// Finds the server that `operand` names, by its name or address. cli->state holds the managers, muxes and hosts
// afterwards.
NODISCARD enum status removal_find_server(struct cli *cli, const char *operand, struct removal *r);

NODISCARD enum status removal_submit(struct cli *cli, const struct removal *r, uint64_t *ret_version);
