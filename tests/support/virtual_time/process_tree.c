#include "tests/support/virtual_time/process_tree.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/check.h"

enum { PATH_BYTES = 64, LINE_BYTES = 512 };

// Files of /proc stay open, since opening one costs more than reading it. False: the thread is gone.
static bool read_text(int fd, char *text, size_t size)
{
	const ssize_t n = pread(fd, text, size - 1, 0);
	text[n > 0 ? n : 0] = '\0';
	return n > 0;
}

static uint64_t last_number(const char *line)
{
	const char *space = strrchr(line, ' ');
	return space != NULL ? strtoull(space, NULL, 10) : 0;
}

static int open_of_thread(pid_t pid, pid_t tid, const char *name)
{
	char path[PATH_BYTES];
	(void)snprintf(path, sizeof path, "/proc/%d/task/%d/%s", pid, tid, name);
	return open(path, O_RDONLY | O_CLOEXEC);
}

// ---- one thread ----

// Grows whenever the thread runs: its CPU time plus the number of times that it was scheduled. 0: it has not run yet, or is gone.
static uint64_t read_activity(const struct tree_thread *thread)
{
	char line[LINE_BYTES];
	return read_text(thread->schedstat_fd, line, sizeof line) ? strtoull(line, NULL, 10) + last_number(line) : 0;
}

static bool has_sleeping_state(const struct tree_thread *thread)
{
	char line[LINE_BYTES];
	if (!read_text(thread->stat_fd, line, sizeof line))
		return false;
	const char state = strrchr(line, ')')[2]; // "pid (name) state ..."
	return state == 'S' || state == 'Z';
}

// The state alone does not say so: a thread sets it before it tests its wake-up condition, and may be preempted in between.
static bool is_off_run_queue(const struct tree_thread *thread)
{
	char line[LINE_BYTES];
	return !read_text(thread->syscall_fd, line, sizeof line) || strncmp(line, "running", strlen("running")) != 0;
}

// ---- the list of threads ----

// True if it is new.
static bool list_thread(struct process_tree *t, pid_t pid, pid_t tid)
{
	for (uint32_t i = 0; i < t->n_threads; i++)
		if (t->threads[i].tid == tid) {
			t->threads[i].is_listed = true;
			return false;
		}
	CHECK(t->n_threads < PROCESS_TREE_THREADS_MAX);
	t->threads[t->n_threads++] = (struct tree_thread){ .tid = tid,
		                                               .stat_fd = open_of_thread(pid, tid, "stat"),
		                                               .schedstat_fd = open_of_thread(pid, tid, "schedstat"),
		                                               .syscall_fd = open_of_thread(pid, tid, "syscall"),
		                                               .is_listed = true };
	return true;
}

static void remove_thread(struct process_tree *t, struct tree_thread *thread)
{
	close(thread->stat_fd);
	close(thread->schedstat_fd);
	close(thread->syscall_fd);
	*thread = t->threads[--t->n_threads];
}

static bool list_process(struct process_tree *t, pid_t pid);

static bool list_children(struct process_tree *t, pid_t pid, pid_t tid)
{
	char pids[PROCESS_TREE_THREADS_MAX * sizeof "4194304"];
	bool has_new = false;
	const int fd = open_of_thread(pid, tid, "children");
	(void)read_text(fd, pids, sizeof pids);
	close(fd);
	char *at = pids;
	for (pid_t child; (child = (pid_t)strtol(at, &at, 10)) != 0;)
		has_new |= list_process(t, child);
	return has_new;
}

static bool list_process(struct process_tree *t, pid_t pid)
{
	char path[PATH_BYTES];
	bool has_new = false;
	(void)snprintf(path, sizeof path, "/proc/%d/task", pid);
	DIR *tasks = opendir(path);
	if (tasks == NULL)
		return true; // it has just ended
	for (const struct dirent *entry; (entry = readdir(tasks)) != NULL;) {
		const pid_t tid = (pid_t)strtol(entry->d_name, NULL, 10);
		if (tid != 0) {
			has_new |= list_thread(t, pid, tid);
			has_new |= list_children(t, pid, tid);
		}
	}
	closedir(tasks);
	return has_new;
}

// Brings the list up to date. True if it already was.
static bool walk(struct process_tree *t)
{
	for (uint32_t i = 0; i < t->n_threads; i++)
		t->threads[i].is_listed = false;
	bool has_changed = list_children(t, getpid(), getpid());
	for (uint32_t i = t->n_threads; i-- > 0;)
		if (!t->threads[i].is_listed) {
			remove_thread(t, &t->threads[i]);
			has_changed = true;
		}
	return !has_changed;
}

// ---- the tree ----

// Loopback delivers a packet in its sender's system call, except when an overloaded kernel leaves it to ksoftirqd.
static bool has_queued_packets(const struct process_tree *t)
{
	enum { BACKLOG_COLUMN = 11, COLUMN_BYTES = 9 };
	static char lines[1 << 16]; // one for each CPU
	(void)read_text(t->softnet_fd, lines, sizeof lines);
	for (const char *line = lines, *end; (end = strchr(line, '\n')) != NULL; line = end + 1)
		if (end - line > BACKLOG_COLUMN * COLUMN_BYTES && strtoul(line + BACKLOG_COLUMN * COLUMN_BYTES, NULL, 16) != 0)
			return true;
	return false;
}

// A thread in a frozen control group looks asleep, and the kernel thaws the threads one by one, perhaps this one first. It holds a lock
// meanwhile that reading /proc/self/cgroup also takes.
static void wait_for_thaw(const struct process_tree *t)
{
	char line[LINE_BYTES];
	(void)read_text(t->cgroup_fd, line, sizeof line);
}

bool process_tree_init(struct process_tree *t)
{
	t->loadavg_fd = open("/proc/loadavg", O_RDONLY | O_CLOEXEC);
	t->softnet_fd = open("/proc/net/softnet_stat", O_RDONLY | O_CLOEXEC);
	t->cgroup_fd = open("/proc/self/cgroup", O_RDONLY | O_CLOEXEC);
	t->last_pid = 0;
	t->n_threads = 0;
	return t->loadavg_fd >= 0 && access("/proc/thread-self/children", R_OK) == 0 &&
	       access("/proc/thread-self/schedstat", R_OK) == 0;
}

// The next passes begin with a thread that was found awake: it probably still is.
static bool found_awake(struct process_tree *t, uint32_t i)
{
	const struct tree_thread awake = t->threads[i];
	t->threads[i] = t->threads[0];
	t->threads[0] = awake;
	return false;
}

bool process_tree_seems_asleep(struct process_tree *t)
{
	for (uint32_t i = 0; i < t->n_threads; i++) {
		struct tree_thread *thread = &t->threads[i];
		const uint64_t activity = read_activity(thread);
		if (activity == 0) {
			remove_thread(t, thread);
			t->last_pid = 0; // the next walk finds it again if it exists
			return false;
		}
		if (activity != thread->activity && !is_off_run_queue(thread))
			return found_awake(t, i);
		thread->activity = activity;
	}
	return true;
}

bool process_tree_stayed_asleep(struct process_tree *t)
{
	char line[LINE_BYTES];
	wait_for_thaw(t);
	CHECK(read_text(t->loadavg_fd, line, sizeof line));
	const long last_pid = (long)last_number(line);
	if (has_queued_packets(t) || (last_pid != t->last_pid && !walk(t)))
		return false;
	for (uint32_t i = 0; i < t->n_threads; i++)
		if (!has_sleeping_state(&t->threads[i]) || read_activity(&t->threads[i]) != t->threads[i].activity)
			return found_awake(t, i);
	t->last_pid = last_pid;
	return true;
}
