// Renews certificates automatically, if the manager has an issuer (common/tls/issuer.h). Each manager renews its own.
// The leader asks the muxes and agents whose certificates are due (common/io/rpc/renewal.h). It signs only the requests
// that it has asked for, and only for the identity of the connection. A node whose certificate has expired gets nothing
// but a renewal.
#include "manager/io/peers/renewal_service.h"

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "common/tls/certificate_text.h"
#include "common/tls/server_names.h"
#include "manager/io/clock/clock_watch.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

#define ASKS_PER_TICK 10 // a signature takes the loop some milliseconds
#define RETRY_MAX_MS (3600 * 1000ull)
#define REPLACING_RETRY_MS 5000 // of a node that lacks the newest list of issuers, since an operator waits for it

struct renewal_service {
	uint64_t own_after_ms; // of uptime: its own certificate is not renewed before
	uint64_t gateway_event_after_ms;
	uint32_t n_loads; // of the credentials, at the last tick
	uint64_t n_steps; // of the site's time, likewise
	uint64_t n_issued; // counters
	uint64_t n_failed;
};

// Pauses go on while the machine is suspended, because certificates age then, too.
static uint64_t uptime_ms(void)
{
	return clock_ms(CLOCK_BOOTTIME);
}

// Returns the uptime of the next try after a failure. Several tries fit into the remaining half of a certificate's
// life.
static uint64_t retry_ms(const struct server *s)
{
	const uint64_t ms = s->config.issuer.life_s * 1000ull / 16;
	return uptime_ms() + (ms < RETRY_MAX_MS ? ms : RETRY_MAX_MS);
}

static void note_failure(struct server *s, const char *whose, const char *why)
{
	const struct cluster_event e = event_make(EVENT_CERTIFICATE_NOT_RENEWED, whose, "%s", why);
	s->renewal->n_failed++;
	log_warn("certificate-not-renewed", "who=%s text=\"%s\"", whose, why);
	event_service_add(s, &e);
}

void renewal_service_note_issued(struct server *s, const char *author, const char *from, const struct certificate *c)
{
	char text[ERROR_TEXT_BYTES];
	text_format(text, sizeof text, "until %s, fingerprint %s", CERTIFICATE_TIME_TEXT(c->until_s), c->fingerprint);
	s->renewal->n_issued++;
	audit_service_note(s, AUDIT_RECORD, author, from, "certificate-issued", IDENTITY_TEXT(&c->identity), text);
}

static void renew_own(struct server *s)
{
	struct error err = {};
	bool is_renewed;
	if (uptime_ms() < s->renewal->own_after_ms)
		return;
	const int code = issuer_renew_own(&s->config.issuer, s->credentials, server_clock_ms() / 1000, &is_renewed, &err);
	const char *who = IDENTITY_TEXT(&credentials_certificate(s->credentials)->identity);
	if (code != 0)
		note_failure(s, who, err.text);
	else if (is_renewed)
		renewal_service_note_issued(s, who, "", credentials_certificate(s->credentials));
	if (code != 0 || is_renewed)
		s->renewal->own_after_ms = retry_ms(s);
	s->renewal->n_loads = credentials_generation(s->credentials);
}

// Returns the first second from which a new certificate of the peer escapes its earlier revocations.
static uint64_t first_good_s(const struct peer *p)
{
	const struct standing *standing = store_lookup_standing(&p->server->machine.state.store, &p->certificate.identity);
	return standing != nullptr ? standing->revoked_ms / 1000 + 1 : 0;
}

static uint64_t own_generation(const struct server *s)
{
	return issuer_list_generation(credentials_issuers(s->credentials));
}

// A new list alone does not replace a certificate of an outgoing issuer.
void renewal_service_note_generation(struct peer *p, uint64_t generation)
{
	const bool is_outgoing = generation != 0 && conn_issuer_status(p->conn) == ISSUER_OUTGOING;
	p->issuer_generation = is_outgoing ? ISSUER_LIST_NO_GENERATION : generation;
}

bool renewal_service_is_behind(const struct peer *p)
{
	const struct server *s = p->server;
	return s->config.issuer.dir[0] != '\0' && p->issuer_generation != 0 && p->issuer_generation < own_generation(s);
}

static bool is_due(const struct peer *p, uint64_t now_s)
{
	if (!issuer_finds_due(&p->server->config.issuer, &p->certificate, now_s) && !renewal_service_is_behind(p))
		return false;
	return now_s >= first_good_s(p);
}

// New files, such as a list of issuers or a renewed CA, need not wait for the pause that follows a renewal. Nor does a
// step of the site's time. A node whose renewal is under way is not asked at once, because it would make a second key,
// which the certificate on its way does not fit.
static void end_pauses(struct server *s)
{
	struct renewal_service *r = s->renewal;
	if (r->n_loads == credentials_generation(s->credentials) && r->n_steps == s->start.clock->clock.n_steps)
		return;
	r->n_loads = credentials_generation(s->credentials);
	r->n_steps = s->start.clock->clock.n_steps;
	if (!certificate_is_valid(credentials_certificate(s->credentials), server_clock_ms() / 1000))
		r->own_after_ms = 0;
	for (uint32_t i = 0; i < s->roster->n; i++) {
		struct peer *p = s->roster->items[i]->peer;
		p->renew_after_ms = p->renewal != RENEWAL_NONE ? uptime_ms() + REPLACING_RETRY_MS : 0;
	}
}

static void ask_to_renew(struct peer *p)
{
	p->renewal = RENEWAL_ASKED;
	p->renew_after_ms = renewal_service_is_behind(p) ? uptime_ms() + REPLACING_RETRY_MS : retry_ms(p->server);
	(void)server_send(p, &(struct message){ .type = MESSAGE_RENEW_ASK });
}

static void tick(struct server *s)
{
	const uint64_t now_s = server_clock_ms() / 1000;
	const uint64_t now_ms = uptime_ms();
	uint32_t n_asked = 0;
	end_pauses(s);
	renew_own(s);
	for (uint32_t i = 0; s->config.issuer.dir[0] != '\0' && n_asked < ASKS_PER_TICK && i < s->roster->n; i++) {
		struct peer *p = s->roster->items[i]->peer;
		if (now_ms >= p->renew_after_ms && is_due(p, now_s)) {
			ask_to_renew(p);
			n_asked++;
		}
	}
}

void renewal_service_on_expired(struct peer *p)
{
	struct error err = {};
	if (p->renew_after_ms == 0) {
		ask_to_renew(p);
		return;
	}
	if (server_clock_ms() / 1000 < p->certificate.from_s)
		error_set(&err, ERR_DENIED, "certificate refused: not valid before %s (%s)",
		          CERTIFICATE_TIME_TEXT(p->certificate.from_s), p->author);
	else
		error_set(&err, ERR_DENIED, "certificate refused: expired on %s (%s)",
		          CERTIFICATE_DAY_TEXT(p->certificate.until_s), p->author);
	refusals_on_identity(p, &err);
	server_close_peer(p, &err);
}

void renewal_service_on_failure(struct peer *p, const char *why)
{
	if (p->renewal == RENEWAL_NONE)
		return;
	p->renewal = RENEWAL_NONE;
	note_failure(p->server, p->author, why);
	if (p->has_expired)
		renewal_service_on_expired(p);
}

static int sign_node_request(struct peer *p, const char *request, struct message *reply, struct error *err)
{
	const struct server *s = p->server;
	const uint64_t now_s = server_clock_ms() / 1000;
	TRY(issuer_sign(&s->config.issuer, &p->certificate.identity, request, now_s, first_good_s(p), &reply->pem, err));
	TRY(certificate_parse(reply->pem, &p->renewed, err));
	return credentials_write_authorities(s->credentials, &reply->authorities, err);
}

void renewal_service_on_request(struct peer *p, const char *request)
{
	if (p->renewal != RENEWAL_ASKED)
		return;
	SCOPED(message_fini) struct message m = { .type = MESSAGE_RENEW_REPLY };
	struct error err = {};
	if (sign_node_request(p, request != nullptr ? request : "", &m, &err) != 0) {
		renewal_service_on_failure(p, err.text);
		return;
	}
	p->renewal = RENEWAL_SIGNED;
	p->renewed_generation = own_generation(p->server);
	renewal_service_note_issued(p->server, p->author, conn_peer(p->conn), &p->renewed);
	(void)server_send(p, &m);
}

static int sign_gateway_request(struct peer *p, const char *request, uint64_t now_s, char **ret_chain,
                                struct error *err)
{
	const struct issuer *issuer = &p->server->config.issuer;
	char names[SERVER_NAMES_BYTES];
	const struct object_key key = object_key_of_name(OBJECT_GATEWAY, p->who.name);
	const struct http_gateway *listed = store_lookup(&p->server->machine.state.store, &key);
	TRY(conn_server_names(p->conn, names, err));
	if (names[0] == '\0' && listed != nullptr) // an earlier CA was not valid for its address
		server_names_of_url(listed->url, names);
	TRY(issuer_sign_server(issuer, &p->certificate.identity, names, request, now_s, first_good_s(p), ret_chain, err));
	return certificate_parse(*ret_chain, &p->renewed, err);
}

// The leader also records a failure as an event, but only once in a while, because a gateway asks every few seconds.
int renewal_service_sign_gateway(struct peer *p, const char *request, char **ret_chain, struct error *err)
{
	struct server *s = p->server;
	const uint64_t now_s = server_clock_ms() / 1000;
	if (request == nullptr || p->renewal == RENEWAL_SIGNED || !is_due(p, now_s))
		return 0;
	if (sign_gateway_request(p, request, now_s, ret_chain, err) != 0) {
		if (uptime_ms() >= s->renewal->gateway_event_after_ms) {
			s->renewal->gateway_event_after_ms = retry_ms(s);
			note_failure(s, p->author, err->text);
		}
		return err->code;
	}
	p->renewal = RENEWAL_SIGNED;
	renewal_service_note_issued(s, p->author, conn_peer(p->conn), &p->renewed);
	return 0;
}

void renewal_service_on_installed(struct peer *p)
{
	if (p->renewal == RENEWAL_SIGNED)
		p->certificate = p->renewed;
	if (p->renewal == RENEWAL_SIGNED && p->issuer_generation != 0)
		p->issuer_generation = p->renewed_generation;
	p->renewal = RENEWAL_NONE;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "certificates_issued", s->renewal->n_issued);
	snat_stats_put(counters, n, "certificates_not_renewed", s->renewal->n_failed);
	snat_stats_put(counters, n, "issuer_generation", own_generation(s));
	snat_stats_put(counters, n, "issuer_renewal_days", issuer_renewal_days(&s->config.issuer));
	snat_stats_put(counters, n, "issuer_replacing", credentials_issuers(s->credentials)->is_replacing);
}

const struct service renewal_service_hooks = {
	SERVICE_STATE(renewal),
	.tick = tick,
	.fill = fill,
};
