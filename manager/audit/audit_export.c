#include "manager/audit/audit_export.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <syslog.h>
#include <unistd.h>

#include "common/base/text.h"

#define SCARCE_FILE_BYTES (1u << 20)

static void send_to_syslog(const char *lines, size_t n)
{
	openlog("ananta-audit", LOG_PID, LOG_AUTHPRIV);
	for (const char *end; (end = memchr(lines, '\n', n)) != nullptr; lines = end + 1) {
		syslog(LOG_INFO, "%.*s", (int)(end - lines), lines);
		n -= (size_t)(end + 1 - lines);
	}
}

// Makes room for n more bytes. A device or a pipe has no size.
static void rotate_if_full(const struct audit_config *config, size_t n)
{
	char old[AUDIT_PATH_BYTES + sizeof ".old"];
	struct stat facts;
	struct statvfs disk;
	if (stat(config->file, &facts) != 0 || !S_ISREG(facts.st_mode) || facts.st_size == 0 ||
	    strncmp(config->file, "/dev/", strlen("/dev/")) == 0 || strncmp(config->file, "/proc/", strlen("/proc/")) == 0)
		return;
	const bool is_scarce = statvfs(config->file, &disk) == 0 && disk.f_bavail * disk.f_frsize < EXPORT_RESERVE_BYTES;
	const uint64_t max_bytes = (uint64_t)(config->file_mb != 0 ? config->file_mb : AUDIT_DEFAULT_FILE_MB) << 19;
	const uint64_t n_bytes = (uint64_t)facts.st_size + n;
	if (n_bytes <= max_bytes && (!is_scarce || n_bytes <= SCARCE_FILE_BYTES))
		return;
	text_format(old, sizeof old, "%s.old", config->file);
	const bool is_link = lstat(config->file, &facts) == 0 && S_ISLNK(facts.st_mode);
	if ((is_link || rename(config->file, old) != 0) && truncate(config->file, 0) != 0)
		return; // the file is append-only, so its owner rotates it
}

// Ends a line that a crash or a full disk has left incomplete, so that it does not spoil the next one.
static bool end_torn_line(const char *path, int fd)
{
	struct stat facts;
	char last = '\n';
	if (fstat(fd, &facts) != 0 || !S_ISREG(facts.st_mode) || facts.st_size == 0)
		return true;
	const int reader = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	const bool is_torn = reader >= 0 && pread(reader, &last, 1, facts.st_size - 1) == 1 && last != '\n';
	if (reader >= 0)
		close(reader);
	return !is_torn || write(fd, "\n", 1) == 1;
}

// The file is opened for each call, so that logrotate needs no signal.
int audit_export_lines(struct audit_export *x, const char *lines, size_t n, struct error *err)
{
	const char *path = x->config.file;
	if (x->config.uses_syslog)
		send_to_syslog(lines, n);
	if (path[0] == '\0')
		return 0;
	rotate_if_full(&x->config, n);
	const int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	const ssize_t n_written = x->is_whole || end_torn_line(path, fd) ? write(fd, lines, n) : -1;
	const int reason = n_written < 0 ? errno : ENOSPC;
	close(fd);
	x->is_whole = n_written == (ssize_t)n;
	return x->is_whole ? 0 : error_set(err, ERR_IO, "%s: %s", path, strerror(reason));
}
