// Do the tunnels reach each DIP that gets a VIP's packets? The path probes show that a host answers at some of its DIPs
// (path_probes.h), but the routers may lack the routes of the others. So the mux sends a small probe to each DIP, or to
// its via or locator. A DIP is unreached from PATH_PROBES_DECISIVE losses in a row until its next answer. This only
// feeds the mux's status, and changes no forwarding.
//
// The muxes share the VIPs, so that an agent's load does not grow with their number: each VIP has three to five
// testers. A mux goes round the DIPs of its share, and takes the first DIPs of a changed VIP out of turn.
//
// Rate: DIP_PROBES_PER_STEP at most. Memory: about 50 bytes for each unreached DIP.
// Pure: the caller steps every PATH_PROBES_STEP_US. Threads: the control thread.
#pragma once

#include "common/model/routes/announce.h"
#include "mux/core/health/path_probes.h"

#define DIP_PROBES_PER_STEP 24
#define DIP_PROBES_RETRY_STEPS 5 // between two probes of one test
#define DIP_PROBES_PASS_STEPS 30 // between the starts of two passes, at least
#define DIP_PROBES_FIRST_DIPS 48 // of a changed VIP

struct dip_test {
	struct ip_addr dip; // unspecified: the test is free
	struct ip_addr tunnel_dst;
	struct ip_addr probed; // the DIP or its via. The worker finds a member's locator itself
	uint64_t began_us;
	uint32_t n_sent;
};

struct dip_probes {
	const struct path_probes *paths;
	const char *own_name;
	struct dip_test tests[DIP_PROBES_RETRY_STEPS * DIP_PROBES_PER_STEP];
	struct keyed_array urgent; // DIPs of changed VIPs, until their tests end
	struct keyed_array unreached;
	uint32_t step;
	uint32_t pass_began; // a step
	uint32_t vip_idx; // where the pass goes on
	uint32_t dip_idx;
};

// `paths` and `own_name` are borrowed.
void dip_probes_init(struct dip_probes *p, const struct path_probes *paths, const char *own_name);
void dip_probes_fini(struct dip_probes *p);

// Returns true if this mux is one of the three to five that test the VIP or host with this key.
bool dip_probes_is_tester(const struct store *store, const char *mux, const void *key, size_t key_bytes);

// Schedules tests for the VIPs that have changed. `store` must have the change already.
void dip_probes_on_change(struct dip_probes *p, const struct store *store, const struct tables_change *change);

// Writes the probes to send in this step, and returns their number.
uint32_t dip_probes_step(struct dip_probes *p, const struct store *store, struct mono_time now,
                         struct path_note ret_probes[DIP_PROBES_PER_STEP]);

// Records a host's answer. The note that a probe could not be sent ends its test likewise.
void dip_probes_on_answer(struct dip_probes *p, const struct path_note *answer);

// Returns true while a test that a change of this VIP has scheduled has no outcome.
bool dip_probes_is_testing(const struct dip_probes *p, const struct store *store, const struct vip_config *vip);

// Returns true if clients of the VIP fail because of unreached DIPs, and describes those in *ret_report. The DIPs of a
// lost host count only if their endpoint has no others, since the mux avoids that host.
bool dip_probes_report(const struct dip_probes *p, const struct store *store, const struct vip_config *vip,
                       struct unreached_vip *ret_report);
