// Everything that the packet path keeps between packets.
// Threads: one worker owns a struct agent. `config` is borrowed: the worker sets it once per loop iteration.
#pragma once

#include "common/base/token_shares.h"
#include "common/bpf/cache/flow_cache.h"
#include "common/packet/fragments.h"
#include "common/packet/neighbor.h"
#include "hostagent/core/chain/pin_reports.h"
#include "hostagent/core/chain/strays.h"
#include "hostagent/core/config/placement.h"
#include "hostagent/core/counters.h"
#include "hostagent/core/duplicates.h"
#include "hostagent/core/flows/dip_flows.h"
#include "hostagent/core/flows/direct_table.h"
#include "hostagent/core/flows/flow_table.h"
#include "hostagent/core/flows/stick_table.h"
#include "hostagent/core/path/state/fastpath_table.h"
#include "hostagent/core/path/state/gateway.h"
#include "hostagent/core/path/state/housekeeping.h"
#include "hostagent/core/path/state/probed_routes.h"
#include "hostagent/core/path/state/vm_macs.h"
#include "hostagent/core/health/probes/probe_ports.h"
#include "hostagent/core/flows/client_flows.h"
#include "hostagent/core/snat/snat.h"
#include "hostagent/core/traffic/meters.h"
#include "hostagent/core/walls/refusal_log.h"
#include "hostagent/core/walls/shaper.h"

// Packets of a VIP that are sent on to other owners in vain: some 1 % of what the worker can do, so that a flood of strays costs
// the network no more than that (conntrack/chain_limit.h).
#define AGENT_CHAIN_PPS 20000u
constexpr uint32_t AGENT_REPLACED_SYN_ACKS = 4096;
// Packets of one VM to the probe address: some ten for each of as many probes a second as one DIP may reasonably have.
#define AGENT_PROBE_PPS 2000u
// ICMP errors about packets that were too big, from or for one VM (output/output.c): as many as a mux sends of a VIP.
#define AGENT_ERROR_PPS 100u
// Probes of muxes that are answered: LIMIT_MUXES that all ask every 100 ms have room in it.
#define AGENT_MUX_PROBE_PPS 10000u
// Copies of one VM's VRRP packets: three peers for each of 32 instances that advertise every 100 ms.
#define AGENT_VRRP_PPS 1000u

struct agent_settings {
	struct mac uplink_mac; // of the uplink port; the tap has the same
	be32 address; // the host's own; 0: it has none of IPv4
	uint8_t address6[IP6_ADDR_BYTES]; // likewise of IPv6; all 0: none
	uint8_t probe_address6[IP6_ADDR_BYTES]; // as probe_address
	be32 probe_address; // the host's own as well, and known to nobody but its VMs: what probes come from; 0: none
	uint16_t mtu; // of the uplink; 0: not known
	uint16_t mss; // what TCP handshakes are clamped to: what a way with the outer header carries, of IPv4 in IPv4
	uint32_t max_dip_flows; // that one DIP may have at a time; 0: as many as the table holds
	uint32_t max_dip_evictable; // and of them evictable ones (flow_state.h): beyond, its own oldest gives way
	bool
		proxy_arp; // answer ARP and ND on the uplink for local DIPs and vias (a shared segment without routes per host)
	bool proxies_members; // the same for the members of private networks alone
	struct direct_means direct;
};

// The place of an agent among the shards of its host. All 0: it is the only one.
struct agent_shard {
	uint8_t index;
	uint8_t n_others;
	uint8_t n_hops; // how often the current packet was handed over
	uint64_t others_inbound_packets; // for the load that muxes' probes are told; the edge updates it
};

struct agent {
	struct agent_settings settings;
	const struct agent_config *config; // NULL: none has ever arrived
	struct flow_table flows;
	struct fastpath *fastpath; // borrowed, for as many flows as the table; NULL: all go through muxes
	struct neighbor_table neighbors; // the gateways of IPv4
	struct neighbor_table neighbors6; // and of IPv6
	struct agent_counters counters;
	struct snat *snat; // borrowed; NULL: no SNAT here, and packets that would need it are dropped
	struct agent_fragments
		*fragments; // borrowed; NULL: what is in fragments is dropped, unless it needs no translation
	struct mono_time now;
	struct token_shares chain_limit; // by VIP
	struct pin_reports pin_reports;
	struct token_bucket probe_limit[AGENT_PORTS_MAX];
	struct strays strays;
	struct dip_flows dip_flows;
	struct idle_resets idle_resets;
	struct recovery recovery;
	struct unanswered unanswered;
	struct ending_dips ending;
	struct token_bucket mux_probe_limit;
	struct mono_time advertise_at[AGENT_PORTS_MAX]; // when the port's next router advertisement is due
	uint16_t advertise_cursor; // the VM port that is looked at next
	bool port_is_open[AGENT_PORTS_MAX];
	bool port_was_open[AGENT_PORTS_MAX]; // since the process began, which opens one after the other
	uint16_t port_mtu[AGENT_PORTS_MAX]; // of the VM's interface; 0: not known
	uint16_t least_vm_mtu; // of those; UINT16_MAX: none is known
	uint16_t uplink_mtu; // likewise
	bool has_self_calls; // a VM has had a flow to itself (resolve/self_call.h)
	bool has_open_queries; // conntrack/recovery.h. The burst path tests it together with the field above
	struct token_bucket error_limit[AGENT_PORTS_MAX];
	struct vm_macs vm_macs;
	struct token_bucket vrrp_limit[AGENT_PORTS_MAX];
	struct duplicates duplicates;
	struct refusal_log *refusals; // borrowed, one for each VM port; NULL: refusals are counted by reason only
	struct worker_log *log; // borrowed; NULL: the host has no subjects to log (conntrack/logging.h)
	struct flow_review review;
	struct flow_room room;
	struct pinning pinning;
	struct probe_ports probe_ports;
	uint32_t n_moved[AGENT_PORTS_MAX]; // moves_count
	struct probed_routes probed_routes;
	struct shaper shaper;
	struct meters *meters; // borrowed; NULL: traffic is not counted by endpoint
	struct meter_volumes volumes;
	struct agent_shard shard;
	struct flow_cache *cache; // borrowed; NULL: the kernel carries no flows (agent_cache.h)
	const struct record_table *records; // of the cache, borrowed
	struct record_sync news;
	struct agent_punts *punts; // borrowed; NULL: the uplink is not shared (cache/agent_punts.h)
	struct flow_losses losses[LOSS_SLOTS];
	struct vm_link links[AGENT_PORTS_MAX];
	uint64_t n_cached[AGENT_PORTS_MAX][2]; // packets that it has carried, by port and direction
	uint64_t n_scalar; // frames that took the scalar path
	struct failover failover;
	struct heard_notices notices;
	struct self_source self_source;
	bool passes_anywhere; // agent_passes_anywhere. Any thread may set it
	struct stick_table sticks; // borrowed (conntrack/persistence.h)
	bool has_outside_remotes[AGENT_PORTS_MAX][2]; // by family: `direct` has had a remote beyond `snat.never`
	struct direct_table direct;
	struct silent_candidates silent_candidates;
	struct mono_time chain_flooded_until[TOKEN_SHARES]; // conntrack/chain_limit.h
	uint32_t replaced_syn_acks[AGENT_REPLACED_SYN_ACKS]; // conntrack/syn_acks.h
};

// Returns true if this shard serves the VM port. The agent must have a configuration.
static inline bool agent_owns_port(const struct agent *a, uint16_t port)
{
	return a->config->shard_of_port[port] == a->shard.index;
}

// Returns true if the DIP is local and this shard serves it. The agent must have a configuration.
static inline bool agent_owns_dip(const struct agent *a, struct addr_ref dip)
{
	const uint16_t port = agent_config_lookup_dip(a->config, dip);
	return port != AGENT_NO_PORT && agent_owns_port(a, port);
}

// Returns true once all agents of the site search for a connection at any backend that balances by load. Those of 0.7.0
// ask only its bucket's owner and candidate.
static inline bool agent_passes_anywhere(const struct agent *a)
{
	return __atomic_load_n(&a->passes_anywhere, __ATOMIC_RELAXED);
}

// Returns the SNAT state as const. `const` does not reach through the agent's pointers, so the stages that only decide
// use such accessors (packet/read_only.h).
static inline const struct snat *agent_read_snat(const struct agent *a)
{
	return a->snat;
}

static inline bool agent_tracks_fragments(const struct agent *a)
{
	return a->fragments != nullptr;
}

static inline const struct addr_handles *agent_handles(const struct agent *a)
{
	return a->flows.handles;
}

static inline struct addr_ref agent_lookup_handle(const struct agent *a, const uint8_t *addr)
{
	return addr_handles_lookup(agent_handles(a), addr);
}

// Returns the 16 bytes of the IPv6 address that a handle stands for.
static inline const uint8_t *agent_addr6(const struct agent *a, struct addr_ref handle)
{
	return addr_handle_address(agent_handles(a), handle);
}

// Returns the 4 or 16 bytes of an address, as a packet has them.
static inline const uint8_t *agent_addr_bytes(const struct agent *a, const struct addr_ref *addr)
{
	return addr_ref_is_ip6(*addr) ? agent_addr6(a, *addr) : (const uint8_t *)addr;
}

static inline const uint8_t *agent_own_addr(const struct agent *a, bool is_ip6)
{
	return is_ip6 ? a->settings.address6 : (const uint8_t *)&a->settings.address;
}

// Returns the DIP of a shared host's own machine, or 0 if it has none of this family.
static inline struct addr_ref agent_machine_dip(const struct agent *a, bool is_ip6)
{
	return is_ip6 ? agent_lookup_handle(a, a->settings.address6) : addr_ref_of_ip4(a->settings.address);
}

// Returns the counter of the packets that were forwarded for a moving DIP, by this host or to it. A few DIPs may share
// one counter.
static inline uint32_t *moves_count(struct agent *a, struct addr_ref dip)
{
	return &a->n_moved[addr_map_start(dip) % AGENT_PORTS_MAX];
}
