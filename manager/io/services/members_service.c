// Who the managers are: objects of the state, which Raft's membership follows (manager/raft/membership.h). The leader tells Raft what is
// wanted; a manager that hears of no leader asks the others whether it is still one of them. So does a leader that
// misses a member, because that member may have gone on alone.
#include "manager/io/services/members_service.h"

#include <stdio.h>
#include <string.h>

#include "common/base/reason.h"
#include "common/io/log.h"
#include "manager/io/manager_poll.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/peer.h"
#include "manager/raft/data_dir.h"

#define REMOVED_NOTE "removed" // in data_dir
#define WENT_ALONE_NOTE "went-alone" // likewise, until there are three managers again

enum { LONELY_MS = 2000, ASK_MS = 500 }; // without a leader, before the others are asked

// Who the managers are, and whether this is still one of them.
struct members_service {
	uv_timer_t timer;
	struct mono_time led_at; // when there was a leader last
	struct manager_poll *poll; // of the others, while there is none
	bool is_alone; // the others are lost, and not out of the state yet
	uint32_t n_vouched;
	uint64_t vouched[2 * REPLICAS_MAX]; // members that the others know of; a ring
	bool is_removed;
};

static void stop_asking(struct server *s);

// ---- going on alone ----

static void forget_note(const struct server *s, const char *name)
{
	struct error err = { 0 };
	if (data_dir_forget(s->config.data_dir, name, &err) != 0)
		log_error("note-not-removed", "text=\"%s\"", err.text);
}

static void end_alone(struct server *s)
{
	s->members->is_alone = false;
	forget_note(s, MANAGER_ALONE_NOTE);
}

bool members_service_must_go_alone(const struct manager_config *config)
{
	return data_dir_has_note(config->data_dir, MANAGER_ALONE_NOTE);
}

// ---- the leader's part ----

static void follow(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct replica_member members[REPLICA_MEMBERS_MAX];
	uint32_t n = 0;
	for (; n < store->managers.n && n < REPLICA_MEMBERS_MAX; n++)
		members[n] = (struct replica_member){ .id = store_manager(store, n)->id,
			                                  .address = store_manager(store, n)->raft,
			                                  .stands_by = store_manager(store, n)->stands_by };
	replica_want_members(s->replica, n, members);
}

static int append_put(const struct replica_info *r, struct change_list *changes)
{
	struct change put = { .key = object_key_of_manager(r->id), .manager = { .id = r->id } };
	(void)text_copy(put.manager.api, sizeof put.manager.api, r->api);
	(void)text_copy(put.manager.raft, sizeof put.manager.raft, r->raft);
	return change_list_append(changes, &put);
}

// The first leader makes the members that the cluster began with objects, in the order of their numbers.
static int list_first(const struct server *s, struct change_list *changes)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	uint32_t n = replica_get_servers(s->replica, servers);
	uint64_t last = 0;
	for (uint32_t i = 0; i < n; i++) {
		const struct replica_info *next = NULL;
		for (uint32_t k = 0; k < n; k++) {
			const struct replica_info *r = manager_config_lookup(&s->config, servers[k].id);
			if (r != NULL && r->id > last && (next == NULL || r->id < next->id))
				next = r;
		}
		if (next == NULL)
			return 0;
		last = next->id;
		if (append_put(next, changes) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// The others are lost: nobody waits for them any more.
static int list_lost(const struct server *s, struct change_list *changes)
{
	const struct store *store = &s->machine.state.store;
	for (uint32_t i = 0; i < store->managers.n; i++) {
		struct change delete = { .key = object_key_of_manager(store_manager(store, i)->id), .is_delete = true };
		if (store_manager(store, i)->id != s->config.id && change_list_append(changes, &delete) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int members_service_begin(struct server *s, struct change_list *changes)
{
	uint32_t n = changes->n;
	int code = 0;
	if (s->machine.state.store.managers.n == 0)
		code = list_first(s, changes);
	else if (s->members->is_alone)
		code = list_lost(s, changes);
	if (code != 0 || changes->n > n)
		return code; // on_applied goes on
	end_alone(s);
	follow(s);
	return 0;
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	bool is_new = false;
	for (uint32_t i = 0; i < changes->n; i++)
		is_new = is_new || changes->items[i].key.kind == OBJECT_MANAGER;
	if (!is_new)
		return;
	end_alone(s);
	if (s->went_alone && s->machine.state.store.managers.n >= 3) {
		s->went_alone = false;
		forget_note(s, WENT_ALONE_NOTE);
	}
	if (s->members->poll != NULL)
		stop_asking(s); // its addresses are outdated
	follow(s);
}

void members_service_hand_over(struct peer *p, uint64_t request_id, uint64_t to)
{
	struct error err = { 0 };
	if (replica_hand_over(p->server->replica, to, &err) != 0) {
		server_send_error(p, request_id, &err);
		return;
	}
	audit_service_note(p->server, AUDIT_RECORD, p->author, conn_peer(p->conn), "leader-transferred", "cluster", "");
	(void)conn_send(p->conn, &(struct message){ .type = MESSAGE_COMMAND_REPLY,
	                                            .request_id = request_id,
	                                            .version = p->server->machine.state.store.version });
}

// ---- what is said of them ----

static void fill(const struct server *s, uint64_t id, const char *raft, struct replica_info *ret_info)
{
	const struct manager_info *m = store_lookup_manager(&s->machine.state.store, id);
	const struct replica_info *configured = manager_config_lookup(&s->config, id);
	*ret_info = (struct replica_info){ .id = id };
	if (m != NULL)
		(void)text_copy(ret_info->api, sizeof ret_info->api, m->api);
	else if (configured != NULL)
		(void)text_copy(ret_info->api, sizeof ret_info->api, configured->api);
	(void)text_copy(ret_info->raft, sizeof ret_info->raft, raft);
}

static enum member_state state_of(const struct cluster_state *state, const struct replica_server *server)
{
	const struct store *store = &state->store;
	const struct manager_info *m = store_lookup_manager(store, server->id);
	if (m == NULL && store->managers.n > 0)
		return MEMBER_LEAVES;
	if (server->votes)
		return MEMBER_VOTES;
	// Only one that joins may start without data: the leader never repeats entries that a standby has acknowledged.
	const bool awaits_later = store->managers.n == 2 || server->id < state->last_manager;
	return m != NULL && m->stands_by && awaits_later && !server->may_be_empty ? MEMBER_STANDS_BY : MEMBER_JOINS;
}

uint32_t members_service_list(const struct server *s, struct replica_info *ret_infos)
{
	const struct store *store = &s->machine.state.store;
	struct replica_server servers[REPLICA_SERVERS_MAX];
	uint32_t n_servers = replica_get_servers(s->replica, servers);
	uint32_t n = 0;
	for (uint32_t i = 0; i < n_servers && n < REPLICAS_MAX; i++) {
		fill(s, servers[i].id, servers[i].address, &ret_infos[n]);
		ret_infos[n++].state = state_of(&s->machine.state, &servers[i]);
	}
	for (uint32_t i = 0; i < store->managers.n && n < REPLICAS_MAX; i++) {
		const struct manager_info *m = store_manager(store, i);
		uint32_t k = 0;
		while (k < n_servers && servers[k].id != m->id)
			k++;
		if (k < n_servers)
			continue;
		fill(s, m->id, m->raft, &ret_infos[n]);
		ret_infos[n++].state = MEMBER_JOINS;
	}
	return n;
}

// ---- whether it is still one ----

static void on_poll_closed(void *user)
{
	server_release(user);
}

static void stop_asking(struct server *s)
{
	manager_poll_destroy(s->members->poll, on_poll_closed, s);
	s->members->poll = NULL;
}

static void on_removed(struct server *s)
{
	struct error err = { 0 };
	log_error("removed", "manager=%llu reason=\"the others have removed it from the cluster\"",
	          (unsigned long long)s->config.id);
	if (data_dir_note(s->config.data_dir, REMOVED_NOTE, &err) != 0)
		log_warn("removed-not-noted", "text=\"%s\"", err.text);
	s->members->is_removed = true;
}

static bool has_vouched(const struct members_service *m, uint64_t id)
{
	for (size_t i = 0; i < sizeof m->vouched / sizeof *m->vouched; i++)
		if (m->vouched[i] == id)
			return true;
	return false;
}

static void note_members(struct members_service *m, const struct cluster_reply *reply)
{
	for (uint32_t i = 0; i < reply->n_replicas; i++)
		if (!has_vouched(m, reply->replicas[i].id))
			m->vouched[m->n_vouched++ % (sizeof m->vouched / sizeof *m->vouched)] = reply->replicas[i].id;
}

// Only a leader's word counts, and only when it knows that this number was ever used: one that was replaced, and has not noticed yet, may
// not have heard of a manager that was added since.
static void on_reply(const struct cluster_reply *reply, void *user)
{
	struct server *s = user;
	const struct store *store = &s->machine.state.store;
	bool is_ours = reply->cluster_id != 0 && reply->cluster_id == store->cluster.cluster_id;
	if (is_ours || !store->has_cluster)
		note_members(s->members, reply);
	if (!reply->is_leader || !is_ours || s->members->is_removed || reply->id == s->config.id ||
	    reply->last_manager < s->config.id)
		return;
	if (replica_leads(s->replica) && reply->term <= replica_term(s->replica))
		return; // of two leaders, the later one stays
	for (uint32_t i = 0; i < reply->n_replicas; i++)
		if (reply->replicas[i].id == s->config.id)
			return;
	on_removed(s);
}

// Numbers are never used again, so any manager that knows of the removal may report it.
static void on_refusal(const struct error *why, void *user)
{
	struct server *s = user;
	if (error_reason(why) == REASON_NODE_REMOVED && !s->members->is_removed)
		on_removed(s);
}

static void ask_others(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	if (manager_poll_create(s->loop, s->credentials, ASK_MS, on_reply, s, &s->members->poll) != 0)
		return;
	s->n_open++;
	manager_poll_watch_refusals(s->members->poll, on_refusal);
	for (uint32_t i = 0; i < store->managers.n; i++)
		if (store_manager(store, i)->id != s->config.id)
			manager_poll_add(s->members->poll, store_manager(store, i)->api);
	for (uint32_t i = 0; i < s->config.n_replicas; i++)
		if (s->config.replicas[i].id != s->config.id)
			manager_poll_add(s->members->poll, s->config.replicas[i].api);
}

bool members_service_is_vouched_for(struct server *s, uint64_t id)
{
	if (has_vouched(s->members, id))
		return true;
	if (s->members->poll == NULL && !s->is_stopping && replica_leader_id(s->replica) == 0)
		ask_others(s);
	return false;
}

static bool misses_member(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	for (uint32_t i = 0; replica_leads(s->replica) && i < store->managers.n; i++) {
		const uint64_t id = store_manager(store, i)->id;
		if (id != s->config.id && replica_conn_of(s->replica, id) == NULL)
			return true;
	}
	return false;
}

// After a restart, a manager without a leader has applied nothing, and only its log names the members.
static bool was_member(const struct server *s)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	return s->machine.state.store.has_cluster || replica_get_servers(s->replica, servers) > 1;
}

// A leader sends nothing to one that it has removed, which therefore does not learn it from its log.
static void on_timer(uv_timer_t *timer)
{
	struct server *s = timer->data;
	if (s->members->is_removed) {
		uv_timer_stop(timer);
		s->start.on_removed(s->start.user);
		return;
	}
	bool is_lonely = replica_leader_id(s->replica) == 0 && was_member(s);
	struct mono_time now = server_now();
	if (!is_lonely)
		s->members->led_at = now;
	const bool is_overdue = is_lonely && mono_elapsed_us(s->members->led_at, now) >= LONELY_MS * 1000ull;
	const bool must_ask = is_overdue || misses_member(s);
	if (must_ask && s->members->poll == NULL)
		ask_others(s);
	else if (!must_ask && replica_leader_id(s->replica) != 0 && s->members->poll != NULL)
		stop_asking(s);
}

int members_service_check(const struct manager_config *config, struct error *err)
{
	if (!data_dir_has_note(config->data_dir, REMOVED_NOTE))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "data_dir: manager %llu was removed from its cluster. To add this machine again, run `anantactl "
	                 "join` with a new token. By hand, give it an empty data_dir and a new number, and run `anantactl "
	                 "cluster add`",
	                 (unsigned long long)config->id);
}

static void start(struct server *s)
{
	struct error err = { 0 };
	if (s->start.is_alone && data_dir_note(s->config.data_dir, WENT_ALONE_NOTE, &err) != 0)
		log_error("note-not-written", "text=\"%s\"", err.text);
	s->went_alone = s->start.is_alone || data_dir_has_note(s->config.data_dir, WENT_ALONE_NOTE);
	server_add_timer(s, &s->members->timer);
	s->members->led_at = server_now();
	uv_timer_start(&s->members->timer, on_timer, 500, 500);
}

static void stop(struct server *s)
{
	if (s->members->poll != NULL)
		stop_asking(s);
}

static int init(struct server *s)
{
	s->members->is_alone = s->start.is_alone;
	return 0;
}

const struct service members_service_hooks = {
	SERVICE_STATE(members), .init = init, .start = start, .stop = stop, .applied = on_applied,
};
