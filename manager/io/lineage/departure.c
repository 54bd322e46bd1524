#include "manager/io/lineage/departure.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_list.h"
#include "common/io/os/program.h"
#include "common/wire/backup_file.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/io/lobby.h"
#include "manager/io/machine.h"
#include "manager/raft/data_dir.h"

#define UNSAVED_NOTE "unsaved"
#define SAVE_AND_COPY_NOTE "saves-then-copies"
#define SUCCESSORS_NOTE MANAGER_LIST_FILE // their addresses, one a line

enum { ASK_MS = 500 };

SCOPED_PTR_DEFINE(struct machine *, machine_fini)

static int note_successors(const char *dir, const struct lineage *successors, struct error *err)
{
	char text[LINEAGE_MANAGERS_MAX * ENDPOINT_TEXT_BYTES + 1] = "";
	for (uint32_t i = 0; i < successors->n_managers; i++)
		text_format(text + strlen(text), sizeof text - strlen(text), "%s\n", successors->managers[i].api);
	return data_dir_write(dir, SUCCESSORS_NOTE, &(struct iovec){ text, strlen(text) }, 1, err);
}

void departure_note(const struct manager_config *config, const struct departure *d)
{
	struct error err = {};
	log_error("removed", "manager=%llu reason=\"the others have removed it from the site\"",
	          (unsigned long long)config->id);
	if (d->has_own_history && data_dir_note(config->data_dir, UNSAVED_NOTE, &err) != 0)
		log_warn("removed-not-noted", "text=\"%s\"", err.text);
	if (d->successors.n_managers > 0 && note_successors(config->data_dir, &d->successors, &err) != 0)
		log_warn("removed-not-noted", "text=\"%s\"", err.text);
	if (data_dir_note(config->data_dir, MANAGER_REMOVED_NOTE, &err) != 0)
		log_warn("removed-not-noted", "text=\"%s\"", err.text);
}

int departure_note_copy(const struct manager_config *config, bool must_save, struct error *err)
{
	return data_dir_note(config->data_dir, must_save ? SAVE_AND_COPY_NOTE : REPLICA_COPY_NOTE, err);
}

int departure_check(const struct manager_config *config, struct error *err)
{
	if (!data_dir_has_note(config->data_dir, MANAGER_REMOVED_NOTE))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "data_dir: manager %llu was removed from its site. To add this machine again, run `anantactl "
	                 "rejoin`. By hand, give it an empty data_dir and a new number, and run `anantactl cluster add`",
	                 (unsigned long long)config->id);
}

static bool is_due(const struct manager_config *config, const char *note)
{
	return data_dir_has_note(config->data_dir, MANAGER_REMOVED_NOTE) && data_dir_has_note(config->data_dir, note);
}

bool departure_must_guide(const struct manager_config *config)
{
	return is_due(config, SUCCESSORS_NOTE);
}

bool departure_has_work(const struct manager_config *config)
{
	return is_due(config, UNSAVED_NOTE) || departure_must_guide(config);
}

// ---- saving ----

static bool admit_nobody(const struct conn *c, uint64_t id, bool is_open, void *user)
{
	return false;
}

static void ignore_leadership(bool leads, void *user)
{
}

// Applies the whole log to the machine, by starting the replica as the only member of its cluster. A manager without a
// leader may not have applied all of its log.
static int apply_log(const struct manager_config *config, struct credentials *credentials, struct machine *m,
                     struct error *err)
{
	uv_loop_t loop;
	struct replica *replica;
	struct replica_config alone = {
		.id = config->id,
		.credentials = credentials,
		.data_dir = config->data_dir,
		.n_members = 1,
		.members = { { .id = config->id, .address = manager_config_lookup(config, config->id)->raft } },
		.is_alone = true,
		.heartbeat_ms = config->heartbeat_ms,
		.election_ms = config->election_ms,
		.admits = admit_nobody,
		.machine = machine_callbacks(m),
	};
	alone.machine.on_leadership = ignore_leadership;
	const int status = uv_loop_init(&loop);
	if (status != 0)
		return error_set(err, ERR_IO, "cannot make an event loop: %s", uv_strerror(status));
	const int code = replica_create(&loop, &alone, &replica, err);
	if (code == 0)
		replica_stop(replica, nullptr, nullptr);
	uv_run(&loop, UV_RUN_DEFAULT);
	CHECK(uv_loop_close(&loop) == 0);
	return code;
}

static int write_backup(const char *dir, struct machine *m, struct error *err)
{
	char line[BACKUP_LINE_BYTES];
	struct state_view view;
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n;
	if (state_view_init(&view, &m->state, false) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const int code = machine_encode_view(&view, &bytes, &n);
	state_view_fini(&view);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	backup_file_format_line(m->state.store.version, bytes, n, line);
	const struct iovec parts[] = { { line, strlen(line) }, { bytes, n } };
	return data_dir_write(dir, MANAGER_YIELDED_FILE, parts, 2, err);
}

// A manager that stays a member can yield more than once.
static int keep_earlier_backup(const char *dir, struct error *err)
{
	char path[PATH_MAX];
	char kept[PATH_MAX];
	uint32_t n = 1;
	text_format(path, sizeof path, "%s/" MANAGER_YIELDED_FILE, dir);
	while (text_format(kept, sizeof kept, "%s.kept-%u", path, n) && access(kept, F_OK) == 0)
		n++;
	if (rename(path, kept) == 0 || errno == ENOENT)
		return 0;
	return error_set(err, ERR_IO, "data_dir: cannot rename %s: %s", path, strerror(errno));
}

static int save_state(const struct manager_config *config, struct credentials *credentials, struct error *err)
{
	static struct machine storage;
	SCOPED_PTR(machine_fini) struct machine *m = &storage;
	if (machine_init(m, config->schema_known) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(apply_log(config, credentials, m, err));
	TRY(keep_earlier_backup(config->data_dir, err));
	TRY(write_backup(config->data_dir, m, err));
	log_warn("history-saved",
	         "file=%s/" MANAGER_YIELDED_FILE " version=%llu text=\"the site may lack its last changes; `anantactl "
	         "cluster inspect` prints the file\"",
	         config->data_dir, (unsigned long long)m->state.store.version);
	return 0;
}

void departure_save(const struct manager_config *config, struct credentials *credentials)
{
	struct error err = {};
	if (!is_due(config, UNSAVED_NOTE))
		return;
	if (save_state(config, credentials, &err) != 0 || data_dir_forget(config->data_dir, UNSAVED_NOTE, &err) != 0)
		log_error("history-not-saved", "text=\"%s; the next start tries again\"", err.text);
}

int departure_prepare_copy(const struct manager_config *config, struct credentials *credentials, struct error *err)
{
	const char *dir = config->data_dir;
	if (!data_dir_has_note(dir, SAVE_AND_COPY_NOTE))
		return 0;
	if (!data_dir_has_note(dir, REPLICA_COPY_NOTE))
		TRY(save_state(config, credentials, err));
	TRY(data_dir_note(dir, REPLICA_COPY_NOTE, err));
	return data_dir_forget(dir, SAVE_AND_COPY_NOTE, err);
}

// ---- guiding ----

int departure_guide(uv_loop_t *loop, const struct manager_config *config, struct credentials *credentials,
                    const bool *is_stopping, struct error *err)
{
	struct lobby lobby = { .config = config, .credentials = credentials, .ask_ms = ASK_MS, .is_apart = true };
	struct manager_list successors = {};
	manager_list_load(&successors, config->data_dir);
	for (uint32_t i = 0; i < successors.n_configured; i++)
		lineage_remember(&lobby.others, 0, successors.configured[i]);
	log_warn("guiding",
	         "to=%s text=\"this manager was removed, and only sends muxes and agents to the site's present "
	         "managers. `anantactl rejoin` makes it a member again\"",
	         successors.configured[0]);
	program_tell_status("removed; it sends muxes and agents to %s", successors.configured[0]);
	return lobby_run(&lobby, loop, is_stopping, err);
}
