// The data plane as its own files see it. Threads: the control thread.
#pragma once

#include "common/dpdk/eal.h"
#include "common/dpdk/node_ports.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/dpdk/loop.h"
#include "hostagent/dpdk/vm_ports.h"

struct data_plane {
	struct dpdk_eal eal;
	struct node_ports host;
	struct vm_ports vms;
	struct dpdk_rcu rcu;
	struct agent_config *config; // in use, owned
	struct view *view; // likewise
	struct usage_view *usage; // likewise
	uint64_t generation;
	struct passive_table passive; // the workers borrow it
	bool has_room6; // the flow tables have memory for the addresses of IPv6
	bool is_growth_stuck; // as was logged
	uint32_t n_running;
	uint32_t n_shards;
	struct loop *loops[AGENT_WORKERS_MAX];
	struct fanout_routes routes; // that the kernel was given last
	struct shards shards; // unused with one worker
};

// Returns the loop that serves a VM port, or has served it last.
static inline struct loop *data_plane_loop_of(const struct data_plane *dp, uint16_t port)
{
	return dp->loops[port < dp->vms.n ? dp->vms.ports[port].shard : HOST_SHARD];
}

// Gives all workers a new view, and returns when none uses the old one.
void data_plane_publish(struct data_plane *dp);

// Revalidates the flow cache, and waits until it has no entry that the present view or capture makes wrong.
void data_plane_review_cache(struct data_plane *dp);
