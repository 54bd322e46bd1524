// The leader proposes the queued reports twice a second, and an empty command when a generation or an owner is due to
// expire. Every replica then drops the same ones.
#include "manager/io/services/history_watch.h"

#include <sys/param.h>

#include "common/io/os/log.h"
#include "manager/core/state/owner_intake.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/snat_stats.h"

struct history_watch {
	bool is_proposed; // a command is under way
	struct owner_intake intake;
	uint64_t n_reports; // that were proposed
};

static void on_pruned(const struct error *err, uint64_t version, void *user)
{
	struct server *s = user;
	s->history->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again, and agents repeat their reports
		log_warn("history-not-pruned", "text=\"%s\"", err->text);
}

// The command also drops what has expired.
static void propose_queue(struct server *s)
{
	struct error err = { 0 };
	struct state_command command = { .owner_reports = owner_intake_drain(&s->history->intake) };
	s->history->is_proposed = true;
	s->history->n_reports += command.owner_reports.n;
	if (server_propose(s, &command, on_pruned, s, &err) != 0)
		on_pruned(&err, 0, s);
	state_command_fini(&command);
}

static void run(struct server *s)
{
	if (!s->history->is_proposed && cluster_state_next_expire_ms(&s->machine.state) <= server_state_ms(s))
		propose_queue(s);
}

void history_watch_on_reports(struct node *node, struct message *m)
{
	struct server *s = node->server;
	struct history_watch *w = s->history;
	owner_intake_take(&w->intake, &s->machine.state.store, node->name, &m->owner_reports, server_now(),
	                  server_state_ms(s));
	if (!w->is_proposed && w->intake.size > OWNER_INTAKE_SIZE_MAX / 2)
		propose_queue(s);
}

// A revoked mux gets no more changes, and the agents refuse its packets.
static uint64_t find_version_of_muxes(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	uint64_t version = store->version;
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		const struct node *node = roster_lookup(s->roster, ROLE_MUX, mux->name);
		if (!mux->is_revoked)
			version = node != NULL ? MIN(version, node_version(node)) : 0;
	}
	return version;
}

static void tick(struct server *s)
{
	if (!server_is_serving(s))
		return;
	owner_intake_note_muxes(&s->history->intake, find_version_of_muxes(s), server_now());
	if (!s->history->is_proposed && s->history->intake.queue.n > 0)
		propose_queue(s);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "owner_reports", s->history->n_reports);
}

static void forget_intake(struct server *s)
{
	owner_intake_fini(&s->history->intake);
}

const struct service history_watch_hooks = {
	SERVICE_STATE(history), .tick = tick, .second = run, .fill = fill, .end = forget_intake, .fini = forget_intake,
};
