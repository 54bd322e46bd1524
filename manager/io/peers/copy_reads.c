#include "manager/io/peers/copy_reads.h"

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "manager/raft/boot_log.h"

struct copy_reads {
	uint64_t led_ms; // when this manager last knew a leader, or began
	struct machine *replayed; // from the boot log; NULL: none
	bool has_tried_replay;
};

static bool knows_leader(const struct server *s)
{
	return replica_leader_id(s->replica) != 0;
}

// ---- the copy ----

struct cluster_state *server_readable_state(const struct server *s)
{
	struct machine *replayed = s->copy_reads->replayed;
	if (replayed != nullptr && !knows_leader(s) && replica_boot_log_state(s->replica) == BOOT_LOG_KEPT)
		return &replayed->state;
	return (struct cluster_state *)(uintptr_t)&s->machine.state;
}

static void drop_replayed(struct server *s)
{
	if (s->copy_reads->replayed != nullptr)
		machine_fini(s->copy_reads->replayed);
	memory_free(s->copy_reads->replayed);
	s->copy_reads->replayed = nullptr;
}

static bool replay_boot_log(struct server *s)
{
	struct error err = {};
	struct machine *m = memory_array(1, sizeof *m);
	if (m == nullptr || machine_init(m, s->config.schema_known) != 0) {
		memory_free(m);
		return false;
	}
	const struct replica_machine callbacks = machine_callbacks(m);
	const int code = replica_replay_boot_log(s->replica, &callbacks, &err);
	s->copy_reads->replayed = m;
	if (code == 0)
		return true;
	log_warn("copy-unreadable", "text=\"%s\"", err.text);
	drop_replayed(s);
	return false;
}

bool copy_reads_prepare(struct server *s)
{
	if (knows_leader(s) || s->copy_reads->has_tried_replay)
		return false;
	if (replica_boot_log_state(s->replica) != BOOT_LOG_KEPT || !copy_reads_are_affordable(&s->machine.state.store))
		return false;
	s->copy_reads->has_tried_replay = true;
	return replay_boot_log(s);
}

// A machine that lags behind its own disk would bring revoked tokens back to life.
static bool has_copy(const struct server *s)
{
	const struct store *store = &server_readable_state(s)->store;
	if (s->copy_reads->replayed == nullptr && replica_boot_log_state(s->replica) != BOOT_LOG_APPLIED)
		return false;
	if (!store->has_cluster || store->schema < SCHEMA_OLDEST)
		return false;
	return !s->machine.load.is_shed && copy_reads_are_affordable(store);
}

bool copy_reads_cover(const struct server *s, const struct message *m)
{
	if (!m->accepts_copy || s->is_stopping || knows_leader(s) || !has_copy(s))
		return false;
	return m->type == MESSAGE_CLUSTER_REQUEST || uv_now(s->loop) - s->copy_reads->led_ms >= COPY_AFTER_MS;
}

// ---- hooks ----

static void note_leader(struct server *s)
{
	s->copy_reads->led_ms = uv_now(s->loop);
}

static void tick(struct server *s)
{
	if (knows_leader(s))
		note_leader(s);
	if (replica_boot_log_state(s->replica) == BOOT_LOG_APPLIED)
		drop_replayed(s);
}

const struct service copy_reads_hooks = {
	SERVICE_STATE(copy_reads),
	.start = note_leader,
	.tick = tick,
	.fini = drop_replayed,
};
