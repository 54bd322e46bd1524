#include "manager/io/server/server.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/objects/inherited.h"
#include "common/model/schema.h"
#include "manager/io/joining/join_service.h"
#include "manager/io/lineage/departure.h"
#include "manager/io/lineage/rival_service.h"
#include "manager/io/lineage/rollback_service.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/services/usage_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/pending_subscribers.h"
#include "manager/io/peers/schema_floor.h"
#include "manager/io/peers/shares.h"
#include "manager/io/services/standby_links.h"
#include "manager/io/peers/unreadable.h"
#include "manager/io/service.h"
#include "manager/io/services/keys_service.h"
#include "manager/io/services/members_service.h"
#include "manager/io/trust/admission.h"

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
		                c->key.kind == OBJECT_LOCATOR_REST || object_is_vip_mark(c->key.kind) ||
		                object_is_of_tenant(c->key.kind);
		log_info("applied", "version=%llu change=%s object=%s key=%s", (unsigned long long)version,
		         c->is_delete ? "delete" : "put", object_type_of(c->key.kind)->name,
		         has_addr ? ip_addr_format(&c->key.addr, text) : c->key.name);
	}
}

static void on_applied(const struct change_list *changes, const struct apply_result *result, void *user)
{
	struct server *s = user;
	s->has_updates = true;
	admission_on_applied(s, changes);
	audit_service_on_entry(s, result);
	if (s->replica == NULL) // what is read from the disk at start
		return;
	lineage_service_note_joining(s);
	if (!replica_leads(s->replica))
		return;
	if (result->is_changed)
		log_applied(changes, result->version);
	SERVICES_CALL(applied, s, changes, result);
}

static int apply_timed(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	struct machine *m = user;
	((struct server *)m->user)->shares->apply_began = server_now();
	m->state.is_archived = true; // a snapshot or a backup may have replaced the state
	const int code = machine_callbacks(m).apply(entry, ret_version, err, m);
	audit_service_on_entry(m->user, NULL);
	return code;
}

// After a snapshot, a start no longer replays the earlier entries into the archive.
static int freeze_archived(void *user)
{
	struct machine *m = user;
	audit_service_checkpoint(m->user);
	return machine_callbacks(m).freeze(m);
}

// A small command can be much work: a drain changes every VIP of its DIP.
static void on_authored(const struct authored_command *done, void *user)
{
	struct server *s = user;
	struct account *a = shares_lookup(s, done->command->author);
	if (a != NULL && server_is_serving(s))
		account_charge_work(a, s->shares->apply_began);
	audit_service_on_command(done, s);
}

static void on_restored(void *user)
{
	struct server *s = user;
	s->has_updates = s->is_other = true;
	admission_on_restored(s);
	audit_service_on_restored(s);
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
	cluster.cluster.position = (struct log_position){ 0 };
	inherited_begin(&cluster.cluster);
	cluster.cluster.began_fully_closed = schema >= SCHEMA_EXPLICIT; // a manager of 0.7.0 would lose the bit
	keys.keys = keys_service_make(!store->has_cluster);
	int code = store->has_keys ? 0 : change_list_append(changes, &keys);
	return code != 0 || store->has_cluster ? code : change_list_append(changes, &cluster);
}

// The first leader makes the cluster and its managers known.
static void make_cluster(struct server *s)
{
	struct state_command command = { 0 };
	struct error err = { 0 };
	int code = append_identity(&s->machine.state.store, s->start.formation.schema, &command.changes);
	if (code == 0)
		code = members_service_begin(s, &command.changes);
	if (!s->machine.state.store.has_cluster)
		command.terms.schema = MAX(s->start.formation.schema, SCHEMA_OLDEST);
	if (code != 0)
		error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code != 0 || (command.changes.n > 0 && server_propose(s, &command, on_cluster_made, s, &err) != 0))
		on_cluster_made(&err, 0, s);
	change_list_fini(&command.changes);
}

static void begin_leadership(struct server *s)
{
	s->is_other = false;
	make_cluster(s);
	SERVICES_CALL(begin, s);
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
	services_end_leadership(s);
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

static void send_updates(struct server *s)
{
	s->has_updates = false;
	if (!server_is_serving(s))
		return;
	if (s->is_other) { // subscribers come again, and what is known of them begins anew
		services_end_leadership(s);
		begin_leadership(s);
	}
	SERVICES_CALL(step, s);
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
	if (is_sure)
		standby_links_invite(s);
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
	services_stop(s);
	for (struct peer *p = s->peers; p != NULL; p = p->next) {
		if (p->state != PEER_CLOSING)
			server_send_redirect(p, 0);
		server_close_peer(p, NULL);
	}
	conn_listener_destroy(s->listener);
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
		.may_link = rival_service_may_link,
		.on_unlink = rollback_service_on_unlink,
		.on_contradicted = rollback_service_on_contradicted,
		.on_copy_stalled = s->config.is_of_site ? rollback_service_on_copy_stalled : NULL,
		.user = s,
		.machine = machine_callbacks(&s->machine),
	};
	config.machine.apply = apply_timed;
	config.machine.freeze = freeze_archived;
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
		.on_accept = peer_on_accept,
		.newcomers = &join_service_newcomers,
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
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	s->loop = loop;
	s->config = *config;
	s->start = *start;
	s->next_request_id = 1;
	s->machine.on_applied = on_applied;
	s->machine.on_adopted = lineage_service_on_adopted;
	s->machine.on_restored = on_restored;
	s->machine.on_authored = on_authored;
	s->machine.on_usage = usage_service_on_entry;
	s->machine.user = s;
	s->credentials = credentials_ref(start->credentials);
	s->max_conns = start->max_conns != 0 ? start->max_conns : SERVER_CONNS_MAX;
	int code = departure_check(config, err);
	if (code == 0 && services_init(s) != 0)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		code = start_replica(s, start, err);
	if (code != 0) {
		s->n_open = 1;
		server_release(s);
		return code;
	}
	uv_prepare_init(loop, &s->pump);
	s->pump.data = s;
	uv_prepare_start(&s->pump, on_pump);
	uv_idle_init(loop, &s->more);
	s->more.data = s;
	s->n_open = 3; // the replica, the pump, and its idle handle
	services_start(s);
	code = schema_floor_check_managers(s, err);
	if (code == 0)
		code = listen_on_api(s, err);
	if (code != 0) {
		server_stop(s);
		return code;
	}
	*ret_server = s;
	return 0;
}
