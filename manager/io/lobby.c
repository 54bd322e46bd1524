#include "manager/io/lobby.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/program.h"
#include "common/tls/trusted_time.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/manager_poll.h"

enum { WAITING_MS = 5000, REQUESTERS_MAX = 256 };

struct asker {
	struct lobby_run *run;
	struct conn *conn; // NULL: free
};

struct lobby_run {
	struct lobby *lobby;
	char leader[ENDPOINT_TEXT_BYTES]; // "": none was found
	uint32_t n_members;
	struct replica_info members[REPLICAS_MAX]; // of that leader
	struct asker askers[REQUESTERS_MAX];
};

// ---- finding the leader ----

static void learn_from(struct lobby_run *run, const struct cluster_reply *other)
{
	if (other->stage != STAGE_MEMBER || other->cluster_id == 0 || other->is_yielding)
		return;
	for (const struct replica_info *m = other->replicas; m < other->replicas + other->n_replicas; m++) {
		if (other->is_leader || m->id == other->leader_id)
			lineage_remember(&run->lobby->others, m->id, m->api);
		if (other->is_leader && m->id == other->id)
			memcpy(run->leader, m->api, sizeof run->leader);
	}
	if (!other->is_leader)
		return;
	run->n_members = other->n_replicas;
	memcpy(run->members, other->replicas, sizeof run->members);
}

static void list_others(struct manager_poll *poll, void *user)
{
	const struct lobby *l = ((struct lobby_run *)user)->lobby;
	const char *own = manager_config_lookup(l->config, l->config->id)->api;
	for (uint32_t i = 0; i < l->others.n_managers; i++)
		if (strcmp(l->others.managers[i].api, own) != 0)
			manager_poll_add(poll, l->others.managers[i].api);
}

static void on_reply(const struct conn *c, const struct cluster_reply *reply, void *user)
{
	struct lobby_run *run = user;
	learn_from(run, reply);
	if (run->lobby->on_reply != nullptr && !run->lobby->is_done)
		run->lobby->on_reply(reply, run->lobby->user);
}

// ---- answering ----

static void send_description(const struct lobby_run *run, struct conn *c, uint64_t request_id)
{
	const struct lobby *l = run->lobby;
	struct message m = { .type = MESSAGE_CLUSTER_REPLY, .request_id = request_id };
	const bool has_leader = run->leader[0] != '\0';
	m.cluster.id = l->config->id;
	m.cluster.stage = STAGE_NEW;
	m.cluster.n_replicas = has_leader ? run->n_members : l->config->n_replicas;
	memcpy(m.cluster.replicas, has_leader ? run->members : l->config->replicas, sizeof m.cluster.replicas);
	text_copy(m.cluster.program_version, sizeof m.cluster.program_version, ANANTA_VERSION);
	if (l->describe != nullptr)
		l->describe(&m.cluster, l->user);
	(void)conn_send(c, &m);
}

static void take_repair(struct lobby *l, struct conn *c, const struct message *m)
{
	struct error err = {};
	if (conn_certificate(c)->identity.role != IDENTITY_OPERATOR || conn_issuer_status(c) != ISSUER_ACCEPTED)
		error_set(&err, ERR_DENIED, "only an operator may repair a site");
	else if (m->repair.step != REPAIR_FOUND || l->on_found == nullptr)
		error_set(&err, ERR_CONFLICT, "this manager has no state");
	else
		l->on_found(l->user);
	if (err.code != 0)
		(void)conn_send_error(c, m->request_id, &err);
	else
		(void)conn_send(c, &(struct message){ .type = MESSAGE_COMMAND_REPLY, .request_id = m->request_id });
}

static void on_request(struct conn *c, struct message *m, void *user)
{
	const struct asker *a = user;
	if (a == nullptr || m->type == MESSAGE_PING)
		return;
	struct lobby_run *run = a->run;
	struct lobby *l = run->lobby;
	const bool is_from_manager = conn_certificate(c)->identity.role == IDENTITY_MANAGER;
	if (m->type == MESSAGE_CLUSTER_REQUEST && !(is_from_manager && l->is_apart)) {
		send_description(run, c, m->request_id);
	} else if (m->type == MESSAGE_REPAIR_REQUEST) {
		take_repair(l, c, m);
	} else {
		struct message redirect = { .type = MESSAGE_REDIRECT, .request_id = m->request_id };
		memcpy(redirect.leader, run->leader, sizeof redirect.leader);
		(void)conn_send(c, &redirect);
	}
	// This comes last, so that a leader hears of the leader that was here before it.
	if (m->type == MESSAGE_CLUSTER_REQUEST && is_from_manager)
		learn_from(run, &m->sender);
}

static void on_requester_close(struct conn *c, const struct error *reason, void *user)
{
	struct asker *a = user;
	if (a != nullptr)
		a->conn = nullptr;
}

static void on_accept(struct conn *c, void *user)
{
	struct lobby_run *run = user;
	const struct certificate *shown = conn_certificate(c);
	if (shown->identity.role == IDENTITY_MANAGER && !certificate_is_valid(shown, trusted_time_s())) {
		conn_set_user(c, nullptr); // its grace lets it ask for the time, which only a member reports
		conn_close(c);
		return;
	}
	uint32_t i = 0;
	while (i < REQUESTERS_MAX && run->askers[i].conn != nullptr)
		i++;
	conn_set_user(c, i < REQUESTERS_MAX ? &run->askers[i] : nullptr);
	if (i == REQUESTERS_MAX) {
		conn_close(c);
		return;
	}
	run->askers[i] = (struct asker){ .run = run, .conn = c };
}

static void close_requesters(struct lobby_run *run)
{
	for (uint32_t i = 0; i < REQUESTERS_MAX; i++) {
		if (run->askers[i].conn == nullptr)
			continue;
		conn_set_user(run->askers[i].conn, nullptr);
		conn_close(run->askers[i].conn);
	}
}

// ---- the whole ----

static void on_waiting(uv_timer_t *timer)
{
	const struct lobby *l = timer->data;
	if (l->on_waiting != nullptr)
		l->on_waiting(l->user);
}

static void on_poll_closed(void *is_closed)
{
	*(bool *)is_closed = true;
}

static int ask_and_wait(struct lobby_run *run, uv_loop_t *loop, const bool *is_stopping, struct error *err)
{
	static const struct manager_poll_handler handler = { .list = list_others, .on_reply = on_reply };
	struct lobby *l = run->lobby;
	struct manager_poll *poll;
	uv_timer_t waiting;
	bool is_closed = false;
	if (manager_poll_create(loop, l->credentials, l->ask_ms, &handler, run, &poll) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	uv_timer_init(loop, &waiting);
	waiting.data = l;
	uv_timer_start(&waiting, on_waiting, WAITING_MS, WAITING_MS);
	program_tell_ready(); // the others may be started hours later
	while (!l->is_done && !*is_stopping)
		uv_run(loop, UV_RUN_ONCE);
	uv_close((uv_handle_t *)&waiting, nullptr);
	manager_poll_destroy(poll, on_poll_closed, &is_closed);
	while (!is_closed)
		uv_run(loop, UV_RUN_ONCE);
	return 0;
}

int lobby_run(struct lobby *l, uv_loop_t *loop, const bool *is_stopping, struct error *err)
{
	static const struct conn_handler handler = { .on_message = on_request, .on_close = on_requester_close };
	struct lobby_run run = { .lobby = l };
	struct conn_listener *listener;
	const struct conn_listener_config config = {
		.address = manager_config_lookup(l->config, l->config->id)->api,
		.credentials = l->credentials,
		.max_conns = 2 * REQUESTERS_MAX,
		.handler = &handler,
		.on_accept = on_accept,
		.user = &run,
	};
	TRY(conn_listener_create(loop, &config, &listener, err));
	const int code = ask_and_wait(&run, loop, is_stopping, err);
	conn_listener_destroy(listener);
	close_requesters(&run);
	return code;
}
