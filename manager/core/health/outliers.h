// Ejects a DIP that fails all its clients while other DIPs of the endpoint serve theirs, whatever its probe says.
//
//   suspect --> its agent says for how long it has served nobody --> witnesses say how many they have served in that time
//      ^                                                                          | too many for chance
//      '-- after OUTLIERS_EJECTION_S, doubling -- ejected <-- it has still served nobody
//
// Anybody can forge a failure, so failures only make a suspect. The proof is completed handshakes, which need a real
// address: the hash gives each DIP its share of them, and a suspect must have missed so many that chance cannot
// explain it. The proof must be stronger for failures that forged SYNs cause at a working DIP: incomplete handshakes,
// and those of unknown clients, which its firewall may keep out.
//
// An ejection ends early if no other DIP serves, if the DIP's part of the configuration changes, or if its agent
// comes to a verdict itself. So a rolling restart of a service does not leave its backends out.
// Nothing is replicated but the marks, which a new leader drops (health_view.h).
// Pure. All 0 is empty. Beyond OUTLIERS_MAX, or OUTLIERS_PER_VIP, further DIPs keep their share.
#pragma once

#include "common/base/mono.h"
#include "common/model/objects/health.h"
#include "common/model/objects/store.h"
#include "common/model/traffic_finding.h"

#define OUTLIERS_MAX 4096
#define OUTLIERS_PER_VIP 64
#define OUTLIERS_PER_STEP 128 // the next step continues with the rest
#define OUTLIERS_WITNESSES 3
#define OUTLIERS_ODDS 1000 // against chance
#define OUTLIERS_ODDS_FORGEABLE 1000000
#define OUTLIERS_EJECTION_S 30
#define OUTLIERS_DOUBLINGS 3
#define OUTLIERS_FORGET_S 120 // after an ejection has ended, without a further failure

struct outliers {
	uint32_t n;
	uint32_t capacity;
	struct outlier *items; // ascending by key
	uint32_t next_idx;
	uint32_t n_ejected;
	uint64_t n_ejections;
};

struct outlier_facts {
	const struct store *store;
	struct mono_time now;
	uint64_t clock_ms; // that of the generations
};

struct outlier_actions {
	uint32_t n;
	struct outlier_action {
		char host[NAME_BYTES];
		bool is_query;
		struct dip_sample query; // for the host's agent; unless is_query, it tells the agent of the verdict
		struct probe_result verdict; // for the health view, as if the host had reported it
	} items[OUTLIERS_PER_STEP];
};

// Frees all entries, and leaves *o empty.
void outliers_fini(struct outliers *o);

// Makes the DIP a suspect if all its clients fail. Repeat the call for as long as the agent's report holds.
void outliers_suspect(struct outliers *o, const struct store *store, const struct traffic_failure *f,
                      enum finding_cause cause, struct mono_time now);

// Handles an agent's own health results. A new result outdates the suspicion or ejection of that DIP.
void outliers_on_health(struct outliers *o, const char *host, const struct health_report *report);

bool outliers_is_ejected(const struct outliers *o, const struct traffic_key *key);

// Advances up to OUTLIERS_PER_STEP suspects and ejected DIPs, and overwrites *ret_actions with the resulting queries
// and verdicts. Call it about twice a second.
void outliers_step(struct outliers *o, const struct outlier_facts *f, struct outlier_actions *ret_actions);
// Handles a host's sample of a suspect or a witness, and overwrites *ret_actions with the resulting actions.
void outliers_on_sample(struct outliers *o, const struct outlier_facts *f, const char *host,
                        const struct dip_sample *sample, struct outlier_actions *ret_actions);
