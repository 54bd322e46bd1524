// Which health probe begins when, what its result says, and what the leader is to know of it.
//
//   store --probes_configure--> endpoints (what is reported) --> targets (what is probed)
//   probes_set_port (the VM's interface) --> due_queue --probes_next--> the edge probes --probes_on_result--> health
//   health, link --probes_next_report--> HealthReport
//
// Targets. Endpoints of one DIP that ask the same (probe_what.h) share one target; the shortest interval and
// timeout that any of them has, and the smallest `up` and `down`, are the target's. A target that stays keeps its state through
// every change of the configuration. Handshakes of TLS cost the host: a DIP with n such targets has each probed at most
// PROBE_HANDSHAKES_PER_S / n times a second.
// Times. A target is probed first within PROBE_SPREAD_MS after its interface is known to be there, by the hash of what it is, then every
// interval, 10 % more or less: probes of one moment drift apart. A few new targets of a running agent are probed at once.
// One probe of a target at a time. A VM whose interface is missing
// is unhealthy at once, and not probed; as long as nobody said whether it is there, nothing is known.
// A probe cannot reach a VM before the agent has its MAC. So a target whose MAC changes is probed anew, and that
// probe decides at once, as a first one does.
// Reports. After probes_on_link(true) one whole report as soon as every target of that moment has a first result, cut into
// parts, of which the last is_whole; before it nothing, after it what changes. While there is no link everything goes on.
// Words. The data plane of this host hears at once what a probe says of an endpoint without connections (core/path/conntrack/unanswered.h), from its first
// failure on: probes_next_word.
// Pure, time is given. Cost: probes_next and probes_on_result O(log n); a report and a change of interfaces O(n).
#pragma once

#include "common/base/due_queue.h"
#include "common/base/reserve.h"
#include "common/model/dip_traffic.h"
#include "common/model/objects/health.h"
#include "common/model/objects/store.h"
#include "hostagent/core/config/config_change.h"
#include "hostagent/core/health/probes/probe_health.h"
#include "hostagent/core/health/probes/probe_what.h"
#include "hostagent/core/snat/snat.h"

#define PROBE_SPREAD_MS 500
#define PROBE_HANDSHAKES_PER_S 10 // of one DIP
constexpr uint32_t PROBE_RETRY_US = 50000; // for a probe that may not have a socket of the reserve

enum probe_port { PROBE_PORT_UNKNOWN = 0, PROBE_PORT_OPEN, PROBE_PORT_MISSING };

struct probe_target {
	struct probe_what what;
	uint32_t interval_ms;
	uint32_t timeout_ms;
	struct probe_health health;
	enum probe_port port;
	uint8_t mac[6]; // the VM's, as configured; all 0 until it is learnt
	uint8_t tenant; // a hash of that of its VIP
	bool is_awaited; // the whole report waits for its first result
	uint64_t attempt; // that is under way; 0: none
	struct mono_time due; // the next one
};

struct probe_endpoint { // a local DIP's part in an endpoint with a probe
	struct ip_addr dip;
	struct ip_addr vip;
	uint16_t port;
	uint16_t instance_port; // endpoint_instance_port
	uint8_t protocol;
	bool is_told; // the leader that there is now knows of `told`
	bool is_new; // it came while a leader had this agent's reports, and not with the agent's start
	enum probe_verdict told;
	enum service_health said; // to the data plane
	uint32_t target;
};

static inline struct traffic_key probe_endpoint_key(const struct probe_endpoint *e)
{
	return (struct traffic_key){ .vip = e->vip, .dip = e->dip, .port = e->port, .protocol = e->protocol };
}

// The sockets of the probes that are under way, which the edge counts. They have a reserve (common/base/reserve.h).
struct probe_sockets {
	uint32_t capacity;
	uint32_t n_open;
	uint16_t n_of_tenant[UINT8_MAX + 1];
};

struct probes {
	struct probe_sockets sockets;
	uint32_t n_tenants;
	uint64_t seed;
	uint64_t n_attempts;
	uint32_t n_targets;
	uint32_t n_endpoints;
	struct probe_target *targets; // by what they are
	struct probe_endpoint *endpoints; // by DIP, VIP, protocol, port, instance
	struct due_queue queue; // targets whose port is open and that are not being probed
	bool queue_is_stale;
	bool is_up; // there is a link to a leader
	bool owes_whole; // and no whole report has been given out for it
	bool has_updates; // a report may be due
	bool has_words; // and a word
	uint32_t n_awaited;
	uint32_t n_unknown; // targets without a verdict, at the last change of the configuration
};

// Returns true if the leader has a whole report, so that further reports tell it only what changes.
static inline bool probes_are_reported(const struct probes *p)
{
	return p->is_up && !p->owes_whole;
}

void probes_init(struct probes *p, uint64_t seed);
void probes_fini(struct probes *p);

// Takes over the probes of all endpoints that have a DIP attached to `host`. ERR_NO_MEMORY: nothing was changed.
NODISCARD int probes_configure(struct probes *p, const struct store *store, const char *host, struct mono_time now);

// Do the VIPs of this change ask for other probes here than before? `store` has the change already. It costs only those VIPs.
bool probes_are_concerned(const struct store *store, const char *host, const struct config_change *change);

// Whether the interface of the DIP's VM is open; `cause` says why not. How many targets became unhealthy by it.
uint32_t probes_set_port(struct probes *p, const struct ip_addr *dip, bool is_open, const char *cause,
                         struct mono_time now);

// When the next probe is due; false: none is.
bool probes_due(struct probes *p, struct mono_time *ret_due);

// Begins the next one that is due: its target with the number of the attempt, valid until the next call of anything that changes
// *p; NULL: none is due.
const struct probe_target *probes_next(struct probes *p, struct mono_time now);

enum probe_outcome {
	PROBE_SUCCEEDED,
	PROBE_FAILED,
	PROBE_NOT_MADE, // for a reason of this host: it says nothing of the VM, and is tried again when the next one is due
};

// The target, when its health has changed by it; else NULL. A result of an attempt that is not under way (the target went, its
// interface did) is passed over.
const struct probe_target *probes_on_result(struct probes *p, const struct probe_what *what, uint64_t attempt,
                                            enum probe_outcome outcome, const char *cause, struct mono_time now);

// A link to a leader that has taken the subscription came (with the configuration used), or went.
void probes_on_link(struct probes *p, bool is_up);

// What is to be sent now, of at most `max` results, for health_report_fini; false: nothing (or no memory: then it is due at the
// next call).
bool probes_next_report(struct probes *p, uint32_t max, struct health_report *ret_report);

// What the data plane is to hear next: the endpoint, with its health in `said`; NULL: nothing. One that falls ill is doubted first.
const struct probe_endpoint *probes_next_word(struct probes *p);

// When this backend's probe has last failed; 0: never. O(n).
struct mono_time probes_last_failure(const struct probes *p, const struct traffic_key *key);

// Returns the verdict on the backend with this DIP, VIP, protocol, port and instance. It is unknown without a probe.
enum probe_verdict probes_find_verdict(const struct probes *p, const struct probe_endpoint *key);

// Gauges: probes that are due and have not begun; DIPs for which some probe fails.
uint32_t probes_n_waiting(const struct probes *p, struct mono_time now);
uint32_t probes_n_unhealthy_dips(const struct probes *p);

// ---- Internal: probe_plan.c ----

// When the first probe of a target is due that may be probed from now on.
struct mono_time probe_first_due(const struct probes *p, const struct probe_target *t, struct mono_time now);
