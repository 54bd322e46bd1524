#include "manager/io/access/access_service.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/pod.h"
#include "common/tls/token_text.h"
#include "manager/core/access/access_draft.h"
#include "manager/core/access/access_rules.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/shares.h"
#include "manager/io/snat_stats.h"
#include "manager/io/trust/last_seen.h"

#define WRITE_COST_US 10000 // a viewer's share is sized for reads

struct access_service {
	bool is_sweeping;
};

static const struct store *store_of(const struct peer *p)
{
	return &server_readable_state(p->server)->store;
}

// Returns the peer's access token, or NULL if the peer has shown a certificate. The peer's guard has just checked the
// expiry.
static const struct access_token *token_of(const struct peer *p)
{
	return access_lookup(store_of(p), p->caller.token, 0);
}

static bool is_read_only(const struct peer *p)
{
	const struct access_token *own = token_of(p);
	return own != nullptr && own->is_read_only;
}

// ---- answers ----

static uint64_t hash_prefixes(const struct ip_prefix *list, uint32_t n, uint64_t hash)
{
	for (uint32_t i = 0; i < n; i++)
		hash = hash_bytes(&list[i].addr, sizeof list[i].addr, hash + list[i].bits);
	return hash;
}

static void describe_rights(const struct peer *p, struct access_reply *reply)
{
	const struct grant *g = store_lookup_grant(store_of(p), &p->who);
	if (g == nullptr) {
		text_copy(reply->sight, sizeof reply->sight, identity_role_name(p->who.role));
		return;
	}
	// Without "read", the other verbs decide what the tenant sees.
	const uint64_t seed = ((g->verbs & GRANT_READ) != 0 ? 0 : (uint64_t)g->verbs << 32) | g->n_vips;
	uint64_t hash = hash_prefixes(g->dips, g->n_dips, hash_prefixes(g->vips, g->n_vips, seed));
	for (uint32_t i = 0; i < g->n_tenants; i++)
		hash = hash_bytes(g->tenants[i].name, strlen(g->tenants[i].name), hash);
	text_format(reply->sight, sizeof reply->sight, "%s/%016llx", p->author, (unsigned long long)hash);
	reply->n_tenants = g->n_tenants;
	reply->tenants = g->tenants;
	reply->verbs = is_read_only(p) ? g->verbs & GRANT_READ : g->verbs;
}

// Erases the hashes of the reply's tokens, which must be copies, and sends the reply.
static void send_reply(struct peer *p, uint64_t request_id, struct access_reply reply)
{
	for (uint32_t i = 0; i < reply.n_tokens; i++) {
		memset(reply.tokens[i].hash, 0, sizeof reply.tokens[i].hash);
		memset(reply.tokens[i].previous_hash, 0, sizeof reply.tokens[i].previous_hash);
	}
	describe_rights(p, &reply);
	(void)server_send(
		p, &(struct message){ .type = MESSAGE_ACCESS_REPLY, .request_id = request_id, .access_reply = reply });
}

static void send_token(struct peer *p, uint64_t request_id, const struct access_token *t)
{
	struct access_token copy = t != nullptr ? *t : (struct access_token){};
	send_reply(p, request_id, (struct access_reply){ .n_tokens = t != nullptr, .tokens = &copy });
}

static bool is_wanted(const struct access_request *r, const struct access_token *t)
{
	return (r->name[0] == '\0' || strcmp(r->name, t->name) == 0) &&
	       (r->role == IDENTITY_NONE || r->role == t->who.role) &&
	       (r->tenant[0] == '\0' || (t->who.role == IDENTITY_TENANT && strcmp(r->tenant, t->who.name) == 0));
}

static int send_list(struct peer *p, uint64_t request_id, const struct access_request *r, struct error *err)
{
	const struct paged_array *all = &store_of(p)->access;
	const struct object_key from = object_key_of_name(OBJECT_ACCESS, r->id);
	const uint32_t limit = r->limit != 0 && r->limit < ACCESS_PER_REPLY ? r->limit : ACCESS_PER_REPLY;
	const uint64_t now_ms = server_state_ms(p->server);
	struct access_reply reply = { .tokens = memory_array(limit, sizeof *reply.tokens) };
	if (reply.tokens == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = store_seek(all, &from); i < all->n && reply.next[0] == '\0'; i++) {
		const struct access_token *t = store_at(all, i);
		if (now_ms >= t->expires_ms || !access_may_see(&p->who, t) || !is_wanted(r, t))
			continue;
		if (reply.n_tokens < limit)
			reply.tokens[reply.n_tokens++] = *t;
		else
			memcpy(reply.next, t->id, sizeof reply.next);
	}
	send_reply(p, request_id, reply);
	memory_free(reply.tokens);
	return 0;
}

static void send_gateways(struct peer *p, uint64_t request_id)
{
	const struct paged_array *all = &store_of(p)->gateways;
	struct http_gateway gateways[LIMIT_GATEWAYS];
	uint32_t n = 0;
	for (; n < all->n && n < LIMIT_GATEWAYS; n++) {
		struct identity who = { .role = IDENTITY_GATEWAY };
		gateways[n] = *(const struct http_gateway *)store_at(all, n);
		memcpy(who.name, gateways[n].name, sizeof who.name);
		gateways[n].is_connected = last_seen_count(p->server, &who) > 0;
	}
	send_reply(p, request_id, (struct access_reply){ .n_gateways = n, .gateways = gateways });
}

// ---- changes ----

static uint64_t end_of_rights_s(const struct peer *p)
{
	static const struct identity of_nodes = { .role = IDENTITY_OPERATOR, .name = POD_SITE_OPERATOR };
	const bool is_renewed = pod_is_of_site() && identity_equal(&p->certificate.identity, &of_nodes);
	return p->certificate.until_s + (is_renewed ? POD_SITE_TOKEN_DAYS * 86400ull : 0);
}

static struct access_creator creator_of(const struct peer *p)
{
	const struct access_token *own = token_of(p);
	return (struct access_creator){ p->who, own, own != nullptr ? own->expires_ms : end_of_rights_s(p) * 1000 };
}

static int draft_creation(struct peer *p, const struct access_request *r, struct change_list *changes,
                          struct error *err)
{
	char hash[FINGERPRINT_BYTES];
	const struct access_creator creator = creator_of(p);
	const struct access_draft_request wish = { .hash = hash,
		                                       .kind = r->step == ACCESS_SIGN_IN ? ACCESS_SESSION
		                                                                         : (enum access_kind)r->kind,
		                                       .name = r->name,
		                                       .role = r->role,
		                                       .tenant = r->tenant,
		                                       .person = r->person,
		                                       .ttl_s = r->ttl_s,
		                                       .is_read_only = r->step == ACCESS_CREATE_READ_ONLY };
	if (!access_is_secret(r->secret)) {
		error_set(err, ERR_INVALID, "the secret of the new token is malformed");
		return ERR_INVALID;
	}
	token_secret_hash(r->secret, hash);
	return access_draft(store_of(p), &creator, &wish, server_state_ms(p->server), changes, err);
}

static int draft_rotation(struct peer *p, const struct message *m, struct change_list *changes, struct error *err)
{
	char hash[FINGERPRINT_BYTES];
	char id[ACCESS_ID_BYTES];
	const struct access_request *r = &m->access_request;
	const struct access_creator caller = creator_of(p);
	if (strcmp(access_secret_rotated_id(r->secret, id), r->id) != 0) {
		error_set(err, ERR_INVALID, "the new secret is malformed");
		return ERR_INVALID;
	}
	// Otherwise the holder of a replaced secret could take the token back.
	if (caller.token != nullptr && !access_secret_matches(m->bearer.secret, caller.token, UINT64_MAX)) {
		error_set(err, ERR_DENIED, "this secret has been replaced, so it may not rotate tokens");
		return ERR_DENIED;
	}
	token_secret_hash(r->secret, hash);
	const struct access_rotation rotation = { r->id, hash, r->overlap_s, r->ttl_s };
	return access_draft_rotation(store_of(p), &caller, &rotation, server_state_ms(p->server), changes, err);
}

static int draft_revocation(struct peer *p, const char *id, struct change_list *changes, struct error *err)
{
	const struct store *s = store_of(p);
	struct change c = { .key = object_key_of_name(OBJECT_ACCESS, id), .is_delete = true };
	TRY(access_rules_check_right(s, &p->who, &c, err));
	const char *own = p->caller.token;
	if (is_read_only(p) && strcmp(id, own) != 0 && !access_depends_on(s, access_lookup(s, id, 0), nullptr, own))
		return error_set(err, ERR_DENIED, "a read-only token may revoke only itself and what it has created");
	return change_list_append(changes, &c) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int draft_change(struct peer *p, const struct message *m, struct change_list *changes, struct error *err)
{
	const struct access_request *r = &m->access_request;
	if (r->step == ACCESS_REVOKE)
		return draft_revocation(p, r->id, changes, err);
	return r->step == ACCESS_ROTATE ? draft_rotation(p, m, changes, err) : draft_creation(p, r, changes, err);
}

static int change_token(struct peer *p, const struct message *m, struct error *err)
{
	const struct access_request *r = &m->access_request;
	const uint64_t request_id = m->request_id;
	SCOPED(state_command_fini) struct state_command command = {};
	struct change_list *changes = &command.changes;
	const int code = draft_change(p, m, changes, err);
	if (code != 0) {
		audit_service_peer_refusal(p, object_type_of(OBJECT_ACCESS)->name, err);
		return code;
	}
	if (r->is_dry_run) {
		send_token(p, request_id, r->step == ACCESS_REVOKE ? nullptr : changes->items[changes->n - 1].access);
		return 0;
	}
	share_charge(&p->account->tat, server_now(), p->who.role != IDENTITY_OPERATOR ? WRITE_COST_US : 0);
	return commands_propose(p, request_id, changes, &command.ops, &command.terms, commands_answer, err);
}

void access_service_on_request(struct peer *p, struct message *m)
{
	const struct access_request *r = &m->access_request;
	struct error err = {};
	if (r->step == ACCESS_SHOW)
		send_token(p, m->request_id, token_of(p));
	else if (r->step == ACCESS_GATEWAYS)
		send_gateways(p, m->request_id);
	else if ((r->step == ACCESS_LIST ? send_list(p, m->request_id, r, &err) : change_token(p, m, &err)) != 0)
		commands_answer(p, m->request_id, &err, 0);
}

// ---- hooks ----

static void on_swept(const struct error *err, uint64_t version, void *user)
{
	((struct access_service *)user)->is_sweeping = false;
}

static void sweep_expired_tokens(struct server *s)
{
	struct state_command command = {};
	struct error err = {};
	if (!s->access->is_sweeping &&
	    access_rules_list_expired(&s->machine.state.store, server_state_ms(s), &command.changes) == 0 &&
	    command.changes.n > 0)
		s->access->is_sweeping = server_propose(s, &command, on_swept, s->access, &err) == 0;
	change_list_fini(&command.changes);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "access_tokens", s->machine.state.store.access.n);
	snat_stats_put(counters, n, "access_admitted", s->n_authenticated);
	snat_stats_put(counters, n, "access_refused", s->n_unauthenticated);
	snat_stats_put(counters, n, "access_throttled", s->shares->n_throttled);
}

const struct service access_service_hooks = { SERVICE_STATE(access), .second = sweep_expired_tokens, .fill = fill };
