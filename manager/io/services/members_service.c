// Who the managers are: objects of the state, which Raft's membership follows (manager/raft/membership.h). The leader tells Raft what is
// wanted.
#include "manager/io/services/members_service.h"

#include "common/io/os/log.h"
#include "manager/core/machines/drained_server.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/peer.h"
#include "manager/raft/data_dir.h"

struct members_service {
	bool is_alone; // the others are lost, and not out of the state yet
};

// ---- going on alone ----

static void forget_alone_note(const struct server *s)
{
	struct error err = { 0 };
	if (data_dir_forget(s->config.data_dir, MANAGER_ALONE_NOTE, &err) != 0)
		log_error("note-not-removed", "text=\"%s\"", err.text);
}

static void end_alone(struct server *s)
{
	s->members->is_alone = false;
	forget_alone_note(s);
}

bool members_service_is_going_alone(const struct server *s)
{
	return s->members->is_alone;
}

bool members_service_must_go_alone(const struct manager_config *config)
{
	return data_dir_has_note(config->data_dir, MANAGER_ALONE_NOTE);
}

// ---- the leader's part ----

// The first manager has not joined with a token, but it stands by too once another has taken over its vote.
static bool may_stand_by(const struct store *store, uint64_t id)
{
	for (uint32_t i = 0; i < store->managers.n; i++) {
		const struct manager_info *m = store_manager(store, i);
		if (m->stands_by && m->id >= id)
			return true;
	}
	return false;
}

static void follow(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct replica_member members[REPLICA_MEMBERS_MAX];
	uint32_t n = 0;
	for (; n < store->managers.n && n < REPLICA_MEMBERS_MAX; n++) {
		const struct manager_info *m = store_manager(store, n);
		members[n] =
			(struct replica_member){ .id = m->id, .address = m->raft, .stands_by = may_stand_by(store, m->id) };
		members[n].yields = drained_server_can_yield(store, m->id) && drained_server_has_manager(store, m->id);
	}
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
	bool may_move_vote = false;
	for (uint32_t i = 0; i < changes->n; i++) {
		is_new |= changes->items[i].key.kind == OBJECT_MANAGER;
		may_move_vote |= changes->items[i].key.kind == OBJECT_MUX_DRAIN;
	}
	if (is_new)
		end_alone(s);
	if (is_new || (may_move_vote && !s->members->is_alone))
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
	(void)server_send(p, &(struct message){ .type = MESSAGE_COMMAND_REPLY,
	                                        .request_id = request_id,
	                                        .version = p->server->machine.state.store.version });
}

// ---- what is said of them ----

// After a restart without a leader, only the lineage knows where the managers answer that joined after this one.
// Another history may have given the number to another machine, so the address must fit, too.
static const char *recall_api(const struct server *s, uint64_t id, const char *raft)
{
	const struct lineage *l = lineage_service_get(s);
	struct ip_addr addrs[2];
	uint16_t port;
	for (const struct lineage_manager *m = l->managers; m < l->managers + l->n_managers; m++)
		if (m->id == id && ip_endpoint_parse(m->api, &addrs[0], &port, NULL) == 0 &&
		    ip_endpoint_parse(raft, &addrs[1], &port, NULL) == 0 && ip_addr_equal(&addrs[0], &addrs[1]))
			return m->api;
	return "";
}

static void fill(const struct server *s, uint64_t id, const char *raft, struct replica_info *ret_info)
{
	const char *api = server_api_of(s, id);
	*ret_info = (struct replica_info){ .id = id };
	(void)text_copy(ret_info->api, sizeof ret_info->api, api[0] != '\0' ? api : recall_api(s, id, raft));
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
	const bool stands_by = m != NULL && (m->stands_by || server->is_standby);
	return stands_by && awaits_later && !server->may_be_empty ? MEMBER_STANDS_BY : MEMBER_JOINS;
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

// ---- life ----

// If the manager ended before the others are out of its state, its next start would take them in again.
static void start(struct server *s)
{
	struct error err = { 0 };
	if (s->members->is_alone && data_dir_note(s->config.data_dir, MANAGER_ALONE_NOTE, &err) != 0)
		log_error("note-not-written", "text=\"%s\"", err.text);
}

// A `cluster recover` that was killed may have left its note. It must not wait there for some later start.
static void tick(struct server *s)
{
	if (!s->members->is_alone && replica_leader_id(s->replica) != 0)
		forget_alone_note(s);
}

static int init(struct server *s)
{
	s->members->is_alone = s->start.is_alone && !s->start.takes_over;
	return 0;
}

const struct service members_service_hooks = {
	SERVICE_STATE(members), .init = init, .start = start, .tick = tick, .applied = on_applied,
};
