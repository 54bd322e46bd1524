#include "manager/io/services/clock_service.h"

#include <stdlib.h>

#include "common/tls/trusted_time.h"
#include "manager/core/clock/clock_record.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/clock/clock_watch.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/snat_stats.h"

struct clock_service {
	uint32_t generation; // of the credentials, at the last tick
	// At the leader, since it began to lead or the site's time last made a step:
	int64_t site_us; // the offset of the site's time
	uint64_t last_command_ms; // the date of the last command before that
	bool is_proposed;
};

static bool is_revoked(const struct store *store, uint64_t manager_id)
{
	struct identity who = { .role = IDENTITY_MANAGER };
	text_format(who.name, sizeof who.name, "%llu", (unsigned long long)manager_id);
	const struct standing *status = store_lookup_standing(store, &who);
	return status != nullptr && status->state != STANDING_ADMITTED;
}

// Without a leader, the state may lack members that the manager knew before its restart.
static void follow_state(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	struct lineage members = {};
	site_clock_note_passed(&s->start.clock->clock, s->machine.state.snat.clock_ms * 1000);
	if (replica_leader_id(s->replica) == 0 || store_lookup_manager(store, s->config.id) == nullptr)
		return;
	for (uint32_t i = 0; i < store->managers.n; i++)
		if (!is_revoked(store, store_manager(store, i)->id))
			lineage_remember(&members, store_manager(store, i)->id, store_manager(store, i)->api);
	clock_watch_set_members(s->start.clock, &members);
}

static void start(struct server *s)
{
	s->clocks->generation = credentials_generation(s->credentials);
}

// New connections show the other managers a renewed certificate, which the leader needs for `pki list`.
static void tick(struct server *s)
{
	follow_state(s);
	if (s->clocks->generation == credentials_generation(s->credentials))
		return;
	s->clocks->generation = credentials_generation(s->credentials);
	manager_poll_reconnect(s->start.clock->poll, nullptr);
}

static void begin_period(struct server *s)
{
	s->clocks->site_us = s->start.clock->clock.site_us;
	s->clocks->last_command_ms = s->machine.clock.last_ms;
}

// After a quiet time, the state need not be ahead although its last dates came from the wrong clock.
static uint64_t find_error_ms(struct server *s)
{
	const struct clock_service *c = s->clocks;
	const int64_t step_back_ms = (c->site_us - s->start.clock->clock.site_us) / 1000;
	if (step_back_ms >= CLOCK_ERROR_NOTED_MS && s->machine.clock.last_ms != c->last_command_ms)
		return (uint64_t)step_back_ms;
	return server_state_ahead_ms(s);
}

static void on_error_recorded(const struct error *err, uint64_t version, void *server)
{
	struct server *s = server;
	s->clocks->is_proposed = false;
	if (err->code == 0)
		begin_period(s);
}

// Every command carries the error, but the record must not wait for the next one.
static void record_error(struct server *s)
{
	struct clock_service *c = s->clocks;
	const struct state_command command = { .clock_error_ms = find_error_ms(s) };
	const bool is_wrong = command.clock_error_ms >= CLOCK_ERROR_NOTED_MS;
	if (c->is_proposed)
		return;
	if (is_wrong != time_spans_are_open(&s->machine.clock.uncertain))
		c->is_proposed = server_propose(s, &command, on_error_recorded, s, &(struct error){}) == 0;
	else if (llabs(c->site_us - s->start.clock->clock.site_us) >= SITE_CLOCK_TOLERANCE_US)
		begin_period(s);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	const struct site_clock *c = &s->start.clock->clock;
	const uint64_t site_us = trusted_time_us();
	const uint64_t state_us = s->machine.state.snat.clock_ms * 1000;
	clock_watch_fill(s->start.clock, counters, n);
	snat_stats_put(counters, n, "state_ahead_us", state_us > site_us ? state_us - site_us : 0);
	snat_stats_put(counters, n, "clock_jumps", c->n_jumps);
}

void clock_service_on_sender(struct peer *p, const struct cluster_reply *sender)
{
	if (p->certificate.identity.role == IDENTITY_MANAGER)
		clock_watch_on_sender(p->server->start.clock, &p->certificate, sender);
}

void clock_service_send_time(struct peer *p, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_CLUSTER_REPLY, .request_id = request_id };
	clock_watch_fill(p->server->start.clock, m.cluster.counters, &m.cluster.n_counters);
	(void)server_send(p, &m);
}

const struct service clock_service_hooks = {
	SERVICE_STATE(clocks), .start = start, .tick = tick, .fill = fill, .begin = begin_period, .second = record_error,
};
