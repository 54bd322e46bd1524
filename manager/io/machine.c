#include "manager/io/machine.h"

#include <malloc.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/replay/old_schemas.h"
#include "common/wire/changes.h"
#include "manager/core/clock/clock_record.h"
#include "manager/core/lineage/log_stamps.h"

// A snapshot copies staged transactions and the parts of a backup on the loop's thread, so it waits while they are more than this.
#define BUSY_PARTS 8
#define BUSY_CHANGES 4096

int machine_init(struct machine *m, uint32_t schema_known)
{
	memset(m, 0, sizeof *m);
	m->schema_known = schema_known;
	return cluster_state_init(&m->state);
}

static void await_backup(const struct machine *m)
{
	if (m->await_backup != NULL)
		m->await_backup(m->user);
}

// Comes before each change of m->restore.
static void forget_backup(struct machine *m)
{
	if (m->backup.schema == 0)
		return;
	await_backup(m);
	adoption_fini(&m->backup.adoption);
	m->backup = (struct machine_backup){ 0 };
}

static void forget_parts(struct machine *m)
{
	forget_backup(m);
	state_part_fini(&m->restore);
}

static void clear_load(struct machine_load *load)
{
	cluster_state_fini(&load->state);
	state_part_fini(&load->restore);
	log_stamps_fini(&load->stamps);
	load->state = (struct cluster_state){ 0 };
}

void machine_fini(struct machine *m)
{
	cluster_state_fini(&m->state);
	log_stamps_fini(&m->stamps);
	clear_load(&m->load);
	forget_parts(m);
}

static int check_schema(const struct machine *m, uint32_t schema, struct error *err)
{
	if (schema <= m->schema_known)
		return 0;
	return error_set(err, ERR_VERSION,
	                 "the site has moved to schema %u, and this program knows %u; install the version that the "
	                 "other managers have",
	                 schema, m->schema_known);
}

// ---- a state that comes in parts ----

static int take_part(struct machine *m, const struct state_part *part, struct error *err)
{
	struct state_part *all = &m->restore;
	const uint32_t max_bytes =
		replays_before(&m->state.store, SCHEMA_SCALE) ? ADOPTION_MAX_BYTES_BEFORE_SCALE : ADOPTION_MAX_BYTES;
	await_backup(m);
	if (part->part == 0) {
		forget_parts(m); // another one was given up
		all->id = part->id;
	}
	if (part->id != all->id || part->part != all->part)
		return error_set(err, ERR_CONFLICT, "part %u of the backup is out of sequence; repeat the restore", part->part);
	if (all->n_bytes + part->n_bytes > max_bytes) {
		forget_parts(m);
		return error_set(err, ERR_LIMIT, "the backup is larger than %u MiB", max_bytes >> 20);
	}
	uint8_t *bytes = memory_resize(all->bytes, all->n_bytes + part->n_bytes, 1);
	if (bytes == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (part->n_bytes > 0) {
		forget_backup(m);
		memcpy(bytes + all->n_bytes, part->bytes, part->n_bytes);
	}
	all->bytes = bytes;
	all->n_bytes += part->n_bytes;
	all->part++;
	return 0;
}

static int adopt_object(struct change *c, void *adoption)
{
	return adoption_take(adoption, c);
}

void machine_decode_backup(struct machine *m)
{
	struct machine_backup *b = &m->backup;
	struct state_snapshot rest;
	if (snapshot_decode_rest(m->restore.bytes, m->restore.n_bytes, &rest, &b->err) != 0)
		return;
	b->uncertain_times = rest.clock.uncertain;
	int code = adoption_init(&b->adoption, rest.schema, b->schema);
	if (code == 0)
		code = snapshot_decode_objects(m->restore.bytes, m->restore.n_bytes, adopt_object, &b->adoption, &b->err);
	if (code == 0)
		code = adoption_complete(&b->adoption, &rest);
	if (code == ERR_NO_MEMORY)
		error_set(&b->err, ERR_NO_MEMORY, "out of memory");
	state_snapshot_fini(&rest);
}

// False: it has been decoded already.
static bool begin_decoding(struct machine *m)
{
	if (m->backup.schema == m->state.store.schema)
		return false;
	forget_backup(m);
	m->backup.schema = m->state.store.schema;
	return true;
}

// What the leader could read is not refused: the others carry it out. What nobody has looked at (0.1.0) is refused by all.
static int adopt(struct machine *m, uint64_t now_ms, bool is_checked, struct error *err)
{
	if (begin_decoding(m))
		machine_decode_backup(m);
	const int code = m->backup.err.code;
	if (code != 0)
		*err = m->backup.err;
	if (code == ERR_NO_MEMORY || (code != 0 && is_checked))
		return code;
	if (code != 0)
		return error_set(err, ERR_INVALID, "the backup is damaged, or of a newer version");
	return adoption_commit(&m->backup.adoption, &m->state, now_ms, err);
}

static int apply_restore(struct machine *m, const struct state_command *command, const struct replica_entry *entry,
                         uint64_t *ret_version, struct error *err)
{
	int code = cluster_state_check_adopts(&m->state, err);
	if (code == 0)
		code = take_part(m, &command->restore, err);
	const bool is_whole = code == 0 && command->restore.n_bytes == 0 && !command->restore.is_last;
	if (is_whole && m->on_backup_whole != NULL && begin_decoding(m))
		m->on_backup_whole(m->user);
	if (code == 0 && command->restore.is_last) {
		code = adopt(m, command->time_ms, entry->is_checked, err);
		if (code == 0 && m->backup.adoption.schema < m->state.store.schema)
			m->raise_index = entry->index;
		if (code == 0)
			m->clock.uncertain = m->backup.uncertain_times;
		if (code == 0 && m->on_adopted != NULL)
			m->on_adopted(&m->backup.adoption.former, m->user);
		if (code != ERR_NO_MEMORY)
			forget_parts(m);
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
	if (part->part != 0 && part->n_bytes == 0 && m->backup.schema != 0) {
		await_backup(m);
		*err = m->backup.err;
		return err->code;
	}
	uint8_t *bytes = memory_array(n_before + part->n_bytes, 1);
	if (bytes == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (n_before > 0)
		memcpy(bytes, m->restore.bytes, n_before);
	if (part->n_bytes > 0)
		memcpy(bytes + n_before, part->bytes, part->n_bytes);
	struct state_snapshot rest = { 0 }; // it is from outside: no short cut
	int code = snapshot_decode_rest(bytes, n_before + part->n_bytes, &rest, err);
	if (code == 0)
		code = snapshot_decode_objects(bytes, n_before + part->n_bytes, NULL, NULL, err);
	state_snapshot_fini(&rest);
	memory_free(bytes);
	return code;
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
	event_object_format(&(struct event_object){ .kind = EVENT_OBJECT_ENTRY, .entry_idx = entry->index }, object);
	struct cluster_event e =
		event_make(EVENT_ENTRY_PASSED_OVER, object,
	               "nobody can read it; nothing of what it asked for was done (%zu bytes)", entry->n);
	event_ring_append(&m->state.events, &e, m->state.snat.clock_ms);
	return error_set(err, ERR_INVALID, "the command could not be read, and was skipped");
}

// ---- what Raft calls ----

static int read_entry(const struct replica_entry *entry, struct state_command *ret_command, struct error *err)
{
	if (entry->bytes == NULL)
		return error_set(err, ERR_MALFORMED, "an entry that is not a command");
	return command_decode(entry->bytes, entry->n, ret_command, err);
}

static void tell_authored(const struct machine *m, const struct authored_command *done)
{
	if (done->command->author[0] != '\0' && m->on_authored != NULL)
		m->on_authored(done, m->user);
}

// Returns `code`, the command's result, unless memory is short.
static int stamp_entry(struct machine *m, const struct replica_entry *entry, bool is_change, int code,
                       struct error *err)
{
	const struct stamp stamp = { entry->index, hash_bytes(entry->bytes, entry->n, 0) };
	if (log_stamps_add(&m->stamps, stamp, code == 0 && is_change) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return code;
}

static int apply(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	struct machine *m = user;
	struct state_command command;
	struct apply_result result = { 0 };
	const struct authored_command done = { &command, entry->index, m->state.store.schema, &result };
	const bool had_cluster = m->state.store.has_cluster;
	int code = read_entry(entry, &command, err);
	if (code == ERR_MALFORMED && !entry->is_checked)
		return pass_over(m, entry, err);
	if (code == ERR_MALFORMED)
		return error_prefix(
			err, "its leader could read it, but version %s cannot; install the version that the other managers have: ",
			ANANTA_VERSION);
	if (code != 0)
		return code;
	clock_record_note(&m->clock, command.time_ms, command.clock_error_ms);
	code = check_schema(m, command.terms.schema, err);
	if (code == 0 && command.restore.id != 0) {
		code = apply_restore(m, &command, entry, ret_version, err);
		code = stamp_entry(m, entry, command.restore.is_last, code, err);
		if (code == 0)
			tell_authored(m, &done);
		state_command_fini(&command);
		return code;
	}
	if (code == 0 && had_cluster && command.terms.schema > done.schema_before && m->on_raising != nullptr)
		m->on_raising(m->user);
	if (code == 0) {
		code = cluster_state_apply(&m->state, &command, &result, err);
		if (code == ERR_VERSION) // every replica refuses a feature that comes too early, so none must stop for it
			code = err->code = ERR_INVALID;
	}
	code = stamp_entry(m, entry, result.is_changed && log_stamps_is_client(command.author), code, err);
	if (had_cluster && m->state.store.schema != done.schema_before)
		m->raise_index = entry->index;
	if (m->state.store.vips.n > 0)
		forget_parts(m); // it was given up: there is nothing any more that it could become
	if (code == 0) {
		bool is_new = result.is_changed || result.leases_changed || result.outcomes.n > 0;
		*ret_version = machine_result(result.version, result.is_changed || result.leases_changed);
		tell_authored(m, &done);
		if (command.usage.n > 0 && m->on_usage != nullptr)
			m->on_usage(&command, entry->index, m->user);
		if (is_new && m->on_applied != NULL)
			m->on_applied(&command.changes, &result, m->user);
	}
	apply_result_fini(&result);
	state_command_fini(&command);
	return code;
}

static bool is_busy(void *user)
{
	const struct machine *m = user;
	uint32_t n_parts = m->restore.part;
	uint32_t n_changes = 0;
	for (uint32_t i = 0; i < m->state.staged.n; i++) {
		n_parts += m->state.staged.items[i].n_parts;
		n_changes += m->state.staged.items[i].changes.n;
	}
	return m->is_backing_up || m->n_saving > 0 || n_parts > BUSY_PARTS || n_changes > BUSY_CHANGES;
}

// After a snapshot, no start has to replay the entries of the former schema.
static uint64_t snapshot_due_index(void *user)
{
	return ((const struct machine *)user)->raise_index;
}

static int freeze(void *user)
{
	struct machine *m = user;
	struct state_part parts = m->restore;
	if (parts.bytes != NULL && (parts.bytes = memory_copy(parts.bytes, parts.n_bytes)) == NULL)
		return ERR_NO_MEMORY;
	if (state_view_init(&m->frozen, &m->state, true) != 0) {
		state_part_fini(&parts);
		return ERR_NO_MEMORY;
	}
	m->frozen.copied.restore = parts;
	m->frozen.copied.clock = m->clock;
	if (log_stamps_copy(&m->stamps, &m->frozen.copied.stamps) != 0) {
		state_view_fini(&m->frozen);
		return ERR_NO_MEMORY;
	}
	m->is_frozen = true;
	m->n_snapshots++;
	return 0;
}

static void thaw(void *user)
{
	struct machine *m = user;
	state_view_fini(&m->frozen);
	m->is_frozen = false;
}

int machine_encode_view(struct state_view *view, uint8_t **ret_bytes, size_t *ret_n)
{
	struct state_snapshot rest;
	if (state_view_take_rest(view, &rest) != 0)
		return ERR_NO_MEMORY;
	const int code = snapshot_encode_store(&view->store, &rest, ret_bytes, ret_n);
	state_snapshot_fini(&rest);
	return code;
}

static int snapshot(uint8_t **ret_bytes, size_t *ret_n, void *user)
{
	struct machine *m = user;
	const bool was_frozen = m->is_frozen;
	if (!was_frozen && freeze(m) != 0)
		return ERR_NO_MEMORY;
	const int code = machine_encode_view(&m->frozen, ret_bytes, ret_n);
	if (!was_frozen)
		thaw(m);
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

static int copy_object(const struct store *from, struct object_key key, struct store *to)
{
	struct change c;
	if (store_get_change(from, &key, &c) != 0)
		return ERR_NO_MEMORY;
	const int code = store_apply(to, &c);
	change_fini(&c);
	return code;
}

// What a follower needs to admit and refuse connections.
static int copy_admission(const struct store *from, struct store *to)
{
	static const enum object_kind singles[] = { OBJECT_CLUSTER, OBJECT_SETTINGS, OBJECT_KEYS };
	static const enum object_kind kinds[] = { OBJECT_MANAGER, OBJECT_GRANT, OBJECT_STANDING };
	int code = 0;
	to->version = from->version;
	to->schema = from->schema;
	for (size_t k = 0; code == 0 && k < sizeof singles / sizeof *singles; k++)
		code = copy_object(from, (struct object_key){ .kind = singles[k] }, to);
	for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++) {
		const struct paged_array *objects = store_objects(from, kinds[k]);
		for (uint32_t i = 0; code == 0 && i < objects->n; i++)
			code = copy_object(from, object_key_of(kinds[k], store_at(objects, i)), to);
	}
	return code;
}

// Two whole states would double the manager's memory, so the old one goes before the new one is decoded.
static void shed(void *user)
{
	struct machine *m = user;
	struct cluster_state stub;
	m->n_snapshots_received++;
	forget_parts(m);
	if (cluster_state_init(&stub) != 0)
		return;
	if (copy_admission(&m->state.store, &stub.store) != 0) {
		cluster_state_fini(&stub);
		return;
	}
	stub.last_manager = m->state.last_manager;
	m->load.state = m->state;
	m->load.is_shed = true;
	m->state = stub;
	if (m->n_views > 0) // only this thread may touch what they share with it
		clear_load(&m->load);
}

static int restore_object(struct change *c, void *state)
{
	return cluster_state_restore_object(state, c);
}

static int load(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	struct machine *m = user;
	struct state_snapshot rest = { 0 };
	clear_load(&m->load);
	if (m->load.is_shed)
		malloc_trim(0); // this thread does not allocate from the arena of the old state
	int code = snapshot_decode_rest(bytes, n, &rest, err);
	if (code == ERR_MALFORMED && check_snapshot(bytes, n, err, m) == ERR_VERSION)
		code = ERR_VERSION;
	if (code == 0)
		code = check_schema(m, rest.schema, err);
	if (code == 0)
		code = cluster_state_restore_begin(&m->load.state, rest.schema);
	if (code == 0)
		code = snapshot_decode_objects(bytes, n, restore_object, &m->load.state, err);
	if (code == 0)
		code = cluster_state_restore_end(&m->load.state, &rest);
	m->load.stamps = log_stamps_take(&rest);
	m->load.clock = rest.clock;
	m->load.restore = rest.restore;
	rest.restore = (struct state_part){ 0 };
	state_snapshot_fini(&rest);
	m->load.is_done = code == 0;
	if (code != 0)
		clear_load(&m->load);
	return code == ERR_NO_MEMORY ? error_set(err, ERR_NO_MEMORY, "out of memory") : code;
}

static int restore(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	struct machine *m = user;
	const int code = m->load.is_done ? 0 : load(bytes, n, err, m);
	if (code != 0)
		return code;
	forget_parts(m);
	cluster_state_fini(&m->state);
	m->state = m->load.state;
	m->restore = m->load.restore;
	log_stamps_fini(&m->stamps);
	m->stamps = m->load.stamps;
	m->clock = m->load.clock;
	m->load = (struct machine_load){ 0 };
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
	if (command.restore.id != 0)
		code = check_restore(user, &command.restore, err);
	if (code != 0 && code != ERR_NO_MEMORY)
		error_prefix(err, "the backup is damaged, or of a newer version: ");
	state_command_fini(&command);
	return code;
}

struct replica_machine machine_callbacks(struct machine *m)
{
	return (struct replica_machine){
		.apply = apply,
		.freeze = freeze,
		.snapshot = snapshot,
		.thaw = thaw,
		.is_busy = is_busy,
		.snapshot_due_index = snapshot_due_index,
		.shed = shed,
		.load = load,
		.restore = restore,
		.check_command = check_command,
		.check_snapshot = check_snapshot,
		.user = m,
	};
}
