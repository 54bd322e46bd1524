#include "manager/io/joining/tenant_renewal.h"

#include "common/base/scope.h"
#include "manager/io/joining/application.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/renewal_service.h"
#include "manager/io/trust/last_seen.h"

static int renew_tenant(struct peer *p, const char *request, char **ret_chain, struct error *err)
{
	struct certificate c;
	const struct identity *who = &p->certificate.identity;
	const struct grant *g = store_lookup_grant(&p->server->machine.state.store, who);
	const uint64_t now_s = server_clock_ms() / 1000;
	if (now_s >= p->certificate.until_s)
		return error_set(err, ERR_DENIED, "the certificate of %s has expired", p->author);
	const bool may_renew = g != nullptr && (g->verbs & GRANT_RENEW) != 0;
	const bool is_due = issuer_finds_tenant_due(&p->certificate, now_s) || (may_renew && renewal_service_is_behind(p));
	if (request == nullptr || !is_due)
		return 0;
	if (!may_renew)
		return error_set(err, ERR_CONFLICT,
		                 "the grant of %s lacks the verb \"renew\", so its certificate must be replaced by hand",
		                 p->author);
	TRY(application_sign_tenant(p->server, who->name, request, ret_chain, err));
	TRY(certificate_parse(*ret_chain, &c, err));
	renewal_service_note_issued(p->server, p->author, conn_peer(p->conn), &c);
	return 0;
}

static int fill_reply(struct peer *p, const struct join_request *request, struct join_reply *reply, struct error *err)
{
	TRY(application_list_managers(&p->server->machine.state.store, reply, err));
	TRY(credentials_write_authorities(p->server->credentials, &reply->authorities, err));
	if (p->certificate.identity.role != IDENTITY_GATEWAY)
		return renew_tenant(p, request->tenant_request, &reply->tenant_chain, err);
	return renewal_service_sign_gateway(p, request->requests[JOIN_GATEWAY], &reply->chains[JOIN_GATEWAY], err);
}

void tenant_renewal_on_request(struct peer *p, struct message *m)
{
	struct message reply = { .type = MESSAGE_JOIN_REPLY, .request_id = m->request_id, .join_reply = {} };
	struct error err = {};
	renewal_service_note_generation(p, m->issuer_generation);
	last_seen_on_generation(p);
	if (fill_reply(p, &m->join_request, &reply.join_reply, &err) != 0)
		server_send_error(p, m->request_id, &err);
	else
		(void)server_send(p, &reply);
	message_fini(&reply);
}
