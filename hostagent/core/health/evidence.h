// Do real clients fail at one DIP of an endpoint? docs/reference/connection-counters.md explains the rules to operators.
//
// There are two ways to a verdict. A streak is the failures since the last success, and finds a dead service however little traffic it has.
// A period's share finds a service that fails for some of many clients. During a flood there is no verdict: the flood may be the cause, and
// to blame the DIP would pass it on to the others.
// Pure; time is given.
#pragma once

#include "common/base/mono.h"
#include "common/model/dip_traffic.h"
#include "hostagent/core/health/clients.h"

#define EVIDENCE_PERIOD_S 5u
#define EVIDENCE_SHARE_FAILURES 10u // sure ones in a period, and a quarter of its connections
#define EVIDENCE_FLOOD_ATTEMPTS 100u // doubtful ones in a period,
#define EVIDENCE_FLOOD_CLIENTS 8u // or so many of their sources
#define EVIDENCE_FLOOD_S 10u // the VM recovers from a flood within this time
#define EVIDENCE_TOGETHER_S 10u
#define EVIDENCE_SENDER_S 10u // a refused sender counts as failing for so long, since no answer may ever clear it

// How likely it is that a failed attempt was a real client's.
enum credibility {
	CREDIBLE_NOT, // it looks like a scan or a flood
	CREDIBLE_HARDLY, // it timed out without a retransmission: an impatient client, or a well-made flood
	CREDIBLE_LIKELY,
	CREDIBLE_SURELY, // it was retransmitted, or the DIP has served its client before
};

struct failed_attempt {
	enum traffic_outcome outcome;
	enum credibility credibility;
	uint64_t client_hash;
	bool is_of_served_client;
	struct mono_time begun;
	bool is_datagram;
};

struct failure_tally {
	uint32_t n[TRAFFIC_OUTCOMES];
	struct client_set clients;
	bool hits_served_client;
	bool has_relapse; // a client was served between two of its failures
	bool has_sure_failure;
	bool has_joint_failure; // two clients that had been served began to fail within EVIDENCE_TOGETHER_S
	struct mono_time lost_client_at; // when the last such client began to fail
};

// A failure with the details that stay on this host.
struct dip_failure {
	struct traffic_failure report;
	bool may_be_ban; // a few addresses fail, always, and in a way that a firewall or a forger can cause
	uint32_t n_clients; // that fail, up to CLIENTS_FEW + 1
	uint32_t span_s; // from the streak's first attempt to its last
	uint32_t unserved_s;
	uint32_t other_served_s; // how long ago a client that does not fail was served, or CLIENTS_NEVER
	uint32_t other_flow_s; // the same for a packet of such a client's open flow
};

// All 0 at first.
struct evidence {
	bool has_served;
	struct mono_time served_at;
	struct mono_time failed_at;
	struct mono_time first_tried_at; // by an attempt that has failed
	struct mono_time flood_end;
	struct failure_tally streak;
	struct mono_time streak_first; // when its attempts began
	struct mono_time streak_last;
	struct served_clients served;
	bool wants_flows; // until the next evaluation, by evidence_on_open_flow
	uint32_t other_flow_s; // the least of those so far
	struct failure_tally last_period;
	struct evidence_period {
		struct mono_time end;
		struct failure_tally sure; // and the successes
		uint32_t n_credible; // with the successes
		uint32_t n_doubtful;
		uint64_t doubtful_clients;
	} period;
};

// Records a success, which ends the streak of failures.
static inline void evidence_on_served(struct evidence *e, struct mono_time now)
{
	e->has_served = true;
	e->served_at = now;
	e->streak = (struct failure_tally){};
	e->period.sure.n[TRAFFIC_COMPLETED]++;
	e->period.n_credible++;
}

// Records a failed attempt in the period and the streak, as far as its credibility allows.
void evidence_on_failed(struct evidence *e, const struct failed_attempt *attempt, struct mono_time now);

// Returns true if a refused datagram of an older flow should count as a failure. That counts once a second, and once
// for each new address.
bool evidence_wants_refusal(const struct evidence *e, uint64_t client_hash, struct mono_time now);

// Adds the client to those that the DIP has served last.
void evidence_on_client_served(struct evidence *e, struct client client, struct mono_time now);
// Records how long a client's open flow has been idle, unless that client is among the failing ones.
void evidence_on_open_flow(struct evidence *e, struct client client, uint32_t idle_s);

// Evaluates the evidence, and returns true if clients fail. It then fills in all of *ret_failure but its key. A failure
// that is_early is no verdict yet.
// Call it once a second. `n_pending` is the number of handshakes without an outcome yet.
bool evidence_evaluate(struct evidence *e, uint64_t n_pending, struct mono_time now, struct dip_failure *ret_failure);

// Fills in the sample's fields about the streak of failures.
void evidence_sample(const struct evidence *e, struct mono_time now, struct dip_sample *sample);
