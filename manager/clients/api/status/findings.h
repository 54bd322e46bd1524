// What is wrong with a cluster: a list made of what its managers, muxes and agents say. `anantactl status` prints it, `anantactl doctor` adds
// the repairs.
//
// Every kind has a row in common/model/conditions/faults.h. What an operator has done on purpose (a drain,
// a withdrawn VIP) is no finding.
// Pure. Cost: O(log n) for each node, path and DIP of the facts.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/conditions/conditions.h"
#include "common/tls/certificate.h"
#include "manager/clients/rpc/cluster_view.h"

// From when a question was sent until all answers were there, by the clock of who asked; ms since 1970.
struct moment {
	uint64_t from_ms;
	uint64_t to_ms;
};

// What there is to judge. Without a leader or a copy, the managers' own words are all.
struct status_facts {
	const struct cluster_view *managers;
	const struct store *state; // NULL: neither a leader nor a copy has answered
	const struct live_view *live; // NULL unless the state is a copy. It then has all VIPs
	struct copy_source copy;
	const struct error *refusal; // set if the leader has refused the caller the state
	struct query_totals totals; // if they are known, the state may lack the VIPs that are sound, and their DIPs
	const struct node_list *nodes; // muxes and hosts; NULL likewise
	const struct event_list *events; // fetched only while a mux is down; may be NULL
	struct traffic_findings failing; // borrowed. With a census, it and the state have only examples
	const struct store *networks; // those in trouble, with the VMs that they depend on; may be NULL
	uint32_t silent_resolvers; // as in struct query_page, by the settings of that store
	const struct certificate *own; // of the person who asks; NULL: not looked at
	bool is_partial; // a tenant or a placer sees only its part of the traffic, and no settings
	uint64_t now_ms; // since 1970
	struct moment managers_asked;
	struct moment nodes_asked;
};

static inline struct query_totals status_facts_totals(const struct status_facts *facts)
{
	const struct store *s = facts->state;
	return facts->totals.is_known
	           ? facts->totals
	           : (struct query_totals){
					 .is_known = true, .n_vips = s->vips.n, .n_attached = s->dips.n, .n_stopped = s->stopped.n
				 };
}

#define FINDING_OBJECT_BYTES (16 + 2 * NAME_BYTES) // "network NAME@TENANT" is the longest

struct finding {
	const struct fault_row *kind;
	char repair[384]; // that of the kind, unless the facts allow a better one
	char what[32]; // as kind->word, but for troubles that this program does not know
	char object[FINDING_OBJECT_BYTES]; // "mux mux1", "vip 203.0.113.10"
	char text[400];
	char command[FINDING_OBJECT_BYTES + 16]; // what tells more, without "anantactl"
	uint64_t since_ms; // 0: not known
	char server[NAME_BYTES]; // whose loss would explain it; "": none
	bool is_server_down; // this is the finding that reports that loss
	char cause[FINDING_OBJECT_BYTES]; // the object of the finding that explains this one, and has its repair; "": none
	// Of a finding about a VIP, after findings_name_vips; otherwise empty:
	char vip_name[VIP_NAME_BYTES];
	char tenant[NAME_BYTES];
};

static inline const char *finding_severity_name(const struct finding *f)
{
	return f->kind->severity == SEVERITY_FAIL ? "fail" : "warn";
}

// The rest of its object: "mux1" for the kind "mux". NULL: it is about another kind.
const char *finding_name_of(const struct finding *f, const char *kind);

// False: it is not about a VIP.
bool finding_get_vip(const struct finding *f, struct ip_addr *ret_vip);

// The object, and the name of a VIP that has one: "vip 203.0.113.10 tcp 80 (web@shop)". Returns buf.
#define FINDING_SUBJECT_BYTES (FINDING_OBJECT_BYTES + 4 + VIP_NAME_BYTES + NAME_BYTES)
const char *finding_format_subject(const char *object, const char *vip_name, const char *tenant, char *buf);

struct findings {
	uint32_t n;
	uint32_t capacity;
	struct finding *items; // the worst first, those of a kind together
};

// ERR_NO_MEMORY; else for findings_fini.
NODISCARD int findings_make(const struct status_facts *facts, struct findings *ret_findings);
void findings_fini(struct findings *f);

// Gives the findings the names and tenants of those of their VIPs that the store has.
void findings_name_vips(struct findings *f, const struct store *vips);

// For those who look: adds one.
NODISCARD int findings_add(struct findings *f, enum fault_type type, uint64_t since_ms, const char *object,
                           const char *command, const char *format, ...) __attribute__((format(printf, 6, 7)));

// Replaces the repair of the finding that was just added. `code` is the result of that findings_add, and is returned. NULL changes nothing.
NODISCARD int findings_advise(struct findings *f, const char *repair, int code);

// Extends the repair of the finding that was just added by the advice to keep this VIP at its holder. `code` as above.
NODISCARD int findings_advise_holder(struct findings *f, const struct ip_addr *vip, int code);

// Names the server whose loss would explain the finding that was just added. `code` as above; NULL changes nothing.
NODISCARD int findings_blame(struct findings *f, const char *server, int code);

// The repair for a manager that was asked in vain. Only a refused TCP connection suggests that it does not run.
const char *findings_manager_repair(const struct error *why);
