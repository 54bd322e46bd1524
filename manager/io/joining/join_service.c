#include "manager/io/joining/join_service.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/machines/lost_server.h"
#include "manager/io/joining/application.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/snat_stats.h"

// A slot is free if it has neither a connection nor an application.
struct joining_client {
	struct server *server;
	struct conn *conn;
	struct application *application; // while its command waits
	uint64_t since_ms;
};

struct join_service {
	struct joining_client newcomers[JOIN_CLIENTS_MAX];
	bool is_sweeping;
	uint64_t n_admitted; // counters
	uint64_t n_refused;
	uint64_t n_dropped;
};

static void hang_up(struct joining_client *n)
{
	if (n->conn == nullptr)
		return;
	conn_set_user(n->conn, nullptr);
	conn_close(n->conn);
	n->conn = nullptr;
}

static void drop_client(struct joining_client *n)
{
	n->server->joins->n_dropped += n->conn != nullptr;
	hang_up(n);
}

// ---- requests ----

static void note_refusal(struct server *s, const struct application *a, const struct error *err)
{
	char object[2 * NAME_BYTES];
	const char *name = a->request.join_request.machine.name;
	text_format(object, sizeof object, "join %s", text_is_name(name) ? name : "?");
	s->joins->n_refused++;
	if (audit_service_refusal(s, a->author, a->from, object, err))
		log_warn("join-refused", "peer=%s who=%s text=\"%s\"", a->from, a->author, err->text);
}

static void conclude_join(struct joining_client *n, const struct error *err)
{
	struct application *a = n->application;
	struct message refusal = { .type = MESSAGE_ERROR, .request_id = a->request.request_id, .error = *err };
	if (err->code == ERR_NOT_LEADER) {
		refusal.type = MESSAGE_REDIRECT;
		text_copy(refusal.leader, sizeof refusal.leader, n->conn != nullptr ? server_leader_api(n->server) : "");
	} else if (err->code != 0 && err->code != ERR_TIMEOUT && err->code != ERR_UNAVAILABLE) {
		note_refusal(n->server, a, err);
	}
	if (n->conn != nullptr)
		(void)conn_send(n->conn, err->code == 0 ? &a->reply : &refusal);
	hang_up(n);
	application_fini(a);
	memory_free(a);
	n->application = nullptr;
}

static void on_result(const struct error *result, uint64_t version, void *user)
{
	struct joining_client *n = user;
	struct error err = *result;
	if (err.code == 0 && n->conn != nullptr && application_finish(n->server, n->application, &err) == 0)
		n->server->joins->n_admitted++;
	conclude_join(n, &err);
}

// The VIPs change in the same command, so the machine either joins in the lost server's place or not at all.
static int append_moved_dips(const struct store *store, const struct join *j, struct state_command *command)
{
	const struct token *token = token_lookup(store, j->token);
	if (token == nullptr || !join_roles_have(j->roles, JOIN_AGENT))
		return 0;
	const struct ip_addr old[2] = { token->replaced_addr, token->replaced_addr6 };
	const struct ip_addr new[2] = { j->machine.addr, j->machine.addr6 };
	TRY(lost_server_move_dips(store, old, new, &command->changes));
	if (store_lookup_mux(store, token->replaces) == nullptr)
		TRY(lost_server_move_preferences(store, token->replaces, j->machine.name, &command->changes));
	if (command->changes.n > 1)
		command->terms = (struct command_terms){ .since_version = store->version, .reads.extent = READ_LISTED };
	return 0;
}

static int propose_join(struct joining_client *n, struct error *err)
{
	struct application *a = n->application;
	SCOPED(state_command_fini) struct state_command command = {};
	memcpy(command.author, a->author, sizeof command.author);
	memcpy(command.from, a->from, sizeof command.from);
	if (join_append(&command.changes, &a->join) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (append_moved_dips(&n->server->machine.state.store, &a->join, &command) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return server_propose(n->server, &command, on_result, n, err);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct joining_client *n = user;
	struct error err = {};
	if (n == nullptr)
		return;
	const bool is_expected = m->type == MESSAGE_JOIN_REQUEST && n->application == nullptr;
	struct application *a = is_expected ? memory_array(1, sizeof *a) : nullptr;
	if (a == nullptr) {
		drop_client(n);
		return;
	}
	n->application = a;
	a->request = *m;
	memset(m, 0, sizeof *m);
	text_copy(a->author, sizeof a->author, "token/unknown");
	text_copy(a->from, sizeof a->from, conn_peer(c));
	if (!server_is_serving(n->server))
		err.code = ERR_NOT_LEADER;
	static const struct certificate none;
	const struct certificate *shown = conn_issuer_status(c) == ISSUER_ACCEPTED ? conn_certificate(c) : &none;
	if (err.code != 0 || application_prepare(n->server, a, shown, &err) != 0 || a->request.join_request.is_preview ||
	    propose_join(n, &err) != 0)
		conclude_join(n, &err);
}

// ---- connections ----

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct joining_client *n = user;
	if (n != nullptr)
		n->conn = nullptr;
}

static bool are_welcome(void *user)
{
	return ((const struct server *)user)->machine.state.store.tokens.n > 0;
}

static struct joining_client *find_place(struct join_service *service)
{
	struct joining_client *oldest = nullptr;
	for (struct joining_client *n = service->newcomers; n < service->newcomers + JOIN_CLIENTS_MAX; n++) {
		if (n->application == nullptr && n->conn == nullptr)
			return n;
		if (n->application == nullptr && (oldest == nullptr || n->since_ms < oldest->since_ms))
			oldest = n;
	}
	if (oldest != nullptr)
		drop_client(oldest);
	return oldest;
}

static void on_accept(struct conn *c, void *user)
{
	struct server *s = user;
	const struct joining_client fresh = { .server = s, .conn = c, .since_ms = uv_now(s->loop) };
	struct joining_client *n = find_place(s->joins);
	conn_set_user(c, n);
	if (n != nullptr) {
		*n = fresh;
	} else {
		s->joins->n_dropped++;
		conn_close(c);
	}
}

const struct conn_newcomers join_service_newcomers = {
	.are_welcome = are_welcome,
	.on_accept = on_accept,
	.handler = { .on_message = on_message, .on_close = on_close },
};

// ---- hooks ----

static void tick(struct server *s)
{
	for (struct joining_client *n = s->joins->newcomers; n < s->joins->newcomers + JOIN_CLIENTS_MAX; n++)
		if (n->conn != nullptr && uv_now(s->loop) - n->since_ms >= JOIN_CLIENT_MS)
			drop_client(n);
}

static void stop(struct server *s)
{
	for (uint32_t i = 0; i < JOIN_CLIENTS_MAX; i++)
		hang_up(&s->joins->newcomers[i]);
}

static void on_swept(const struct error *err, uint64_t version, void *user)
{
	((struct join_service *)user)->is_sweeping = false;
}

static void sweep_spent_tokens(struct server *s)
{
	struct state_command command = {};
	struct error err = {};
	if (!s->joins->is_sweeping &&
	    token_rules_list_spent(&s->machine.state.store, server_state_ms(s), &command.changes) == 0 &&
	    command.changes.n > 0)
		s->joins->is_sweeping = server_propose(s, &command, on_swept, s->joins, &err) == 0;
	change_list_fini(&command.changes);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "tokens", s->machine.state.store.tokens.n);
	snat_stats_put(counters, n, "joins_admitted", s->joins->n_admitted);
	snat_stats_put(counters, n, "joins_refused", s->joins->n_refused);
	snat_stats_put(counters, n, "joins_dropped", s->joins->n_dropped);
}

const struct service join_service_hooks = {
	SERVICE_STATE(joins), .tick = tick, .second = sweep_spent_tokens, .stop = stop, .fill = fill,
};
