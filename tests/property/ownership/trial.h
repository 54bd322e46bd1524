// One sequence of steps, taken in a new site and in the model alike.
#pragma once

#include "tests/property/ownership/model.h"
#include "tests/property/ownership/sequence.h"
#include "tests/property/ownership/site.h"
#include "tests/sim/random.h"

#define N_STEP_KINDS 23
#define N_CONNECTIONS 24

// PATH_CALL: from a VM to a VIP, which may take Fastpath.
enum path { PATH_ENDPOINT, PATH_WHOLE, PATH_SNAT, PATH_DIRECT, PATH_CALL, N_PATHS };
enum outcome { NEW_PASSED, NEW_BLOCKED, OLD_PASSED, OLD_BLOCKED, N_OUTCOMES };

struct coverage {
	uint64_t steps[N_STEP_KINDS];
	uint64_t packets[2][2][N_PATHS][N_OUTCOMES]; // by is_ip6 and is_tcp
	uint64_t batches[2]; // by is_snapshot
	uint64_t starts_elsewhere;
	uint64_t stale_interfaces;
	uint64_t reused_addresses;
	uint64_t revoked_tunnels;
	uint64_t fastpath_packets;
};

// The client or the server of a connection.
struct end {
	struct leg leg;
	// Of a VM, when the connection began:
	unsigned vm;
	unsigned run;
	int tenant;
	unsigned sources;
	bool may_turn; // its agent need not know who began: the VM had no groups at some time, or changed its tenant
};

enum side { CLIENT, SERVER };

struct connection {
	bool is_open;
	bool must_last; // nothing has happened that may end it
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
	uint16_t callers[N_VIPS][65536 - FIRST_SNAT_PORT]; // the client port of the call that had each leased port
	uint16_t step_idx;
	bool has_just_moved; // no time has passed since a VM moved
	FILE *log; // for the steps; NULL: none
	char violation[512]; // the first one; "": none
};

__attribute__((format(printf, 2, 3))) void trial_fail(struct trial *t, const char *format, ...);

static inline int trial_pick(struct trial *t, int n)
{
	return (int)random_below(&t->random, (uint64_t)n);
}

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

// Sends packets of old and new connections, and judges where they end. The nodes are up to date.
void traffic_check(struct trial *t);

// The VM sends a packet of a connection that was never allowed.
void traffic_check_made_up(struct trial *t, const struct leg *leg);
