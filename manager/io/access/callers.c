#include "manager/io/access/callers.h"

#include <string.h>

#include "common/tls/token_text.h"
#include "manager/core/access/access_rules.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/requests.h"
#include "manager/io/peers/shares.h"
#include "manager/io/trust/admission.h"

// NULL: the message has no token that is valid for it.
static const struct access_token *find_token(struct server *s, const struct message *m)
{
	char id[ACCESS_ID_BYTES];
	const uint64_t now_ms = server_state_ms(s);
	const struct access_token *t =
		access_lookup(&server_readable_state(s)->store, access_secret_id(m->bearer.secret, id), now_ms);
	if (t == nullptr)
		t = access_lookup(&server_readable_state(s)->store, access_secret_rotated_id(m->bearer.secret, id), now_ms);
	if (t == nullptr || !access_secret_matches(m->bearer.secret, t, now_ms))
		return nullptr;
	const bool signs_in = m->type == MESSAGE_ACCESS_REQUEST && m->access_request.step == ACCESS_SIGN_IN;
	return t->kind != ACCESS_CODE || signs_in ? t : nullptr;
}

// Only the leader can say that a token does not exist, because a follower may lag.
static void refuse(struct peer *p, const struct message *m)
{
	struct error err = {};
	if (m->type != MESSAGE_CLUSTER_REQUEST && server_answers_from_copy(p, m)) {
		error_set(&err, ERR_UNAVAILABLE, "token: it is not valid in the last known state, and there is no leader");
		p->server->n_unauthenticated++;
		audit_service_peer_refusal(p, message_type_name(m->type), &err);
		server_send_error(p, m->request_id, &err);
		return;
	}
	if (!server_is_serving(p->server)) {
		server_refer_to_leader(p, m);
		return;
	}
	access_refuse(&err);
	p->server->n_unauthenticated++;
	audit_service_peer_refusal(p, message_type_name(m->type), &err);
	server_send_error(p, m->request_id, &err);
}

// `t` NULL: the gateway itself. ERR_NO_MEMORY.
static int switch_caller(struct peer *p, const struct access_token *t)
{
	const struct identity *who = t != nullptr ? &t->who : &p->certificate.identity;
	const char *id = t != nullptr ? t->id : "";
	if (strcmp(p->caller.token, id) == 0 && identity_equal(&p->who, who))
		return 0;
	SERVICES_CALL(forget_peer, p);
	p->trail = (struct explain_trail){};
	p->who = *who;
	identity_format(who, p->author);
	text_copy(p->caller.token, sizeof p->caller.token, id);
	text_copy(p->caller.name, sizeof p->caller.name, t != nullptr ? t->name : "");
	text_copy(p->caller.person, sizeof p->caller.person, t != nullptr ? t->person : "");
	return shares_on_caller(p);
}

static bool admit(struct peer *p, const struct message *m)
{
	struct server *s = p->server;
	struct error err = {};
	const bool has_bearer = m->bearer.secret[0] != '\0';
	const bool is_node = (TO(p->certificate.identity.role) & TO_NODES) != 0;
	if (m->accepts_copy && !is_node && copy_reads_prepare(s))
		admission_review(s);
	if (p->state == PEER_CLOSING)
		return false;
	if (p->certificate.identity.role != IDENTITY_GATEWAY) {
		if (!has_bearer)
			return true;
		error_set(&err, ERR_DENIED, "%s may not pass on access tokens; that needs the role gateway", p->author);
		server_close_peer(p, &err);
		return false;
	}
	if (m->type == MESSAGE_PING)
		return false;
	// A manager that is cut off from the leader does not hear of revocations. It only describes itself, or
	// shows its copy.
	const bool may_evaluate = m->type == MESSAGE_CLUSTER_REQUEST || server_is_serving(s) ||
	                          server_leader_api(s)[0] != '\0' || server_answers_from_copy(p, m);
	const struct access_token *t = has_bearer && may_evaluate ? find_token(s, m) : nullptr;
	if (switch_caller(p, t) != 0) {
		server_close_peer(p, nullptr);
		return false;
	}
	memcpy(p->caller.gateway, p->certificate.identity.name, sizeof p->caller.gateway);
	p->caller.client = m->bearer.client;
	s->n_authenticated += t != nullptr;
	if (t != nullptr || !has_bearer)
		return true;
	refuse(p, m);
	return false;
}

// A read-only token may send only those messages that a viewer may send, too. False: the message has been refused.
static bool allows(struct peer *p, const struct access_token *t, const struct message *m)
{
	struct error err = {};
	if (!t->is_read_only || (message_rules_of(m->type)->roles & TO(IDENTITY_VIEWER)) != 0)
		return true;
	error_set(&err, ERR_DENIED, "the token \"%s\" of %s is read-only", t->name, p->author);
	p->server->n_denied++;
	audit_service_peer_refusal(p, message_type_name(m->type), &err);
	server_send_error(p, m->request_id, &err);
	return false;
}

// The token may have been revoked or rotated while the message waited.
static bool confirm(struct peer *p, const struct message *m)
{
	if (p->caller.token[0] == '\0')
		return true;
	const struct access_token *t = find_token(p->server, m);
	if (t != nullptr && strcmp(t->id, p->caller.token) == 0)
		return allows(p, t, m);
	refuse(p, m);
	return false;
}

static void on_accept(struct peer *p)
{
	static const struct peer_guard guard = { admit, confirm };
	p->guard = &guard;
}

const struct service callers_hooks = { .accept_peer = on_accept };
