#include "manager/io/backups/backup_writer.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/io/os/backup_dir.h"
#include "common/io/os/new_file.h"
#include "common/io/os/scoped.h"
#include "common/wire/backup_file.h"
#include "common/wire/changes.h"
#include "manager/core/lineage/backup_retention.h"
#include "manager/io/machine.h"
#include "manager/raft/data_dir.h"

#define UNFINISHED_NAME "unfinished" // always the same name, so that kills leave at most one such file

// A manager that may not create the default directory keeps its backups inside data_dir.
static int make_dir(struct backup_job *job, const struct manager_config *config)
{
	text_copy(job->dir, sizeof job->dir, config->backups.dir);
	if (mkdir(job->dir, 0700) == 0 || errno == EEXIST)
		return 0;
	if (config->backups.is_default_dir && (errno == EACCES || errno == EROFS)) {
		text_format(job->dir, sizeof job->dir, "%s/backups", config->data_dir);
		if (mkdir(job->dir, 0700) == 0 || errno == EEXIST)
			return 0;
	}
	return error_set(&job->err, ERR_IO, "cannot make %s: %s", job->dir, strerror(errno));
}

// Returns how many bytes all backups together may take on their disk.
static uint64_t find_disk_room(const struct backup_job *job, const struct manager_config *config)
{
	struct stat own;
	struct stat log;
	const uint64_t n_free = data_dir_free_bytes(job->dir);
	if (n_free == UINT64_MAX)
		return UINT64_MAX;
	const bool is_apart = stat(job->dir, &own) == 0 && stat(config->data_dir, &log) == 0 && own.st_dev != log.st_dev;
	const uint64_t n_reserved = is_apart ? 0 : BACKUP_LOG_RESERVE_BYTES + 2 * job->backup.n_bytes;
	return n_free + job->n_bytes > n_reserved ? n_free + job->n_bytes - n_reserved : 0;
}

// `list` has the new backup first.
static int make_room(struct backup_job *job, const struct manager_config *config, int dir_fd, struct backup_list *list)
{
	const uint64_t max_bytes = (uint64_t)config->backups.max_mb << 20;
	const uint64_t n_room = find_disk_room(job, config);
	if (!backup_retention_choose(list->items, list->n, MIN(max_bytes, n_room)))
		return error_set(&job->err, ERR_LIMIT, "%s has no room for a backup of %llu bytes, because %s", job->dir,
		                 (unsigned long long)job->backup.n_bytes,
		                 n_room < max_bytes ? "its disk is nearly full" : "backups.max_mb is too low");
	for (const struct kept_backup *b = list->items + 1; b < list->items + list->n; b++)
		if (!b->is_kept && unlinkat(dir_fd, BACKUP_NAME_TEXT(b), 0) == 0)
			job->n_bytes -= b->n_bytes;
	return 0;
}

static void read_existing(struct backup_job *job, const struct backup_list *list)
{
	struct kept_backup *fresh = &job->backup;
	for (const struct kept_backup *b = list->items + 1; b < list->items + list->n; b++) {
		job->n_bytes += b->n_bytes;
		if (job->newest_s == 0 && b->site == fresh->site)
			job->newest_s = b->time_s;
	}
	const bool is_upgrade = list->n == 1 || strcmp(list->items[1].release, fresh->release) != 0;
	if (job->follows_restart && is_upgrade && fresh->kind == BACKUP_PERIODIC)
		fresh->kind = BACKUP_BEFORE_UPGRADE;
}

// Returns false and sets errno on failure.
static bool write_file(int dir_fd, const char *name, const char *line, const uint8_t *snapshot, size_t n)
{
	SCOPED_FD const int fd = openat(dir_fd, UNFINISHED_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 || !new_file_write(fd, line, strlen(line)) || !new_file_write(fd, snapshot, n) || fsync(fd) != 0)
		return false;
	return renameat(dir_fd, UNFINISHED_NAME, dir_fd, name) == 0 && fsync(dir_fd) == 0;
}

static int write_backup(struct backup_job *job, const struct manager_config *config)
{
	SCOPED(backup_list_fini) struct backup_list list = {};
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	char line[BACKUP_LINE_BYTES];
	size_t n;
	uint32_t schema;
	struct error *err = &job->err;
	text_copy(job->backup.release, sizeof job->backup.release, ANANTA_VERSION);
	TRY(make_dir(job, config));
	SCOPED_FD const int dir_fd = open(job->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	(void)unlinkat(dir_fd, UNFINISHED_NAME, 0);
	if (backup_list_append(&list, &job->backup) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(backup_dir_list(job->dir, job->backup.time_s, &list, err));
	read_existing(job, &list);
	if (machine_encode_view(&job->view, &bytes, &n) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (snapshot_check(bytes, n, &schema, err) != 0)
		return error_prefix(err, "the state could not be read back: ");
	backup_file_format_line(job->view.store.version, bytes, n, line);
	job->backup.n_bytes = strlen(line) + n;
	list.items[0] = job->backup;
	TRY(make_room(job, config, dir_fd, &list));
	if (!write_file(dir_fd, BACKUP_NAME_TEXT(&job->backup), line, bytes, n)) {
		error_set(err, ERR_IO, "cannot write a backup in %s: %s", job->dir, strerror(errno));
		(void)unlinkat(dir_fd, UNFINISHED_NAME, 0);
		return ERR_IO;
	}
	job->newest_s = job->backup.time_s;
	job->n_bytes += job->backup.n_bytes;
	return 0;
}

void backup_writer_run(struct backup_job *job, const struct manager_config *config)
{
	job->err.code = (enum error_code)write_backup(job, config);
}
