// Decides which connections a manager's two ports admit, and which may stay open. Every manager decides by its own copy
// of the state.
//
// Open connections are reviewed when a revocation status changes, and when ca.crt does, which is checked twice a
// second.
#include "manager/io/trust/admission.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/shares.h"
#include "manager/io/services/members_service.h"
#include "manager/io/snat_stats.h"
#include "manager/io/trust/last_seen.h"
#include "manager/io/trust/revocation_file.h"

#define TENANT_CONNS_MAX 32 // of one certificate

enum { VOUCHED_MAX = 2 * REPLICAS_MAX };

struct admission {
	uint32_t n_vouched;
	uint64_t vouched[VOUCHED_MAX]; // members that other managers know of; a ring
	bool has_met_unknown; // a manager was refused for which nobody has vouched
	uint32_t generation; // of the credentials, at the last review
	uint64_t n_refused; // counters
	uint64_t n_refused_replicas;
	struct revocation_file revocations;
};

static int check_cutoff_of_persons(const struct server *s, const struct certificate *c, struct error *err)
{
	if (c->identity.role != IDENTITY_OPERATOR && c->identity.role != IDENTITY_VIEWER)
		return 0;
	const struct standing *cutoff =
		revocation_file_lookup_lost(&s->admission->revocations, s, &revocation_of_all_persons);
	if (cutoff == nullptr)
		cutoff = store_lookup_standing(&server_readable_state(s)->store, &revocation_of_all_persons);
	if (cutoff == nullptr || !standing_covers(cutoff, c->from_s, c->fingerprint))
		return 0;
	return error_because(err, REASON_REVOKED,
	                     "the certificate of %s is older than the site's restore; ask an operator for a new one",
	                     IDENTITY_TEXT(&c->identity));
}

static int check_revocation(const struct server *s, const struct certificate *c, struct error *err)
{
	const struct store *store = &server_readable_state(s)->store;
	TRY(check_cutoff_of_persons(s, c, err));
	TRY(standing_check(revocation_file_lookup_lost(&s->admission->revocations, s, &c->identity), c->from_s,
	                   c->fingerprint, err));
	const int code =
		standing_check(tenant_rules_lookup_revocation(store, &c->identity), c->from_s, c->fingerprint, err);
	// The revocation status of a revoked host does not show that it was removed afterwards.
	if (code != 0 && c->identity.role == IDENTITY_AGENT && store_lookup_host(store, c->identity.name) == nullptr)
		err->reason = REASON_NODE_REMOVED;
	return code;
}

// Returns true if the leader has yet to renew this identity's certificate. An outgoing issuer is accepted only for such
// identities, because its thief could sign any identity.
static bool awaits_renewal(const struct store *store, const struct identity *who)
{
	const struct grant *g = store_lookup_grant(store, who);
	const struct object_key gateway = object_key_of_name(OBJECT_GATEWAY, who->name);
	switch ((int)who->role) {
	case IDENTITY_MANAGER: return true;
	case IDENTITY_MUX: return store_lookup_mux(store, who->name) != nullptr;
	case IDENTITY_AGENT: return store_lookup_host(store, who->name) != nullptr;
	case IDENTITY_GATEWAY: return store_lookup(store, &gateway) != nullptr;
	case IDENTITY_TENANT: return g != nullptr && (g->verbs & GRANT_RENEW) != 0;
	default: return false;
	}
}

static int check_issuer(const struct server *s, const struct conn *c, struct error *err)
{
	const struct identity *who = &conn_certificate(c)->identity;
	const enum issuer_status status = conn_issuer_status(c);
	if (status == ISSUER_ACCEPTED || (status == ISSUER_OUTGOING && awaits_renewal(&s->machine.state.store, who)))
		return 0;
	return error_set(err, ERR_DENIED, "the certificate of %s is signed by a retired issuer; %s", IDENTITY_TEXT(who),
	                 identity_is_client(who->role) ? "`anantactl context create` makes a new one"
	                                               : "reset the machine and join it again, or issue a new one");
}

static bool has_left(const struct server *s, const struct identity *who)
{
	uint64_t id;
	return who->role == IDENTITY_MANAGER && text_parse_u64(who->name, 1, s->machine.state.last_manager, &id) &&
	       store_lookup_manager(&s->machine.state.store, id) == nullptr;
}

// A refused manager cannot ask whether it is still a member, so the error's reason says whether it was removed.
static int check_certificate(const struct server *s, const struct conn *c, struct error *err)
{
	if (check_revocation(s, conn_certificate(c), err) == 0 && check_issuer(s, c, err) == 0)
		return 0;
	if (has_left(s, &conn_certificate(c)->identity))
		err->reason = REASON_NODE_REMOVED;
	return err->code;
}

static int check_open(const struct server *s, const struct conn *c, struct error *err)
{
	if (conn_is_trusted(c))
		return check_certificate(s, c, err);
	return error_set(err, ERR_DENIED, "the CA of the certificate of %s is no longer in ca.crt",
	                 IDENTITY_TEXT(&conn_certificate(c)->identity));
}

bool admission_trusts(const struct server *s, const struct conn *c)
{
	return check_open(s, c, &(struct error){}) == 0;
}

// ---- the API port ----

static int check_room_of_tenant(const struct server *s, const struct certificate *c, struct error *err)
{
	if (c->identity.role != IDENTITY_TENANT || last_seen_count(s, &c->identity) < TENANT_CONNS_MAX)
		return 0;
	return error_because(err, REASON_BUSY,
	                     "%u connections of this certificate are open, which is the limit; try again later",
	                     TENANT_CONNS_MAX);
}

// Checks the source address of a node with a certificate of an outgoing issuer, so that a thief cannot get a new
// certificate in another machine's name. Machines of `init` and `join` connect from their own addresses, but a tenant's
// machines may be behind a NAT.
static int check_source(const struct peer *p, struct error *err)
{
	const struct store *store = &p->server->machine.state.store;
	const struct identity *who = &p->certificate.identity;
	struct ip_addr from;
	uint16_t port;
	if (conn_issuer_status(p->conn) != ISSUER_OUTGOING || who->role == IDENTITY_TENANT || who->role == IDENTITY_MANAGER)
		return 0;
	const struct node_info *node = store_lookup_mux(store, who->name);
	if (node == nullptr && !tenant_rules_is_tenants_agent(store, who->name))
		node = store_lookup_host(store, who->name);
	if (node == nullptr || !node->is_shared || ip_endpoint_parse(conn_peer(p->conn), &from, &port, nullptr) != 0)
		return 0;
	if (ip_addr_equal(&from, &node->addr) || ip_addr_equal(&from, &node->addr6))
		return 0;
	return error_set(err, ERR_DENIED, "while its issuer is replaced, %s must connect from its own address", p->author);
}

static void refuse_peer(struct peer *p, const struct error *err)
{
	if (err->code == ERR_DENIED) {
		p->server->admission->n_refused++;
		refusals_on_identity(p, err);
	} else {
		p->server->refused.readers++;
	}
	if (server_is_serving(p->server)) {
		server_close_peer(p, err);
		return;
	}
	// A follower may be behind. With its version, a node that was admitted again can tell.
	struct message refusal = { .type = MESSAGE_ERROR,
		                       .state_version = server_readable_state(p->server)->store.version };
	refusal.error = *err;
	(void)conn_send(p->conn, &refusal);
	server_close_peer(p, nullptr);
}

static void note_admitted(struct peer *p)
{
	p->has_expired = !certificate_is_valid(&p->certificate, server_clock_ms() / 1000);
	refusals_on_admitted(p);
}

static int admit_peer(struct peer *p, struct error *err)
{
	TRY(check_certificate(p->server, p->conn, err));
	TRY(check_source(p, err));
	TRY(check_room_of_tenant(p->server, &p->certificate, err));
	return shares_on_accept(p, err);
}

static void on_accept(struct peer *p)
{
	struct error err = {};
	if (admit_peer(p, &err) != 0) {
		refuse_peer(p, &err);
		return;
	}
	last_seen_on_accept(p);
	note_admitted(p);
}

// Checks a standby link again as if it were new, since it may have been open for months.
static void on_reuse(struct peer *p)
{
	struct error err = {};
	if (check_open(p->server, p->conn, &err) != 0 || check_source(p, &err) != 0)
		refuse_peer(p, &err);
	else
		note_admitted(p);
}

// ---- the Raft port ----

static bool is_member(const struct server *s, uint64_t id)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = s->replica != nullptr ? replica_get_servers(s->replica, servers) : 0;
	for (uint32_t i = 0; i < n; i++)
		if (servers[i].id == id)
			return true;
	return store_lookup_manager(&s->machine.state.store, id) != nullptr;
}

static bool is_vouched_for(const struct admission *a, uint64_t id)
{
	for (size_t i = 0; i < VOUCHED_MAX; i++)
		if (a->vouched[i] == id)
			return true;
	return false;
}

void admission_vouch_for(struct server *s, uint64_t id)
{
	if (!is_vouched_for(s->admission, id))
		s->admission->vouched[s->admission->n_vouched++ % VOUCHED_MAX] = id;
}

bool admission_take_unknown(struct server *s)
{
	const bool has_met_unknown = s->admission->has_met_unknown;
	s->admission->has_met_unknown = false;
	return has_met_unknown;
}

// The numbers of managers only rise. An unknown higher number may belong to a member that was added while this manager
// was away, so this manager's configuration or another manager must vouch for it. A leader that removes itself is heard
// until it has finished.
static int check_replica(struct server *s, uint64_t id, bool is_open, struct error *err)
{
	if (members_service_is_going_alone(s))
		return error_set(err, ERR_DENIED, "this manager goes on alone");
	if (is_member(s, id) || (is_open && s->replica != nullptr && replica_leader_id(s->replica) == id))
		return 0;
	if (id <= s->machine.state.last_manager)
		return error_set(err, ERR_DENIED, "manager %llu was removed from the cluster", (unsigned long long)id);
	if (is_open || manager_config_lookup(&s->config, id) != nullptr || is_vouched_for(s->admission, id))
		return 0;
	s->admission->has_met_unknown = true;
	return error_set(err, ERR_DENIED, "manager %llu is not a member of the site", (unsigned long long)id);
}

bool admission_admits_replica(const struct conn *c, uint64_t id, bool is_open, void *user)
{
	struct server *s = user;
	struct error err = {};
	if (id == 0)
		error_set(&err, ERR_DENIED, "the Raft port is for managers");
	else if (!is_open && !certificate_is_valid(conn_certificate(c), server_clock_ms() / 1000))
		error_set(&err, ERR_DENIED, "its certificate is %s",
		          certificate_state_name(conn_certificate(c), server_clock_ms() / 1000));
	else if (check_open(s, c, &err) == 0 && check_replica(s, id, is_open, &err) == 0)
		return true;
	const char *who = IDENTITY_TEXT(&conn_certificate(c)->identity);
	s->admission->n_refused_replicas++;
	if (audit_service_refusal(s, who, conn_peer(c), "raft", &err))
		log_warn("replica-refused", "peer=%s who=%s text=\"%s\"", conn_peer(c), who, err.text);
	return false;
}

// ---- reviews ----

void admission_review(struct server *s)
{
	struct error err = {};
	for (struct peer *p = s->peers; p != nullptr; p = p->next)
		if (p->state != PEER_CLOSING && check_open(s, p->conn, &err) != 0)
			refuse_peer(p, &err);
}

void admission_on_applied(struct server *s, const struct change_list *changes)
{
	struct revocation_file *f = &s->admission->revocations;
	bool needs_review = false;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		const bool is_node = c->key.kind == OBJECT_MUX || c->key.kind == OBJECT_HOST;
		needs_review |= c->key.kind == OBJECT_STANDING || (is_node && c->is_delete);
		f->is_stale |= c->key.kind == OBJECT_STANDING || c->key.kind == OBJECT_CLUSTER;
	}
	if (f->is_stale) // before the command is answered
		revocation_file_update(f, s);
	if (needs_review)
		admission_review(s);
}

void admission_on_restored(struct server *s)
{
	s->admission->revocations.is_stale = true;
	revocation_file_update(&s->admission->revocations, s);
	admission_review(s);
}

static int init(struct server *s)
{
	revocation_file_load(&s->admission->revocations, &s->config);
	return 0;
}

static void restore_revocations(struct server *s)
{
	revocation_file_propose(&s->admission->revocations, s);
}

static void fini(struct server *s)
{
	revocation_copy_fini(&s->admission->revocations.copy);
}

static void tick(struct server *s)
{
	conn_refresh(s->credentials);
	if (s->admission->generation != credentials_generation(s->credentials)) {
		s->admission->generation = credentials_generation(s->credentials);
		admission_review(s);
	}
	replica_review_peers(s->replica);
	revocation_file_update(&s->admission->revocations, s);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "ownership_open", !store_enforces_ownership(&s->machine.state.store));
	snat_stats_put(counters, n, "refused_revoked", s->admission->n_refused);
	snat_stats_put(counters, n, "refused_replicas", s->admission->n_refused_replicas);
	snat_stats_put(counters, n, "revocations_former_site", (uint32_t)s->admission->revocations.copy.former_site);
}

const struct service admission_hooks = {
	SERVICE_STATE(admission),
	.accept_peer = on_accept,
	.reuse_peer = on_reuse,
	.tick = tick,
	.fill = fill,
	.init = init,
	.fini = fini,
	.begin = restore_revocations,
	.second = restore_revocations,
};
