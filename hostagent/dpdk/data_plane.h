// The agent's data plane as the control thread sees it: ports, workers, and what they are to do.
//
//   data_plane_start --> worker runs --> set_config (again and again), tend_ports (every second) --> data_plane_stop
//
// What the worker works with is one immutable view (configuration and open ports), published by a pointer and taken back
// by RCU; so a port is closed only when the worker has let go of it, and a configuration always fits its ports.
// A VM's interface that is missing is looked for again and again; one that vanishes (the VM died) is noticed, closed, and
// opened again when it is back.
// Threads: all calls from one control thread, the main one; the worker is inside.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/bpf/cache/usage_layout.h"
#include "common/dpdk/packet_filter.h"
#include "common/base/error.h"
#include "common/dpdk/uplink/failover_watch.h"
#include "common/io/node/node_config.h"
#include "common/model/explain.h"
#include "common/packet/capture/tap.h"
#include "common/packet/gateway_set.h"
#include "hostagent/core/config/placement.h"
#include "hostagent/core/counters.h"
#include "hostagent/core/direct_vips.h"
#include "hostagent/core/duplicates.h"
#include "hostagent/core/flows/flow_table.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/health/passive.h"
#include "hostagent/core/snat/snat.h"

struct data_plane;
struct watchdog_counter;

// It outlives the data plane.
struct shard_memory {
	struct flow_table flows; // made or attached
	bool is_restored; // attached: its flows are counted as restored
	struct snat *snat;
};

struct data_plane_config {
	const struct node_config *node;
	uint16_t max_vms;
	uint32_t n_workers; // each runs one shard
	uint16_t mss;
	uint32_t max_dip_flows; // of struct agent_settings, as the next one
	uint32_t max_dip_evictable;
	bool proxy_arp;
	bool proxies_members;
	struct ip_addr probe_address; // put on the tap beside the node's own; unspecified: none
	struct ip_addr probe_address6; // likewise of IPv6
	const struct cache_memory *cache; // of a shared uplink; NULL: there is none
	struct packet_filter vm_filter; // goes with the cache
	void (*before_ports)(void *user); // called once DPDK runs; may be NULL
	void *user;
	struct shard_memory shards[AGENT_WORKERS_MAX];
	struct watchdog_counter *iterations; // one for each worker; NULL: no watchdog
	struct bgp_book *bgp_book; // NULL: the host's BGP sessions are not recorded
	uint32_t idle_sleep_us; // the longest sleep of a worker that has no flows; 0: as with flows
};

enum vm_port_state {
	VM_PORT_UNUSED,
	VM_PORT_MISSING,
	VM_PORT_FAILED,
	VM_PORT_REFUSED, // the interface is the host's own (core/config/port_guard.h)
	VM_PORT_OPEN,
	VM_PORT_STARTING, // open, and a VM may be found there in a moment
	VM_PORT_DOWN, // open, and the interface has no carrier, as tend_ports saw it last
};

// Starts DPDK, opens uplink and tap (addresses and default route on the tap), starts the worker.
NODISCARD int data_plane_start(const struct data_plane_config *config, struct data_plane **ret_dp, struct error *err);

// Stops the worker, closes all ports. NULL is fine.
void data_plane_stop(struct data_plane *dp);

uint32_t data_plane_shards(const struct data_plane *dp);
bool data_plane_has_flows(const struct data_plane *dp); // up to 100 ms ago

// Before the first configuration, the workers do not touch their flow tables. This gives each its table again, after the caller has changed it.
void data_plane_use_flows(struct data_plane *dp, const struct flow_table *tables);

// Takes `config`: ports of interfaces that left are closed, the worker goes over to it. New ones open by tend_ports. Returns the one
// before, which is the caller's and no worker reads any more; NULL: there was none.
NODISCARD struct agent_config *data_plane_set_config(struct data_plane *dp, struct agent_config *config);

// Makes the workers count usage in `ports`, which has USAGE_PORTS elements and outlives them, by a copy of this table.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int data_plane_set_usage(struct data_plane *dp, struct usage_counts *ports, const struct site_table *site);

// While it holds, the frames for the machine wait in the uplink's ring.
void data_plane_hold_uplink(struct data_plane *dp, bool holds);

// Lets balancing by load choose among all backends from now on (agent_passes_anywhere).
void data_plane_pass_anywhere(struct data_plane *dp);

// Opens the machine's port now, if the configuration has one.
void data_plane_open_machine(struct data_plane *dp);

// Returns when each worker has ended the iteration that it is in.
void data_plane_synchronize(struct data_plane *dp);

// The configuration in use; NULL before the first.
const struct agent_config *data_plane_get_config(const struct data_plane *dp);

// Closes ports whose interface has vanished and opens at most one that is missing (it takes up to 100 ms). True: there may be
// more to open, call again soon; false: in a second.
bool data_plane_tend_ports(struct data_plane *dp);

struct uplink_parts data_plane_uplink(struct data_plane *dp);

enum vm_port_state data_plane_port_state(const struct data_plane *dp, uint16_t port);

// What is wrong with the port, in words for operators; NULL: nothing is known.
const char *data_plane_port_trouble(const struct data_plane *dp, uint16_t port);

// Why no VM can have this interface, in buf of CAUSE_BYTES; NULL: one can.
const char *data_plane_judge_interface(const struct data_plane *dp, const char *interface, char *buf);

// False for an interface that only leads to a VM, so that attaching it cannot cut the host off.
bool data_plane_may_carry_host(const struct data_plane *dp, const char *interface);

enum vm_mac {
	VM_MAC_FINE, // as far as is known
	VM_MAC_SEEN, // the configuration has none, and this is it
	VM_MAC_SILENT, // the configuration has none, and the VM does not say it
	VM_MAC_OTHER, // than the configuration has
};

// Sets *ret_mac with VM_MAC_SEEN and VM_MAC_OTHER.
enum vm_mac data_plane_judge_mac(const struct data_plane *dp, uint16_t port, uint8_t ret_mac[6]);

struct gateway_sets data_plane_gateways(struct data_plane *dp);

// Addresses of this host and its VMs that other machines have, too: up to DUPLICATES_MAX; returns how many.
uint32_t data_plane_read_duplicates(const struct data_plane *dp, struct duplicate *ret_duplicates);

// An eventfd that is readable when a VM came, went, or has shown its MAC.
int data_plane_vm_events_fd(const struct data_plane *dp);

// Counters with their names, as agent_counters_read, and for each VM port vm_<interface>_rx_packets, _tx_packets. They are sums over
// the shards. With several, there are also those of each worker, and each port's worker.
uint32_t data_plane_read_counters(const struct data_plane *dp, struct counter *ret_values, uint32_t max);
uint64_t data_plane_count_drops(const struct data_plane *dp, enum drop_reason reason);

// How many load-balanced flows a local DIP has.
uint32_t data_plane_dip_flows(const struct data_plane *dp, struct addr_ref dip);

// Do clients fail at any meter (core/traffic/meters.h)?
bool data_plane_has_failures(const struct data_plane *dp);

// Up to `max` VIPs to which packets came by Fastpath (fastpath.h); returns how many it wrote.
uint32_t data_plane_read_fastpath(const struct data_plane *dp, struct fastpath_vip *ret_vips, uint32_t max);

// Returns true if state_dir has no room for further flows, or for the addresses of IPv6 flows.
bool data_plane_lacks_state_room(const struct data_plane *dp);

// What would become of a packet here (core/path/explain/agent_explain.h). ERR_NO_MEMORY; ERR_TIMEOUT: the worker does not answer.
NODISCARD int data_plane_explain(struct data_plane *dp, const struct explain_query *query,
                                 struct explain_answer *ret_answer, struct error *err);

// ---- SNAT: between the control thread and the worker ----

// Gives the worker orders, which it carries out in this order, before the packets that come then, and wakes it. Returns how many
// there was room for; the others are to be given again in a moment. An order is carried out with the configuration that was
// set before it, or a later one. A lease and a probe's result go to the DIP's shard, and all other orders to every shard.
uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n);

// Is readable when the worker has reported something.
int data_plane_report_fd(const struct data_plane *dp);

// The next report; false when there is none, and then report_fd becomes readable with the next one.
bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report);

// The SNAT of the DIP that has this slot, of data_plane_snat_slots; false when none has. Cheap enough to ask for all.
uint32_t data_plane_snat_slots(const struct data_plane *dp);
bool data_plane_read_snat(const struct data_plane *dp, uint16_t slot, struct snat_dip_status *ret_status,
                          uint32_t *ret_n_held);

// ---- Moves ----

struct agent;

// The shard's worker calls `work` between two turns, while this thread waits. False: it did not come to it.
bool data_plane_run(struct data_plane *dp, uint32_t shard, void (*work)(struct agent *a, void *arg), void *arg);

// Takes the table, and returns when the workers and the flow cache follow it.
void data_plane_set_passive(struct data_plane *dp, struct passive_table table);

uint32_t data_plane_flow_capacity(const struct data_plane *dp); // of one shard

// Has the VM sent a frame to this port, which stands by, since this was asked last? Then vm_events_fd was readable.
bool data_plane_take_first_frame(struct data_plane *dp, uint16_t port);

// Tells the uplink's segment that the address is here now, if the agent answers for it. An unspecified one is fine.
void data_plane_announce(struct data_plane *dp, const struct ip_addr *addr);

const struct direct_means *data_plane_direct_means(const struct data_plane *dp);
void data_plane_send_direct(struct data_plane *dp, const struct direct_frame *frames, uint32_t n);

// Sends the packet of moves_write_tunnel_probe.
void data_plane_probe_tunnel(struct data_plane *dp, const struct dip_info *dip, const struct ip_addr *host);

// ---- Captures ----

// Each worker notes packets in its own tap; NULL: no longer. Returns when they do not use the ones before.
void data_plane_set_capture(struct data_plane *dp, struct capture_tap *const *taps);

// The name of a port, by its number in the records of a capture: "uplink", "host", or the interface of a VM.
const char *data_plane_port_name(const struct data_plane *dp, uint16_t port);

// What the walls have refused last of the VM at this port; returns how many. It asks the worker.
uint32_t data_plane_read_refusals(struct data_plane *dp, uint16_t port, struct refusal ret_refusals[REFUSALS_KEPT]);
