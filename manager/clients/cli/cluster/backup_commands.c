// anantactl cluster backup, restore and inspect. common/wire/backup_file.h has the format.
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "common/io/os/new_file.h"
#include "common/model/schema.h"
#include "common/wire/backup_file.h"
#include "common/wire/changes.h"
#include "manager/clients/cli/cluster/backup_list.h"
#include "manager/clients/cli/cluster/node_states.h"
#include "manager/clients/cli/cluster/repair_commands.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/plan_print.h"
#include "manager/clients/documents/config_diff.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/core/lineage/lineage_rules.h"
#include "manager/core/state/cluster_state_adopt.h"
#include "manager/clients/documents/config_files.h"

enum { PART_BYTES = 512 * 1024, FILE_MAX_BYTES = ADOPTION_MAX_BYTES };

// ---- reading ----

struct summary {
	uint64_t version;
	uint32_t schema;
	uint32_t n_vips;
	uint64_t last_manager;
	struct cluster_info cluster;
	struct cluster_settings settings;
	struct lineage managers; // has only those
	struct cluster_event last_event;
};

static int summarise(struct change *c, void *user)
{
	struct summary *summary = user;
	summary->n_vips += c->key.kind == OBJECT_VIP;
	if (c->key.kind == OBJECT_CLUSTER && !c->is_delete)
		summary->cluster = c->cluster;
	if (c->key.kind == OBJECT_SETTINGS && !c->is_delete)
		summary->settings = c->settings;
	if (c->key.kind == OBJECT_MANAGER && !c->is_delete)
		lineage_remember(&summary->managers, c->manager.id, c->manager.api);
	return 0;
}

static int decode(const uint8_t *bytes, size_t n, struct summary *ret_summary, struct error *err)
{
	struct state_snapshot rest;
	if (snapshot_decode_rest(bytes, n, &rest, err) != 0)
		return err->code;
	*ret_summary = (struct summary){ .version = rest.version,
		                             .schema = rest.schema,
		                             .last_manager = rest.last_manager,
		                             .settings = cluster_settings_default() };
	if (rest.events.n > 0)
		ret_summary->last_event = rest.events.items[rest.events.n - 1];
	state_snapshot_fini(&rest);
	return snapshot_decode_objects(bytes, n, summarise, ret_summary, err);
}

struct backup_file {
	char *bytes; // for memory_free, also after a failure
	const uint8_t *snapshot;
	size_t n_snapshot;
	struct summary summary;
};

static int read_backup(const char *path, struct backup_file *f, struct error *err)
{
	size_t n = 0;
	if (input_file_read(path, FILE_MAX_BYTES, &f->bytes, &n, err) != 0)
		return err->code;
	if (backup_file_find_snapshot((uint8_t *)f->bytes, n, &f->snapshot, &f->n_snapshot, err) != 0 ||
	    decode(f->snapshot, f->n_snapshot, &f->summary, err) != 0)
		return error_prefix(err, "%s: ", input_file_name(path));
	return 0;
}

// ---- writing ----

// A restore or a recovery goes back in the site's history, and its versions then overtake those of the lost changes.
// The events tell the two apart, as far back as the state keeps them.
static bool descends_from(const struct backup_file *fresh, const struct summary *old)
{
	struct state_snapshot rest;
	if (snapshot_decode_rest(fresh->snapshot, fresh->n_snapshot, &rest, &(struct error){ 0 }) != 0)
		return false;
	bool is_so = old->last_event.seq <= fresh->summary.last_event.seq;
	for (const struct cluster_event *e = rest.events.items; e < rest.events.items + rest.events.n; e++)
		if (e->seq == old->last_event.seq)
			is_so = e->time_ms == old->last_event.time_ms;
	state_snapshot_fini(&rest);
	return is_so;
}

struct kept_backup {
	const char *why; // NULL: the new backup has all that the file had
	char path[PATH_MAX];
};

static void compare_with_file(const char *path, const struct backup_file *fresh, struct kept_backup *kept)
{
	struct backup_file old = { 0 };
	struct stat file;
	if (stat(path, &file) != 0 || !S_ISREG(file.st_mode))
		return;
	const int code = read_backup(path, &old, &(struct error){ 0 });
	if (code != 0)
		kept->why = old.snapshot != NULL || old.bytes == NULL ? "cannot be compared with the new one" : NULL;
	else if (old.summary.cluster.cluster_id != fresh->summary.cluster.cluster_id)
		kept->why = "is from another site";
	else if (old.summary.version > fresh->summary.version)
		kept->why = "is from a later version of this site";
	else if (!descends_from(fresh, &old.summary))
		kept->why = "has changes that the site has lost since";
	memory_free(old.bytes);
	for (uint32_t i = 1; kept->why != NULL; i++)
		if (!text_format(kept->path, sizeof kept->path, "%s.kept-%u", path, i) || lstat(kept->path, &file) != 0)
			break;
}

static bool write_backup(int fd, const struct backup_file *f)
{
	char line[BACKUP_LINE_BYTES];
	backup_file_format_line(f->summary.version, f->snapshot, f->n_snapshot, line);
	return new_file_write(fd, line, strlen(line)) && new_file_write(fd, f->snapshot, f->n_snapshot);
}

// As a whole or not at all: under another name first.
static int write_file(const char *path, const struct backup_file *f, struct kept_backup *kept, struct error *err)
{
	char new_path[PATH_MAX - 16]; // leaves room for the longer name of a file that is kept
	if (!text_format(new_path, sizeof new_path, "%s.new", path))
		return error_because(err, REASON_BAD_REQUEST, "FILE: the path is too long");
	if (strcmp(path, "-") == 0) {
		if (write_backup(STDOUT_FILENO, f))
			return 0;
		return error_because(err, REASON_BAD_REQUEST, "the backup cannot be written to standard output: %s",
		                     strerror(errno));
	}
	compare_with_file(path, f, kept);
	const int fd = new_file_create(new_path, 0600);
	bool ok = fd >= 0 && write_backup(fd, f) && fsync(fd) == 0;
	if (ok && kept->why != NULL) {
		ok = rename(path, kept->path) == 0;
		if (ok)
			cli_complain("warning: the earlier backup %s, so it is kept as %s", kept->why, kept->path);
	}
	ok = ok && rename(new_path, path) == 0;
	const int reason = errno;
	if (fd >= 0)
		close(fd);
	if (ok)
		return 0;
	(void)unlink(new_path);
	return error_because(err, REASON_BAD_REQUEST, "%s: %s", fd < 0 && reason == EEXIST ? new_path : path,
	                     strerror(reason));
}

// ---- the commands ----

// After a query, which has found the leader: a follower would answer too, and does not know.
static int ask_needs_restore(struct cli *cli, bool *ret_is_needed, struct error *err)
{
	struct message reply;
	if (client_request(cli->client, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &reply,
	                   err) != 0)
		return err->code;
	*ret_is_needed = cluster_reply_counter(&reply.cluster, "restore_needed", 0) != 0;
	message_fini(&reply);
	return 0;
}

static int adopt_object(struct change *c, void *adoption)
{
	return adoption_take(adoption, c);
}

// Restores the backup into an empty state in memory, as the managers would.
static int rehearse(const uint8_t *bytes, size_t n, struct error *err)
{
	struct state_snapshot rest;
	struct adoption a;
	if (snapshot_decode_rest(bytes, n, &rest, err) != 0)
		return err->code;
	if (adoption_init(&a, rest.schema, SCHEMA_KNOWN) != 0 ||
	    snapshot_decode_objects(bytes, n, adopt_object, &a, NULL) != 0 || adoption_complete(&a, &rest) != 0)
		error_set(err, ERR_NO_MEMORY, "out of memory");
	else if (!a.has_cluster || a.problem.code != 0)
		error_set(err, ERR_INVALID, "the backup cannot be used: %s",
		          a.has_cluster ? a.problem.text : "it holds no site");
	adoption_fini(&a);
	state_snapshot_fini(&rest);
	return err->code;
}

int backup_inspect(const char *path, struct backup_facts *ret_facts, struct error *err)
{
	struct backup_file f = { 0 };
	int code = read_backup(path, &f, err);
	if (code == 0 && f.summary.schema > SCHEMA_KNOWN)
		code = error_set(err, ERR_VERSION, "%s: was written by a newer release; install that one", path);
	if (code == 0)
		code = rehearse(f.snapshot, f.n_snapshot, err);
	*ret_facts = (struct backup_facts){ f.summary.cluster.cluster_id, f.summary.last_manager, f.summary.n_vips,
		                                f.summary.managers };
	memory_free(f.bytes);
	return code;
}

// Stray nodes can make a cluster in service look as if it needed a restore, so its VIPs go only on request.
static int check_discarding(const struct cli *cli, const uint8_t *bytes, size_t n, struct error *err)
{
	if (options_has(cli->options, "--yes"))
		return rehearse(bytes, n, err);
	return error_set(err, ERR_CONFLICT,
	                 "the site holds %u VIP%s, which the restore would delete; check `anantactl vip list`, and add "
	                 "--yes to confirm",
	                 cli->state.vips.n, cli->state.vips.n == 1 ? "" : "s");
}

// Automation may have applied them before the first node reconnected. Managers restore only into a cluster without VIPs.
static int delete_early_vips(struct cli *cli, struct error *err)
{
	struct config_diff diff = { 0 };
	uint64_t version;
	bool is_unchanged;
	int code =
		config_diff_make(&cli->state, &(struct config_set){ 0 }, &(struct config_scope){ .prunes = true }, &diff, err);
	if (code == 0)
		code =
			transaction_submit(cli->client, &diff.changes, &(struct command_terms){ 0 }, &version, &is_unchanged, err);
	for (uint32_t i = 0; code == 0 && i < diff.changes.n; i++)
		cli_complain("warning: vip %s is deleted; if the restore fails, `anantactl vip rollback` brings it back",
		             member_name_of_addr(&diff.changes.items[i].key.addr, 0));
	config_diff_fini(&diff);
	return code;
}

// A new cluster may be at an earlier schema than the backup, and takes nothing of a later one. One that is in service refuses the backup as it is.
static int prepare_cluster(struct cli *cli, const struct backup_file *f, enum old_certificates choice,
                           struct state_part *updated, struct error *err)
{
	uint32_t schema = f->summary.schema;
	bool needs_restore = true;
	bool is_raised;
	store_fini(&cli->state);
	if (client_query(cli->client, query_all(OBJECT_VIP, 0), &cli->state, err) != 0)
		return err->code;
	const bool has_vips = cli->state.vips.n > 0;
	if (has_vips && ask_needs_restore(cli, &needs_restore, err) != 0)
		return err->code;
	if (!needs_restore)
		return 0;
	if (has_vips && check_discarding(cli, f->snapshot, f->n_snapshot, err) != 0)
		return err->code;
	if (schema > SCHEMA_OLDEST && schema_raise(cli, &schema, &is_raised, err) != 0)
		return err->code;
	if (schema < f->summary.schema) // the managers will refuse the backup
		return 0;
	TRY(node_states_update_backup(cli, f->snapshot, f->n_snapshot, &updated->bytes, &updated->n_bytes, err));
	TRY(old_certificates_settle(cli, choice, f->summary.cluster.cluster_id, err));
	return has_vips ? delete_early_vips(cli, err) : 0;
}

static void warn_of_walls(const struct store *before, const struct summary *backup)
{
	struct lost_protections lost;
	const struct cluster_settings after =
		protections_resolve(&(struct store){ .cluster = backup->cluster }, &backup->settings);
	protections_compare_settings(before, &before->settings, &after, &lost);
	plan_print_lost(&lost);
}

// `kept` may be NULL.
static void print_done(const struct cli *cli, const char *what, const char *path, uint64_t version,
                       const struct backup_file *f, const char *kept)
{
	if (!cli->options->is_json) {
		printf("%s %s: version %" PRIu64 ", %u VIPs, %zu bytes\n", cli_shown(path), what, version, f->summary.n_vips,
		       f->n_snapshot);
		return;
	}
	json_t *result = json_pack("{s:s, s:s, s:I, s:i, s:I}", "result", what, "file", cli_shown(path), "version",
	                           (json_int_t)version, "vips", (int)f->summary.n_vips, "bytes", (json_int_t)f->n_snapshot);
	if (kept != NULL)
		json_object_set_new(result, "kept", json_string(cli_shown(kept)));
	cli_print_json(result);
}

static int fetch_backup(struct cli *cli, const char *path, struct backup_file *f, struct error *err)
{
	bool needs_restore = false;
	uint8_t *bytes = NULL;
	store_fini(&cli->state);
	if (client_query(cli->client, query_all(OBJECT_CLUSTER, 0), &cli->state, err) != 0)
		return err->code;
	if (!options_has(cli->options, "--yes") && ask_needs_restore(cli, &needs_restore, err) != 0)
		return err->code;
	if (needs_restore)
		return error_set(
			err, ERR_CONFLICT,
			"cluster backup: the managers have lost their state, so this could replace the backup that you "
			"need; see `anantactl status`, or add --yes");
	if (client_get_backup(cli->client, &bytes, &f->n_snapshot, err) != 0)
		return err->code;
	f->bytes = (char *)bytes;
	f->snapshot = bytes;
	if (decode(bytes, f->n_snapshot, &f->summary, err) == 0)
		return 0;
	err->code = ERR_INVALID; // the managers have answered, so the exit code is that of a refusal
	return error_prefix(err, "%s: ", path);
}

int backup_save(struct cli *cli, const char *path, struct error *err)
{
	struct backup_file f = { 0 };
	int code = fetch_backup(cli, path, &f, err);
	if (code == 0)
		code = write_file(path, &f, &(struct kept_backup){ 0 }, err);
	memory_free(f.bytes);
	return code;
}

enum status backup_write(struct cli *cli, const char *operand)
{
	struct error err = { 0 };
	struct kept_backup kept = { 0 };
	struct backup_file f = { 0 };
	const bool is_stdout = strcmp(operand, "-") == 0;
	if (is_stdout && isatty(STDOUT_FILENO)) {
		cli_complain("cannot write a backup to a terminal; name a FILE, or redirect standard output");
		return STATUS_USAGE;
	}
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	client_accept_old_site(cli->client);
	if (fetch_backup(cli, operand, &f, &err) != 0 || write_file(operand, &f, &kept, &err) != 0)
		status = cli_report(&err);
	else if (!is_stdout)
		print_done(cli, "written", operand, f.summary.version, &f, kept.why != NULL ? kept.path : NULL);
	memory_free(f.bytes);
	return status;
}

static int send_parts(struct cli *cli, const uint8_t *bytes, size_t n, uint64_t *ret_version, struct error *err)
{
	struct state_part part = { 0 };
	CHECK(uv_random(NULL, NULL, &part.id, sizeof part.id, 0, NULL) == 0);
	part.id |= 1; // never 0
	for (size_t at = 0; at < n; at += PART_BYTES) {
		part.part = (uint32_t)(at / PART_BYTES);
		part.n_bytes = n - at < PART_BYTES ? n - at : PART_BYTES;
		part.is_last = at + part.n_bytes == n;
		part.bytes = (uint8_t *)bytes + at;
		if (client_restore(cli->client, &part, ret_version, err) != 0)
			return err->code;
	}
	return 0;
}

static int restore_file(struct cli *cli, const struct backup_file *f, enum old_certificates choice,
                        uint64_t *ret_version, struct error *err)
{
	SCOPED(state_part_fini) struct state_part updated = {};
	TRY(repair_found_cluster(cli, err));
	TRY(prepare_cluster(cli, f, choice, &updated, err));
	if (updated.bytes != nullptr)
		return send_parts(cli, updated.bytes, updated.n_bytes, ret_version, err);
	return send_parts(cli, f->snapshot, f->n_snapshot, ret_version, err);
}

int backup_load(struct cli *cli, const char *path, enum old_certificates choice, struct error *err)
{
	struct backup_file f = { 0 };
	uint64_t version;
	int code = read_backup(path, &f, err);
	if (code == 0)
		code = restore_file(cli, &f, choice, &version, err);
	memory_free(f.bytes);
	return code;
}

enum status backup_restore(struct cli *cli, const char *operand)
{
	struct backup_file f = { 0 };
	uint64_t version = 0;
	struct error err = { 0 };
	enum status status = STATUS_USAGE;
	enum old_certificates choice = OLD_CERTIFICATES_UNDECIDED;
	struct stat file;
	if (operand == nullptr || (stat(operand, &file) == 0 && S_ISDIR(file.st_mode))) {
		(void)backup_list_print(cli, operand);
		fflush(stdout);
		cli_complain("cluster restore: FILE is missing; name one of the backups above, or one of your own");
		return STATUS_USAGE;
	}
	if (old_certificates_read(cli->options, &choice, &err) != 0 || read_backup(operand, &f, &err) != 0)
		cli_complain("%s", err.text);
	else
		status = cli_connect(cli);
	if (status == STATUS_DONE && restore_file(cli, &f, choice, &version, &err) != 0)
		status = cli_report(&err);
	if (status == STATUS_DONE) {
		print_done(cli, "restored", operand, version, &f, NULL);
		warn_of_walls(&cli->state, &f.summary);
	}
	memory_free(f.bytes);
	return status;
}

enum status backup_print(struct cli *cli, const char *operand)
{
	struct backup_file f = { 0 };
	struct state_snapshot rest;
	struct error err = { 0 };
	store_init(&cli->state);
	int code = read_backup(operand, &f, &err);
	if (code == 0)
		code = snapshot_decode_store(f.snapshot, f.n_snapshot, &cli->state, &rest, &err);
	memory_free(f.bytes);
	if (code != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	state_snapshot_fini(&rest);
	const char *tenant = options_get(cli->options, "--tenant");
	cli_print_json(config_set_make(&cli->state, (struct export_extent){ tenant, .has_pools = tenant == NULL }));
	return STATUS_DONE;
}
