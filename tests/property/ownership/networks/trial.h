// One sequence of steps with private networks, taken in a new site and in the model alike.
#pragma once

#include "tests/property/ownership/networks/model.h"
#include "tests/property/ownership/sequence.h"
#include "tests/property/ownership/site.h"
#include "tests/sim/random.h"

#define N_STEP_KINDS 23
#define N_CONNECTIONS 16

enum path {
	PATH_MEMBER, // from a member to an address of its subnets
	PATH_PRIVATE_VIP,
	PATH_PUBLIC_VIP, // from a machine that is no member
	PATH_OUT, // from a member to the Internet or a plain VM
	PATH_CALL, // from a member to a public VIP
	PATH_TO_ROUTE,
	PATH_FROM_ROUTE,
	PATH_FORGED, // to or from a hidden DIP, or from an address that is not the sender's
	N_PATHS
};

enum outcome { NEW_PASSED, NEW_BLOCKED, OLD_PASSED, OLD_BLOCKED, N_OUTCOMES };

struct coverage {
	uint64_t steps[N_STEP_KINDS];
	uint64_t packets[2][N_PATHS][N_OUTCOMES]; // by is_ip6
	uint64_t promises[N_PATHS]; // new connections that had to open
	uint64_t reused_blocks; // by another tenant
	uint64_t former_addresses[2]; // of deleted VMs, that the managers have passed over, and given out again
	uint64_t routed_vip_clients; // new connections from behind a route to a private VIP, which had to open
	uint64_t icmp[SITE_ERROR + 1]; // these four have arrived
	uint64_t neighbor_answers;
	uint64_t leases;
	uint64_t vrrp;
	uint64_t located; // packets that hosts sent to a locator
	uint64_t stale; // of those: their member no longer had it
	uint64_t outlived_networks; // packets of a VM whose network was deleted
};

// The client or the server of a connection.
struct end {
	int vm; // NONE: a machine of the fabric or the Internet
	unsigned run;
	unsigned n_changes; // of its network, when the connection began
	struct socket local;
	struct socket remote;
};

enum side { CLIENT, SERVER };

struct connection {
	bool is_open;
	bool must_last; // nothing has happened that may end it
	bool is_tcp;
	uint8_t ttl;
	enum site_icmp icmp; // only in a copy, for one packet
	uint32_t since_s;
	enum path path;
	struct end ends[2];
};

struct trial {
	struct site *site;
	struct model model;
	struct random random;
	struct coverage *coverage;
	struct connection connections[N_CONNECTIONS];
	struct ip_prefix blocks[N_NETWORKS]; // the first one that each network has or had. Only forgers know them
	int block_owners[16]; // of each block in the site's prefix: its last tenant + 1
	uint16_t step_idx;
	FILE *log; // for the steps; NULL: none
	char violation[512]; // the first one; "": none
};

__attribute__((format(printf, 2, 3))) void trial_fail(struct trial *t, const char *format, ...);

static inline int trial_pick(struct trial *t, int n)
{
	return (int)random_below(&t->random, (uint64_t)n);
}

// One of the bits that are set, or NONE.
int trial_pick_bit(struct trial *t, unsigned set);

// ---- steps.c ----

void steps_begin(struct trial *t);
void steps_settle(struct trial *t, uint32_t duration_s); // site_settle, with the model
struct step step_draw(struct random *r);
const char *step_name(int kind);

// False: the step is not possible now, and nothing has happened.
bool step_take(struct trial *t, const struct step *s);

// ---- traffic.c ----

// After each change of the model: notes which connections may have ended.
void traffic_on_change(struct trial *t);

// Sends packets of old and new connections, and checks where they end. The hosts that are not cut off are up to date.
void traffic_check(struct trial *t);

// ---- link.c ----

// Lets one VM speak ARP or Neighbor Discovery, DHCP and VRRP, and checks who hears what.
void link_check(struct trial *t);
