// VMs that were attached without a MAC get the one of their first frame: the host asks the leader to attach them once more, with it. So it is
// known after a restart, too, and stays until the VM is detached or attached with another one.
//
// Threads: the control thread's.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "common/model/objects/store.h"
#include "hostagent/dpdk/data_plane.h"

struct mac_learner {
	struct data_plane *dp;
	struct manager_link *link;
	bool is_asking; // one command at a time
};

// Asks the leader to store the MACs that the workers have learned. If the leader refuses or does not answer, the next
// call asks again. It is cheap when no VM lacks its MAC.
void mac_learner_tend(struct mac_learner *l, const struct store *store);
