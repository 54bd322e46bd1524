#include "manager/io/machine.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/log.h"
#include "common/wire/changes.h"

#define RESTORE_MAX_BYTES (256u << 20)

int machine_init(struct machine *m, uint32_t schema_known)
{
	memset(m, 0, sizeof *m);
	m->schema_known = schema_known;
	return cluster_state_init(&m->state);
}

void machine_fini(struct machine *m)
{
	cluster_state_fini(&m->state);
	state_part_fini(&m->restore);
}

static int check_schema(const struct machine *m, uint32_t schema, struct error *err)
{
	if (schema <= m->schema_known)
		return 0;
	return error_set(err, ERR_VERSION,
	                 "the cluster has gone over to schema %u, and this program knows %u; install the version that the "
	                 "other managers have",
	                 schema, m->schema_known);
}

// ---- a state that comes in parts ----

static int take_part(struct state_part *all, const struct state_part *part, struct error *err)
{
	if (part->part == 0) {
		state_part_fini(all); // another one was given up
		all->id = part->id;
	}
	if (part->id != all->id || part->part != all->part)
		return error_set(err, ERR_CONFLICT, "part %u of the backup does not follow; restore it anew", part->part);
	if (all->n_bytes + part->n_bytes > RESTORE_MAX_BYTES) {
		state_part_fini(all);
		return error_set(err, ERR_LIMIT, "the backup is larger than %u MiB", RESTORE_MAX_BYTES >> 20);
	}
	uint8_t *bytes = memory_resize(all->bytes, all->n_bytes + part->n_bytes, 1);
	if (bytes == NULL)
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	if (part->n_bytes > 0)
		memcpy(bytes + all->n_bytes, part->bytes, part->n_bytes);
	all->bytes = bytes;
	all->n_bytes += part->n_bytes;
	all->part++;
	return 0;
}

// What the leader could read is not refused: the others carry it out. What nobody has looked at (0.1.0) is refused by all.
static int adopt(struct machine *m, uint64_t now_ms, bool is_checked, struct error *err)
{
	struct state_snapshot backup;
	int code = snapshot_decode(m->restore.bytes, m->restore.n_bytes, &backup, err);
	if (code == ERR_NO_MEMORY || (code != 0 && is_checked))
		return code;
	if (code != 0)
		return error_set(err, ERR_INVALID, "the backup is damaged, or of a newer version");
	code = cluster_state_adopt(&m->state, &backup, now_ms, err);
	state_snapshot_fini(&backup);
	return code;
}

static int apply_restore(struct machine *m, const struct state_command *command, bool is_checked, uint64_t *ret_version,
                         struct error *err)
{
	int code = cluster_state_check_adopts(&m->state, err);
	if (code == 0)
		code = take_part(&m->restore, &command->restore, err);
	if (code == 0 && command->restore.is_last) {
		code = adopt(m, command->time_ms, is_checked, err);
		if (code != ERR_NO_MEMORY)
			state_part_fini(&m->restore);
		if (code == 0 && m->on_restored != NULL)
			m->on_restored(m->user);
	}
	*ret_version = machine_result(m->state.store.version, true);
	return code;
}

// The leader's part, before the last part is in the log: all before it are applied.
static int check_restore(const struct machine *m, const struct state_part *part, struct error *err)
{
	size_t n_before = part->part == 0 ? 0 : m->restore.n_bytes;
	if (!part->is_last || (part->part != 0 && (part->id != m->restore.id || part->part != m->restore.part)))
		return 0; // the state refuses what does not follow
	uint8_t *bytes = memory_array(n_before + part->n_bytes, 1);
	if (bytes == NULL)
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	if (n_before > 0)
		memcpy(bytes, m->restore.bytes, n_before);
	if (part->n_bytes > 0)
		memcpy(bytes + n_before, part->bytes, part->n_bytes);
	struct state_snapshot backup = { 0 }; // it is from outside: no short cut
	int code = snapshot_decode(bytes, n_before + part->n_bytes, &backup, err);
	state_snapshot_fini(&backup);
	memory_free(bytes);
	return code == 0 ? 0 : error_prefix(err, "the backup is damaged, or of a newer version: ");
}

// ---- entries that cannot be read ----

// Of what no leader has read back: a manager of version 0.1.0 wrote it. That program ends at what it cannot read, so no replica has carried it
// out, and all of this version leave it out alike: the bytes alone decide. The event is a part of the state, so it says nothing that another
// version could say otherwise.
static int pass_over(struct machine *m, const struct replica_entry *entry, struct error *err)
{
	char object[NAME_BYTES];
	log_error("entry-passed-over", "index=%llu bytes=%zu reason=\"%s\"", (unsigned long long)entry->index, entry->n,
	          err->text);
	(void)text_format(object, sizeof object, "entry %llu", (unsigned long long)entry->index);
	struct cluster_event e = event_make(
		MACHINE_PASSED_OVER, object, "nobody can read it; nothing of what it asked for was done (%zu bytes)", entry->n);
	event_ring_append(&m->state.events, &e, m->state.snat.clock_ms);
	return error_set(err, ERR_INVALID, "the command could not be read, and was passed over");
}

// ---- what Raft calls ----

static int read_entry(const struct replica_entry *entry, struct state_command *ret_command, struct error *err)
{
	if (entry->bytes == NULL)
		return error_set(err, ERR_MALFORMED, "an entry that is no command");
	return command_decode(entry->bytes, entry->n, ret_command, err);
}

static void tell_authored(const struct machine *m, const struct authored_command *done)
{
	if (done->command->author[0] != '\0' && m->on_authored != NULL)
		m->on_authored(done, m->user);
}

static int apply(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	struct machine *m = user;
	struct state_command command;
	struct apply_result result = { 0 };
	const struct authored_command done = { &command, entry->index, m->state.store.schema, &result };
	int code = read_entry(entry, &command, err);
	if (code == ERR_MALFORMED && !entry->is_checked)
		return pass_over(m, entry, err);
	if (code == ERR_MALFORMED)
		return error_prefix(err,
		                    "the manager that led could read it, and version %s cannot; install the version that the "
		                    "other managers have: ",
		                    ANANTA_VERSION);
	if (code != 0)
		return code;
	code = check_schema(m, command.terms.schema, err);
	if (code == 0 && command.restore.id != 0) {
		code = apply_restore(m, &command, entry->is_checked, ret_version, err);
		if (code == 0)
			tell_authored(m, &done);
		state_command_fini(&command);
		return code;
	}
	if (code == 0)
		code = cluster_state_apply(&m->state, &command, &result, err);
	if (m->state.store.vips.n > 0)
		state_part_fini(&m->restore); // it was given up: there is nothing any more that it could become
	if (code == 0) {
		bool is_new = result.is_changed || result.leases_changed || result.outcomes.n > 0;
		*ret_version = machine_result(result.version, result.is_changed || result.leases_changed);
		tell_authored(m, &done);
		if (is_new && m->on_applied != NULL)
			m->on_applied(&command.changes, &result, m->user);
		apply_result_fini(&result);
	}
	state_command_fini(&command);
	return code;
}

static int snapshot(uint8_t **ret_bytes, size_t *ret_n, void *user)
{
	const struct machine *m = user;
	struct state_snapshot s;
	int code = cluster_state_get_snapshot(&m->state, &s);
	if (code != 0)
		return code;
	s.restore = m->restore; // borrowed
	code = snapshot_encode(&s, ret_bytes, ret_n);
	s.restore = (struct state_part){ 0 };
	state_snapshot_fini(&s);
	return code;
}

// A later schema may have brought objects that cannot be read: then that is the reason.
static int check_snapshot(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	uint32_t schema;
	int code = snapshot_check(bytes, n, &schema, err);
	int schema_code = check_schema(user, schema, err);
	return schema_code != 0 ? schema_code : code;
}

static int restore(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	struct machine *m = user;
	struct state_snapshot s;
	int code = snapshot_decode(bytes, n, &s, err);
	if (code == ERR_MALFORMED)
		return check_snapshot(bytes, n, err, user);
	if (code != 0)
		return code;
	code = check_schema(m, s.schema, err);
	if (code != 0) {
		state_snapshot_fini(&s);
		return code;
	}
	code = cluster_state_restore(&m->state, &s);
	state_part_fini(&m->restore);
	m->restore = s.restore;
	s.restore = (struct state_part){ 0 };
	state_snapshot_fini(&s);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "memory is short");
	if (m->on_restored != NULL)
		m->on_restored(m->user);
	return 0;
}

static int check_command(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	struct state_command command;
	int code = command_decode(bytes, n, &command, err);
	if (code != 0)
		return code;
	code = command.restore.id == 0 ? 0 : check_restore(user, &command.restore, err);
	state_command_fini(&command);
	return code;
}

struct replica_machine machine_callbacks(struct machine *m)
{
	return (struct replica_machine){
		.apply = apply,
		.snapshot = snapshot,
		.restore = restore,
		.check_command = check_command,
		.check_snapshot = check_snapshot,
		.user = m,
	};
}
