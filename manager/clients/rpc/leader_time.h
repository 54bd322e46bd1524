// The leader's time, for evaluating its dates on a machine whose own clock may be wrong.
#pragma once

#include "manager/clients/rpc/client.h"

struct leader_time { // since 1970
	uint64_t site_ms; // certificates expire by it
	uint64_t state_ms; // tokens and drains end by it. It is later if the managers once believed a wrong clock
};

// Asks the leader for its time.
NODISCARD int leader_time_fetch(struct client *c, struct leader_time *ret_time, struct error *err);
