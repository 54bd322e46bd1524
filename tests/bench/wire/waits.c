#include "tests/bench/wire/waits.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/text.h"

#define WORKER "-worker" // DPDK 22.11 names them rte-worker-1, and 24.11 dpdk-worker1
#define OVS_WORKER "pmd-c"

// The text of a file of /proc; "" when there is none.
static void read_text(int fd, char *buf, size_t size)
{
	const ssize_t n = fd < 0 ? 0 : pread(fd, buf, size - 1, 0);
	buf[n < 0 ? 0 : n] = '\0';
}

static bool is_worker(const char *task)
{
	char path[340];
	char name[32];
	(void)text_format(path, sizeof path, "%s/comm", task);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	read_text(fd, name, sizeof name);
	if (fd >= 0)
		close(fd);
	return strstr(name, WORKER) != NULL || strstr(name, OVS_WORKER) != NULL;
}

static void add(struct waits *w, const char *task)
{
	char path[340];
	(void)text_format(path, sizeof path, "%s/schedstat", task);
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0)
		w->fds[w->n++] = fd;
}

void waits_open(struct waits *w, pid_t pid)
{
	char task[320];
	w->n = 0;
	(void)text_format(task, sizeof task, "/proc/%d/task", (int)pid);
	DIR *dir = opendir(task);
	if (dir == NULL)
		return;
	for (const struct dirent *entry = readdir(dir); entry != NULL && w->n < WAITS_MAX; entry = readdir(dir)) {
		(void)text_format(task, sizeof task, "/proc/%d/task/%s", (int)pid, entry->d_name);
		if (entry->d_name[0] != '.' && is_worker(task))
			add(w, task);
	}
	closedir(dir);
}

void waits_close(struct waits *w)
{
	for (uint32_t i = 0; i < w->n; i++)
		close(w->fds[i]);
	w->n = 0;
}

uint64_t waits_read_ns(const struct waits *w)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < w->n; i++) {
		char text[96];
		unsigned long long ran_ns;
		unsigned long long waited_ns;
		read_text(w->fds[i], text, sizeof text);
		if (sscanf(text, "%llu %llu", &ran_ns, &waited_ns) == 2)
			sum += waited_ns;
	}
	return sum;
}
