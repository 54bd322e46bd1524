// During an upgrade, the old pod and the new one overlap, so that the program pauses only for its own restart:
//
//   new pod:  locks NEXT ------------------------> locks LOCK, unlocks NEXT, starts the program
//   old pod:      sees that, stops its program, unlocks LOCK ... takes LOCK back if the new pod fails
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/io/os/program.h"
#include "common/io/node/readiness.h"
#include "common/model/limits.h"
#include "manager/clients/kubernetes/pods/node_fields.h"
#include "manager/clients/kubernetes/pods/pods.h"
#include "manager/clients/kubernetes/pods/usage.h"

#define NAME "ananta-kubernetes run"

enum { LOOK_MS = 250, HANDOVER_MS = 5, HEALTHY_MS = 10000, REPAIR_MS = 30000, EXIT_REMOVED = 3 };
enum { IDLE_MS = 3000, SETTLE_MS = 100 };

static const char usage[] =
	"usage: " NAME " FILE COMMAND... | --ready\n"
	"In a pod: runs COMMAND FILE while the file exists, and restarts it when the file changes.\n"
	"The fields of the JSON object in ANANTA_FIELDS replace those of the file, in a copy\n"
	"that lies beside it, or at ANANTA_FIELDS_FILE.\n"
	"With ANANTA_NO_RESTART, a change of the file does not restart the program.\n"
	"With ANANTA_NODE_FILE, the BGP peers in those fields follow the node's labels in that file.\n"
	"With ANANTA_AWAIT_REPAIR, a failed start waits 30 s for another file before it ends the container.\n"
	"With ANANTA_READY_FILE, --ready fails until the mux or agent has completed a start, or stands by.\n";

struct runner {
	const char *file;
	char **argv; // its last word is the file, or the copy
	char copy[PATH_MAX];
	json_t *given; // the fields of all nodes. NULL: none
	json_t *fields; // those of this node. NULL: none, or they wait for its labels
	const char *node_file; // may be NULL
	struct stat node; // that file, when it was last read
	int lock;
	int next;
	sigset_t signals;
	bool is_new; // it has not held the lock yet
	bool is_stopping;
	bool is_notified; // of changes in the file's directory, by SIGIO
};

// Waits up to `ms` for one of the signals, and returns its number. The runner also stops if the lock file was deleted,
// because the file's directory may be gone too, and only a new container can mount that again.
static int await_signal(struct runner *r, const sigset_t *signals, long ms)
{
	const int number = sigtimedwait(signals, nullptr, &(struct timespec){ ms / 1000, ms % 1000 * 1000000 });
	r->is_stopping |= number == SIGTERM || number == SIGINT;
	struct stat lock;
	r->is_stopping |= fstat(r->lock, &lock) == 0 && lock.st_nlink == 0;
	return number;
}

static void pause_for(struct runner *r, long ms)
{
	(void)await_signal(r, &r->signals, ms);
}

// Waits for a signal or a change in the directory. The wait is limited, since no notice comes if the lock is deleted or
// the directory cannot be watched.
static void await_change(struct runner *r)
{
	sigset_t signals = r->signals;
	sigaddset(&signals, SIGIO);
	if (await_signal(r, &signals, r->is_notified ? IDLE_MS : LOOK_MS) == SIGIO)
		pause_for(r, SETTLE_MS);
}

// Requests SIGIO for changes in the file's directory. Unlike inotify, F_NOTIFY has no limit that other pods could use
// up. The descriptor stays open.
static bool watch_directory(const char *file)
{
	char path[PATH_MAX];
	sigset_t notice;
	sigemptyset(&notice);
	sigaddset(&notice, SIGIO);
	sigprocmask(SIG_BLOCK, &notice, nullptr);
	text_copy(path, sizeof path, file);
	const int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd >= 0 && fcntl(fd, F_NOTIFY, DN_CREATE | DN_DELETE | DN_MODIFY | DN_ATTRIB | DN_MULTISHOT) == 0;
}

static bool is_same_version(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static bool is_unchanged(const struct runner *r, const struct stat *before)
{
	struct stat now;
	if (getenv("ANANTA_NO_RESTART") != nullptr)
		return access(r->file, F_OK) == 0;
	return stat(r->file, &now) == 0 && is_same_version(&now, before);
}

// Adapts the fields to the node's labels, and returns true if they have changed. After a failure, the old fields stay.
static bool adapt_fields(struct runner *r)
{
	struct error err = {};
	json_auto_t *node = json_load_file(r->node_file, 0, nullptr);
	json_auto_t *fields = json_deep_copy(r->given);
	if (kube_fields_adapt_to_node(fields, node, &err) != 0) {
		log_warn("peers-unknown", "text=\"%s\"", err.text);
		return false;
	}
	if (fields == nullptr || json_equal(fields, r->fields))
		return false;
	json_decref(r->fields);
	r->fields = TAKE(fields);
	return true;
}

// Adapts the fields again if the node's file is new. Returns true if they have changed.
static bool follow_node(struct runner *r)
{
	struct stat now;
	if (r->node_file == nullptr || stat(r->node_file, &now) != 0 || is_same_version(&now, &r->node))
		return false;
	r->node = now;
	return adapt_fields(r);
}

// Deletes BIRD's file if this node has no peers. BIRD runs while its file exists, and a mux without peers would leave
// the file alone.
static void stop_unused_bird(const struct runner *r)
{
	const char *file = json_string_value(json_object_get(json_object_get(r->given, "bgp"), "file"));
	if (file != nullptr && json_object_get(r->fields, "bgp") == nullptr)
		(void)unlink(file);
}

static bool has_successor(const struct runner *r)
{
	if (flock(r->next, LOCK_SH | LOCK_NB) != 0)
		return true;
	(void)flock(r->next, LOCK_UN);
	return false;
}

// Waits until this pod holds the lock and may start the program. Returns false if the pod ends first.
static bool await_lock(struct runner *r)
{
	while (!r->is_stopping) {
		const bool has_file = access(r->file, F_OK) == 0;
		(void)follow_node(r);
		if (r->given != nullptr && r->fields == nullptr) {
			pause_for(r, LOOK_MS);
			continue;
		}
		const bool is_first = r->is_new ? flock(r->next, LOCK_EX | LOCK_NB) == 0 : !has_successor(r);
		if (is_first && has_file && flock(r->lock, LOCK_EX | LOCK_NB) == 0) {
			(void)flock(r->next, LOCK_UN);
			r->is_new = false;
			return true;
		}
		if (!has_file) {
			readiness_set_pod(true); // a node without this role must not hold a rollout up
			await_change(r);
		} else if (r->is_new) {
			(void)futimens(r->next, nullptr); // wakes the old pod
			readiness_delay_pod();
			pause_for(r, HANDOVER_MS);
		} else {
			pause_for(r, LOOK_MS);
		}
	}
	return false;
}

static int write_copy(const struct runner *r, struct error *err)
{
	json_auto_t *config = nullptr;
	TRY(json_read_file(r->file, LIMIT_CONFIG_FILE_BYTES, &config, err));
	json_object_update_recursive(config, r->fields);
	const int fd = open(r->copy, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", r->copy, strerror(errno));
	const bool is_written = json_dumpfd(config, fd, JSON_INDENT(2)) == 0;
	const bool is_closed = close(fd) == 0;
	return is_written && is_closed ? 0 : error_set(err, ERR_IO, "%s: %s", r->copy, strerror(errno));
}

static int start_program(const struct runner *r, pid_t *ret_pid, struct error *err)
{
	posix_spawnattr_t attributes;
	sigset_t none;
	if (r->fields != nullptr)
		TRY(write_copy(r, err));
	stop_unused_bird(r);
	sigemptyset(&none);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigmask(&attributes, &none);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
	const int number = posix_spawnp(ret_pid, r->argv[0], nullptr, &attributes, r->argv, environ);
	posix_spawnattr_destroy(&attributes);
	return number == 0 ? 0 : error_set(err, ERR_IO, "%s: %s", r->argv[0], strerror(number));
}

// Returns the program's exit code, or -1 if the runner has told the program to stop. As a container's first process,
// the runner also reaps orphans.
static int await_end(struct runner *r, pid_t program, const struct stat *file)
{
	bool is_signalled = false;
	for (;;) {
		int status;
		for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
			if (ended == program && is_signalled)
				return -1;
			if (ended == program)
				return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
		}
		const bool has_new_fields = follow_node(r);
		if (!is_signalled && (r->is_stopping || has_new_fields || !is_unchanged(r, file) || has_successor(r))) {
			is_signalled = true;
			kill(program, SIGTERM);
		}
		await_change(r);
	}
}

// A node that boots at another address has an outdated file for a moment. Kubernetes would delay the next start by
// minutes after a few failures, and a new manager that starts so late has been removed again.
static bool await_repair(struct runner *r, const struct stat *file)
{
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + REPAIR_MS;
	if (getenv("ANANTA_AWAIT_REPAIR") == nullptr)
		return false;
	while (!r->is_stopping && is_unchanged(r, file) && clock_ms(CLOCK_MONOTONIC) < until_ms)
		pause_for(r, LOOK_MS);
	return !is_unchanged(r, file);
}

// A program that fails soon after its start ends the container, so that Kubernetes shows the failure and slows the
// restarts down.
static int keep_running(struct runner *r)
{
	struct error err = {};
	struct stat file;
	pid_t program = 0;
	while (await_lock(r)) {
		const uint64_t began_ms = clock_ms(CLOCK_MONOTONIC);
		int status = -1;
		if (stat(r->file, &file) == 0) {
			if (start_program(r, &program, &err) != 0)
				return program_fail(NAME, err.code, &err);
			status = await_end(r, program, &file);
		}
		(void)flock(r->lock, LOCK_UN);
		const bool has_failed =
			status >= 0 && status != EXIT_REMOVED && clock_ms(CLOCK_MONOTONIC) - began_ms < HEALTHY_MS;
		if (has_failed && !await_repair(r, &file))
			return status;
		if (status >= 0)
			log_warn("program-ended", "program=%s status=%d", r->argv[0], status);
		while (status == EXIT_REMOVED && !r->is_stopping && is_unchanged(r, &file))
			pause_for(r, LOOK_MS);
	}
	return EXIT_SUCCESS;
}

static int open_lock(const char *file, const char *suffix, int *ret_fd, struct error *err)
{
	char path[PATH_MAX];
	text_format(path, sizeof path, "%s%s", file, suffix);
	*ret_fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
	return *ret_fd >= 0 ? 0 : error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
}

static int read_fields(struct runner *r, struct error *err)
{
	const char *text = getenv("ANANTA_FIELDS");
	if (text == nullptr)
		return 0;
	if (json_read_text(text, strlen(text), &r->given, err) != 0)
		return error_prefix(err, "ANANTA_FIELDS: ");
	if (!json_is_object(r->given))
		return error_set(err, ERR_INVALID, "ANANTA_FIELDS: must be a JSON object");
	r->node_file = getenv("ANANTA_NODE_FILE");
	if (r->node_file != nullptr)
		(void)adapt_fields(r);
	else
		r->fields = json_incref(r->given);
	return 0;
}

int kube_run_main(int argc, char **argv)
{
	static struct runner r;
	struct error err = {};
	if (argc == 2 && strcmp(argv[1], "--ready") == 0)
		return readiness_of_pod() ? EXIT_SUCCESS : EXIT_FAILURE;
	if (argc < 3 || argv[1][0] == '-')
		return kube_print_usage(argc, argv, usage);
	// Only here: Kubernetes would delete an old pod that became unready, which then could not take the lock back.
	readiness_set_pod(false);
	char *file = argv[1];
	r = (struct runner){ .file = file, .argv = argv + 1, .is_new = true };
	if (read_fields(&r, &err) != 0 || open_lock(file, POD_LOCK_SUFFIX, &r.lock, &err) != 0 ||
	    open_lock(file, POD_NEXT_SUFFIX, &r.next, &err) != 0)
		return program_fail(NAME, err.code, &err);
	text_format(r.copy, sizeof r.copy, "%s" POD_COPY_SUFFIX, file);
	const char *private_copy = getenv("ANANTA_FIELDS_FILE");
	if (private_copy != nullptr) {
		(void)unlink(r.copy); // an earlier pod may have left a password there
		text_copy(r.copy, sizeof r.copy, private_copy);
	}
	memmove(argv + 1, argv + 2, (size_t)(argc - 2) * sizeof *argv);
	argv[argc - 1] = r.given != nullptr ? r.copy : file;
	sigemptyset(&r.signals);
	sigaddset(&r.signals, SIGTERM);
	sigaddset(&r.signals, SIGINT);
	sigaddset(&r.signals, SIGCHLD);
	sigprocmask(SIG_BLOCK, &r.signals, nullptr);
	r.is_notified = watch_directory(file);
	if (access(file, F_OK) != 0)
		log_info("standing-by", "text=\"%s runs here once %s exists\"", r.argv[0], file);
	return keep_running(&r);
}

int kube_run_exec(int argc, char **argv)
{
	char own[PATH_MAX] = "";
	char path[PATH_MAX];
	if (readlink("/proc/self/exe", own, sizeof own - 1) > 0 &&
	    text_format(path, sizeof path, "%s/../libexec/ananta/ananta-kubernetes-run", dirname(own))) {
		argv[0] = NAME; // for ps
		execv(path, argv);
	}
	return kube_run_main(argc, argv);
}
