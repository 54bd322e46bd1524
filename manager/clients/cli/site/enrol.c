#include "manager/clients/cli/site/enrol.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/tls/credentials.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/shell/polling.h"

SCOPED_PTR_DEFINE(struct credentials *, credentials_unref)

enum {
	ATTEMPT_MS = 6000,
	FIRST_CONTACT_MS = 2000, // a follower may not have the token yet
	DISCONNECT_MS = 2000, // the leader may not have noticed yet that a program has stopped
};

void enrol_reply_fini(struct join_reply *reply)
{
	pki_pair_fini(&(struct pki_pair){ .key = reply->issuer_key });
	reply->issuer_key = nullptr;
	message_fini(&(struct message){ .type = MESSAGE_JOIN_REPLY, .join_reply = *reply });
	*reply = (struct join_reply){};
}

static bool is_complete(const struct message *m, const struct join_request *request)
{
	const struct join_reply *r = &m->join_reply;
	if (m->type != MESSAGE_JOIN_REPLY || r->n_managers == 0)
		return false;
	bool asks_certificate = false;
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		asks_certificate |= request->requests[role] != nullptr;
	if (request->is_preview || !asks_certificate)
		return true;
	for (unsigned role = 0; role < JOIN_ROLES; role++)
		if (join_roles_have(r->roles, role) && (r->chains[role] == nullptr || request->requests[role] == nullptr))
			return false;
	return r->roles != 0 && r->authorities != nullptr &&
	       (!join_roles_have(r->roles, JOIN_MANAGER) || (r->issuer_certificate != nullptr && r->issuer_key != nullptr));
}

static bool is_unanswered(int code)
{
	return code == ERR_TIMEOUT || code == ERR_UNAVAILABLE || code == ERR_IO;
}

// Sends the request to one manager. With ERR_NOT_LEADER, *ret_reply holds a redirect.
static int send_join_request(struct credentials *credentials, const char *address, const struct message *m,
                             struct message *ret_reply, struct error *err)
{
	struct ip_addr addr;
	uint16_t port;
	if (ip_endpoint_parse(address, &addr, &port, err) != 0) // a path would mean a socket without TLS
		return ERR_INVALID;
	if (client_ask(credentials, address, ATTEMPT_MS, m, ret_reply, err) != 0)
		return error_prefix(err, "%s: ", address);
	if (ret_reply->type == MESSAGE_REDIRECT)
		return error_set(err, ERR_NOT_LEADER, "%s: the managers have no leader", address);
	if (is_complete(ret_reply, &m->join_request))
		return 0;
	message_fini(ret_reply);
	return error_set(err, ERR_IO, "%s: the answer is incomplete", address);
}

// Repeats the request until the leader answers. A repetition does not use up the token, so a request whose answer is
// lost is simply sent again.
static int ask_leader(const struct enrolment *e, struct credentials *credentials, const struct message *m,
                      struct message *ret_reply, struct error *err)
{
	const bool is_preview = m->join_request.is_preview;
	struct polling polling = polling_begin(10, 500, is_preview ? FIRST_CONTACT_MS : e->timeout_ms);
	char leader[ENDPOINT_TEXT_BYTES] = "";
	bool may_have_joined = false;
	int code;
	do {
		code = send_join_request(credentials, leader[0] != '\0' ? leader : e->manager, m, ret_reply, err);
		text_copy(leader, sizeof leader, code == ERR_NOT_LEADER ? ret_reply->leader : "");
		if (code == ERR_NOT_LEADER)
			polling.limit_ms = e->timeout_ms;
		may_have_joined = may_have_joined || (!is_preview && is_unanswered(code));
	} while ((is_unanswered(code) || code == ERR_NOT_LEADER || code == ERR_NOT_FOUND) && polling_pause(&polling));
	if (is_preview && is_unanswered(code))
		(void)error_prefix(err, "no manager answers; check the address, and that its firewall opens the port: ");
	if (code == 0)
		*err = (struct error){};
	else if (may_have_joined)
		err->code = ERR_TIMEOUT;
	else if (is_unanswered(code) || code == ERR_NOT_LEADER)
		err->code = ERR_UNAVAILABLE;
	return err->code;
}

static int request_enrolment(const struct enrolment *e, bool is_preview, struct join_reply *ret_reply,
                             struct error *err)
{
	struct message m = {
		.type = MESSAGE_JOIN_REQUEST,
		.join_request = { .machine = e->machine, .roles = e->roles, .insists = e->insists, .is_preview = is_preview }
	};
	struct message reply = {};
	SCOPED_PTR(credentials_unref) struct credentials *credentials = nullptr;
	memcpy(m.join_request.token, e->token.id, sizeof e->token.id);
	memcpy(m.join_request.secret, e->token.secret, sizeof e->token.secret);
	memcpy(m.join_request.requests, e->requests, sizeof e->requests);
	TRY(credentials_create_pinned(e->token.pin, e->member_tls_dir, &credentials, err));
	TRY(ask_leader(e, credentials, &m, &reply, err));
	*ret_reply = reply.join_reply;
	return 0;
}

int enrol_preview(const struct enrolment *e, struct join_reply *ret_reply, struct error *err)
{
	return request_enrolment(e, true, ret_reply, err);
}

int enrol_join(const struct enrolment *e, struct join_reply *ret_reply, struct error *err)
{
	return request_enrolment(e, false, ret_reply, err);
}

// Asks the leader to drain or remove this node. A removal shuts the node out before it gets the reply, so that refusal
// counts as success.
static int send_leave_request(struct client *c, bool only_drains, struct error *err)
{
	const struct message m = { .type = MESSAGE_LEAVE_REQUEST, .only_drains = only_drains };
	struct message reply;
	const int code = client_request(c, &m, MESSAGE_COMMAND_REPLY, &reply, err);
	if (code == 0 || code == ERR_NOT_FOUND || error_reason(err) == REASON_NODE_REMOVED)
		*err = (struct error){};
	return err->code;
}

int enrol_drain(struct client *c, struct error *err)
{
	return send_leave_request(c, true, err);
}

int enrol_leave(struct client *c, struct error *err)
{
	struct polling polling = polling_begin(50, 500, DISCONNECT_MS);
	int code;
	do
		code = send_leave_request(c, false, err);
	while (code == ERR_CONFLICT && polling_pause(&polling));
	return code;
}
