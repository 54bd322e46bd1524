// What a run of the simulator is: its size, its links, its trouble. The same options and seed give the same run.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum sim_mode {
	MODE_ANANTA, // the product as it is
	MODE_MAGLEV, // this one and the next two are imitations (rivals.h)
	MODE_GLB,
	MODE_BEAMER,
};

enum router_hash { // how a router chooses among the muxes
	ROUTER_MODULO, // nearly all flows move when the number of muxes changes
	ROUTER_THRESHOLD, // each mux has a range of hashes, as in Linux (RFC 2992). A quarter to half of the flows move
	ROUTER_RESILIENT, // only the flows of the mux that leaves or returns move
};

enum sim_filters {
	FILTERS_NONE, // dedicated uplinks, and VMs
	FILTERS_ON, // servers with shared uplinks (machine.h)
	FILTERS_OFF, // the same without a flow cache, so the filters only steer
	FILTERS_EMPTIED, // the same with caches that lose their entries at random times
};

enum churn_action {
	CHURN_MUX_KILL, // `amount` muxes; they come back, empty, after half a period
	CHURN_MUX_HANG, // one mux stands still for `amount` seconds
	CHURN_DIPS, // so many DIPs change: half of them leave their VIPs, others that are out come in
	CHURN_ADD, // so many DIPs that are out come in, and none leaves
	CHURN_FAIL, // the leader takes so many DIPs out for half a period. They stay listed, and their VMs run on
	CHURN_DRAIN, // so many DIPs change between drained and not
	CHURN_FLAP, // so many DIPs leave, and come back within a second; the same ones each time
	CHURN_WEIGHTS, // so many DIPs get another weight
	CHURN_HOST_KILL, // `amount` hosts die with their VMs; some seconds later their DIPs are removed and detached
	CHURN_HOST_DIE, // `amount` hosts die with their VMs, and only the managers' health checks notice
	CHURN_AGENT_RESTART, // of so many hosts; their flow tables are kept
	CHURN_AGENT_LOSE, // the same, without
	CHURN_LEADER, // no manager leads for `amount` seconds
	CHURN_LINK, // so many nodes lose their connection to the leader for less than a second, and what was on it
	CHURN_REVOKE, // `amount` leases
	CHURN_DETACH, // so many VMs; they come back within two periods, half of them on any host
	CHURN_LATE,
	CHURN_KEYS, // a quarter of the nodes gets what comes next `amount` seconds late
	CHURN_FLOOD, // `amount` SYNs a second come to one VIP for half a period, from addresses that nobody has
	CHURN_LOCATORS, // the operator turns networks.locators off, or on again
	CHURN_MIGRATE, // so many VMs move to other hosts while they run
	CHURN_SCALE, // so many DIPs get a weight from 1 to 100, each VIP's in a command at once
	CHURN_ROLL, // so many DIPs leave their VIPs for others that are out, likewise; their VMs run on
	// The rest last `amount` seconds (failover.h).
	CHURN_POWER, // a server is off, and then boots with its saved state
	CHURN_PARTITION, // up to half of the servers reach neither the others nor the leader
	CHURN_ONE_WAY, // packets from one server to another are lost
	CHURN_PROBE_FAILS, // of one VM
	CHURN_AGENT_AWAY, // an agent restarts with its flow table
	CHURN_MUX_AWAY, // a mux restarts with its saved state, and routers go on sending to it
	CHURN_ACTIONS
};

struct churn_item {
	enum churn_action action;
	uint32_t amount;
	bool is_percent;
	double period_s;
	double first_s;
};

#define CHURN_ITEMS_MAX 32

struct sim_options {
	uint64_t seed;
	enum sim_mode mode;
	enum router_hash router_hash;
	enum sim_filters filters;
	bool has_vms; // with `filters`: the hosts keep their VMs, and only the agents have filters (shared_host.h)
	bool is_ip6;
	bool has_affinity;
	bool is_ordered;
	bool balances_load;
	uint32_t worker_delay_us; // from a frame in its ring until a worker wakes, at most
	uint32_t n_muxes;
	uint32_t n_hosts;
	uint32_t n_dips;
	uint32_t n_vips;
	uint32_t n_routers;
	uint32_t n_connections;
	uint32_t n_requests; // of each connection; 0: 2 to 5
	uint32_t udp_percent; // of the connections
	uint32_t again_percent; // of the clients whose VM is gone: they come again from the same port
	uint32_t n_reuses; // how often each TCP client outside connects again from its port, after it has finished
	uint32_t snat_percent; // of the connections: VMs open them, to servers outside
	uint32_t inner_percent; // of those: they go to VIPs instead
	uint32_t n_networks; // 0: the VMs have plain DIPs
	uint32_t locator_bits; // the length of each host's prefix; 0: members have no locators
	uint32_t private_percent; // of the connections, with networks: members open them, to private VIPs
	uint32_t snat_ports; // of a VIP, that can be leased
	uint32_t snat_max_ports; // max_ports_per_dip
	uint32_t quarantine_s;
	uint32_t out_percent; // of the DIPs that are in no VIP when it begins, if the plan moves DIPs
	double seconds; // over which connections begin
	double lifetime_min_s;
	double lifetime_max_s;
	double patience_s; // without progress for so long: the client gives up
	uint32_t uptime_s; // of all machines at the start
	double skew_s; // configuration reaches each node after up to this
	double detect_s; // until routers stop sending to a mux that died
	uint32_t delay_us; // of a link in the data centre
	uint32_t client_delay_us; // between clients and the data centre
	uint32_t jitter_us;
	uint32_t loss; // chances of a packet on a link, as fractions of 2^32
	uint32_t duplicate;
	uint32_t reorder; // late by up to 20 jitters
	uint32_t drain_s;
	uint32_t idle_s; // 0: the default
	uint32_t max_pins; // of a mux; 0: none
	uint32_t max_pps; // that a mux can do; 0: all that come
	uint32_t explain; // muxes and agents are asked about each of so many packets before it goes; 0: none
	uint32_t n_trace; // of the first broken connections
	uint32_t follow; // this connection is traced in any case; UINT32_MAX: none
	bool json;
	const char *churn_text;
	uint32_t n_churn;
	struct churn_item churn[CHURN_ITEMS_MAX];
	const char *sabotage; // a mechanism that is broken on purpose, to see that it is noticed; "" for none
};

// Ends the program with a sentence when they are wrong.
void sim_options_parse(int argc, char **argv, struct sim_options *ret_options);

// "mux-kill=1@10+5,dips=10%@10+5", or the name of a built-in plan. False: it is none, *ret_problem says where.
bool churn_parse(const char *text, struct sim_options *o, const char **ret_problem);

bool plan_has(const struct sim_options *o, enum churn_action action);

const char *sim_mode_name(enum sim_mode mode);
