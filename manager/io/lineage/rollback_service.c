#include "manager/io/lineage/rollback_service.h"

#include <string.h>

#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "manager/core/lineage/log_stamps.h"
#include "manager/core/lineage/rollback_rules.h"
#include "manager/io/lineage/departure.h"
#include "manager/io/lineage_service.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/recovery.h"
#include "manager/raft/data_dir.h"

#define TAKE_OVER_NOTE "takes-over"

enum {
	MET_MS = 3000, // for which a manager's description counts
	STANDBY_WAIT_MS = 1000,
	TAKEOVER_WAIT_MS = 4000, // less than a client's default timeout
};

struct met_manager {
	uint64_t id; // 0: the slot is free
	uint64_t expires_ms;
	struct log_report log;
	struct lineage lineage;
	char api[ENDPOINT_TEXT_BYTES]; // if this manager could copy its log; otherwise ""
	bool may_link;
};

struct rollback_service {
	struct met_manager met[REPLICAS_MAX];
	uint64_t last_old_manager; // later ones were added during this leadership
	struct stamp reported; // a lost command that has had its event
	uint64_t quiet_until_ms; // after an event, the other manager needs a moment to act
	bool had_newer_nodes; // a second ago
	uint64_t began_ms; // when it first led, if it was a lone voter with a standby then
	uv_timer_t restart;
	bool is_restarting;
};

static bool is_recent(const struct server *s, const struct met_manager *m)
{
	return uv_now(s->loop) < m->expires_ms;
}

static struct met_manager *find_met(const struct server *s, uint64_t id)
{
	for (struct met_manager *m = s->rollbacks->met; m < s->rollbacks->met + REPLICAS_MAX; m++)
		if (m->id == id && is_recent(s, m))
			return m;
	return nullptr;
}

// ---- comparing ----

void rollback_service_describe(const struct server *s, struct log_report *ret_report)
{
	const uint64_t applied = replica_applied_index(s->replica);
	const uint64_t last = replica_last_index(s->replica);
	*ret_report = (struct log_report){ .position = lineage_service_position(s),
		                               .last_index = replica_is_established(s->replica) ? last : 0,
		                               .is_applied = applied == last || replica_leads(s->replica),
		                               .lone_voter = replica_lone_voter(s->replica) };
	for (const struct met_manager *m = s->rollbacks->met; m < s->rollbacks->met + REPLICAS_MAX; m++) {
		if (!is_recent(s, m))
			continue;
		enum log_match match = log_stamps_match(&s->machine.stamps, applied, last, &m->log);
		if (rollback_predates_lone_voter(&m->log, replica_members_index(s->replica)))
			match = LOG_CONTAINED;
		ret_report->checks[ret_report->n_checks++] = (struct log_check){ m->id, m->log.position, match };
	}
}

// A joining manager does not yet regard itself as a member, so its log is never evaluated.
void rollback_service_note(struct server *s, const struct cluster_reply *other)
{
	struct met_manager *slot = find_met(s, other->id);
	for (uint32_t i = 0; slot == nullptr && i < REPLICAS_MAX; i++)
		if (!is_recent(s, &s->rollbacks->met[i]))
			slot = &s->rollbacks->met[i];
	if (slot == nullptr)
		return;
	*slot = (struct met_manager){ .id = other->id,
		                          .expires_ms = uv_now(s->loop) + MET_MS,
		                          .log = other->log,
		                          .lineage = other->lineage,
		                          .may_link = other->log.last_index == 0 && !other->is_leader };
}

bool rollback_service_has_met(const struct server *s, uint64_t id)
{
	return find_met(s, id) != nullptr;
}

static bool is_new_and_empty(const struct server *s, uint64_t id)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	if (!server_is_serving(s) || id <= s->rollbacks->last_old_manager)
		return false;
	for (uint32_t i = 0; i < n; i++)
		if (servers[i].id == id)
			return servers[i].may_be_empty;
	return false;
}

bool rollback_service_may_link(const struct server *s, uint64_t id)
{
	const struct met_manager *m = find_met(s, id);
	return m != nullptr ? m->may_link : is_new_and_empty(s, id);
}

void rollback_service_on_unlink(uint64_t id, void *server)
{
	struct server *s = server;
	struct met_manager *m = find_met(s, id);
	if (m != nullptr && m->may_link && replica_lone_voter(s->replica) == s->config.id)
		m->expires_ms = 0;
}

// ---- steps ----

static void on_restart(uv_timer_t *timer)
{
	const struct server *s = timer->data;
	s->start.on_restart(s->start.user);
}

static void restart_unless_failed(struct server *s, const struct error *err)
{
	if (err->code != 0) { // the next meeting tries again
		log_error("note-not-written", "text=\"%s\"", err->text);
		return;
	}
	s->rollbacks->is_restarting = true;
	s->defers_changes_until_ms = UINT64_MAX;
	uv_timer_start(&s->rollbacks->restart, on_restart, 0, 0);
}

static void take_over(struct server *s, uint64_t voter)
{
	struct error err = {};
	log_warn("taking-over", "manager=%llu text=\"its data is older than this manager's, which becomes the voter\"",
	         (unsigned long long)voter);
	(void)!data_dir_note(s->config.data_dir, TAKE_OVER_NOTE, &err);
	restart_unless_failed(s, &err);
}

static int note_copy(const struct server *s, uint64_t from, bool must_save, struct error *err)
{
	log_warn("copying-log", "manager=%llu text=\"this manager's log does not fit that one's, and is replaced\"",
	         (unsigned long long)from);
	return departure_note_copy(&s->config, must_save, err);
}

// Restarts this manager, so that it copies the log of `from`. A leader always saves its state first, because it may
// acknowledge a change after the logs were compared.
static void copy_log(struct server *s, const struct met_manager *from, bool must_save)
{
	struct error err = {};
	if (note_copy(s, from->id, must_save || replica_leads(s->replica), &err) == 0)
		lineage_service_set(s, &from->lineage);
	restart_unless_failed(s, &err);
}

void rollback_service_on_contradicted(uint64_t leader, void *server)
{
	struct server *s = server;
	struct error err = {};
	if (s->rollbacks->is_restarting)
		return;
	(void)note_copy(s, leader, true, &err);
	restart_unless_failed(s, &err);
}

void rollback_service_on_copy_stalled(void *server)
{
	struct server *s = server;
	struct error err = {};
	if (s->rollbacks->is_restarting)
		return;
	log_warn("copy-stalled", "text=\"this manager has dropped its log, and no leader sends another\"");
	(void)!data_dir_note(s->config.data_dir, REPLICA_STALLED_NOTE, &err);
	restart_unless_failed(s, &err);
}

// ---- events ----

static void add_event(struct server *s, uint64_t older, const char *newer)
{
	char object[NAME_BYTES];
	text_format(object, sizeof object, "manager %llu", (unsigned long long)older);
	const struct cluster_event e =
		event_make(EVENT_MANAGER_ROLLED_BACK, object, "its data was older than that of %s", newer);
	event_service_add(s, &e);
}

static void report_rollback(struct server *s, uint64_t older, uint64_t newer, const char *outcome)
{
	char text[EVENT_CAUSE_BYTES];
	text_format(text, sizeof text, "manager %llu, %s", (unsigned long long)newer, outcome);
	add_event(s, older, text);
	s->rollbacks->quiet_until_ms = uv_now(s->loop) + MET_MS;
}

static void report_newer_nodes(struct server *s)
{
	if (recovery_take_restore(s))
		add_event(s, s->config.id, "its own server's mux or agent, so all nodes drop their later changes");
	if (recovery_has_newer_nodes(s) && !s->rollbacks->had_newer_nodes)
		add_event(s, s->config.id,
		          recovery_guards_nodes(s) ? "some muxes or agents, which keep their state"
		                                   : "some muxes or agents, which have dropped their later changes");
	s->rollbacks->had_newer_nodes = recovery_has_newer_nodes(s);
}

static void report_own_rollback(struct server *s, const struct side *own, const struct side *standby)
{
	const struct stamp command = standby->log->position.command;
	const enum log_match match = rollback_match(own, standby);
	if (!own->leads || standby->log->lone_voter != s->config.id || !side_lists(own, standby->self))
		return;
	if (match != LOG_LACKS_ENTRIES && match != LOG_LACKS_CHANGES)
		return;
	if (!stamp_list_lacks(&s->machine.stamps.commands, command) || stamp_equal(command, s->rollbacks->reported))
		return;
	s->rollbacks->reported = command;
	report_rollback(s, s->config.id, standby->self->id,
	                match == LOG_LACKS_CHANGES ? "which keeps the missing changes" : "but no change is missing");
}

// Reports a manager that believes that it is still the only voter, and is about to copy this leader's log.
static void report_former_voter(struct server *s, const struct side *own, const struct side *other)
{
	if (!other->leads || !side_lists(own, other->self) || other->log->lone_voter != other->self->id)
		return;
	if (!own->leads || other->term >= own->term || uv_now(s->loop) < s->rollbacks->quiet_until_ms)
		return;
	if (rollback_match(own, other) != LOG_LACKS_CHANGES)
		report_rollback(s, other->self->id, s->config.id, "whose log it copies");
}

// ---- deciding ----

// Defers changes while the standby may still take over. A change that a voter accepts after a rollback would prevent
// the takeover, and split the site.
static void update_deferral(struct server *s, const struct side *own, const struct side *other)
{
	const struct rollback_service *r = s->rollbacks;
	const enum log_match match = rollback_match(own, other);
	if (r->began_ms == 0 || match == LOG_NOT_COMPARED || !side_lists(own, other->self))
		return;
	const bool is_behind = match == LOG_LACKS_CHANGES && rollback_match(other, own) != LOG_LACKS_CHANGES;
	s->defers_changes_until_ms = is_behind ? r->began_ms + TAKEOVER_WAIT_MS : 0;
}

bool rollback_service_evaluate(struct server *s, const struct side *own, const struct side *other)
{
	struct met_manager *m = find_met(s, other->self->id);
	if (m == nullptr || s->rollbacks->is_restarting)
		return false;
	const enum rollback_step step = rollback_decide(own, other);
	m->may_link = rollback_may_link(own, other);
	update_deferral(s, own, other);
	if (step == ROLLBACK_SPLIT && side_may_copy(own, other))
		memcpy(m->api, other->self->api, sizeof m->api);
	report_own_rollback(s, own, other);
	report_former_voter(s, own, other);
	if (step == ROLLBACK_TAKE_OVER)
		take_over(s, m->id);
	else if (step == ROLLBACK_COPY || step == ROLLBACK_SAVE_AND_COPY)
		copy_log(s, m, step == ROLLBACK_SAVE_AND_COPY);
	return step == ROLLBACK_SPLIT;
}

bool rollback_service_yield(struct server *s, const char *api)
{
	for (const struct met_manager *m = s->rollbacks->met; m < s->rollbacks->met + REPLICAS_MAX; m++)
		if (!s->rollbacks->is_restarting && is_recent(s, m) && strcmp(m->api, api) == 0)
			copy_log(s, m, true);
	return s->rollbacks->is_restarting;
}

// ---- life ----

bool rollback_service_must_take_over(const struct manager_config *config)
{
	return data_dir_has_note(config->data_dir, TAKE_OVER_NOTE);
}

static void await_standby(struct server *s)
{
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	if (s->leadership != 0 || replica_lone_voter(s->replica) != s->config.id)
		return;
	for (uint32_t i = 0; i < n; i++) {
		if (!servers[i].is_standby || rollback_service_may_link(s, servers[i].id))
			continue;
		s->rollbacks->began_ms = uv_now(s->loop);
		s->defers_changes_until_ms = s->rollbacks->began_ms + STANDBY_WAIT_MS;
	}
}

static void on_leadership(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct error err = {};
	s->rollbacks->last_old_manager = s->machine.state.last_manager;
	if (data_dir_forget(s->config.data_dir, TAKE_OVER_NOTE, &err) != 0)
		log_error("note-not-removed", "text=\"%s\"", err.text);
	for (uint32_t i = 0; s->start.takes_over && i < store->managers.n; i++)
		if (store_manager(store, i)->id != s->config.id)
			report_rollback(s, store_manager(store, i)->id, s->config.id, "which has taken over the vote");
	s->start.takes_over = false;
	await_standby(s);
}

static void start(struct server *s)
{
	server_add_timer(s, &s->rollbacks->restart);
}

const struct service rollback_service_hooks = {
	SERVICE_STATE(rollbacks),
	.start = start,
	.begin = on_leadership,
	.second = report_newer_nodes,
};
