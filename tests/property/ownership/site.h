// The product in the ownership test: the managers' state, a mux and the agents, joined by a network without delay or loss.
//
// Commands change only the managers' state. Nodes learn of them in site_settle, so that one update can hold many changes.
#pragma once

#include "hostagent/core/path/moves/moves.h"
#include "hostagent/io/snat/snat_control.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/state/locator_plan.h"
#include "tests/property/ownership/world.h"

#define SITE_MESSAGES_MAX 256
#define SITE_LINKS_MAX 128

struct data_plane {
	struct agent agent;
};

struct site_host {
	struct site *site;
	const char *name;
	bool is_on;
	bool is_revoked; // its agent runs on with the configuration that it has
	bool is_cut_off; // likewise, and the fabric still takes its routes
	unsigned interfaces; // that exist, as bits
	struct distribution subscription;
	struct store store;
	struct snat_image saved_leases;
	struct addr_handles *handles;
	void *flow_file;
	struct agent_config *config;
	struct agent_config *spare;
	struct snat_control snat;
	struct moves moves;
	struct data_plane dp;
};

// One end of a connection between two agents.
struct site_link {
	struct site_host *host;
	struct site_link *peer;
	bool is_open;
};

struct site_message {
	enum { SITE_OPEN, SITE_BYTES, SITE_CLOSE, SITE_STEP } kind;
	struct site_host *host;
	struct site_link *link;
	void *bytes; // of SITE_STEP: a struct dip_info
	size_t n_bytes;
};

enum site_kind {
	SITE_ROUTES_STAY, // with a VM's first host
	SITE_ROUTES_FOLLOW,
	SITE_NETWORKS, // routes follow, and tenants may have private networks
	SITE_LOCATORS, // likewise, and each host has a prefix for the locators of members
};

struct site {
	struct site_host hosts[N_HOSTS];
	bool is_ip6;
	bool network_follows; // a DIP's route follows its VM
	bool has_networks;
	bool has_prefixes;
	struct locator_plan locator_plan;
	uint64_t n_located; // packets that hosts have sent to a locator
	uint64_t n_stale; // of those: the locator was no longer that of their member
	uint64_t seed;
	struct mono_time now;
	char texts[N_ADDRESSES][IP_ADDR_TEXT_BYTES];
	struct ip_addr addrs[N_ADDRESSES];
	int routes[N_DIPS]; // the host to which the network sends each DIP's packets; NONE: any host that has it attached
	struct cluster_state state;
	struct error refusal; // of the last command
	uint64_t lease_floor;
	struct fixture *mux;
	struct distribution mux_subscription;
	struct site_link links[SITE_LINKS_MAX];
	uint32_t n_links; // that were ever made
	struct site_message messages[SITE_MESSAGES_MAX];
	uint32_t n_messages;
	const struct flow_record *extra_flow; // the old host of a move hands it over with its own; NULL: none
};

// Where a packet ended.
struct arrival {
	const char *loss; // the cause; NULL: it arrived
	struct place place;
	struct site_packet packet; // as it arrived
	struct socket left_as; // its source on the uplink of its VM's host, even if it was lost; all 0 in a tunnel
};

extern const char *const site_tenants[N_TENANTS];

// A new cluster with its nodes and grants. Each tenant has the certificates tenant/NAME and placer/NAME.
struct site *site_create(uint64_t seed, bool is_ip6, enum site_kind kind);
void site_destroy(struct site *s);

// The /24 or /64 of an address.
struct ip_prefix site_subnet_of(const struct site *s, int address);

static inline struct mac site_mac(unsigned number)
{
	return (struct mac){ { 2, 0, 0, 1, (uint8_t)(number >> 8), (uint8_t)number } };
}

// Applies the changes as one command, and takes them. The author "" is the leader. False: it was refused.
bool site_apply(struct site *s, const char *author, struct change *changes, uint32_t n);

// Brings all nodes up to date, and lets time pass.
void site_settle(struct site *s, uint32_t duration_s);

// The new leader has the state from a snapshot.
void site_change_leader(struct site *s);

// The next update of each node is a snapshot.
void site_resubscribe(struct site *s);

// From a VM with this MAC address, or from the network.
struct arrival site_send(struct site *s, struct place from, const struct mac *mac, const struct site_packet *p);

// Carries a packet from node to node. Its verdict is that of `host`.
struct arrival site_carry(struct site *s, int host, struct agent_packet p);
// In a tunnel from a host's address to a DIP.
struct arrival site_send_tunneled(struct site *s, int host, int dip, const struct site_packet *p);

// ---- site_host.c ----

void site_host_start(struct site_host *h, bool keeps_flows);
void site_host_stop(struct site_host *h);
void site_host_on_update(struct site_host *h, struct distribution_update *u);
void site_host_tick(struct site_host *h, uint64_t elapsed_us);

// The agent's port for the interface, or AGENT_NO_PORT; and the way back.
uint16_t site_host_port(const struct site_host *h, int interface);
int site_interface_number(const char *name);

// A VM that migrates sends its first frame.
void site_host_on_frame(struct site_host *h, int interface);

// Delivers the agents' messages about moves until there are no more.
void site_exchange_messages(struct site *s);
