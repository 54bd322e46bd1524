#include "manager/io/peers/schema_floor.h"

#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/schema.h"
#include "manager/io/clock/clock_watch.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"

enum {
	ANSWER_POLL_MS = 20,
	ANSWER_TIMEOUT_MS = 2000,
	RETRY_MS = 1000, // after a raise has failed, as it does on full disks
};

struct schema_floor {
	uv_timer_t raise; // runs at a leader that has yet to propose it
	uv_timer_t restart;
	uint64_t asked_ms; // of the loop: when the leader asked the members
	uint32_t old_schema; // of the site, when the raise was proposed
};

static bool is_below_floor(const struct server *s)
{
	return s->machine.state.store.schema < SCHEMA_OLDEST;
}

// ---- managers ----

// A manager that is still joining has no say, so the site loses nothing if it ends.
int schema_floor_check_managers(const struct server *s, struct error *err)
{
	if (!is_below_floor(s))
		return 0;
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	for (const struct replica_server *member = servers; member < servers + n; member++) {
		const struct error *refusal = old_managers_lookup(&s->start.clock->old_managers, member->address);
		if (refusal != nullptr && (member->votes || member->is_standby))
			return error_copy(err, refusal);
	}
	return 0;
}

static void on_restart(uv_timer_t *timer)
{
	const struct server *s = timer->data;
	s->start.on_restart(s->start.user);
}

// Returns true if this manager is about to stop. Its next start then fails with the refusal.
static bool restart_beside_old_manager(struct server *s)
{
	struct error err = {};
	if (schema_floor_check_managers(s, &err) == 0)
		return false;
	log_error("old-manager", "text=\"%s\"", err.text);
	uv_timer_start(&s->floor->restart, on_restart, 0, 0);
	return true;
}

static void watch_managers(struct server *s)
{
	restart_beside_old_manager(s);
}

// ---- the site ----

static void ask_members(struct server *s);

static void on_retry(uv_timer_t *timer)
{
	ask_members(timer->data);
}

static void on_raised(const struct error *err, uint64_t version, void *user)
{
	struct server *s = user;
	if (!replica_leads(s->replica)) // the next leader goes on
		return;
	if (err->code != 0) {
		log_warn("schema-not-raised", "text=\"%s\"", err->text);
		uv_timer_start(&s->floor->raise, on_retry, RETRY_MS, 0);
		return;
	}
	char author[NAME_BYTES];
	char cause[NAME_BYTES];
	text_format(author, sizeof author, "manager/%llu", (unsigned long long)s->config.id);
	text_format(cause, sizeof cause, "from %u to %u", s->floor->old_schema, SCHEMA_OLDEST);
	log_info("schema-raised", "from=%u to=%u", s->floor->old_schema, SCHEMA_OLDEST);
	audit_service_note(s, AUDIT_RECORD, author, "", event_words[EVENT_SCHEMA_RAISED], "cluster", cause);
	// The services began by the old schema, and their deadlines have run while no node could subscribe.
	services_end_leadership(s);
	SERVICES_CALL(begin, s);
}

static void raise_when_answered(uv_timer_t *timer)
{
	struct server *s = timer->data;
	if (manager_poll_awaits_answer(s->start.clock->poll) && uv_now(s->loop) - s->floor->asked_ms < ANSWER_TIMEOUT_MS)
		return;
	uv_timer_stop(timer);
	if (!is_below_floor(s) || restart_beside_old_manager(s))
		return;
	struct error err = {};
	s->floor->old_schema = s->machine.state.store.schema;
	if (server_propose(s, &(struct state_command){ .terms.schema = SCHEMA_OLDEST }, on_raised, s, &err) != 0)
		on_raised(&err, 0, s);
}

// A site that does not exist yet needs no raise, because its first command names its schema.
static void ask_members(struct server *s)
{
	if (!is_below_floor(s) || !s->machine.state.store.has_cluster)
		return;
	struct replica_server servers[REPLICA_SERVERS_MAX];
	const uint32_t n = replica_get_servers(s->replica, servers);
	for (uint32_t i = 0; i < n; i++)
		if (servers[i].id != s->config.id)
			manager_poll_hurry(s->start.clock->poll, server_api_of(s, servers[i].id));
	s->floor->asked_ms = uv_now(s->loop);
	uv_timer_start(&s->floor->raise, raise_when_answered, 0, ANSWER_POLL_MS);
}

static void cancel_raise(struct server *s)
{
	uv_timer_stop(&s->floor->raise);
}

static void add_timers(struct server *s)
{
	server_add_timer(s, &s->floor->raise);
	server_add_timer(s, &s->floor->restart);
}

const struct service schema_floor_hooks = {
	SERVICE_STATE(floor), .start = add_timers, .tick = watch_managers, .begin = ask_members, .end = cancel_raise,
};
