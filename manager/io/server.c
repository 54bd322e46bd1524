#include "manager/io/server.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/log.h"
#include "manager/io/permissions.h"
#include "manager/io/server_parts.h"

// ---- what the parts use ----

bool server_is_serving(const struct server *s)
{
	return !s->is_stopping && s->machine.state.store.has_cluster && replica_leads(s->replica);
}

const char *server_leader_api(const struct server *s)
{
	uint64_t id = s->is_stopping ? 0 : replica_leader_id(s->replica);
	return id == 0 || id == s->config.id ? "" : members_service_api(s, id);
}

int server_send(struct peer *p, struct message *m)
{
	struct server *s = p->server;
	m->term = replica_term(s->replica);
	m->state_version = s->machine.state.store.version;
	m->schema = s->machine.state.store.schema;
	m->fencing_token.term = p->fencing_token.term;
	return conn_send(p->conn, m);
}

void server_send_redirect(struct peer *p, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_REDIRECT, .request_id = request_id };
	(void)text_copy(m.leader, sizeof m.leader, server_leader_api(p->server));
	(void)conn_send(p->conn, &m);
}

void server_send_error(struct peer *p, uint64_t request_id, const struct error *err)
{
	(void)conn_send_error(p->conn, request_id, err);
}

void server_close_peer(struct peer *p, const struct error *why)
{
	if (p->state == PEER_CLOSING)
		return;
	if (why != NULL)
		server_send_error(p, 0, why);
	seekers_forget_peer(p);
	subscriptions_forget_peer(p, why != NULL ? why->text : "the leader closed its connection");
	p->state = PEER_CLOSING;
	conn_close(p->conn);
}

void server_release(struct server *s)
{
	if (--s->n_open > 0)
		return;
	roster_fini(&s->roster);
	snat_service_fini(s);
	health_service_fini(s);
	event_service_fini(s);
	trouble_events_fini(s);
	sightings_fini(s);
	shares_fini(s);
	audit_destroy(s->audit.record);
	machine_fini(&s->machine);
	credentials_unref(s->credentials);
	memory_free(s);
}

// ---- requests ----

static void refuse_denied(struct peer *p, const struct message *m, const struct error *err)
{
	log_warn("denied", "peer=%s who=%s text=\"%s\"", conn_peer(p->conn), p->author, err->text);
	p->server->n_denied++;
	if (m->type == MESSAGE_SUBSCRIBE)
		refusals_on_subscription(p, err);
	else
		(void)audit_service_refusal(p->server, p->author, conn_peer(p->conn), message_type_name(m->type), err);
	server_send_error(p, m->request_id, err);
	if (m->request_id == 0) // who subscribes, or reports, as somebody else
		server_close_peer(p, NULL);
}

static void refuse_unexpected(struct peer *p, const struct message *m)
{
	struct error err = { 0 };
	error_set(&err, ERR_INVALID, "a manager does not expect messages of kind %d", (int)m->type);
	server_send_error(p, m->request_id, &err);
	server_close_peer(p, NULL);
}

// Asked for by nodes_query.c, or by mux_events.c, or told unasked.
static void on_status(struct peer *p, struct message *m)
{
	if (p->state == PEER_SUBSCRIBED && p->subscribe.role == ROLE_MUX)
		mux_events_on_status(p, &m->status);
	if (p->state == PEER_SUBSCRIBED) {
		trouble_events_on_status(p, &m->status);
		certificate_watch_on_status(p, &m->status);
	}
	nodes_query_on_status(p, m->request_id, &m->status);
}

// What a node reports and asks for costs the leader time that belongs to all: one that floods it is cut off, and begins anew, with a whole
// report. False: it was.
static bool may_report(struct peer *p)
{
	struct error err = { 0 };
	if (token_bucket_take(&p->reports, server_now()))
		return true;
	p->server->n_cut_off++;
	error_set(&err, ERR_LIMIT, "more than %u reports and requests a second, which is the limit of a connection",
	          SERVER_REPORTS_PER_S);
	server_close_peer(p, &err);
	return false;
}

void server_take_message(struct peer *p, struct message *m)
{
	const struct message_rules *rules = message_rules_of(m->type);
	if (rules->is_report && !may_report(p))
		return;
	if (rules->from != ROLE_NONE && (p->state != PEER_SUBSCRIBED || p->subscribe.role != rules->from)) {
		refuse_unexpected(p, m);
		return;
	}
	switch (m->type) {
	case MESSAGE_SUBSCRIBE: subscriptions_on_request(p, m); return;
	case MESSAGE_ACK: subscriptions_on_ack(p, m->ack.version, m->ack.lease_version); return;
	case MESSAGE_STATUS_REPLY: on_status(p, m); return;
	case MESSAGE_COMMAND_REQUEST: commands_on_request(p, m->request_id, &m->changes, &m->ops, &m->terms); return;
	case MESSAGE_STATE_REQUEST: replies_send_state(p, m); return;
	case MESSAGE_NODES_REQUEST:
		nodes_query_begin(p, m->request_id, m->nodes_request.role, m->nodes_request.name, m->nodes_request.interface);
		return;
	case MESSAGE_LEASES_REQUEST:
		leases_query_answer(p, m->request_id, &m->leases_request.vip, m->leases_request.port, m->leases_request.at_ms);
		return;
	case MESSAGE_SNAT_ASK: snat_service_on_ask(p, &m->ops); return;
	case MESSAGE_HEALTH: health_service_on_report(p, &m->health); return;
	case MESSAGE_OVERLOAD:
		mux_events_on_overload(p, &m->overload);
		overload_service_on_report(p, &m->overload);
		return;
	case MESSAGE_PATH_REPORT: path_service_on_report(p, &m->paths, m->is_whole); return;
	case MESSAGE_EXPLAIN_REQUEST: explain_service_on_request(p, m->request_id, &m->explain); return;
	case MESSAGE_EXPLAIN_REPLY: explain_service_on_reply(p, m); return;
	case MESSAGE_EVENTS_REQUEST: replies_send_events(p, m->request_id, m->after_seq); return;
	case MESSAGE_VERSIONS_REQUEST:
		versions_query_answer(p, m->request_id, &m->versions_request.vip, m->versions_request.version);
		return;
	case MESSAGE_ROLLBACK_REQUEST: versions_query_roll_back(p, m->request_id, m); return;
	case MESSAGE_WAIT_REQUEST:
		wait_service_on_request(p, m->request_id, m->wait_request.version, m->wait_request.timeout_ms);
		return;
	case MESSAGE_BACKUP_REQUEST: backup_service_send(p, m->request_id); return;
	case MESSAGE_RESTORE_REQUEST: backup_service_take(p, m->request_id, &m->state_part); return;
	case MESSAGE_TRANSFER_REQUEST: members_service_hand_over(p, m->request_id, m->transfer_to); return;
	case MESSAGE_CLUSTER_REQUEST: replies_send_cluster(p, m->request_id, m->wants_digest); return;
	case MESSAGE_CAPTURE_REQUEST: capture_service_on_request(p, m->request_id, &m->capture_request); return;
	case MESSAGE_CAPTURE_REPLY: capture_service_on_reply(p, m); return;
	case MESSAGE_RENEW_REQUEST: renewal_service_on_request(p, m->pem); return;
	case MESSAGE_RENEW_REPLY: renewal_service_on_installed(p); return;
	case MESSAGE_SIGHTINGS_REQUEST: sightings_send(p, m->request_id, m->skip); return;
	case MESSAGE_SHARES_REQUEST: shares_query_answer(p, m->request_id, m->skip); return;
	case MESSAGE_AUDIT_REQUEST: audit_service_on_request(p, m->request_id, &m->audit); return;
	case MESSAGE_STALE: read_barriers_on_stale(p, &m->fencing_token); return;
	case MESSAGE_ERROR:
		if (m->request_id != 0)
			explain_service_on_reply(p, m);
		else if (m->error.code == ERR_IO)
			renewal_service_on_failure(p, m->error.text);
		if (p->state == PEER_SUBSCRIBED && m->error.code == ERR_MALFORMED)
			unreadable_note(p->server, UNREADABLE_UPDATE, p->author, m->error.text);
		return;
	case MESSAGE_PING: return;
	case MESSAGE_REDIRECT:
	case MESSAGE_UPDATE:
	case MESSAGE_STATUS_REQUEST:
	case MESSAGE_COMMAND_REPLY:
	case MESSAGE_NODES_REPLY:
	case MESSAGE_CLUSTER_REPLY:
	case MESSAGE_FENCE:
	case MESSAGE_SNAT_REPLY:
	case MESSAGE_LEASES_REPLY:
	case MESSAGE_EVENTS_REPLY:
	case MESSAGE_VERSIONS_REPLY:
	case MESSAGE_WAIT_REPLY:
	case MESSAGE_BACKUP_REPLY:
	case MESSAGE_RENEW_ASK:
	case MESSAGE_SIGHTINGS_REPLY:
	case MESSAGE_AUDIT_REPLY:
	case MESSAGE_SHARES_REPLY:
	case MESSAGE_PATH_ASK: break;
	}
	refuse_unexpected(p, m);
}

void server_route_message(struct peer *p, struct message *m)
{
	struct error err = { 0 };
	if (p->has_expired && !message_rules_of(m->type)->is_for_expired)
		error_set(&err, ERR_DENIED, "the certificate of %s has expired", p->author);
	if (err.code != 0 || permissions_check(&p->certificate.identity, m, &p->server->machine.state.store, &err) != 0)
		refuse_denied(p, m, &err);
	else if (m->type == MESSAGE_SUBSCRIBE && !server_is_serving(p->server))
		seekers_add(p, m);
	else if (message_rules_of(m->type)->needs_leader && !server_is_serving(p->server))
		server_send_redirect(p, m->request_id);
	else if (message_rules_of(m->type)->needs_leader ? !read_barriers_hold(p, m) : !questions_hold(p, m))
		server_take_message(p, m);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct peer *p = user;
	if (p != NULL && p->state != PEER_CLOSING)
		shares_on_message(p, m);
}

// ---- connections ----

static bool is_reader(const struct conn *c)
{
	enum identity_role role = conn_certificate(c)->identity.role;
	return role != IDENTITY_MUX && role != IDENTITY_AGENT;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct peer *p = user;
	if (p == NULL) // there was no memory to serve it
		return;
	struct server *s = p->server;
	if (p->state == PEER_SUBSCRIBED)
		log_info("unsubscribed", "name=%s peer=%s reason=\"%s\"", p->subscribe.node.name, conn_peer(c), reason->text);
	if (reason->code == ERR_MALFORMED)
		unreadable_note(s, UNREADABLE_MESSAGE, p->author, reason->text);
	p->silent_ms = reason->code == ERR_TIMEOUT ? conn_silent_ms(c) : 0;
	seekers_forget_peer(p);
	subscriptions_forget_peer(p, reason->text);
	commands_forget_peer(p);
	backup_service_forget_peer(p);
	wait_service_forget_peer(p);
	read_barriers_forget_peer(p);
	questions_forget_peer(p);
	nodes_query_forget_peer(p);
	explain_service_forget_peer(p);
	capture_service_forget_peer(p);
	audit_service_forget_peer(p);
	sightings_forget_peer(p);
	shares_forget_peer(p);
	if (p->previous != NULL)
		p->previous->next = p->next;
	else
		s->peers = p->next;
	if (p->next != NULL)
		p->next->previous = p->previous;
	s->n_readers -= is_reader(c);
	memory_free(p);
	server_release(s);
}

static void refuse_reader(struct conn *c)
{
	struct error err = { 0 };
	error_set(&err, ERR_LIMIT, "%u connections of operators and viewers are there, which is the limit; try again later",
	          SERVER_READERS_MAX);
	(void)conn_send_error(c, 0, &err);
	conn_close(c);
}

static void on_accept(struct conn *c, void *user)
{
	struct server *s = user;
	if (is_reader(c) && s->n_readers >= SERVER_READERS_MAX) {
		s->refused.readers++;
		refuse_reader(c);
		return;
	}
	struct peer *p = memory_array(1, sizeof *p);
	if (p == NULL) {
		conn_close(c);
		return;
	}
	s->n_readers += is_reader(c);
	p->server = s;
	p->conn = c;
	token_bucket_init(&p->reports, SERVER_REPORTS_PER_S, SERVER_REPORTS_BURST, server_now());
	p->next = s->peers;
	if (p->next != NULL)
		p->next->previous = p;
	s->peers = p;
	s->n_open++;
	p->certificate = *conn_certificate(c);
	identity_format(&p->certificate.identity, p->author);
	conn_set_user(c, p);
	admission_on_accept(p);
}

static const struct conn_handler peer_handler = { .on_message = on_message, .on_close = on_close };

// ---- what Raft says ----

#define LOGGED_CHANGES_MAX 100 // of one command

static void log_applied(const struct change_list *changes, uint64_t version)
{
	uint32_t n = changes->n < LOGGED_CHANGES_MAX ? changes->n : LOGGED_CHANGES_MAX;
	if (n < changes->n)
		log_info("applied", "version=%llu changes=%u logged=%u", (unsigned long long)version, changes->n, n);
	for (uint32_t i = 0; i < n; i++) {
		const struct change *c = &changes->items[i];
		char text[IP_ADDR_TEXT_BYTES] = "";
		bool has_addr = c->key.kind == OBJECT_VIP || c->key.kind == OBJECT_DIP || c->key.kind == OBJECT_DRAIN ||
		                object_is_vip_mark(c->key.kind) || object_is_of_tenant(c->key.kind);
		log_info("applied", "version=%llu change=%s object=%s key=%s", (unsigned long long)version,
		         c->is_delete ? "delete" : "put", object_type_of(c->key.kind)->name,
		         has_addr ? ip_addr_format(&c->key.addr, text) : c->key.name);
	}
}

static void note_changes(struct server *s, const struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_SETTINGS)
			subscriptions_on_settings(s);
		else if (c->key.kind == OBJECT_MUX && c->is_delete)
			mux_events_forget(s, c->key.name);
		if ((c->key.kind == OBJECT_MUX || c->key.kind == OBJECT_HOST) && c->is_delete)
			trouble_events_forget(s, c->key.kind == OBJECT_MUX ? ROLE_MUX : ROLE_AGENT, c->key.name);
	}
}

// An operator who adds the field to a cluster that exists would otherwise wait in vain for its walls to open.
static void warn_of_unused_defaults(struct server *s)
{
	if (!s->config.has_first_defaults || !s->machine.state.store.cluster.began_closed || s->has_warned_of_defaults)
		return;
	s->has_warned_of_defaults = true;
	log_warn("defaults-ignored", "reason=\"the field is for new clusters, and this one began closed; the settings "
	                             "walls.infrastructure, walls.dips and security.ownership open it\"");
}

static void on_applied(const struct change_list *changes, const struct apply_result *result, void *user)
{
	struct server *s = user;
	s->has_updates = true;
	s->has_changes = s->has_changes || result->is_changed;
	admission_on_applied(s, changes);
	warn_of_unused_defaults(s);
	if (s->replica == NULL || !replica_leads(s->replica)) // what is read from the disk at start
		return;
	if (result->is_changed)
		log_applied(changes, result->version);
	snat_service_on_applied(s, changes, result);
	health_service_on_applied(s, changes);
	members_service_on_applied(s, changes);
	keys_service_on_applied(s, changes, result);
	note_changes(s, changes);
}

static int apply_timed(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	struct machine *m = user;
	((struct server *)m->user)->shares.apply_began = server_now();
	return machine_callbacks(m).apply(entry, ret_version, err, m);
}

// A small command can be much work: a drain changes every VIP of its DIP.
static void on_authored(const struct authored_command *done, void *user)
{
	struct server *s = user;
	struct account *a = shares_lookup(s, done->command->author);
	if (a != NULL && server_is_serving(s))
		account_charge_work(a, s->shares.apply_began);
	audit_service_on_command(done, s);
}

static void on_restored(void *user)
{
	struct server *s = user;
	s->has_updates = s->has_changes = s->is_other = true;
	admission_review(s);
	warn_of_unused_defaults(s);
}

static void on_cluster_made(const struct error *err, uint64_t version, void *user)
{
	if (err->code != 0)
		log_warn("cluster-not-made", "text=\"%s\"", err->text); // the next leader tries again
}

// To a cluster that is new its identity and its keys; to one from before there were keys, these alone.
static int append_identity(const struct store *store, uint32_t schema, struct change_list *changes)
{
	struct change keys = { .key.kind = OBJECT_KEYS };
	struct change cluster = { .key.kind = OBJECT_CLUSTER };
	CHECK(uv_random(NULL, NULL, &cluster.cluster, sizeof cluster.cluster, 0, NULL) == 0);
	cluster.cluster.cluster_id |= 1; // never 0
	cluster.cluster.began_closed = schema >= SCHEMA_WALLS;
	cluster.cluster.began_owned = schema >= SCHEMA_TRUST;
	keys.keys = keys_service_make(!store->has_cluster && cluster.cluster.began_owned);
	int code = store->has_keys ? 0 : change_list_append(changes, &keys);
	return code != 0 || store->has_cluster ? code : change_list_append(changes, &cluster);
}

// The first leader makes the cluster and its managers known.
static void make_cluster(struct server *s)
{
	struct state_command command = { 0 };
	struct error err = { 0 };
	int code = append_identity(&s->machine.state.store, s->first_schema, &command.changes);
	if (code == 0)
		code = members_service_begin(s, &command.changes);
	if (!s->machine.state.store.has_cluster)
		command.terms.schema = s->first_schema;
	if (code != 0)
		error_set(&err, ERR_NO_MEMORY, "memory is short");
	if (code != 0 || (command.changes.n > 0 && server_propose(s, &command, on_cluster_made, s, &err) != 0))
		on_cluster_made(&err, 0, s);
	change_list_fini(&command.changes);
}

static void begin_leadership(struct server *s)
{
	s->is_other = false;
	make_cluster(s);
	keys_service_begin(s);
	snat_service_begin(s);
	health_service_begin(s);
	event_service_begin(s);
	overload_service_begin(s);
	mux_events_begin(s);
	trouble_events_begin(s);
}

static void end_leadership(struct server *s)
{
	read_barriers_end(s);
	certificate_watch_end(s);
	nodes_query_end_all(s);
	explain_service_end_all(s);
	capture_service_end(s);
	subscriptions_end_all(s);
	wait_service_end(s);
	snat_service_end(s);
	health_service_end(s);
	event_service_end(s);
}

static void on_leadership(bool leads, void *user)
{
	struct server *s = ((struct machine *)user)->user;
	if (leads) {
		log_info("became-leader", "replica=%llu term=%llu version=%llu", (unsigned long long)s->config.id,
		         (unsigned long long)replica_term(s->replica), (unsigned long long)s->machine.state.store.version);
		begin_leadership(s);
		return;
	}
	log_warn("lost-leadership", "replica=%llu", (unsigned long long)s->config.id);
	end_leadership(s);
}

static void on_read_barrier(uint64_t number, void *user)
{
	read_barriers_on_done(((struct machine *)user)->user, number);
}

static void on_bad_snapshot(const struct error *err, void *user)
{
	struct server *s = ((struct machine *)user)->user;
	char object[NAME_BYTES];
	(void)text_format(object, sizeof object, "manager %llu", (unsigned long long)s->config.id);
	unreadable_note(s, UNREADABLE_SNAPSHOT, object, err->text);
}

// The next turn's pump begins it again, if it must.
static void on_more(uv_idle_t *more)
{
	uv_idle_stop(more);
}

void server_have_turn(struct server *s)
{
	if (!s->is_stopping)
		uv_idle_start(&s->more, on_more);
}

static void send_updates(struct server *s)
{
	s->has_updates = false;
	if (!server_is_serving(s))
		return;
	if (s->is_other) { // subscribers come again, and what is known of them begins anew
		end_leadership(s);
		begin_leadership(s);
	}
	subscriptions_pump_muxes(s);
	if (s->has_changes)
		s->has_changes = !subscriptions_pump(s);
	if (s->has_changes) {
		s->has_updates = true;
		server_have_turn(s);
	}
	snat_service_step(s);
	health_service_step(s);
	event_service_step(s);
	wait_service_step(s);
	keys_service_step(s);
}

static void on_pump(uv_prepare_t *pump)
{
	struct server *s = pump->data;
	bool is_sure = read_barriers_are_sure(s);
	shares_step(s);
	if (!seekers_step(s))
		server_have_turn(s);
	if (is_sure && !read_barriers_accept(s))
		server_have_turn(s);
	if (is_sure && s->has_updates)
		send_updates(s);
	read_barriers_end_turn(s);
}

// ---- life ----

static void on_replica_stopped(void *user)
{
	server_release(user);
}

static void on_pump_closed(uv_handle_t *handle)
{
	server_release(handle->data);
}

void server_stop(struct server *s)
{
	replica_stop(s->replica, on_replica_stopped, s);
	s->is_stopping = true;
	nodes_query_end_all(s);
	explain_service_end_all(s);
	for (struct peer *p = s->peers; p != NULL; p = p->next) {
		if (p->state != PEER_CLOSING)
			server_send_redirect(p, 0);
		server_close_peer(p, NULL);
	}
	conn_listener_destroy(s->listener);
	snat_service_stop(s);
	health_service_stop(s);
	event_service_stop(s);
	wait_service_stop(s);
	members_service_stop(s);
	questions_stop(s);
	capture_service_stop(s);
	certificate_watch_end(s);
	admission_stop(s);
	shares_stop(s);
	uv_close((uv_handle_t *)&s->pump, on_pump_closed);
	uv_close((uv_handle_t *)&s->more, on_pump_closed);
}

static int start_replica(struct server *s, const struct server_start *start, struct error *err)
{
	struct replica_config config = {
		.id = s->config.id,
		.credentials = s->credentials,
		.data_dir = s->config.data_dir,
		.n_members = s->config.n_replicas,
		.birth = start->formation.birth,
		.is_alone = start->is_alone,
		.heartbeat_ms = s->config.heartbeat_ms,
		.election_ms = s->config.election_ms,
		.admits = admission_admits_replica,
		.user = s,
		.machine = machine_callbacks(&s->machine),
	};
	config.machine.apply = apply_timed;
	config.machine.on_leadership = on_leadership;
	config.machine.on_read_barrier = on_read_barrier;
	config.machine.on_bad_snapshot = on_bad_snapshot;
	for (uint32_t i = 0; i < s->config.n_replicas; i++)
		config.members[i] =
			(struct replica_member){ .id = s->config.replicas[i].id, .address = s->config.replicas[i].raft };
	return replica_create(s->loop, &config, &s->replica, err);
}

static bool leads(void *user)
{
	return server_is_serving(user);
}

static uint64_t leader_heard_ms(void *user)
{
	return replica_leader_heard_ms(((struct server *)user)->replica);
}

static int listen_on_api(struct server *s, struct error *err)
{
	struct conn_listener_config config = {
		.address = manager_config_lookup(&s->config, s->config.id)->api,
		.credentials = s->credentials,
		.n_threads = SERVER_THREADS,
		.max_conns = s->max_conns,
		.handler = &peer_handler,
		.on_accept = on_accept,
		.leads = leads,
		.leader_heard_ms = leader_heard_ms,
		.on_refused = refusals_on_connection,
		.user = s,
	};
	return conn_listener_create(s->loop, &config, &s->listener, err);
}

int server_create(uv_loop_t *loop, const struct manager_config *config, const struct server_start *start,
                  struct server **ret_server, struct error *err)
{
	struct server *s = memory_array(1, sizeof *s);
	if (s == NULL || machine_init(&s->machine, config->schema_known) != 0) {
		memory_free(s);
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	}
	if (snat_service_init(s) != 0) {
		machine_fini(&s->machine);
		memory_free(s);
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	}
	health_service_init(s);
	s->loop = loop;
	s->config = *config;
	read_barriers_init(s);
	s->next_request_id = 1;
	s->machine.on_applied = on_applied;
	s->machine.on_restored = on_restored;
	s->machine.on_authored = on_authored;
	s->machine.user = s;
	s->credentials = credentials_ref(start->credentials);
	s->max_conns = start->max_conns != 0 ? start->max_conns : SERVER_CONNS_MAX;
	s->first_schema = start->formation.schema;
	s->members.is_alone = start->is_alone;
	s->members.on_removed = start->on_removed;
	s->members.user = start->user;
	int code = members_service_check(config, err);
	if (code == 0 && audit_service_init(s) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		code = start_replica(s, start, err);
	if (code != 0) {
		audit_destroy(s->audit.record);
		credentials_unref(s->credentials);
		snat_service_fini(s);
		machine_fini(&s->machine);
		memory_free(s);
		return code;
	}
	uv_prepare_init(loop, &s->pump);
	s->pump.data = s;
	uv_prepare_start(&s->pump, on_pump);
	uv_idle_init(loop, &s->more);
	s->more.data = s;
	s->n_open = 3; // the replica, the pump, and its idle handle
	snat_service_start(s);
	health_service_start(s);
	event_service_start(s);
	wait_service_start(s);
	members_service_start(s);
	questions_start(s);
	capture_service_start(s);
	admission_start(s);
	shares_start(s);
	code = listen_on_api(s, err);
	if (code != 0) {
		server_stop(s);
		return code;
	}
	*ret_server = s;
	return 0;
}
