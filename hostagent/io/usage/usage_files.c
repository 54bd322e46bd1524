#include "hostagent/io/usage/usage_files.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/file_access.h"
#include "common/io/os/input_file.h"
#include "common/io/os/log.h"
#include "common/io/os/new_file.h"
#include "common/io/os/scoped.h"
#include "common/wire/usage.h"
#include "hostagent/core/traffic/usage_ledger.h"

constexpr size_t LEDGER_BYTES_MAX = 32u << 20;

static const char *format_path(const char *dir, const char *name, const char *suffix, char buf[PATH_MAX])
{
	text_format(buf, PATH_MAX, "%s/%s%s", dir, name, suffix);
	return buf;
}

// The file gets all its pages at once, since a worker that wrote to a missing one in a full directory would be killed.
struct usage_counters *usage_files_map_counters(const char *dir)
{
	char path[PATH_MAX];
	SCOPED_FD const int fd =
		open(format_path(dir, USAGE_COUNTERS_FILE, "", path), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return nullptr;
	errno = posix_fallocate(fd, 0, sizeof(struct usage_counters));
	if (errno != 0)
		return nullptr;
	void *memory = mmap(nullptr, sizeof(struct usage_counters), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return memory != MAP_FAILED ? memory : nullptr;
}

static bool write_new_file(const char *path, const uint8_t *bytes, size_t n, bool syncs)
{
	SCOPED_FD const int fd = new_file_create(path, 0600);
	return fd >= 0 && new_file_write(fd, bytes, n) && (!syncs || fdatasync(fd) == 0);
}

int usage_files_write(const char *dir, const char *name, const uint8_t *bytes, size_t n, bool syncs, struct error *err)
{
	char path[PATH_MAX];
	char new_path[PATH_MAX];
	format_path(dir, name, "", path);
	if (!write_new_file(format_path(dir, name, ".new", new_path), bytes, n, syncs) || rename(new_path, path) != 0) {
		const int cause = errno;
		(void)unlink(new_path);
		return error_set(err, ERR_IO, "cannot write %s: %s", path, strerror(cause));
	}
	SCOPED_FD const int dir_fd = syncs ? open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (dir_fd >= 0)
		(void)fsync(dir_fd);
	return 0;
}

static int read_ledger(const char *path, struct usage_ledger *ret_ledger, struct error *err)
{
	SCOPED_MEMORY char *bytes = nullptr;
	size_t n;
	TRY(input_file_read(path, LEDGER_BYTES_MAX, &bytes, &n, err));
	return usage_ledger_decode((const uint8_t *)bytes, n, ret_ledger, err);
}

void usage_files_load_newer(const char *dir, const char *name, struct usage_ledger *ledger)
{
	char path[PATH_MAX];
	struct error err = {};
	SCOPED(usage_ledger_fini) struct usage_ledger found = {};
	if (!file_is_accessible(format_path(dir, name, "", path), F_OK))
		return;
	if (read_ledger(path, &found, &err) != 0)
		log_warn("usage-not-loaded", "file=%s text=\"%s\"", path, err.text);
	if (found.n_saves <= ledger->n_saves || strcmp(found.host, ledger->host) != 0)
		return;
	usage_ledger_fini(ledger);
	*ledger = TAKE(found);
}
