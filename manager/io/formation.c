#include "manager/io/formation.h"

#include <string.h>

#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/model/schema.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/lobby.h"
#include "manager/io/old_managers.h"
#include "manager/raft/data_dir.h"

#define FORMATION_NOTE "forming" // in data_dir: all others were seen without data
#define SCHEMA_NOTE "begins-at-schema-%u" // in data_dir: what the founders have settled on

enum { ASK_MS = 50, SITE_ASK_MS = 500, NOTED_SCHEMA_MAX = 64 };

struct other {
	bool was_empty; // has been seen without data
	bool is_ready; // to begin with us, or has begun
	uint32_t schema; // that it knows
};

struct formation {
	const struct manager_config *config;
	struct lobby lobby;
	enum replica_stage stage; // NEW or READY
	struct other others[REPLICAS_MAX]; // as those of the configuration
	bool has_lost_data; // it belongs to a site, and waits for a repair
	bool may_copy; // it has dropped its log on purpose, and is still a member
	const struct lineage *known;
	struct formation_outcome outcome;
	struct error err; // why it may not begin
};

// A site has one history, so its managers found no cluster unless `init` or a restore asks for that.
static bool must_not_found(const struct manager_config *c)
{
	return c->is_of_site && !c->may_found;
}

// ---- what others ask ----

static void describe(struct cluster_reply *reply, void *user)
{
	const struct formation *f = user;
	const struct counter counters[] = {
		{ .name = SCHEMA_COUNTER, .value = f->config->schema_known },
		{ .name = "data_lost", .value = f->has_lost_data },
	};
	reply->stage = f->stage;
	reply->n_counters = sizeof counters / sizeof *counters;
	memcpy(reply->counters, counters, sizeof counters);
}

// ---- what others say ----

static struct formation_outcome wanted_outcome(const struct manager_config *c, enum replica_birth birth)
{
	return (struct formation_outcome){ .birth = birth, .schema = c->schema_known };
}

static void settle(struct formation *f, enum replica_birth birth)
{
	f->lobby.is_done = true;
	f->outcome = wanted_outcome(f->config, birth);
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		if (f->config->replicas[i].id != f->config->id && f->others[i].schema < f->outcome.schema)
			f->outcome.schema = f->others[i].schema;
}

static void refuse(struct formation *f)
{
	f->lobby.is_done = true;
}

static void report_lost_data(const struct formation *f)
{
	static const char repair[] = "If the site has another manager, run `anantactl rejoin` on this server. If it has "
								 "none, run `anantactl cluster restore FILE`";
	log_error("data-lost", "data_dir=%s text=\"it is empty, and this manager does not found a second site. %s\"",
	          f->config->data_dir, repair);
	program_tell_status("its data is lost. %s", repair);
}

// `join` registers a manager before it starts it. One that the leader does not await has been a member before.
static void on_site_leader(struct formation *f, const struct cluster_reply *leader)
{
	const struct replica_info *own = manager_config_lookup(f->config, f->config->id);
	for (const struct replica_info *m = leader->replicas; m < leader->replicas + leader->n_replicas; m++)
		if (m->id == own->id && strcmp(m->raft, own->raft) == 0 && (m->state == MEMBER_JOINS || f->may_copy)) {
			log_info("joins", "cluster=%016llx leader=%llu known=1", (unsigned long long)leader->cluster_id,
			         (unsigned long long)leader->id);
			settle(f, REPLICA_JOINS);
			return;
		}
	if (!f->has_lost_data)
		report_lost_data(f);
	f->has_lost_data = true;
}

// An operator restores a backup, or begins afresh.
static void on_found(void *user)
{
	struct formation *f = user;
	log_warn("founding", "text=\"an operator has asked for a new site\"");
	f->outcome = wanted_outcome(f->config, REPLICA_FOUNDS);
	f->lobby.is_done = true;
}

// A leader knows who is a member, and which numbers were used.
static void on_leader(struct formation *f, const struct cluster_reply *leader)
{
	unsigned long long id = f->config->id;
	bool is_known = false;
	for (uint32_t i = 0; i < leader->n_replicas; i++) {
		if (leader->replicas[i].id != f->config->id)
			continue;
		is_known = true;
		if (leader->replicas[i].state != MEMBER_JOINS) {
			error_set(&f->err, ERR_CONFLICT,
			          "data_dir: is empty, but manager %llu is a member of cluster %016llx, and must not vote without "
			          "its log. Run `anantactl cluster remove %llu`, and give this one the number %llu",
			          id, (unsigned long long)leader->cluster_id, id, (unsigned long long)leader->last_manager + 1);
			refuse(f);
			return;
		}
	}
	if (!is_known && f->config->id <= leader->last_manager) {
		error_set(&f->err, ERR_CONFLICT, "id: %llu was used before in cluster %016llx; the next free one is %llu", id,
		          (unsigned long long)leader->cluster_id, (unsigned long long)leader->last_manager + 1);
		refuse(f);
		return;
	}
	log_info("joins", "cluster=%016llx leader=%llu known=%d", (unsigned long long)leader->cluster_id,
	         (unsigned long long)leader->id, is_known);
	settle(f, REPLICA_JOINS);
}

static bool all_others(const struct formation *f, bool must_be_ready)
{
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		if (f->config->replicas[i].id != f->config->id &&
		    !(must_be_ready ? f->others[i].is_ready : f->others[i].was_empty))
			return false;
	return true;
}

// That all were empty is noted before any of the others may begin, so that it is known also after a crash.
static void move_on(struct formation *f)
{
	if (f->stage == STAGE_NEW && all_others(f, false)) {
		if (data_dir_note(f->config->data_dir, FORMATION_NOTE, &f->err) != 0) {
			refuse(f);
			return;
		}
		f->stage = STAGE_READY;
	}
	if (f->stage == STAGE_READY && all_others(f, true))
		settle(f, REPLICA_FORMS);
}

static void on_reply(const struct cluster_reply *reply, void *user)
{
	struct formation *f = user;
	const bool is_leader = reply->stage == STAGE_MEMBER && reply->is_leader && reply->cluster_id != 0;
	const bool is_founder = reply->stage != STAGE_MEMBER && !must_not_found(f->config);
	if ((is_leader || is_founder) && old_managers_check_reply(reply, &f->err) != 0) {
		refuse(f);
		return;
	}
	if (must_not_found(f->config) && is_leader)
		on_site_leader(f, reply);
	if (must_not_found(f->config) || reply->id == f->config->id)
		return;
	for (uint32_t i = 0; i < f->config->n_replicas; i++) {
		if (f->config->replicas[i].id != reply->id)
			continue;
		f->others[i].was_empty = f->others[i].was_empty || reply->stage != STAGE_MEMBER;
		f->others[i].is_ready = reply->stage != STAGE_NEW;
		f->others[i].schema =
			(uint32_t)counter_value(reply->counters, reply->n_counters, SCHEMA_COUNTER, SCHEMA_OLDEST);
	}
	if (is_leader && f->stage != STAGE_READY) // else it has begun with us
		on_leader(f, reply);
	if (!f->lobby.is_done)
		move_on(f);
}

// ---- the whole ----

static void on_waiting(void *user)
{
	const struct formation *f = user;
	if (f->has_lost_data) {
		report_lost_data(f);
		return;
	}
	const char *reason = must_not_found(f->config) ? "this manager waits for a leader of its site"
	                                               : "a site begins when all of its managers run";
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		if (f->config->replicas[i].id != f->config->id && !f->others[i].was_empty)
			log_warn("waiting", "manager=%llu api=%s reason=\"data_dir is empty: %s\"",
			         (unsigned long long)f->config->replicas[i].id, f->config->replicas[i].api, reason);
}

static int find_out(struct formation *f, uv_loop_t *loop, struct credentials *credentials, const bool *is_stopping,
                    struct error *err)
{
	const bool is_apart = must_not_found(f->config);
	f->lobby = (struct lobby){ .config = f->config,
		                       .credentials = credentials,
		                       .ask_ms = is_apart ? SITE_ASK_MS : ASK_MS,
		                       .describe = describe,
		                       .on_reply = on_reply,
		                       .on_found = is_apart ? on_found : NULL,
		                       .on_waiting = on_waiting,
		                       .user = f,
		                       .is_apart = is_apart };
	if (f->may_copy)
		f->lobby.others = *f->known;
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		lineage_remember(&f->lobby.others, f->config->replicas[i].id, f->config->replicas[i].api);
	f->has_lost_data = f->config->n_replicas == 1 || f->may_copy;
	if (f->has_lost_data)
		report_lost_data(f);
	if (lobby_run(&f->lobby, loop, is_stopping, err) != 0)
		return err->code;
	if (!f->lobby.is_done)
		return error_set(err, ERR_UNAVAILABLE, "stopped before there was a site");
	if (f->has_lost_data)
		program_tell_status("running");
	return f->err.code != 0 ? error_copy(err, &f->err) : 0;
}

// The log does not have the schema until the first leader writes it, and all founders may restart before that.
static int note_outcome(const struct manager_config *config, const struct formation_outcome *o, struct error *err)
{
	char name[NAME_BYTES];
	int code = 0;
	for (uint32_t i = SCHEMA_OLDEST; code == 0 && i <= NOTED_SCHEMA_MAX; i++) {
		(void)text_format(name, sizeof name, SCHEMA_NOTE, i);
		code = (i == o->schema ? data_dir_note : data_dir_forget)(config->data_dir, name, err);
	}
	return code;
}

struct formation_outcome formation_noted(const struct manager_config *config)
{
	char name[NAME_BYTES];
	struct formation_outcome o = { .birth = REPLICA_JOINS };
	for (uint32_t i = SCHEMA_OLDEST; o.schema == 0 && i <= NOTED_SCHEMA_MAX; i++)
		if (text_format(name, sizeof name, SCHEMA_NOTE, i) && data_dir_has_note(config->data_dir, name))
			o.schema = i < config->schema_known ? i : config->schema_known;
	return o;
}

// A founder copies no log.
static int end_stall(const struct formation *f, struct error *err)
{
	if (f->outcome.birth != REPLICA_JOINS && data_dir_forget(f->config->data_dir, REPLICA_COPY_NOTE, err) != 0)
		return err->code;
	return data_dir_forget(f->config->data_dir, REPLICA_STALLED_NOTE, err);
}

int formation_settle(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                     const struct lineage *known, const bool *is_stopping, struct formation_outcome *ret_outcome,
                     struct error *err)
{
	bool was_ready = data_dir_has_note(config->data_dir, FORMATION_NOTE);
	const bool is_copying = data_dir_has_note(config->data_dir, REPLICA_COPY_NOTE);
	const bool is_stalled =
		is_copying && must_not_found(config) && data_dir_has_note(config->data_dir, REPLICA_STALLED_NOTE);
	if (!is_stalled && (is_copying || (!was_ready && !data_dir_is_empty(config->data_dir)))) {
		*ret_outcome = formation_noted(config);
		return 0;
	}
	// It ended while it made or copied its log, before it had a say.
	if ((was_ready || is_stalled) && data_dir_clear(config->data_dir, err) != 0)
		return err->code;
	struct formation f = { .config = config,
		                   .stage = was_ready && !must_not_found(config) ? STAGE_READY : STAGE_NEW,
		                   .may_copy = is_stalled,
		                   .known = known };
	if (config->n_replicas == 1 && !must_not_found(config))
		f.outcome = wanted_outcome(config, REPLICA_FOUNDS);
	else if (find_out(&f, loop, credentials, is_stopping, err) != 0)
		return err->code;
	if (is_stalled && end_stall(&f, err) != 0)
		return err->code;
	*ret_outcome = f.outcome;
	if (f.outcome.birth == REPLICA_JOINS)
		return 0;
	const int code = note_outcome(config, &f.outcome, err);
	return code != 0 ? code : data_dir_note(config->data_dir, FORMATION_NOTE, err);
}

int formation_end(const struct manager_config *config, struct error *err)
{
	return data_dir_forget(config->data_dir, FORMATION_NOTE, err);
}
