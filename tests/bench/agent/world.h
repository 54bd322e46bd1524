// What agent-bench measures on: an agent with VMs, VIPs and many flows, and frames of random ones of these flows.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "hostagent/core/path/agent.h"
#include "tests/bench/agent/options.h"

#define BENCH_FRAME_BYTES 256 // room for one frame, and for its headroom
#define BENCH_FRAMES AGENT_BURST

// In a world of SNAT all flows are ones that VMs began, each VM with BENCH_SNAT_PORTS leased ports of its VIP.
#define BENCH_SNAT_PORTS 1024
#define BENCH_FLOWS_PER_DESTINATION 16

struct bench_world {
	uint32_t n_flows;
	uint32_t n_vms;
	struct agent agent;
	struct store store;
	struct addr_handles *handles;
	struct agent_config *config;
	void *block;
	size_t block_bytes;
	uint64_t random;
	uint32_t next_new; // number of the flow that comes next
	uint32_t n_rules;
	bool is_closed;
	bool is_plain;
	bool as_is;
	bool has_networks;
	bool has_members;
	uint16_t vm_port;
	bool is_whole; // VMs have their VIPs
	bool is_snat;
	bool is_ip6; // all of it, outer headers too
	bool has_histories; // every VIP had another DIP before
	bool has_direct; // every other flow goes by Fastpath
	struct site *site; // of that profile; else NULL
	be16 *vip_ports; // of the flows of SNAT, by number
	uint8_t (*frames)[BENCH_FRAME_BYTES];
};

// Aborts when memory is short. With `fill_store`, the world gets that configuration, both families, SNAT and Fastpath, but no flows.
void bench_world_init(struct bench_world *w, const struct bench_options *o, void (*fill_store)(struct store *s));
void bench_world_fini(struct bench_world *w);

// Fills packets[0..n) with frames of random flows (or of flows that do not exist) as they come in on that path.
void bench_world_fill(struct bench_world *w, enum bench_path path, struct agent_packet *packets, uint32_t n);

// After a burst of new flows: as many old flows go, so that their number stays.
void bench_world_retire(struct bench_world *w, uint32_t n);

// ---- Parts for a world with a configuration of its own ----

uint64_t bench_random(struct bench_world *w);
void bench_put(struct store *s, struct change c);
void bench_add_snat(struct vip_config *v, struct ip_addr dip);
void bench_lease_ports(struct bench_world *w, struct ip_addr vip, struct ip_addr dip);

// Gives the flow the state that it has once both agents have agreed on Fastpath.
void bench_go_direct(struct bench_world *w, struct flow_entry *e, struct ip_addr way);
