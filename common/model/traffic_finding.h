// The leader's verdict that the clients of an endpoint fail (manager/core/health/traffic_evaluator.h), and its wording.
#pragma once

#include "common/model/dip_traffic.h"
#include "common/model/event.h"

#define TRAFFIC_FINDINGS_PER_REPLY 1024

// The numbers are on the wire.
enum finding_cause {
	FINDING_OTHER, // of a newer leader
	FINDING_REFUSED,
	FINDING_UNANSWERED,
	FINDING_NO_RETURN,
	FINDING_BLOCKED, // no rule admits the port
	FINDING_FLOW_LIMIT,
	FINDING_VIP_LIMIT,
	FINDING_DENIED, // rules admit other clients than these, which is no fault
	FINDING_CAUSES
};

struct traffic_finding {
	struct traffic_key key; // with the DIP that has the most failures. FINDING_VIP_LIMIT has only the VIP
	uint32_t cause; // enum finding_cause
	uint32_t dip_port; // 0: the client's destination port
	uint32_t n_failing_dips;
	uint32_t n_dips;
	uint64_t n_failed; // connections at the failing DIPs, or packets at the muxes
	uint64_t n_served;
	uint64_t since_ms; // 1970
};

#define VIP_COUNTS_EXAMPLES 10 // of each grade
#define VIP_COUNTS_WORST_MAX (3 * VIP_COUNTS_EXAMPLES)

// The reader's VIPs by their grades (manager/core/queries/vip_grade_counts.h). A VIP counts once, under the first grade
// that fits.
struct vip_grade_counts {
	bool is_known; // false: the leader is still grading, so ask again
	uint32_t n_vips;
	uint32_t n_down;
	uint32_t n_away;
	uint32_t n_failing;
	uint32_t n_reduced;
	uint32_t n_unlisted; // faulty VIPs that are not in `worst`, and faults that are not among the reply's findings
	uint32_t n_worst;
	struct ip_addr *worst;
};

struct traffic_findings {
	uint32_t n;
	struct traffic_finding *items; // ascending by key
	bool has_more; // in a reply
	struct vip_grade_counts census; // in a reply, if it was asked for
};

struct findings_request {
	struct ip_addr vip; // unspecified: all
	struct traffic_key after; // the last one of the previous page
	bool wants_census; // and only the first VIP_COUNTS_EXAMPLES faults
};

static inline bool traffic_finding_is_fault(const struct traffic_finding *f)
{
	return f->cause != FINDING_DENIED;
}

enum fault_type; // conditions/conditions.h
enum fault_type traffic_finding_fault(const struct traffic_finding *f);

// Returns the finding's word in `status` and in the metrics, such as "port-blocked".
const char *traffic_finding_name(const struct traffic_finding *f);

// Writes the finding's endpoint, such as "203.0.113.10 tcp 80", or its VIP alone. Returns `buf`.
const char *traffic_finding_format_object(const struct traffic_finding *f, char buf[NAME_BYTES]);
#define TRAFFIC_FINDING_OBJECT_TEXT(f) traffic_finding_format_object(f, (char[NAME_BYTES]){})
#define TRAFFIC_FINDING_TEXT_BYTES 224
// Describes the finding in a sentence, with its counts. Returns `buf`.
const char *traffic_finding_format(const struct traffic_finding *f, char buf[TRAFFIC_FINDING_TEXT_BYTES]);
#define TRAFFIC_FINDING_TEXT(f) traffic_finding_format(f, (char[TRAFFIC_FINDING_TEXT_BYTES]){})

// Returns the VIP's first finding that is a fault, or NULL if it has none.
const struct traffic_finding *traffic_findings_lookup(const struct traffic_findings *list, const struct ip_addr *vip);
