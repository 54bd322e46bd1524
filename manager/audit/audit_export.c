#include "manager/audit/audit_export.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <syslog.h>
#include <unistd.h>

// The file is opened for each line, so that logrotate needs no signal.
int audit_export_line(const struct audit_config *config, const char *line, size_t n, struct error *err)
{
	if (config->uses_syslog) {
		openlog("ananta-audit", LOG_PID, LOG_AUTHPRIV);
		syslog(LOG_INFO, "%.*s", (int)n - 1, line);
	}
	if (config->file[0] == '\0')
		return 0;
	const int fd = open(config->file, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", config->file, strerror(errno));
	const ssize_t n_written = write(fd, line, n);
	const int reason = n_written < 0 ? errno : ENOSPC;
	close(fd);
	return n_written == (ssize_t)n ? 0 : error_set(err, ERR_IO, "%s: %s", config->file, strerror(reason));
}
