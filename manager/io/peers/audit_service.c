// Writes the server's audit record (manager/audit/audit.h) and its archive, and answers requests for their pages.
#include "manager/io/peers/audit_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/base/token_bucket.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/core/clock/clock_record.h"
#include "manager/core/trust/share.h"
#include "manager/io/peers/archive_feed.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/shares.h"
#include "manager/io/snat_stats.h"

#define PRUNE_MS (3600 * 1000ull)
#define READINGS_MAX 16 // that wait, of operators and viewers, and again of all tenants
#define READINGS_PER_TENANT 4

struct audit_reading {
	struct audit_reading *next;
	struct server *server;
	struct peer *peer; // NULL: gone
	uint64_t request_id;
	uint64_t time_ms; // of the state when the reading began
	bool is_of_tenant;
	struct identity who;
};

struct audit_service {
	struct audit *record;
	struct archive_feed feed;
	struct token_bucket refusals; // that may be written
	uint64_t n_left_out; // of those, since the last line that says so
	uint64_t prune_ms; // by the loop's clock
	struct audit_reading *readings;
};

static int init(struct server *s)
{
	token_bucket_init(&s->audit->refusals, SERVER_REFUSALS_PER_S, SERVER_REFUSALS_BURST, server_now());
	TRY(audit_create(s->loop, &s->config.audit, s->config.data_dir, s->config.id, &s->audit->record));
	s->audit->feed.archive = archive_create(s->audit->record, s->config.id);
	return s->audit->feed.archive != nullptr ? 0 : ERR_NO_MEMORY;
}

// Returns the name of the series for an identity's records, or NULL if it has none of its own. `buf` has
// AUDIT_SHARE_BYTES. Muxes and agents are too many for a series each, so they share one.
static const char *format_share(enum identity_role role, const char *name, char *buf)
{
	if (role == IDENTITY_OPERATOR || role == IDENTITY_MANAGER)
		return nullptr;
	if (role == IDENTITY_MUX || role == IDENTITY_AGENT)
		return "nodes";
	text_format(buf, AUDIT_SHARE_BYTES, "%s-%s", identity_role_name(role), name);
	return buf;
}

static const char *share_of(const struct server *s, const char *who, char *buf)
{
	struct identity identity;
	if (identity_parse(who, &identity, nullptr) != 0)
		return nullptr;
	const struct identity owner = share_owner(&s->machine.state.store, &identity);
	return format_share(owner.role, owner.name, buf);
}

void audit_service_note(struct server *s, enum audit_series_kind series, const char *who, const char *from,
                        const char *what, const char *object, const char *text)
{
	char share[AUDIT_SHARE_BYTES];
	const struct audit_author author = { server_clock_ms(), who, from, share_of(s, who, share), nullptr };
	audit_add(s->audit->record, series, &author, what, object, text);
}

static bool may_note_refusal(struct server *s, const char *who)
{
	struct account *a = shares_lookup(s, who);
	const bool is_client = a != nullptr && a->role != IDENTITY_MUX && a->role != IDENTITY_AGENT;
	if (!token_bucket_take(is_client ? &a->refusals : &s->audit->refusals, server_now())) {
		++*(is_client ? &a->n_left_out : &s->audit->n_left_out);
		return false;
	}
	return true;
}

bool audit_service_refusal(struct server *s, const char *who, const char *from, const char *object,
                           const struct error *err)
{
	if (!may_note_refusal(s, who))
		return false;
	audit_service_note(s, AUDIT_ACCESS, who, from, "refused", object, err->text);
	return true;
}

static void note_for_peer(const struct peer *p, enum audit_series_kind series, const char *what, const char *object,
                          const char *text)
{
	char share[AUDIT_SHARE_BYTES];
	const struct audit_author author = { server_clock_ms(), p->author, conn_peer(p->conn),
		                                 share_of(p->server, p->author, share), &p->caller };
	audit_add(p->server->audit->record, series, &author, what, object, text);
}

void audit_service_peer_note(const struct peer *p, const char *what, const char *object, const char *text)
{
	note_for_peer(p, AUDIT_RECORD, what, object, text);
}

void audit_service_peer_refusal(const struct peer *p, const char *object, const struct error *err)
{
	if (may_note_refusal(p->server, p->author))
		note_for_peer(p, AUDIT_ACCESS, "refused", object, err->text);
}

static void note_left_out(struct server *s, const char *share, uint64_t *n_left_out)
{
	char text[64];
	const struct audit_author author = { server_clock_ms(), "", "", share, nullptr };
	text_format(text, sizeof text, "%llu further refusals", (unsigned long long)*n_left_out);
	audit_add(s->audit->record, AUDIT_ACCESS, &author, "refusals-left-out", share != nullptr ? share : "", text);
	*n_left_out = 0;
}

static void tick(struct server *s)
{
	char share[AUDIT_SHARE_BYTES];
	if (s->audit->n_left_out > 0)
		note_left_out(s, nullptr, &s->audit->n_left_out);
	for (const struct role_accounts *r = s->shares->roles; r < s->shares->roles + IDENTITY_ROLES; r++) {
		for (uint32_t i = 0; i < r->accounts.n; i++) {
			struct account *a = r->accounts.items[i];
			if (a->n_left_out > 0)
				note_left_out(s, format_share(a->role, a->name, share), &a->n_left_out);
		}
	}
	if (uv_now(s->loop) >= s->audit->prune_ms) {
		if (s->audit->prune_ms != 0 && s->machine.state.store.version != 0) // at the start, the settings may be stale
			archive_prune(s->audit->feed.archive, s->machine.state.store.settings.snat_log_s);
		s->audit->prune_ms = uv_now(s->loop) + PRUNE_MS;
		audit_prune(s->audit->record);
	}
}

// ---- commands ----

static void add_note(struct event_list *notes, struct cluster_event note)
{
	const int code = event_list_append(notes, &note);
	(void)code; // the command's changes are still recorded
}

static void add_revocations(const struct snat_op_list *ops, struct event_list *notes)
{
	for (const struct snat_op *op = ops->items; op < ops->items + ops->n; op++)
		if (op->kind == SNAT_REVOKE)
			add_note(notes,
			         event_make(EVENT_LEASES_REVOKED,
			                    ip_addr_is_unspecified(&op->vip) ? IP_ADDR_TEXT(&op->dip)
			                                                     : IP_ENDPOINT_TEXT(&op->vip, op->first_port),
			                    "%s", ip_addr_is_unspecified(&op->vip) ? "all of this DIP" : "that of this port"));
}

// Returns the private address of each change's member. The audit record outlasts the blocks of networks, so members
// must be named now.
static json_t *name_members(const struct cluster_state *state, const struct change_list *changes)
{
	json_t *names = state->store.networks.n > 0 ? json_array() : nullptr;
	for (uint32_t i = 0; names != nullptr && i < changes->n; i++) {
		const struct object_key *key = &changes->items[i].key;
		const struct network *network = block_index_lookup(&state->index.blocks, &key->addr);
		const bool is_member = network != nullptr && key->kind != OBJECT_BLOCK_REST;
		json_array_append_new(names,
		                      is_member ? json_string(NETWORK_DIP_TEXT(network, &key->addr, true)) : json_null());
	}
	return names;
}

void audit_service_on_entry(struct server *s, const struct apply_result *result)
{
	archive_feed_on_entry(&s->audit->feed, &s->machine.state, result);
}

void audit_service_on_restored(struct server *s)
{
	archive_feed_on_restored(&s->audit->feed, &s->machine.state);
}

struct archive *audit_service_archive(const struct server *s)
{
	return s->audit->feed.archive;
}

void audit_service_checkpoint(struct server *s)
{
	archive_checkpoint(s->audit->feed.archive, s->audit->feed.time_ms);
}

void audit_service_on_command(const struct authored_command *done, void *user)
{
	struct server *s = user;
	const struct state_command *command = done->command;
	const struct store *store = &s->machine.state.store;
	char share[AUDIT_SHARE_BYTES];
	const struct audit_author author = { command->time_ms, command->author, command->from,
		                                 share_of(s, command->author, share), &command->caller };
	SCOPED(event_list_fini) struct event_list notes = {};
	audit_service_on_entry(s, done->result); // first, so that the export ends with the change itself
	if (command->ops.n > 0)
		add_revocations(&command->ops, &notes);
	if (command->restore.is_last)
		add_note(&notes, event_make(EVENT_CLUSTER_RESTORED, "cluster", "from a backup with %u VIPs", store->vips.n));
	if (store->schema != done->schema_before)
		add_note(&notes,
		         event_make(EVENT_SCHEMA_RAISED, "cluster", "from %u to %u", done->schema_before, store->schema));
	audit_add_command(s->audit->record, &author, done->entry, store->version, &done->result->before,
	                  &done->result->after, &notes, name_members(&s->machine.state, &done->result->after));
}

// ---- queries ----

static int send_page(const struct audit_reading *r, const struct audit_page *page)
{
	struct server *s = r->server;
	const struct mono_time began = server_now();
	const struct sight sight = peer_sight(r->peer);
	SCOPED_MEMORY char *seen = r->is_of_tenant ? archive_feed_filter(&sight, page->kind, page->lines) : nullptr;
	struct message m = { .type = MESSAGE_AUDIT_REPLY, .request_id = r->request_id, .audit = *page };
	m.audit.lines = r->is_of_tenant ? seen : page->lines;
	if (m.audit.lines == nullptr)
		return ERR_NO_MEMORY;
	if (page->kind != AUDIT_RECORD && !server_is_serving(s)) { // it may lag behind the leader
		m.audit.gap_since_ms = page->gap_until_ms != 0 ? page->gap_since_ms : r->time_ms;
		m.audit.gap_until_ms = UINT64_MAX;
	}
	m.uncertain_times = clock_record_get_uncertain(&s->machine.clock, server_clock_ms());
	if (r->is_of_tenant && r->peer->account != nullptr)
		account_charge_work(r->peer->account, began);
	(void)conn_send(r->peer->conn, &m);
	return 0;
}

static void on_page(const struct audit_page *page, void *user)
{
	struct audit_reading *r = user;
	struct server *s = r->server;
	struct audit_reading **at = &s->audit->readings;
	struct error err = {};
	while (*at != r)
		at = &(*at)->next;
	*at = r->next;
	if (r->peer != nullptr && (page == nullptr || send_page(r, page) != 0)) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		server_send_error(r->peer, r->request_id, &err);
	}
	memory_free(r);
	server_release(s);
}

static int check_room(const struct audit_reading *r, struct error *err)
{
	uint32_t n = 0;
	uint32_t n_own = 0;
	for (const struct audit_reading *other = r->server->audit->readings; other != nullptr; other = other->next) {
		n += other->is_of_tenant == r->is_of_tenant;
		n_own += r->is_of_tenant && identity_equal(&other->who, &r->who);
	}
	if (n < READINGS_MAX && n_own < READINGS_PER_TENANT)
		return 0;
	return error_because(err, REASON_BUSY,
	                     "%u readings of the audit record are waiting, which is the limit; try again later",
	                     n < READINGS_MAX ? n_own : n);
}

static int begin_reading(struct peer *p, uint64_t request_id, const struct audit_page *request, bool is_of_archive,
                         struct error *err)
{
	struct server *s = p->server;
	const struct sight sight = peer_sight(p);
	const struct audit_reading reading = { .next = s->audit->readings,
		                                   .server = s,
		                                   .peer = p,
		                                   .request_id = request_id,
		                                   .time_ms = s->audit->feed.time_ms,
		                                   .is_of_tenant = !sight_is_whole(&sight),
		                                   .who = share_owner(&s->machine.state.store, &p->who) };
	TRY(check_room(&reading, err));
	const bool has_kind = is_of_archive ? request->kind >= AUDIT_EVENT_LOG && request->kind < AUDIT_SERIES
	                                    : request->kind == AUDIT_RECORD;
	if (!has_kind || request->since_ms > UINT32_MAX * 1000ull)
		return error_set(err, ERR_INVALID, "the audit record has no such page");
	SCOPED_MEMORY struct audit_reading *r = memory_copy(&reading, sizeof reading);
	int code = ERR_NO_MEMORY;
	if (r != nullptr && is_of_archive)
		code = archive_read(s->audit->feed.archive, request, r->is_of_tenant ? sight.grant : nullptr, on_page, r);
	else if (r != nullptr)
		code = audit_read(s->audit->record, request, on_page, r);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->audit->readings = TAKE(r);
	s->n_open++;
	return 0;
}

void audit_service_on_request(struct peer *p, uint64_t request_id, const struct audit_page *request)
{
	struct error err = {};
	if (begin_reading(p, request_id, request, false, &err) != 0)
		server_send_error(p, request_id, &err);
}

void audit_service_on_archive_request(struct peer *p, uint64_t request_id, const struct audit_page *request)
{
	struct error err = {};
	if (begin_reading(p, request_id, request, true, &err) != 0)
		server_send_error(p, request_id, &err);
}

static void forget_peer(struct peer *p)
{
	for (struct audit_reading *r = p->server->audit->readings; r != nullptr; r = r->next)
		if (r->peer == p)
			r->peer = nullptr;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct audit_counts counts = audit_counts(s->audit->record);
	snat_stats_put(counters, n, "audit_records", counts.n_written);
	snat_stats_put(counters, n, "archive_lines", counts.n_archived);
	snat_stats_put(counters, n, "archive_lost", counts.n_not_archived);
	snat_stats_put(counters, n, "audit_lost", counts.n_lost);
	snat_stats_put(counters, n, "audit_not_exported", counts.n_not_exported);
	const uint64_t now_s = server_clock_ms() / 1000;
	const uint64_t span_s = now_s > counts.kept_since_s ? now_s - counts.kept_since_s : 1;
	snat_stats_put(counters, n, "audit_span_us", counts.kept_since_s != 0 ? span_s * 1000000 : 0);
}

static void fini(struct server *s)
{
	archive_destroy(s->audit->feed.archive);
	audit_destroy(s->audit->record);
}

const struct service audit_service_hooks = {
	SERVICE_STATE(audit), .init = init, .fini = fini, .tick = tick, .forget_peer = forget_peer, .fill = fill,
};
