// A machine's side of joining and leaving. The secret goes only to a manager of the authority that the token pins.
#pragma once

#include "common/tls/token_text.h"
#include "common/wire/join.h"
#include "manager/clients/rpc/client.h"

struct enrolment {
	const char *manager; // ADDRESS:PORT of any manager
	struct token_text token;
	struct join_machine machine;
	uint32_t roles; // 0: those of the token. A member's preview then yields those that it lacks, perhaps none
	bool insists; // the user has named the roles, so it becomes a manager even if there are three
	// From pki_make_request, for each role. A join with the same keys can be repeated, and costs no further use. A preview needs them only
	// to recognize such a repetition. A member that only adds an address has none.
	const char *requests[JOIN_ROLES];
	const char *member_tls_dir; // a machine that adds roles shows the certificate of one that it has; otherwise NULL
	uint32_t timeout_ms;
};

// Asks the managers whether they would accept this machine, and changes nothing. It follows redirects and outlasts an
// election. On success the caller frees *ret_reply with enrol_reply_fini.
NODISCARD int enrol_preview(const struct enrolment *e, struct join_reply *ret_reply, struct error *err);
// Joins this machine to the site. It follows redirects and outlasts an election. On success the caller frees *ret_reply
// with enrol_reply_fini.
// After ERR_TIMEOUT and ERR_IO the join may have happened, so keep the keys. After any other error this call has
// changed nothing.
NODISCARD int enrol_join(const struct enrolment *e, struct join_reply *ret_reply, struct error *err);
void enrol_reply_fini(struct join_reply *reply);

// Begins the drain of a shared mux or agent, and does not wait. The client must have that node's certificate. The call
// can be repeated.
NODISCARD int enrol_drain(struct client *c, struct error *err);
// Removes a shared mux or agent whose program has stopped. The client must have that node's certificate. The call can
// be repeated.
NODISCARD int enrol_leave(struct client *c, struct error *err);
