// How all commands send the change of one VIP.
#pragma once

#include "manager/cli/shell/command.h"

struct submitted_vip {
	struct ip_addr vip; // a pool may have chosen it
	uint64_t version;
	bool is_unchanged;
	json_t *warnings; // the caller's; NULL: none are known
};

// Finishes the change. `based_on` is the version that it was made from, 0 for a VIP that must be new or equal, or NULL.
NODISCARD enum status vip_submit(struct cli *cli, struct change *change, const uint64_t *based_on,
                                 struct submitted_vip *ret_submitted);
