// The manager derives its list of issuers itself, and only ever moves it forward. So an operator needs the CA's key to
// install an issuer, and cannot bring a retired one back.
#include "manager/io/trust/issuer_service.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "common/tls/pki.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/trust/admission.h"

enum { KEPT_CAS_MAX = 16, KEPT_TEXT_BYTES = (KEPT_CAS_MAX + 1) * FINGERPRINT_BYTES + 1 };

SCOPED_PTR_DEFINE(struct credentials *, credentials_unref)

// Writes ca.crt with this list, the present CAs (or only those with the given fingerprints), and `more`.
static int write_authorities(struct server *s, const struct issuer_list *list, const char *only, const char *more,
                             struct error *err)
{
	SCOPED_MEMORY char *text = nullptr;
	TRY(credentials_format_authorities(s->credentials, list, only, more, &text, err));
	return credentials_install_authorities(s->credentials, text, err);
}

// The holder of the old issuer was an operator, and may have added a CA. So only the manager's own CA stays, and those
// that the request names.
static int keep_authorities(struct server *s, const struct issuer_list *list, const char *own_ca, const char *named,
                            struct error *err)
{
	char kept[KEPT_TEXT_BYTES];
	struct certificate ca;
	text_copy(kept, sizeof kept, own_ca);
	while (named != nullptr && certificate_next(&named, &ca))
		if (!text_format(kept + strlen(kept), sizeof kept - strlen(kept), " %s", ca.fingerprint))
			return error_set(err, ERR_LIMIT, "at most %d CAs can stay", KEPT_CAS_MAX);
	return write_authorities(s, list, kept, "", err);
}

// Adds a CA to ca.crt. That needs issuer.share, because a CA of their own lets operators assume any identity, as a copy
// of the issuer would.
static int add_ca(struct server *s, const char *pem, struct error *err)
{
	struct certificate ca;
	if (pem == nullptr || certificate_parse(pem, &ca, nullptr) != 0 || !ca.is_authority)
		return error_set(err, ERR_INVALID, "the request has no certificate of a CA");
	if (credentials_trust(s->credentials, ca.fingerprint))
		return 0;
	if (!s->config.shares_issuer)
		return error_set(err, ERR_DENIED,
		                 "it takes a new CA from an operator only with issuer.share; set that in its configuration, "
		                 "or add the CA to its ca.crt by hand");
	return write_authorities(s, credentials_issuers(s->credentials), nullptr, pem, err);
}

// Signs a trial certificate with the issuer, and writes the fingerprint of the CA by which that certificate is valid.
static int find_ca_of(const struct server *s, const struct pki_pair *issuer, char *ret_ca, struct error *err)
{
	const uint64_t now_s = server_clock_ms() / 1000;
	const struct pki_validity validity = { now_s - PKI_SKEW_S, now_s + PKI_SKEW_S };
	const struct identity *who = &credentials_certificate(s->credentials)->identity;
	SCOPED(pki_pair_fini) struct pki_pair request = {};
	SCOPED_MEMORY char *chain = nullptr;
	SCOPED_MEMORY char *authorities = nullptr;
	SCOPED_PTR(credentials_unref) struct credentials *probe = nullptr;
	TRY(pki_make_request(&request, err));
	TRY(pki_sign_request(issuer, who, request.certificate, &validity, &chain, err));
	TRY(credentials_write_authorities(s->credentials, &authorities, err));
	TRY(credentials_create(&(struct credentials_pem){ authorities, chain, request.key }, &probe, err));
	if (!credentials_find_root(probe, ret_ca))
		return error_set(err, ERR_INVALID, "the new issuer is not valid by its ca.crt and its clock");
	return 0;
}

// The issuer is written before ca.crt, because anantactl takes a newer ca.crt as the sign of a new issuer.
static int begin_replacing(struct server *s, const struct issuer_change *c, struct error *err)
{
	const struct cluster_state *state = &s->machine.state;
	const struct pki_pair issuer = { c->certificate, c->key };
	struct issuer_list list = *credentials_issuers(s->credentials);
	struct certificate next;
	char ca[FINGERPRINT_BYTES] = "";
	char own_ca[FINGERPRINT_BYTES] = "";
	if (c->key == nullptr || c->certificate == nullptr || certificate_parse(c->certificate, &next, nullptr) != 0)
		return error_set(err, ERR_INVALID, "the request has no issuer");
	TRY(find_ca_of(s, &issuer, ca, err));
	if (!credentials_find_root(s->credentials, own_ca))
		return error_set(err, ERR_CONFLICT, "its certificate is not valid by its own ca.crt");
	struct named_issuer named = { .from_s = next.from_s };
	memcpy(named.fingerprint, next.fingerprint, sizeof named.fingerprint);
	const bool was_replacing = list.is_replacing;
	const uint64_t n_departed = state->last_manager - state->store.managers.n;
	TRY(issuer_list_begin(&list, &named, c->replaces_ca ? own_ca : "", n_departed, err));
	if (strcmp(list.outgoing_ca, ca) == 0)
		return error_set(err, ERR_CONFLICT, "the new issuer is signed by the CA that is being replaced");
	TRY(pki_write_authority(s->config.issuer.dir, &issuer, err));
	if (was_replacing) // nodes may have certificates of the CA of the interrupted replacement
		return write_authorities(s, &list, nullptr, "", err);
	return keep_authorities(s, &list, own_ca, c->authorities, err);
}

// Checks that the request is about the current issuer, because a second replacement may have begun meanwhile.
static int check_same_replacement(const struct server *s, const struct issuer_change *c, struct error *err)
{
	struct certificate meant;
	if (c->certificate != nullptr && certificate_parse(c->certificate, &meant, nullptr) == 0 &&
	    strcmp(meant.fingerprint, credentials_issuers(s->credentials)->current.fingerprint) == 0)
		return 0;
	return error_set(err, ERR_CONFLICT, "it has another issuer; is somebody else replacing it?");
}

static int finish_replacing(struct server *s, const struct issuer_change *c, struct error *err)
{
	struct issuer_list list = *credentials_issuers(s->credentials);
	char own_ca[FINGERPRINT_BYTES] = "";
	if (!credentials_find_root(s->credentials, own_ca) || strcmp(own_ca, list.outgoing_ca) == 0)
		return error_set(err, ERR_CONFLICT, "its own certificate is not renewed yet");
	issuer_list_finish(&list);
	return keep_authorities(s, &list, own_ca, c->authorities, err);
}

static int run_step(struct peer *p, const struct issuer_change *c, struct error *err)
{
	struct server *s = p->server;
	if (p->who.role != IDENTITY_OPERATOR)
		return error_set(err, ERR_DENIED, "only an operator may replace the issuer");
	if (s->config.issuer.dir[0] == '\0')
		return error_set(err, ERR_CONFLICT, "it has no \"issuer\" in its configuration");
	if (c->step == ISSUER_ADD_CA)
		return add_ca(s, c->authorities, err);
	if (c->step == ISSUER_BEGIN)
		return begin_replacing(s, c, err);
	TRY(check_same_replacement(s, c, err));
	if (c->step == ISSUER_RENEW)
		return issuer_reissue(&s->config.issuer, s->credentials, nullptr, server_clock_ms() / 1000, err);
	return finish_replacing(s, c, err);
}

static void audit_step(struct peer *p, uint32_t step)
{
	static const char *const words[] = { [ISSUER_ADD_CA] = "ca-added",
		                                 [ISSUER_BEGIN] = "issuer-installed",
		                                 [ISSUER_RENEW] = "certificate-issued",
		                                 [ISSUER_FINISH] = "issuer-retired" };
	const struct credentials *credentials = p->server->credentials;
	audit_service_note(p->server, AUDIT_RECORD, p->author, conn_peer(p->conn), words[step],
	                   IDENTITY_TEXT(&credentials_certificate(credentials)->identity),
	                   credentials_issuers(credentials)->current.fingerprint);
}

void issuer_service_on_request(struct peer *p, struct message *m)
{
	struct server *s = p->server;
	const struct issuer_change *c = &m->issuer_change;
	struct message reply = { .type = MESSAGE_ISSUER_REPLY, .request_id = m->request_id, .issuer_change = {} };
	struct error err = {};
	conn_refresh(s->credentials);
	const uint32_t n_loads = credentials_generation(s->credentials);
	if (c->step != ISSUER_SHOW && run_step(p, c, &err) == 0 && credentials_generation(s->credentials) != n_loads)
		audit_step(p, c->step);
	if (c->key != nullptr)
		explicit_bzero(c->key, strlen(c->key));
	if (err.code == 0 && s->config.issuer.dir[0] != '\0')
		(void)!credentials_read_text(s->config.issuer.dir, "ca.crt", &reply.issuer_change.certificate, &err);
	if (err.code == 0 && credentials_write_authorities(s->credentials, &reply.issuer_change.authorities, &err) == 0) {
		(void)server_send(p, &reply);
	} else {
		audit_service_peer_refusal(p, "issuer", &err);
		server_send_error(p, m->request_id, &err);
	}
	message_fini(&reply);
	if (c->step != ISSUER_SHOW)
		admission_review(s);
}
