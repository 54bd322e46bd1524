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
	// to recognize such a repetition.
	const char *requests[JOIN_ROLES];
	const char *member_tls_dir; // a machine that adds roles shows the certificate of one that it has; otherwise NULL
	uint32_t timeout_ms;
};

// Both follow redirects and outlast an election. *ret_reply is for enrol_reply_fini on success. After ERR_TIMEOUT and ERR_IO the join may
// have happened, so keep the keys. After any other error this call has changed nothing.
NODISCARD int enrol_preview(const struct enrolment *e, struct join_reply *ret_reply, struct error *err);
NODISCARD int enrol_join(const struct enrolment *e, struct join_reply *ret_reply, struct error *err);
void enrol_reply_fini(struct join_reply *reply);

// The client has the certificate of a shared mux or agent. Both can be repeated.
NODISCARD int enrol_drain(struct client *c, struct error *err); // begins the node's drain, and does not wait
NODISCARD int enrol_leave(struct client *c, struct error *err); // removes the node, whose program has stopped
