#include "manager/io/lineage/rival_service.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/core/lineage/rival_table.h"
#include "manager/core/lineage/rollback_rules.h"
#include "manager/io/lineage/departure.h"
#include "manager/io/lineage/rollback_service.h"
#include "manager/io/lineage_service.h"
#include "manager/io/manager_poll.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/recovery.h"
#include "manager/io/peers/roster.h"
#include "manager/io/services/members_service.h"
#include "manager/io/snat_stats.h"
#include "manager/io/trust/admission.h"

enum {
	ASK_MS = 500,
	LONELY_MS = 2000, // without a leader, before the others are asked
	UNDECIDED_MS = 2000, // and two elections, before a rival is reported
	STUBBORN_MS = 15000, // before one is reported that should have yielded
	SEEN_MS = 3000, // after its last word
	REFUSED_MS = (MANAGER_POLL_DENIED_ROUNDS + 6) * ASK_MS, // likewise, if a certificate is refused
	FOREIGN_MS = 60000, // until an address is forgotten at which another site's manager seems to run
};

struct rival_service {
	uv_timer_t timer;
	uint64_t led_ms; // when there was a leader last
	uint64_t awaited_id; // a manager whose Raft connection waits for a comparison; 0: none
	struct manager_poll *poll; // NULL: this manager has no reason to look
	struct rival_table rivals;
	struct rival_table foreigners; // never reported
	struct rival_table yielded; // those that have had their event
	bool is_removed;
	bool is_yielding; // and it has a history of its own to save
};

static uint64_t now_ms(const struct server *s)
{
	return uv_now(s->loop);
}

static const struct replica_info *own_info(const struct server *s)
{
	return manager_config_lookup(&s->config, s->config.id);
}

static void describe_self(const struct server *s, struct cluster_reply *ret_reply)
{
	lineage_service_describe(s, ret_reply);
	ret_reply->n_replicas = members_service_list(s, ret_reply->replicas);
	ret_reply->is_yielding = s->rivals->is_yielding;
	rollback_service_describe(s, &ret_reply->log);
}

// `self` is NULL if the manager is no member even in its own eyes.
static struct side side_of(const struct cluster_reply *r)
{
	struct side side = { .leads = r->is_leader,
		                 .follows = r->leader_id != 0 && r->leader_id != r->id,
		                 .has_vips = counter_value(r->counters, r->n_counters, "used_vips", 0) > 0,
		                 .cluster_id = r->cluster_id,
		                 .term = r->term,
		                 .last_manager = r->last_manager,
		                 .n_members = r->n_replicas,
		                 .members = r->replicas,
		                 .lineage = &r->lineage,
		                 .log = &r->log };
	for (uint32_t i = 0; i < r->n_replicas; i++)
		if (r->replicas[i].id == r->id)
			side.self = &r->replicas[i];
	return side;
}

// After a restart, a manager without a leader has applied nothing, and only its log names the members.
static bool is_leaderless(const struct server *s)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	if (replica_leader_id(s->replica) != 0)
		return false;
	return s->machine.state.store.has_cluster || replica_get_servers(s->replica, servers) > 1;
}

// A follower leaves all decisions to its leader, since it may be behind.
static bool decides(const struct server *s)
{
	if (s->rivals->is_removed)
		return false;
	return server_is_serving(s) || (is_leaderless(s) && now_ms(s) - s->rivals->led_ms >= LONELY_MS);
}

static bool has_member_at(const struct server *s, const char *api)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const struct lineage_manager *known = lineage_lookup(lineage_service_get(s), api);
	const uint32_t n = replica_get_servers(s->replica, servers);
	for (uint32_t i = 0; i < n; i++) {
		const char *member = server_api_of(s, servers[i].id);
		if (strcmp(member, api) == 0 || (member[0] == '\0' && known != nullptr && known->id == servers[i].id))
			return true;
	}
	return false;
}

static void forget_address(struct server *s, const char *api)
{
	struct lineage next = *lineage_service_get(s);
	if (!has_member_at(s, api))
		lineage_forget(&next, api);
	lineage_service_set(s, &next);
	rival_table_remove(&s->rivals->rivals, api);
}

// ---- leaving ----

// The server stops with the next tick. Until then, the others can hear that this manager yields.
static void depart(struct server *s, const struct departure *d)
{
	s->rivals->is_removed = true;
	s->rivals->is_yielding = d->has_own_history;
	departure_note(&s->config, d);
	if (s->rivals->poll != nullptr)
		manager_poll_ask_now(s->rivals->poll);
}

// The nodes know the addresses of this side's members. They need a guide only if the other side has none of them.
static void yield_to(struct server *s, const struct side *own, const struct side *other)
{
	struct departure d = { .has_own_history = own->leads || own->lineage->began_term != other->lineage->began_term };
	bool is_known = false;
	d.has_own_history |= rollback_match(other, own) == LOG_LACKS_CHANGES;
	for (uint32_t i = 0; i < other->n_members; i++) {
		is_known |= side_has_address(own, &other->members[i]);
		lineage_remember(&d.successors, other->members[i].id, other->members[i].api);
	}
	if (is_known)
		d.successors.n_managers = 0;
	depart(s, &d);
}

// ---- what others say ----

// A manager of an earlier history must not vouch: the Raft port would then admit that history's leader.
static void note_vouches(struct server *s, const struct side *own, const struct side *other)
{
	const bool is_ours = own->cluster_id == 0 || own->cluster_id == other->cluster_id;
	if (own->leads || !is_ours || other->term < own->lineage->began_term || !side_lists(other, own->self))
		return;
	for (uint32_t i = 0; i < other->n_members; i++)
		admission_vouch_for(s, other->members[i].id);
}

static void note_yielding(struct server *s, const struct replica_info *other)
{
	char object[NAME_BYTES];
	struct rival r = { .id = other->id };
	struct rival listed[RIVALS_MAX];
	memcpy(r.api, other->api, sizeof r.api);
	rival_table_remove(&s->rivals->rivals, r.api);
	const uint32_t n_before = rival_table_list(&s->rivals->yielded, now_ms(s), listed);
	(void)rival_table_note(&s->rivals->yielded, &r, now_ms(s), 0, SEEN_MS);
	if (rival_table_list(&s->rivals->yielded, now_ms(s), listed) == n_before)
		return;
	text_format(object, sizeof object, "manager %llu", (unsigned long long)r.id);
	const struct cluster_event e = event_make(
		EVENT_HISTORY_YIELDED, object, "at %s; its changes are in " MANAGER_YIELDED_FILE " in its data_dir", r.api);
	event_service_add(s, &e);
}

// The other side's managers may be switched off now, and must be found when they come back. It may also have met a
// third side, which nobody else can report once it has yielded.
static void remember_side(struct server *s, const struct side *other)
{
	struct lineage next = *lineage_service_get(s);
	for (uint32_t i = 0; i < other->n_members; i++)
		lineage_add(&next, other->members[i].id, other->members[i].api);
	for (uint32_t i = 0; i < other->lineage->n_managers; i++)
		lineage_add(&next, other->lineage->managers[i].id, other->lineage->managers[i].api);
	lineage_service_set(s, &next);
}

static void note_rival(struct server *s, const struct side *own, const struct side *other, enum rivalry rivalry,
                       bool is_trusted)
{
	struct rival r = { .id = other->self->id, .leads = other->leads };
	memcpy(r.api, other->self->api, sizeof r.api);
	if (own->cluster_id != 0 && own->cluster_id != other->cluster_id)
		r.kind = RIVAL_CLUSTER;
	else if (!is_trusted)
		r.kind = RIVAL_UNTRUSTED;
	const uint64_t delay_ms = rivalry == RIVALRY_WON ? STUBBORN_MS : UNDECIDED_MS + 2ull * s->config.election_ms;
	(void)rival_table_note(&s->rivals->rivals, &r, now_ms(s), delay_ms, SEEN_MS);
	if (is_trusted && r.kind == RIVAL_HISTORY)
		remember_side(s, other);
}

// A cluster without VIPs can still take a backup of this site, and every restore begins with such a cluster.
static bool is_other_site(const struct side *own, const struct side *other)
{
	return own->leads && other->leads && own->cluster_id != other->cluster_id && other->has_vips;
}

static void evaluate(struct server *s, const struct side *own, const struct side *other, enum rivalry rivalry,
                     bool is_trusted)
{
	if (rivalry == RIVALRY_LOST && is_trusted)
		yield_to(s, own, other);
	else if (rivalry != RIVALRY_NONE)
		note_rival(s, own, other, rivalry, is_trusted);
	else if (is_other_site(own, other))
		forget_address(s, other->self->api);
	else
		rival_table_remove(&s->rivals->rivals, other->self->api);
	// A follower knows where its leader is.
	const bool is_of_site = is_trusted && own->cluster_id == other->cluster_id;
	for (uint32_t i = 0; is_of_site && s->rivals->poll != nullptr && i < other->n_members; i++)
		if (strcmp(other->members[i].api, own->self->api) != 0)
			manager_poll_add(s->rivals->poll, other->members[i].api);
}

// 0: the certificate is not a manager's.
static uint64_t certified_id(const struct conn *c)
{
	const struct identity *who = &conn_certificate(c)->identity;
	uint64_t id;
	return who->role == IDENTITY_MANAGER && text_parse_u64(who->name, 1, UINT64_MAX, &id) ? id : 0;
}

// Has another history given it the number of one of this side's members?
static bool has_number_of_member(const struct server *s, const struct replica_info *other)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	for (uint32_t i = 0; other != nullptr && i < n; i++)
		if (servers[i].id == other->id)
			return strcmp(servers[i].address, other->raft) != 0;
	return false;
}

// A repair by an operator goes before the comparison of logs.
static enum rivalry compare_sides(struct server *s, const struct side *own, const struct side *other, bool has_log)
{
	const enum rivalry rivalry = lineage_compare(own, other);
	if (!has_log || rivalry == RIVALRY_LOST || s->rivals->is_removed)
		return rivalry;
	const bool is_split = rollback_service_evaluate(s, own, other);
	return is_split && rivalry == RIVALRY_NONE ? RIVALRY_UNDECIDED : rivalry;
}

// A member that has dropped its log names neither itself nor its cluster. It may have yielded to this standby.
static void evaluate_empty(struct server *s, const struct side *own, const struct cluster_reply *reply)
{
	struct side other = side_of(reply);
	other.cluster_id = own->cluster_id;
	for (uint32_t i = 0; i < own->n_members; i++)
		if (own->members[i].id == reply->id)
			other.self = &own->members[i];
	if (other.self == nullptr || s->rivals->is_removed)
		return;
	rival_table_remove(&s->rivals->rivals, other.self->api);
	if (other.lineage->began_term == own->lineage->began_term &&
	    lineage_lookup(other.lineage, own->self->api) != nullptr)
		(void)rollback_service_evaluate(s, own, &other);
}

// Its nodes hold the changes that it saves, and must join this side all the same.
static void succeed_side(struct server *s, const struct side *own, const struct side *other)
{
	remember_side(s, other);
	if (other->lineage->reset_term >= own->lineage->reset_term)
		lineage_service_reset(s, other->lineage->reset_term);
}

static void on_reply(const struct conn *c, const struct cluster_reply *reply, void *user)
{
	struct server *s = user;
	struct cluster_reply description = {};
	const struct side other = side_of(reply);
	if (reply->stage != STAGE_MEMBER || reply->id == 0 || certified_id(c) != reply->id)
		return;
	const bool is_trusted = admission_trusts(s, c);
	const bool has_log = is_trusted && !reply->is_yielding && !has_number_of_member(s, other.self);
	if (has_log)
		rollback_service_note(s, reply);
	describe_self(s, &description);
	struct side own = side_of(&description);
	own.self = own_info(s);
	if (has_log && reply->n_replicas == 0)
		evaluate_empty(s, &own, reply);
	if (other.self == nullptr || strcmp(other.self->raft, own.self->raft) == 0)
		return;
	const enum rivalry rivalry = compare_sides(s, &own, &other, has_log);
	const bool is_own_leader = other.leads && reply->id == description.leader_id && side_lists(&own, other.self);
	if (is_trusted)
		note_vouches(s, &own, &other);
	if (reply->is_yielding && is_trusted && server_is_serving(s) && own.cluster_id == other.cluster_id)
		succeed_side(s, &own, &other);
	if (reply->is_yielding && is_trusted)
		note_yielding(s, other.self);
	else if (decides(s))
		evaluate(s, &own, &other, rivalry, is_trusted);
	else if (is_own_leader && is_trusted && reply->term == own.term && reply->lineage.n_managers > 0)
		lineage_service_set(s, &reply->lineage);
}

void rival_service_on_sender(struct peer *p, const struct cluster_reply *sender)
{
	on_reply(p->conn, sender, p->server);
}

// Only a restore that replaces the site may have changed its CA. Otherwise, a former manager's machine with another CA
// has become part of another site.
static bool may_be_former_site(const struct server *s)
{
	const struct lineage *l = lineage_service_get(s);
	return l->restored_version != 0 && !l->may_be_copy;
}

// Numbers are never used again, so any member that knows of the removal may report it.
static void on_refusal(const char *address, const struct conn *c, const struct error *why, void *user)
{
	struct server *s = user;
	const bool is_removal = c != nullptr && error_reason(why) == REASON_NODE_REMOVED;
	const struct lineage_manager *former = lineage_lookup(lineage_service_get(s), address);
	if (s->rivals->is_removed)
		return;
	if (has_member_at(s, address)) {
		if (is_removal && admission_trusts(s, c))
			depart(s, &(struct departure){ .has_own_history = true });
		return;
	}
	if ((former == nullptr && c == nullptr) || !decides(s))
		return;
	struct rival r = { .id = c != nullptr ? certified_id(c) : former->id, .kind = RIVAL_UNTRUSTED };
	text_copy(r.api, sizeof r.api, address);
	if (c != nullptr || may_be_former_site(s))
		(void)rival_table_note(&s->rivals->rivals, &r, now_ms(s), REFUSED_MS, REFUSED_MS);
	else if (rival_table_note(&s->rivals->foreigners, &r, now_ms(s), 0, REFUSED_MS) >= FOREIGN_MS)
		forget_address(s, address);
}

// ---- looking ----

// A server whose mux stays away may have got a manager in another history, of which this one knows nothing.
static bool is_server_absent(const struct server *s, const struct node_info *mux)
{
	return mux->is_shared && server_is_serving(s) && roster_lookup(s->roster, ROLE_MUX, mux->name) == nullptr;
}

static void add_other(const struct server *s, struct manager_poll *poll, const char *api)
{
	if (strcmp(api, own_info(s)->api) != 0)
		manager_poll_add(poll, api);
}

static void list_others(struct manager_poll *poll, void *user)
{
	const struct server *s = user;
	const struct store *store = &s->machine.state.store;
	const struct lineage *l = lineage_service_get(s);
	struct ip_addr own;
	uint16_t port;
	for (uint32_t i = 0; i < store->managers.n; i++)
		add_other(s, poll, store_manager(store, i)->api);
	for (uint32_t i = 0; !server_is_serving(s) && i < s->config.n_replicas; i++)
		add_other(s, poll, s->config.replicas[i].api);
	for (uint32_t i = 0; i < l->n_managers; i++)
		add_other(s, poll, l->managers[i].api);
	if (ip_endpoint_parse(own_info(s)->api, &own, &port, nullptr) != 0)
		return;
	for (uint32_t i = 0; i < store->muxes.n; i++)
		if (is_server_absent(s, store_mux(store, i)))
			add_other(s, poll, IP_ENDPOINT_TEXT(&store_mux(store, i)->addr, port));
}

// A manager that has yielded names its successor, which may be a third side.
static void on_redirect(const char *leader, void *user)
{
	const struct server *s = user;
	if (s->rivals->poll != nullptr)
		add_other(s, s->rivals->poll, leader);
}

static void describe_sender(struct cluster_reply *ret_sender, void *user)
{
	describe_self(user, ret_sender);
}

static void start_looking(struct server *s)
{
	static const struct manager_poll_handler handler = {
		.list = list_others,
		.describe = describe_sender,
		.on_reply = on_reply,
		.on_redirect = on_redirect,
		.on_refusal = on_refusal,
	};
	if (manager_poll_create(s->loop, s->credentials, ASK_MS, &handler, s, &s->rivals->poll) == 0)
		s->n_open++;
}

static void on_poll_closed(void *server)
{
	server_release(server);
}

static void stop_looking(struct server *s)
{
	manager_poll_destroy(s->rivals->poll, on_poll_closed, s);
	s->rivals->poll = nullptr;
}

// The leader of a complete site that was never repaired has nobody to look for, and no lineage to pass on.
static bool must_leader_look(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	const struct lineage *l = lineage_service_get(s);
	if (l->began_term != 0 || l->reset_term != 0 || l->n_managers > store->managers.n)
		return true;
	for (uint32_t i = 0; i < store->managers.n; i++) {
		const uint64_t id = store_manager(store, i)->id;
		if (id != s->config.id && replica_conn_of(s->replica, id) == nullptr)
			return true;
	}
	for (uint32_t i = 0; i < store->muxes.n; i++)
		if (is_server_absent(s, store_mux(store, i)))
			return true;
	return false;
}

// A leader sends nothing to one that it has removed, which therefore does not learn it from its log.
static void on_timer(uv_timer_t *timer)
{
	struct server *s = timer->data;
	struct rival_service *r = s->rivals;
	if (r->is_removed) {
		uv_timer_stop(timer);
		s->start.on_removed(s->start.user);
		return;
	}
	if (!is_leaderless(s))
		r->led_ms = now_ms(s);
	bool must_look = server_is_serving(s) ? must_leader_look(s) : decides(s);
	must_look |= r->awaited_id != 0;
	const bool needs_vouch = admission_take_unknown(s) && replica_leader_id(s->replica) == 0;
	if ((must_look || needs_vouch) && r->poll == nullptr)
		start_looking(s);
	else if (!must_look && replica_leader_id(s->replica) != 0)
		stop_looking(s);
	if (r->poll != nullptr && r->awaited_id != 0)
		manager_poll_hurry(r->poll, server_api_of(s, r->awaited_id));
	r->awaited_id = 0;
}

// This may run in the middle of other work, so the timer sends the request.
bool rival_service_may_link(uint64_t id, void *server)
{
	struct server *s = server;
	if (s->replica == nullptr || s->is_stopping)
		return false;
	if (replica_lone_voter(s->replica) != s->config.id || rollback_service_may_link(s, id))
		return true;
	if (!rollback_service_has_met(s, id) && !s->rivals->is_removed) {
		s->rivals->awaited_id = id;
		uv_timer_start(&s->rivals->timer, on_timer, 0, ASK_MS);
	}
	return false;
}

// ---- operators ----

static int repair(struct server *s, const struct repair_request *r, struct error *err)
{
	struct lineage next = *lineage_service_get(s);
	struct departure d = { .has_own_history = true };
	struct ip_addr addr;
	uint16_t port;
	if (r->step == REPAIR_SUPERSEDE && !server_is_serving(s))
		return error_set(err, ERR_UNAVAILABLE, "manager %llu does not lead", (unsigned long long)s->config.id);
	if (r->step == REPAIR_SUPERSEDE) {
		next.may_be_copy = false;
		lineage_service_set(s, &next);
		recovery_admit_newer_nodes(s);
		return 0;
	}
	if (r->step != REPAIR_YIELD && r->step != REPAIR_FORGET)
		return error_set(err, ERR_CONFLICT, "this manager has a state");
	if (ip_endpoint_parse(r->address, &addr, &port, nullptr) != 0 || strcmp(r->address, own_info(s)->api) == 0)
		return error_set(err, ERR_INVALID, "the request must name another manager");
	if (r->step == REPAIR_FORGET) {
		forget_address(s, r->address);
		return 0;
	}
	if (!s->rivals->is_removed && rollback_service_yield(s, r->address))
		return 0;
	if (!has_member_at(s, r->address))
		lineage_remember(&d.successors, 0, r->address);
	if (!s->rivals->is_removed)
		depart(s, &d);
	return 0;
}

void rival_service_on_repair(struct peer *p, struct message *m)
{
	static const char *const words[] = {
		[REPAIR_SUPERSEDE] = "history-kept", [REPAIR_YIELD] = "history-yielded", [REPAIR_FORGET] = "rival-forgotten"
	};
	struct error err = {};
	if (repair(p->server, &m->repair, &err) != 0) {
		server_send_error(p, m->request_id, &err);
		return;
	}
	audit_service_note(p->server, AUDIT_RECORD, p->author, conn_peer(p->conn), words[m->repair.step], "cluster",
	                   m->repair.address);
	(void)server_send(p, &(struct message){ .type = MESSAGE_COMMAND_REPLY, .request_id = m->request_id });
}

static uint32_t list_rivals(const struct server *s, struct rival *ret_rivals)
{
	return decides(s) ? rival_table_list(&s->rivals->rivals, now_ms(s), ret_rivals) : 0;
}

void rival_service_describe(const struct server *s, struct cluster_reply *reply)
{
	reply->lineage = *lineage_service_get(s);
	reply->is_yielding = s->rivals->is_yielding;
	rollback_service_describe(s, &reply->log);
	reply->n_rivals = list_rivals(s, reply->rivals);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	struct rival rivals[RIVALS_MAX];
	snat_stats_put(counters, n, "rivals", list_rivals(s, rivals));
}

static void start(struct server *s)
{
	server_add_timer(s, &s->rivals->timer);
	uv_update_time(s->loop); // reading the log may have taken long
	s->rivals->led_ms = now_ms(s);
	uv_timer_start(&s->rivals->timer, on_timer, ASK_MS, ASK_MS);
}

const struct service rival_service_hooks = {
	SERVICE_STATE(rivals),
	.start = start,
	.stop = stop_looking,
	.fill = fill,
};
