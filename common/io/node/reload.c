#include "common/io/node/reload.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/base/prose.h"
#include "common/base/text.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/io/os/scoped.h"
#include "common/model/limits.h"

enum { ANSWER_DONE = 'D', ANSWER_WARNING = 'W', ANSWER_ERROR = 'E' }; // the first byte; a sentence follows

// Derives the socket's name from the path of the configuration. Symbolic links are not resolved, since tools replace a
// configuration by changing a link.
static struct sockaddr_un address_of(const char *path)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX };
	char dir[PATH_MAX];
	char whole[2 * PATH_MAX];
	if (path[0] != '/' && getcwd(dir, sizeof dir) != nullptr) {
		text_format(whole, sizeof whole, "%s/%s", dir, strncmp(path, "./", 2) == 0 ? path + 2 : path);
		path = whole;
	}
	text_format(where.sun_path + 1, sizeof where.sun_path - 1, "ananta-reload-%016llx",
	            (unsigned long long)hash_bytes(path, strlen(path), 0));
	return where;
}

static bool is_peer_trusted(int fd)
{
	struct ucred peer;
	socklen_t size = sizeof peer;
	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && (peer.uid == 0 || peer.uid == geteuid());
}

// ---- changes ----

bool reload_field_differs(const json_t *a, const json_t *b, const char *field)
{
	const json_t *x = json_object_get(a, field);
	const json_t *y = json_object_get(b, field);
	return x != y && !json_equal(x, y);
}

// Returns a new object whose keys are the fields in which a and b differ.
static json_t *list_changes(json_t *a, json_t *b)
{
	json_t *fields = json_copy(a);
	json_object_update(fields, b);
	for (void *at = json_object_iter(fields), *next; at != nullptr; at = next) {
		next = json_object_iter_next(fields, at);
		if (!reload_field_differs(a, b, json_object_iter_key(at)))
			json_object_del(fields, json_object_iter_key(at));
	}
	return fields;
}

static void add_pending(struct reload *r, const char *field, const char *member)
{
	prose_append(r->pending, sizeof r->pending, "%s%s%s%s", r->pending[0] != '\0' ? ", " : "", field,
	             member[0] != '\0' ? "." : "", member);
}

static void list_pending(struct reload *r, json_t *fresh)
{
	json_auto_t *fields = list_changes(r->running, fresh);
	for (void *at = json_object_iter(fields); at != nullptr; at = json_object_iter_next(fields, at)) {
		const char *field = json_object_iter_key(at);
		json_t *a = json_object_get(r->running, field);
		json_t *b = json_object_get(fresh, field);
		json_auto_t *members = json_is_object(a) && json_is_object(b) ? list_changes(a, b) : nullptr;
		if (members == nullptr)
			add_pending(r, field, "");
		for (void *in = json_object_iter(members); in != nullptr; in = json_object_iter_next(members, in))
			add_pending(r, field, json_object_iter_key(in));
	}
}

// ---- the running program ----

static void on_work(uv_work_t *work)
{
	struct reload *r = work->data;
	json_auto_t *fresh = nullptr;
	r->err = (struct error){};
	r->pending[0] = '\0';
	if (json_read_file(r->path, LIMIT_CONFIG_FILE_BYTES, &fresh, &r->err) != 0)
		return;
	if (r->hooks.apply == nullptr || r->hooks.apply(r->running, fresh, r->hooks.user, &r->err) == 0)
		list_pending(r, fresh);
}

static void answer_client(int client, char kind, const char *text)
{
	char message[1 + ERROR_TEXT_BYTES];
	text_format(message, sizeof message, "%c%s", kind, text);
	(void)send(client, message, strlen(message), MSG_NOSIGNAL | MSG_DONTWAIT);
	close(client);
}

static void on_request(uv_poll_t *poll, int status, int events);

static void on_worked(uv_work_t *work, int status)
{
	struct reload *r = work->data;
	char text[ERROR_TEXT_BYTES] = "reloaded; the whole configuration is in force";
	const bool is_pending = r->pending[0] != '\0';
	if (r->is_listening)
		uv_poll_start(&r->poll, UV_READABLE, on_request);
	if (r->err.code != 0) {
		log_error("reload-failed", "text=\"%s\"", r->err.text);
		answer_client(r->client, ANSWER_ERROR, r->err.text);
		return;
	}
	if (r->is_listening && r->hooks.on_applied != nullptr)
		r->hooks.on_applied(r->hooks.user);
	if (is_pending)
		text_format(text, sizeof text, "reloaded, but these changes need a restart: %s", r->pending);
	log_info("reloaded", "needs_restart=\"%s\"", r->pending);
	if (is_pending || r->has_warned)
		program_tell_status("%s", text);
	r->has_warned = is_pending;
	answer_client(r->client, is_pending ? ANSWER_WARNING : ANSWER_DONE, text);
}

static void on_request(uv_poll_t *poll, int status, int events)
{
	struct reload *r = poll->data;
	r->client = accept4(r->listener, nullptr, nullptr, SOCK_CLOEXEC);
	if (r->client < 0)
		return;
	if (!is_peer_trusted(r->client)) {
		answer_client(r->client, ANSWER_ERROR, "only root and the service's user may reload it");
		return;
	}
	uv_poll_stop(poll);
	(void)uv_queue_work(poll->loop, &r->work, on_work, on_worked); // it refuses only a missing function
}

void reload_init(struct reload *r, const char *path)
{
	struct stat st;
	*r = (struct reload){ .path = path };
	if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) ||
	    json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &r->running, &r->err) != 0)
		r->running = nullptr;
}

void reload_start(struct reload *r, uv_loop_t *loop, const struct reload_hooks *hooks)
{
	const struct sockaddr_un where = address_of(r->path);
	if (r->running == nullptr)
		return;
	r->hooks = *hooks;
	r->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (r->listener < 0 || bind(r->listener, (const struct sockaddr *)&where, sizeof where) != 0 ||
	    listen(r->listener, 8) != 0 || uv_poll_init(loop, &r->poll, r->listener) != 0) {
		log_warn("reload-unavailable", "text=\"%s\"", strerror(errno));
		if (r->listener >= 0)
			close(r->listener);
		return;
	}
	r->is_listening = true;
	r->poll.data = r->work.data = r;
	uv_poll_start(&r->poll, UV_READABLE, on_request);
	uv_unref((uv_handle_t *)&r->poll);
}

void reload_stop(struct reload *r)
{
	if (!r->is_listening)
		return;
	r->is_listening = false;
	uv_close((uv_handle_t *)&r->poll, nullptr);
	close(r->listener);
}

void reload_fini(struct reload *r)
{
	json_decref(r->running);
	r->running = nullptr;
}

// ---- the command ----

// Asks the running program to reload. Returns the kind of its answer, and leaves the sentence in *ret_said.
static int ask_for_reload(const char *path, struct error *ret_said)
{
	const struct sockaddr_un where = address_of(path);
	const struct timeval timeout = { .tv_sec = RELOAD_TIMEOUT_S };
	char message[1 + ERROR_TEXT_BYTES] = "";
	SCOPED_FD const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		error_set(ret_said, ERR_IO, "cannot open a socket");
		return ANSWER_ERROR;
	}
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
	if (connect(fd, (const struct sockaddr *)&where, sizeof where) != 0 && errno == ECONNREFUSED) {
		error_set(ret_said, ERR_UNAVAILABLE,
		          "%s is valid, but no program that can reload runs with it: changes take effect at the next start",
		          path);
		return ANSWER_WARNING;
	}
	if (recv(fd, message, sizeof message - 1, 0) <= 0) {
		error_set(ret_said, ERR_TIMEOUT, "the running program does not answer");
		return ANSWER_ERROR;
	}
	if (geteuid() != 0 && !is_peer_trusted(fd)) {
		error_set(ret_said, ERR_DENIED, "the reload socket belongs to another user");
		return ANSWER_ERROR;
	}
	error_set(ret_said, ERR_OK, "%s", message + 1);
	return message[0];
}

int reload_request(const char *program, const char *path)
{
	struct error said = {};
	const int kind = ask_for_reload(path, &said);
	if (kind == ANSWER_DONE)
		fprintf(stderr, "%s: %s\n", program, said.text);
	else if (kind == ANSWER_WARNING)
		fprintf(stderr, "%s%s: warning: %s\n", log_priority(LOG_WARN), program, said.text);
	else
		fprintf(stderr, "%s%s: reload failed: %s\n", log_priority(LOG_ERROR), program, said.text);
	return kind == ANSWER_DONE || kind == ANSWER_WARNING ? EXIT_SUCCESS : EXIT_FAILURE;
}
