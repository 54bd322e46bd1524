// Passive health, the control thread's part: a service that fails its clients (hostagent/core/health/evidence.h) is
// unhealthy for a while. docs/guides/endpoints.md has the rules.
//
//   failure --ejections_on_failure--> out --ejections_step--> in;  each change --ejections_collect--> HealthReport
//
// Only new clients can show that such a service is back, so it gets them again after EJECTION_US. These results follow
// the prober's whole report, which makes a leader forget them.
//
// The leader cannot compare a holder with its standby, which has no clients. So the holder gives way by itself, without
// proof that the standby does better. A hold-down keeps two servers that both fail from passing the address to and fro.
// Pure, time is given. At most EJECTIONS_MAX at a time: further services stay in use.
#pragma once

#include "hostagent/core/health/probes/probes.h"
#include "hostagent/core/health/bans.h"

#define EJECTION_US 30000000u
#define EJECTION_HOLD_DOWN_US 600000000u
#define EJECTIONS_MAX 1024u

struct ejection {
	struct traffic_key key;
	const char *cause;
	bool is_out;
	bool is_told; // the leader knows that it is out
	bool was_closed; // its port, when it went out
	bool gives_way; // as a holder
	bool has_left_generation;
	struct mono_time since;
	struct mono_time ended_at;
	struct mono_time held_down_at; // 0: never
	struct mono_time outlier_until; // by the verdict of the leader, which the muxes hear from this agent
};

struct ejections {
	bool may_report; // the leader has the whole report
	uint32_t n;
	uint32_t capacity;
	struct ejection *items; // with those that have just ended, or are held down
};

struct ejection_facts {
	const struct store *store;
	const char *host;
	const struct probes *probes;
	const struct listeners *listeners; // NULL: unknown
	struct mono_time now;
};

void ejections_fini(struct ejections *e);

// Ejects the service if this failure calls for it, and returns true if it has. The caller passes only failures that no
// ban explains.
bool ejections_on_failure(struct ejections *e, const struct ejection_facts *facts, const struct dip_failure *f);

// Records the leader's verdict that a backend is an outlier until this time.
void ejections_on_verdict(struct ejections *e, const struct traffic_key *key, struct mono_time until);

// Forgets all such verdicts. Call it for a new link to a leader, which repeats those that still hold.
void ejections_forget_verdicts(struct ejections *e);

// Returns true if this agent has ejected the backend.
bool ejections_is_out(const struct ejections *e, const struct traffic_key *key);

// Returns true if the leader has.
bool ejections_is_outlier(const struct ejections *e, const struct traffic_key *key, struct mono_time now);

// Ends the ejections that are over. Call it about once a second.
void ejections_step(struct ejections *e, const struct ejection_facts *facts);

// Marks all ejections as unreported. The leader has just got the whole report (may_report), or is still to get it.
void ejections_forget(struct ejections *e, bool may_report);

// Appends the changes of ejections that the leader does not know yet, and marks them as reported. If out of memory, a
// change stays due for the next call.
void ejections_collect(struct ejections *e, struct health_report *report);
