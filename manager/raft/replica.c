#include <stdlib.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/raft/data_dir.h"
#include "manager/raft/log_check.h"
#include "manager/raft/replica_parts.h"

// A snapshot is taken after so many entries, or so many bytes of them, whichever comes first: small entries come by the
// thousand each second while leases are asked for, and a snapshot of a large state takes a core for seconds.
#define DEFAULT_SNAPSHOT_THRESHOLD 65536
#define DEFAULT_SNAPSHOT_TRAILING 4096
#define RESEND_SNAPSHOT_MS 600000 // one that a member has not got by then is sent again

// ---- members ----

void replica_want_members(struct replica *r, uint32_t n, const struct replica_member *members)
{
	membership_want(&r->members, n, members);
}

uint32_t replica_get_servers(const struct replica *r, struct replica_server *ret_servers)
{
	const struct raft_configuration *c = &r->raft.configuration;
	uint32_t n = c->n < REPLICA_SERVERS_MAX ? c->n : REPLICA_SERVERS_MAX;
	for (uint32_t i = 0; i < n; i++) {
		ret_servers[i] = (struct replica_server){ .id = c->servers[i].id, .votes = c->servers[i].role == RAFT_VOTER };
		ret_servers[i].is_standby = c->servers[i].role == RAFT_STANDBY;
		raft_index match;
		ret_servers[i].may_be_empty = raft_match_index(&r->raft, c->servers[i].id, &match) == 0 && match == 0;
		(void)text_copy(ret_servers[i].address, sizeof ret_servers[i].address, c->servers[i].address);
	}
	return n;
}

int replica_hand_over(struct replica *r, uint64_t to, struct error *err)
{
	if (!replica_leads(r))
		return error_set(err, ERR_NOT_LEADER, "this manager does not lead");
	return membership_hand_over(&r->members, to, err);
}
// ---- stopping ----

void replica_free(struct replica *r)
{
	snapshot_guard_fini(r);
	boot_log_fini(r);
	raft_uv_close(&r->io);
	transport_fini(&r->transport);
	data_dir_close(r->lock_fd);
	void (*on_stopped)(void *user) = r->on_stopped;
	void *user = r->on_stopped_user;
	memory_free(r);
	if (on_stopped != NULL)
		on_stopped(user);
}

static void on_raft_closed(struct raft *raft)
{
	((struct replica *)raft->data)->is_closed = true;
}

void replica_stop(struct replica *r, void (*on_stopped)(void *user), void *user)
{
	r->is_stopping = true;
	r->on_stopped = on_stopped;
	r->on_stopped_user = user;
	leadership_lose(r);
	proposals_fail_waiting(r);
	rollback_guard_flush(r);
	raft_loop_flush(r);
	raft_close(&r->raft, on_raft_closed); // fails what is submitted
	snapshot_work_stop(r);
	raft_loop_flush(r);
}

// ---- starting ----

int replica_set_error(const char *what, int status, const char *detail, struct error *err)
{
	if (status == RAFT_NOMEM)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return error_set(err, ERR_IO, "%s: %s", what, detail[0] != '\0' ? detail : raft_strerror(status));
}
static void apply_settings(struct replica *r, const struct replica_config *config)
{
	raft_uv_set_connect_retry_delay(&r->io, TRANSPORT_RETRY_MS);
	raft_uv_set_auto_recovery(&r->io, false); // it would set entries aside; log_check.h decides that
	raft_set_heartbeat_timeout(&r->raft, config->heartbeat_ms);
	raft_set_election_timeout(&r->raft, config->election_ms);
	raft_set_pre_vote(&r->raft, true);
	raft_set_capacity_threshold(&r->raft, 0); // else nobody is elected while the disks are full; see watch_disks
	raft_set_install_snapshot_timeout(&r->raft, RESEND_SNAPSHOT_MS);
	r->snapshot_threshold = config->snapshot_threshold != 0 ? config->snapshot_threshold : DEFAULT_SNAPSHOT_THRESHOLD;
	r->takes_turns = config->snapshot_threshold == 0;
	r->snapshot_trailing = config->snapshot_trailing != 0 ? config->snapshot_trailing : DEFAULT_SNAPSHOT_TRAILING;
	raft_set_snapshot_threshold(&r->raft, r->snapshot_threshold);
	raft_set_snapshot_trailing(&r->raft, r->snapshot_trailing);
}

static int init_raft(struct replica *r, const struct replica_config *config, struct error *err)
{
	transport_init(&r->transport, r->loop, config->credentials);
	r->transport.members = &r->raft.configuration;
	r->transport.admits = config->admits;
	r->transport.may_link = config->may_link;
	r->transport.on_unlink = config->on_unlink;
	r->transport.user = config->user;
	int status = raft_uv_init(&r->io, r->loop, config->data_dir, &r->transport.raft);
	if (status != 0) {
		int code = replica_set_error("data_dir", status, r->io.errmsg, err);
		transport_fini(&r->transport);
		return code;
	}
	r->fsm = state_machine_of(r);
	boot_log_install(r);
	log_guard_install(r);
	snapshot_work_install(r);
	snapshot_guard_install(r);
	repeat_guard_install(r);
	rollback_guard_install(r);
	r->raft.data = r;
	status = raft_init(&r->raft, &r->io, &r->fsm, r->id, r->address);
	if (status != 0) {
		int code = replica_set_error("data_dir", status, r->io.errmsg, err);
		raft_uv_close(&r->io);
		transport_fini(&r->transport);
		return code;
	}
	r->raft.data = r;
	// The library seeds its election timeouts from the clock alone. Replicas that start in the same millisecond would split every vote.
	raft_seed(&r->raft, (unsigned)hash_mix64(uv_hrtime() ^ hash_mix64(r->id)));
	if (getenv("LIBRAFT_TRACE") == NULL)
		r->raft.tracer = NULL; // the library formats what it has to tell also when nobody reads it
	membership_init(&r->members, &r->raft);
	apply_settings(r, config);
	return 0;
}
static int check_own_address(const struct replica *r, struct error *err)
{
	const struct raft_configuration *members = &r->raft.configuration;
	for (unsigned i = 0; i < members->n; i++)
		if (members->servers[i].id == r->id && strcmp(members->servers[i].address, r->address) != 0)
			return error_set(err, ERR_CONFLICT,
			                 "cluster: the others know manager %llu at %s, not at %s; to move it, remove it and add it "
			                 "with a new number",
			                 (unsigned long long)r->id, members->servers[i].address, r->address);
	return 0;
}

// The newest snapshot cannot be restored. What this replica has acknowledged may depend on it, so it must not vote with less.
static int refuse_disk(const struct replica *r, const char *data_dir, struct error *err)
{
	unsigned long long id = r->id;
	if (r->start_err.code != ERR_MALFORMED) {
		*err = r->start_err;
		return err->code;
	}
	return error_set(
		err, ERR_CONFLICT,
		"data_dir: the snapshot in %s cannot be read by version %s (%s). If other managers run, `anantactl cluster "
		"remove %llu`, and add this machine with a new number and an empty data_dir: it gets the state from them. If "
		"none "
		"can read theirs, start the version that wrote it, or restore a backup",
		data_dir, ANANTA_VERSION, r->start_err.text, id);
}

static int start_raft(struct replica *r, const struct replica_config *config, struct error *err)
{
	int code = birth_write(r, config, err);
	if (code != 0)
		return code;
	int status = raft_start(&r->raft);
	if (status != 0 && r->start_err.code != 0)
		return refuse_disk(r, config->data_dir, err);
	if (status != 0 && r->transport.raft.errmsg[0] != '\0') // the library drops the transport's message
		return error_set(err, ERR_IO, "%s", r->transport.raft.errmsg);
	if (status != 0)
		return replica_set_error("raft cannot start", status, raft_errmsg(&r->raft), err);
	r->is_started = true;
	r->term = raft_current_term(&r->raft);
	rollback_guard_step(r);
	raft_loop_flush(r); // a lone voter has committed its log, and so has its standby
	return check_own_address(r, err);
}

static int find_own_address(struct replica *r, const struct replica_config *config, struct error *err)
{
	for (uint32_t i = 0; i < config->n_members; i++)
		if (config->members[i].id == config->id && text_copy(r->address, sizeof r->address, config->members[i].address))
			return 0;
	return error_set(err, ERR_INVALID, "cluster: holds no replica with id %llu", (unsigned long long)config->id);
}

void replica_step_library(struct replica *r)
{
	snapshot_guard_step(r);
	rollback_guard_step(r);
	leadership_be_patient(&r->raft, r->heartbeat_ms, &r->heard_since);
}

void replica_step(struct replica *r)
{
	replica_step_library(r);
	r->term = raft_current_term(&r->raft);
	state_machine_step(r);
	boot_log_step(r);
	leadership_step(r);
	if (replica_leads(r))
		membership_step(&r->members, uv_hrtime() / 1000000);
	proposals_submit(r);
}

static struct replica *allocate(uv_loop_t *loop, const struct replica_config *config)
{
	struct replica *r = memory_array(1, sizeof *r);
	if (r == NULL)
		return NULL;
	r->machine = config->machine;
	r->id = config->id;
	r->heartbeat_ms = config->heartbeat_ms;
	r->election_ms = config->election_ms;
	r->last_turn_ms = uv_now(loop);
	r->lock_fd = -1;
	proposals_init(r);
	return r;
}

int replica_create(uv_loop_t *loop, const struct replica_config *config, struct replica **ret_replica,
                   struct error *err)
{
	struct replica *r = allocate(loop, config);
	if (r == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (raft_loop_init(r, err) != 0) {
		memory_free(r);
		return ERR_IO;
	}
	int code = find_own_address(r, config, err);
	if (code == 0)
		code = data_dir_open(config->data_dir, r->id, &r->lock_fd, err);
	if (code == 0)
		code = rollback_guard_open(r, config, err);
	if (code == 0)
		code = log_check_run(config->data_dir, r->id, config->is_alone, err);
	if (code == 0)
		code = init_raft(r, config, err);
	if (code != 0) {
		uv_run(r->loop, UV_RUN_NOWAIT);
		(void)uv_loop_close(r->loop);
		data_dir_close(r->lock_fd);
		memory_free(r);
		return code;
	}
	raft_loop_start(r, loop);
	code = start_raft(r, config, err);
	if (code != 0) {
		replica_stop(r, NULL, NULL);
		return code;
	}
	*ret_replica = r;
	return 0;
}

void replica_review_peers(struct replica *r)
{
	transport_review(&r->transport);
}

const struct conn *replica_conn_of(const struct replica *r, uint64_t id)
{
	return transport_conn_of(&r->transport, id);
}
