#include "manager/io/formation.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/conn.h"
#include "common/io/log.h"
#include "common/io/program.h"
#include "common/model/defaults.h"
#include "common/model/schema.h"
#include "manager/io/manager_poll.h"
#include "manager/raft/data_dir.h"

#define FORMATION_NOTE "forming" // in data_dir: all others were seen without data
#define SCHEMA_NOTE "begins-at-schema-%u" // in data_dir: what the founders have settled on
#define COMPATIBLE_NOTE "begins-compatible" // likewise
#define THIRD_NOTE "begins-as-0.3.0" // likewise
#define DEFAULTS_COUNTER "first_defaults" // in answers before there is a cluster; managers of 0.2.0 do not send it
#define SECOND_DEFAULTS_COUNTER "second_defaults" // likewise, and nor do those of 0.3.0
#define THIRD_DEFAULTS_COUNTER "third_defaults" // nor those of 0.4.0

enum { ASK_MS = 50, SAY_WAITING_MS = 5000, ASKERS_MAX = 256, NOTED_SCHEMA_MAX = 64 };

struct other {
	bool was_empty; // has been seen without data
	bool is_ready; // to begin with us, or has begun
	bool has_other_defaults; // than this one
	bool lacks_second_defaults;
	bool lacks_third_defaults;
	uint32_t schema; // that it knows
};

struct asker {
	struct formation *formation;
	struct conn *conn; // NULL: free
};

struct formation {
	const struct manager_config *config;
	struct credentials *credentials; // borrowed
	struct manager_poll *poll;
	enum replica_stage stage; // NEW or READY
	struct other others[REPLICAS_MAX]; // as those of the configuration
	bool is_settled;
	struct formation_outcome outcome;
	struct error err; // why it may not begin
	struct asker askers[ASKERS_MAX];
};

// ---- what others ask ----

static void answer(const struct formation *f, struct conn *c, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_CLUSTER_REPLY, .request_id = request_id };
	m.cluster.id = f->config->id;
	m.cluster.stage = f->stage;
	m.cluster.n_replicas = f->config->n_replicas;
	memcpy(m.cluster.replicas, f->config->replicas, sizeof m.cluster.replicas);
	(void)text_copy(m.cluster.program_version, sizeof m.cluster.program_version, ANANTA_VERSION);
	m.cluster.n_counters = 4;
	m.cluster.counters[0] = (struct counter){ .name = SCHEMA_COUNTER, .value = f->config->schema_known };
	m.cluster.counters[1] = (struct counter){ .name = DEFAULTS_COUNTER, .value = f->config->has_first_defaults };
	m.cluster.counters[2] =
		(struct counter){ .name = SECOND_DEFAULTS_COUNTER, .value = f->config->has_second_defaults };
	m.cluster.counters[3] = (struct counter){ .name = THIRD_DEFAULTS_COUNTER, .value = f->config->has_third_defaults };
	(void)conn_send(c, &m);
}

static void on_request(struct conn *c, struct message *m, void *user)
{
	const struct asker *a = user;
	if (a == NULL)
		return;
	if (m->type == MESSAGE_CLUSTER_REQUEST)
		answer(a->formation, c, m->request_id);
	else if (m->type != MESSAGE_PING)
		(void)conn_send(c, &(struct message){ .type = MESSAGE_REDIRECT, .request_id = m->request_id });
}

static void on_asker_close(struct conn *c, const struct error *reason, void *user)
{
	struct asker *a = user;
	(void)c;
	(void)reason;
	if (a != NULL)
		a->conn = NULL;
}

static void on_accept(struct conn *c, void *user)
{
	struct formation *f = user;
	uint32_t i = 0;
	while (i < ASKERS_MAX && f->askers[i].conn != NULL)
		i++;
	conn_set_user(c, i < ASKERS_MAX ? &f->askers[i] : NULL);
	if (i == ASKERS_MAX) {
		conn_close(c);
		return;
	}
	f->askers[i] = (struct asker){ .formation = f, .conn = c };
}

static void close_askers(struct formation *f)
{
	for (uint32_t i = 0; i < ASKERS_MAX; i++) {
		if (f->askers[i].conn == NULL)
			continue;
		conn_set_user(f->askers[i].conn, NULL);
		conn_close(f->askers[i].conn);
	}
}

static const struct conn_handler asker_handler = { .on_message = on_request, .on_close = on_asker_close };

// ---- what others say ----

static struct formation_outcome wanted_outcome(const struct manager_config *c, enum replica_birth birth)
{
	const uint32_t schema = c->has_first_defaults ? SCHEMA_FIRST : c->schema_known;
	return (struct formation_outcome){
		.birth = birth, .schema = schema, .is_compatible = c->has_second_defaults, .keeps_0_3_0 = c->has_third_defaults
	};
}

static void settle(struct formation *f, enum replica_birth birth)
{
	f->is_settled = true;
	f->outcome = wanted_outcome(f->config, birth);
	for (uint32_t i = 0; i < f->config->n_replicas; i++) {
		if (f->config->replicas[i].id != f->config->id && f->others[i].schema < f->outcome.schema)
			f->outcome.schema = f->others[i].schema;
		if (f->others[i].lacks_second_defaults)
			f->outcome.is_compatible = false;
		if (f->others[i].lacks_third_defaults)
			f->outcome.keeps_0_3_0 = false;
	}
}

static void refuse(struct formation *f)
{
	f->is_settled = true;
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
		    (f->others[i].has_other_defaults || !(must_be_ready ? f->others[i].is_ready : f->others[i].was_empty)))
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

static void on_member(struct formation *f, const struct cluster_reply *reply)
{
	if (f->stage == STAGE_READY)
		return; // it has begun with us
	if (reply->is_leader && reply->cluster_id != 0) {
		on_leader(f, reply);
		return;
	}
	for (uint32_t i = 0; i < reply->n_replicas; i++) // the leader may be one of whom this configuration does not know
		if (reply->replicas[i].id == reply->leader_id)
			manager_poll_add(f->poll, reply->replicas[i].api);
}

// A member has begun already, and a manager of 0.1.0 makes the cluster begin at the first schema whatever the files say.
static void compare_defaults(const struct formation *f, const struct cluster_reply *reply, struct other *o)
{
	const bool has_first = counter_value(reply->counters, reply->n_counters, DEFAULTS_COUNTER, 0) != 0;
	const bool differs =
		reply->stage != STAGE_MEMBER && o->schema != SCHEMA_FIRST && has_first != f->config->has_first_defaults;
	if (differs && !o->has_other_defaults)
		log_warn("defaults-differ",
		         "manager=%llu reason=\"only the file of manager %llu sets defaults to " DEFAULTS_FIRST
		         ": a cluster begins when all files agree\"",
		         (unsigned long long)reply->id, (unsigned long long)(has_first ? reply->id : f->config->id));
	o->has_other_defaults = differs;
	if (reply->stage == STAGE_MEMBER)
		return;
	o->lacks_second_defaults = counter_value(reply->counters, reply->n_counters, SECOND_DEFAULTS_COUNTER, 0) == 0;
	o->lacks_third_defaults = counter_value(reply->counters, reply->n_counters, THIRD_DEFAULTS_COUNTER, 0) == 0;
}

static void on_reply(const struct cluster_reply *reply, void *user)
{
	struct formation *f = user;
	if (f->is_settled || reply->id == f->config->id)
		return;
	for (uint32_t i = 0; i < f->config->n_replicas; i++) {
		if (f->config->replicas[i].id != reply->id)
			continue;
		f->others[i].was_empty = f->others[i].was_empty || reply->stage != STAGE_MEMBER;
		f->others[i].is_ready = reply->stage != STAGE_NEW;
		f->others[i].schema = (uint32_t)counter_value(reply->counters, reply->n_counters, SCHEMA_COUNTER, SCHEMA_FIRST);
		compare_defaults(f, reply, &f->others[i]);
	}
	if (reply->stage == STAGE_MEMBER)
		on_member(f, reply);
	if (!f->is_settled)
		move_on(f);
}

// ---- the whole ----

static void on_say_waiting(uv_timer_t *timer)
{
	const struct formation *f = timer->data;
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		if (f->config->replicas[i].id != f->config->id && !f->others[i].was_empty)
			log_warn("waiting",
			         "manager=%llu api=%s reason=\"data_dir is empty: a cluster begins when all of its managers run\"",
			         (unsigned long long)f->config->replicas[i].id, f->config->replicas[i].api);
}

static void on_closed(void *user)
{
	*(bool *)user = true;
}

static int run(struct formation *f, uv_loop_t *loop, const bool *is_stopping, struct error *err)
{
	uv_timer_t waiting;
	bool is_closed = false;
	if (manager_poll_create(loop, f->credentials, ASK_MS, on_reply, f, &f->poll) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < f->config->n_replicas; i++)
		if (f->config->replicas[i].id != f->config->id)
			manager_poll_add(f->poll, f->config->replicas[i].api);
	uv_timer_init(loop, &waiting);
	waiting.data = f;
	uv_timer_start(&waiting, on_say_waiting, SAY_WAITING_MS, SAY_WAITING_MS);
	program_tell_ready(); // the others may be started hours later
	while (!f->is_settled && !*is_stopping)
		uv_run(loop, UV_RUN_ONCE);
	uv_close((uv_handle_t *)&waiting, NULL);
	manager_poll_destroy(f->poll, on_closed, &is_closed);
	while (!is_closed)
		uv_run(loop, UV_RUN_ONCE);
	if (!f->is_settled)
		return error_set(err, ERR_UNAVAILABLE, "stopped before there was a cluster");
	if (f->err.code != 0)
		*err = f->err;
	return f->err.code;
}

static int find_out(struct formation *f, uv_loop_t *loop, const bool *is_stopping, struct error *err)
{
	struct conn_listener *listener;
	struct conn_listener_config listen = {
		.address = manager_config_lookup(f->config, f->config->id)->api,
		.credentials = f->credentials,
		.max_conns = 2 * ASKERS_MAX,
		.handler = &asker_handler,
		.on_accept = on_accept,
		.user = f,
	};
	int code = conn_listener_create(loop, &listen, &listener, err);
	if (code != 0)
		return code;
	code = run(f, loop, is_stopping, err);
	conn_listener_destroy(listener);
	close_askers(f);
	return code;
}

// The log does not have the schema until the first leader writes it, and all founders may restart before that.
static int note_outcome(const struct manager_config *config, const struct formation_outcome *o, struct error *err)
{
	char name[NAME_BYTES];
	int code = (o->is_compatible ? data_dir_note : data_dir_forget)(config->data_dir, COMPATIBLE_NOTE, err);
	if (code == 0)
		code = (o->keeps_0_3_0 ? data_dir_note : data_dir_forget)(config->data_dir, THIRD_NOTE, err);
	for (uint32_t i = SCHEMA_FIRST; code == 0 && i <= NOTED_SCHEMA_MAX; i++) {
		(void)text_format(name, sizeof name, SCHEMA_NOTE, i);
		code = (i == o->schema ? data_dir_note : data_dir_forget)(config->data_dir, name, err);
	}
	return code;
}

struct formation_outcome formation_noted(const struct manager_config *config)
{
	char name[NAME_BYTES];
	struct formation_outcome o = { .birth = REPLICA_JOINS };
	o.is_compatible = data_dir_has_note(config->data_dir, COMPATIBLE_NOTE);
	o.keeps_0_3_0 = data_dir_has_note(config->data_dir, THIRD_NOTE);
	for (uint32_t i = SCHEMA_FIRST; o.schema == 0 && i <= NOTED_SCHEMA_MAX; i++)
		if (text_format(name, sizeof name, SCHEMA_NOTE, i) && data_dir_has_note(config->data_dir, name))
			o.schema = i < config->schema_known ? i : config->schema_known;
	return o;
}

int formation_settle(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                     const bool *is_stopping, struct formation_outcome *ret_outcome, struct error *err)
{
	bool was_ready = data_dir_has_note(config->data_dir, FORMATION_NOTE);
	if (!was_ready && !data_dir_is_empty(config->data_dir)) {
		*ret_outcome = formation_noted(config);
		return 0;
	}
	if (was_ready && data_dir_clear(config->data_dir, err) != 0) // it ended while it made its log, before it had a say
		return err->code;
	if (config->n_replicas == 1) {
		*ret_outcome = wanted_outcome(config, REPLICA_FORMS);
		const int code = note_outcome(config, ret_outcome, err);
		return code != 0 ? code : data_dir_note(config->data_dir, FORMATION_NOTE, err);
	}
	struct formation *f = memory_array(1, sizeof *f);
	if (f == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	f->config = config;
	f->credentials = credentials;
	f->stage = was_ready ? STAGE_READY : STAGE_NEW;
	int code = find_out(f, loop, is_stopping, err);
	if (code == 0 && f->outcome.birth == REPLICA_FORMS)
		code = note_outcome(config, &f->outcome, err);
	if (code == 0)
		*ret_outcome = f->outcome;
	memory_free(f);
	return code;
}

int formation_end(const struct manager_config *config, struct error *err)
{
	return data_dir_forget(config->data_dir, FORMATION_NOTE, err);
}
