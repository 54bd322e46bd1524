#include "manager/clients/cli/resolver/unbound.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/list_reader.h"
#include "common/io/os/scoped.h"
#include "common/io/os/state_dir.h"
#include "common/io/os/trusted_path.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/resolver/view.h"
#include "manager/clients/cli/site/resolver_unit.h"
#include "manager/clients/cli/site/system.h"

#define CONTROL_SOCKET "control"
#define NEW_FILE "new"
#define CONTROL_TIMEOUT_S 60 // a reload of the largest site takes some seconds
#define START_POLL_MS 20
#define QUERIES_PER_S 1000 // of one member
#define ANSWER_BYTES 2048
#define AUTHORITY_TTL_S 5 // how long unbound remembers that an authoritative server is silent; by default 15 minutes
#define UPSTREAM_POLL_MS 1000
#define GIVEN_UP_RTO_MS 12000 // from this timeout on, unbound sends a server only single probes

static struct state_dir directory;

#define PATH_OF(name) format_path(name, (char[PATH_MAX]){ 0 })

// ---- Files ----

static const char *format_path(const char *name, char buf[PATH_MAX])
{
	text_format(buf, PATH_MAX, "%s/%s", directory.path, name);
	return buf;
}

// Closes NEW_FILE, and gives it this name. unbound must never find half a file, even after a loss of power.
static int finish_file(FILE *file, const char *name, struct error *err)
{
	bool is_written = file != nullptr && fflush(file) == 0 && ferror(file) == 0 && fdatasync(fileno(file)) == 0;
	if (file != nullptr)
		is_written &= fclose(file) == 0;
	if (is_written && rename(PATH_OF(NEW_FILE), PATH_OF(name)) == 0)
		return 0;
	return error_set(err, ERR_IO, "cannot write %s: %s", PATH_OF(name), strerror(errno));
}

int unbound_save_view(const char *name, json_t *view, struct error *err)
{
	char path[VIEW_NAME_BYTES + sizeof ".view"];
	FILE *file = fopen(PATH_OF(NEW_FILE), "we");
	if (file != nullptr)
		view_write(name, view, file);
	text_format(path, sizeof path, "%s.view", name);
	return finish_file(file, path, err);
}

bool unbound_prune_views(const json_t *kept)
{
	char name[VIEW_NAME_BYTES];
	bool is_changed = false;
	glob_t found;
	if (glob(PATH_OF("*.view"), GLOB_NOSORT, nullptr, &found) != 0)
		return false;
	for (size_t i = 0; i < found.gl_pathc; i++) {
		text_format(name, sizeof name, "%.*s", VIEW_NAME_BYTES - 1, basename(found.gl_pathv[i]));
		if (json_object_get(kept, name) == nullptr)
			is_changed |= unlink(found.gl_pathv[i]) == 0;
	}
	globfree(&found);
	return is_changed;
}

static struct resolver_addresses read_machines_resolvers(void)
{
	struct resolver_addresses found = {};
	char line[256];
	SCOPED_PTR(fclose) FILE *file = fopen("/etc/resolv.conf", "re");
	while (file != nullptr && found.n < LIMIT_RESOLVERS && fgets(line, sizeof line, file) != nullptr) {
		struct list_reader words = { .rest = line };
		if (list_next(&words) && strcmp(words.item, "nameserver") == 0 && list_next(&words))
			found.n += typed_addr_parse(words.item, &found.items[found.n], nullptr) == 0;
	}
	return found;
}

// Writes unbound.conf. unbound refuses any source that no view names. The zones home.arpa and test are passed on,
// because a LAN's own names often end in one of them.
static int write_config(const char *dir, const char *user, const struct resolver_addresses *own,
                        struct resolver_addresses upstream, struct error *err)
{
	FILE *file = fopen(PATH_OF(NEW_FILE), "we");
	if (file == nullptr)
		return finish_file(nullptr, "unbound.conf", err);
	(void)fprintf(file,
	              "remote-control:\n control-enable: yes\n control-interface: \"%s/" CONTROL_SOCKET "\"\n"
	              "server:\n username: \"%s\"\n directory: \"%s\"\n chroot: \"\"\n pidfile: \"\"\n use-syslog: no\n"
	              " verbosity: 0\n module-config: iterator\n ip-freebind: yes\n so-reuseport: no\n"
	              " do-not-query-localhost: no\n hide-identity: yes\n ip-ratelimit: %d\n"
	              " local-zone: home.arpa. nodefault\n local-zone: test. nodefault\n",
	              dir, user, dir, QUERIES_PER_S);
	for (uint32_t i = 0; i < own->n; i++)
		(void)fprintf(file, " interface: %s\n", IP_ADDR_TEXT(&own->items[i]));
	if (upstream.n > 0)
		(void)fputs("forward-zone:\n name: .\n", file);
	else
		(void)fprintf(file, " infra-keep-probing: yes\n infra-host-ttl: %d\n", AUTHORITY_TTL_S);
	for (uint32_t i = 0; i < upstream.n; i++)
		(void)fprintf(file, " forward-addr: %s\n", IP_ADDR_TEXT(&upstream.items[i]));
	(void)fprintf(file, "include: \"%s/*.view\"\n", dir);
	return finish_file(file, "unbound.conf", err);
}

// ---- The remote control ----

// Sends a command to unbound's control socket. Returns false if unbound does not listen, or has refused the command.
static bool query_control(const char *command, const char *view, const char *operand, char answer[ANSWER_BYTES])
{
	static const struct timeval timeout = { .tv_sec = CONTROL_TIMEOUT_S };
	char line[1024];
	struct sockaddr_un addr = { .sun_family = AF_UNIX };
	memset(answer, 0, ANSWER_BYTES);
	text_copy(addr.sun_path, sizeof addr.sun_path, PATH_OF(CONTROL_SOCKET));
	SCOPED_FD const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	text_format(line, sizeof line, "UBCT1 %s %s %s\n", command, view, operand);
	if (connect(fd, (const struct sockaddr *)&addr, sizeof addr) == 0 && send(fd, line, strlen(line), MSG_NOSIGNAL) > 0)
		(void)recv(fd, answer, ANSWER_BYTES - 1, MSG_WAITALL);
	return answer[0] != '\0' && strncmp(answer, "error", strlen("error")) != 0;
}

static bool send_control(const char *command, const char *view, const char *operand)
{
	char answer[ANSWER_BYTES];
	return query_control(command, view, operand, answer);
}

bool unbound_update_view(const char *name, const json_t *old, const json_t *view)
{
	json_t *before = json_object_get(old, "names");
	json_t *after = json_object_get(view, "names");
	bool is_done = json_equal(json_object_get(old, "blocks"), json_object_get(view, "blocks"));
	for (void *at = json_object_iter(before); is_done && at != nullptr; at = json_object_iter_next(before, at))
		if (!json_equal(json_object_iter_value(at), json_object_get(after, json_object_iter_key(at))))
			is_done = send_control("view_local_data_remove", name, json_object_iter_key(at));
	for (void *at = json_object_iter(after); is_done && at != nullptr; at = json_object_iter_next(after, at)) {
		const json_t *records = json_object_iter_value(at);
		const bool is_same = json_equal(records, json_object_get(before, json_object_iter_key(at)));
		for (size_t i = 0; is_done && !is_same && i < json_array_size(records); i++)
			is_done = send_control("view_local_data", name, json_string_value(json_array_get(records, i)));
	}
	return is_done;
}

int unbound_reload(struct error *err)
{
	if (send_control("reload_keep_cache", "", "")) // from unbound 1.17.1 on
		return 0;
	return send_control("reload", "", "") ? 0 : error_set(err, ERR_IO, "unbound does not reload its configuration");
}

// ---- Outages of the upstream resolvers ----

// Returns true if unbound has given up each upstream resolver that it has tried. The answer to dump_infra has a line
// with "rto MILLISECONDS" for each of them.
static bool has_given_up_all_upstreams(void)
{
	char answer[ANSWER_BYTES];
	struct list_reader words = { .rest = answer };
	uint64_t rto_ms = 0;
	if (!query_control("dump_infra", "", "", answer))
		return false;
	while (list_next(&words)) {
		if (strcmp(words.item, "rto") != 0 || !list_next(&words))
			continue;
		if (!text_parse_u64(words.item, GIVEN_UP_RTO_MS, UINT32_MAX, &rto_ms))
			return false;
	}
	return rto_ms != 0;
}

// unbound avoids a silent resolver for 15 minutes, which is right only while another one answers. A short
// infra-host-ttl would also make it forget which one is dead or slow. This is a thread because the feeder blocks
// while the managers are away.
static void *watch_upstreams(void *unused)
{
	for (;;) {
		(void)poll(nullptr, 0, UPSTREAM_POLL_MS);
		if (has_given_up_all_upstreams())
			(void)send_control("flush_infra", "", "all");
	}
	return nullptr;
}

static int start_upstream_watch(struct error *err)
{
	pthread_t thread;
	sigset_t all;
	sigset_t before;
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_BLOCK, &all, &before); // on_signal must not run twice at once
	const int code = pthread_create(&thread, nullptr, watch_upstreams, nullptr);
	(void)pthread_sigmask(SIG_SETMASK, &before, nullptr);
	return code == 0 ? 0 : error_set(err, ERR_IO, "cannot start a thread: %s", strerror(code));
}

// ---- The process ----

static pid_t server_pid;

static void stop_server(void)
{
	(void)signal(SIGCHLD, SIG_DFL);
	(void)kill(server_pid, SIGTERM);
	(void)waitpid(server_pid, nullptr, 0);
}

static void on_signal(int number)
{
	static const char ended[] = "anantactl: unbound has ended\n";
	if (number == SIGCHLD)
		(void)!write(STDERR_FILENO, ended, strlen(ended));
	stop_server();
	_exit(number == SIGCHLD ? EXIT_FAILURE : EXIT_SUCCESS);
}

static int spawn_server(struct error *err)
{
	static const int numbers[] = { SIGCHLD, SIGTERM, SIGINT, SIGHUP };
	const char *path = PATH_OF("unbound.conf");
	struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_NOCLDSTOP };
	sigset_t before;
	(void)sigfillset(&action.sa_mask);
	(void)sigprocmask(SIG_BLOCK, &action.sa_mask, &before); // until the handler knows the child
	server_pid = fork();
	for (size_t i = 0; server_pid > 0 && i < countof(numbers); i++)
		(void)sigaction(numbers[i], &action, nullptr);
	(void)sigprocmask(SIG_SETMASK, &before, nullptr);
	if (server_pid == 0) {
		(void)unsetenv("NOTIFY_SOCKET");
		execlp("unbound", "unbound", "-d", "-c", path, nullptr);
		execl("/usr/sbin/unbound", "unbound", "-d", "-c", path, nullptr);
		_exit(EXIT_FAILURE);
	}
	if (server_pid < 0 || atexit(stop_server) != 0)
		return error_set(err, ERR_IO, "cannot start unbound: %s", strerror(errno));
	return 0;
}

int unbound_check_installed(struct error *err)
{
	if (system_run(WORDS("unbound", "-V"), err) == 0)
		return 0;
	return error_set(err, ERR_NOT_FOUND,
	                 "the resolver needs unbound; install your distribution's package of that name");
}

// Gives the path to the group of the user unbound. It asks `id`, because that user may come from an NSS module, which
// only the system's own programs can load.
static int give_to_unbounds_group(const char *path, struct error *err)
{
	uint64_t gid = 0;
	SCOPED_MEMORY char *answer = system_ask(WORDS("id", "-g", "unbound"));
	struct list_reader words = { .rest = answer };
	if (answer == nullptr || !list_next(&words) || !text_parse_u64(words.item, 0, UINT32_MAX, &gid))
		return error_set(err, ERR_NOT_FOUND, "unbound must not run as root; create the user \"unbound\"");
	if (chown(path, 0, (gid_t)gid) != 0)
		return error_set(err, ERR_IO, "%s: %s", path, strerror(errno));
	return 0;
}

// Succeeds if no other user can change the directory or the way to it. The only exception is the owner of unbound's
// home, because distributions give that directory to the user unbound.
static int check_directory(const char *dir, struct error *err)
{
	char path[PATH_MAX];
	struct stat file;
	const size_t n_parent = (size_t)(basename(dir) - dir);
	if (n_parent != strlen(UNBOUND_HOME "/") || strncmp(dir, UNBOUND_HOME "/", n_parent) != 0) {
		text_format(path, sizeof path, "%s/.", dir);
		return trusted_path_check(path, err);
	}
	if (lstat(dir, &file) != 0 || !S_ISDIR(file.st_mode) || file.st_uid != 0 ||
	    (file.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return error_set(err, ERR_DENIED, "it must be a directory that only root may write");
	return trusted_path_check(UNBOUND_HOME, err);
}

// unbound gives up root, and must still read the files when it reloads. No other user may read them.
int unbound_start(const char *dir, const struct resolver_addresses *own, const struct resolver_addresses *upstream,
                  struct error *err)
{
	char path[PATH_MAX];
	const bool is_root = geteuid() == 0;
	(void)umask(022);
	TRY(unbound_check_installed(err));
	TRY(system_make_dir(dir, 0750, err));
	if (is_root && check_directory(dir, err) != 0)
		return error_prefix(err, "%s is not safe for root: ", dir);
	if (is_root)
		TRY(give_to_unbounds_group(dir, err));
	if (realpath(dir, path) == nullptr)
		return error_set(err, ERR_IO, "%s: %s", dir, strerror(errno));
	if (strlen(path) + sizeof "/" CONTROL_SOCKET > sizeof((struct sockaddr_un){}.sun_path))
		return error_set(err, ERR_INVALID, "%s: the path is too long for unbound's control socket", dir);
	TRY(state_dir_open(&directory, path, err));
	(void)unlink(PATH_OF(CONTROL_SOCKET));
	const struct resolver_addresses forwarders = upstream->n > 0 ? *upstream : read_machines_resolvers();
	TRY(write_config(path, is_root ? "unbound" : "", own, forwarders, err));
	TRY(spawn_server(err));
	while (!send_control("status", "", "")) // if unbound fails, the signal ends this
		(void)poll(nullptr, 0, START_POLL_MS);
	return forwarders.n > 0 ? start_upstream_watch(err) : 0;
}
