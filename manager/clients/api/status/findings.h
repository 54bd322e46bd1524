// What is wrong with a cluster: a list made of what its managers, muxes and agents say. `anantactl status` prints it, `anantactl doctor` adds
// the repairs.
//
// Every kind has a row in common/model/conditions/faults.h. What an operator has done on purpose (a drain,
// a withdrawn VIP) is no finding.
// Pure. Cost: O(log n) for each node, path and DIP of the facts.
#pragma once

#include <stdint.h>

#include "common/model/conditions/conditions.h"
#include "common/tls/certificate.h"
#include "manager/clients/api/facts/vip_verdict.h"
#include "manager/clients/rpc/cluster_view.h"

// The time from sending a query until all answers had arrived, in ms since 1970 by the requester's clock.
struct moment {
	uint64_t from_ms;
	uint64_t to_ms;
};

// The facts to evaluate. Without a leader or a copy, there are only the managers' own answers.
struct status_facts {
	const struct cluster_view *managers;
	const struct store *state; // NULL: neither a leader nor a copy has answered
	const struct live_view *live; // NULL unless the state is a copy. It then has all VIPs
	struct copy_source copy;
	const struct error *refusal; // set if the leader has refused the caller the state
	struct query_totals totals; // if they are known, the state may lack the healthy VIPs and their DIPs
	const struct node_list *nodes; // muxes and hosts; NULL likewise
	const struct event_list *events; // fetched only while a mux is down; may be NULL
	struct traffic_findings failing; // borrowed. If its `census` is known, it and the state have only examples
	struct addr_list suspects; // borrowed: a set with all VIPs against which the muxes or `failing` say something
	const struct store *networks; // those in trouble, with the VMs that they depend on; may be NULL
	uint32_t silent_resolvers; // as in struct query_page, by the settings of that store
	uint32_t n_full_prefixes;
	struct prefix_usage full_prefixes[QUERY_PREFIXES_MAX]; // those that are nearly full
	const struct certificate *own; // of the requester; NULL: not looked at
	bool is_partial; // a tenant or a placer sees only its part of the traffic, and no settings
	uint64_t now_ms; // since 1970
	struct moment managers_asked;
	struct moment nodes_asked;
};

// Returns the numbers of VIPs and of attached and stopped DIPs. They come from facts->totals if that is known, and
// otherwise from the state.
static inline struct query_totals status_facts_totals(const struct status_facts *facts)
{
	const struct store *s = facts->state;
	return facts->totals.is_known
	           ? facts->totals
	           : (struct query_totals){
					 .is_known = true, .n_vips = s->vips.n, .n_attached = s->dips.n, .n_stopped = s->stopped.n
				 };
}

static inline struct vip_facts status_facts_of_vips(const struct status_facts *facts)
{
	return (struct vip_facts){ facts->state, &facts->failing, facts->nodes, facts->live };
}

#define FINDING_OBJECT_BYTES (16 + 2 * NAME_BYTES) // "network NAME@TENANT" is the longest

struct finding {
	const struct fault_row *kind;
	char repair[384]; // that of the kind, unless the facts allow a better one
	char what[32]; // as kind->word, but for troubles that this program does not know
	char object[FINDING_OBJECT_BYTES]; // "mux mux1", "vip 203.0.113.10"
	char text[400];
	char command[FINDING_OBJECT_BYTES + 16]; // the command that shows details, without "anantactl"
	uint64_t since_ms; // 0: not known
	char culprit[NAME_BYTES + 8]; // a server, or something else whose fault would explain it; "": none
	bool is_of_culprit; // this is the finding that reports that fault
	char cause[FINDING_OBJECT_BYTES]; // the object of the finding that explains this one, and has its repair; "": none
	bool is_summed_up; // by that finding, so that a view need not list it
	// Of a finding about a VIP, after findings_name_vips; otherwise empty:
	char vip_name[VIP_NAME_BYTES];
	char tenant[NAME_BYTES];
};

static inline const char *finding_severity_name(const struct finding *f)
{
	return f->kind->severity == SEVERITY_FAIL ? "fail" : "warn";
}

// Returns the name of the finding's object without its kind, such as "mux1" for the kind "mux". Returns NULL if the
// finding is about another kind of object.
const char *finding_name_of(const struct finding *f, const char *kind);

// Stores the address of the VIP that the finding is about in *ret_vip. Returns false if it is not about a VIP.
bool finding_get_vip(const struct finding *f, struct ip_addr *ret_vip);

#define FINDING_SUBJECT_BYTES (FINDING_OBJECT_BYTES + 4 + VIP_NAME_BYTES + NAME_BYTES)
// Formats a finding's object, followed by the name of a VIP that has one: "vip 203.0.113.10 tcp 80 (web@shop)". `buf`
// has FINDING_SUBJECT_BYTES. Returns buf.
const char *finding_format_subject(const char *object, const char *vip_name, const char *tenant, char *buf);

struct findings {
	uint32_t n;
	uint32_t capacity;
	struct finding *items; // the worst first, those of a kind together
};

// Evaluates the facts, and returns the sorted findings in *ret_findings. After a success, the caller frees them with
// findings_fini. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int findings_make(const struct status_facts *facts, struct findings *ret_findings);
void findings_fini(struct findings *f);

// Fills in the VIP's name and tenant for each finding about a VIP that `vips` contains.
void findings_name_vips(struct findings *f, const struct store *vips);

// Appends a finding of this type, with a formatted text and the type's default repair. The functions that evaluate the
// facts call this. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int findings_add(struct findings *f, enum fault_type type, uint64_t since_ms, const char *object,
                           const char *command, const char *format, ...) __attribute__((format(printf, 6, 7)));

// Replaces the repair of the finding that was just added, unless `repair` is NULL. `code` is the result of that
// findings_add, and is returned.
NODISCARD int findings_advise(struct findings *f, const char *repair, int code);

// Extends the repair of the finding that was just added with the advice to keep this VIP at its holder. `code` is the
// result of that findings_add, and is returned.
NODISCARD int findings_advise_holder(struct findings *f, const struct ip_addr *vip, int code);

// Records the culprit whose fault would explain the finding that was just added, unless `culprit` is NULL. That is the
// name of a server, or a kind and a name, as in "router 10.0.0.1". `code` is the result of that findings_add, and is
// returned.
NODISCARD int findings_blame(struct findings *f, const char *culprit, int code);

// Makes the finding that was just added the cause of all those that blame this culprit. `code` is the result of that
// findings_add, and is returned.
NODISCARD int findings_explain(struct findings *f, const char *culprit, int code);

// Returns the repair for a manager whose query has failed with `why`. Only a refused TCP connection suggests that the
// manager is not running.
const char *findings_manager_repair(const struct error *why);
