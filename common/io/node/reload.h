// `--reload`: a running program reads its configuration file again, applies what it can, and names the fields that need a restart.
//
// The request is a connection to an abstract Unix socket, which is named after the file's absolute path. Nothing is read from it, and only root and
// the program's own user are served, one at a time. A signal would bring no answer.
// Threads: the loop's, except for `apply`.
#pragma once

#include <jansson.h>
#include <uv.h>

#include "common/base/error.h"

#define RELOAD_TIMEOUT_S 30

struct reload_hooks { // each may be NULL
	// On a thread of the pool, so it may block. It copies the fields that it has applied from `fresh` to `running`.
	int (*apply)(json_t *running, json_t *fresh, void *user, struct error *err);
	void (*on_applied)(void *user); // afterwards, on the loop's thread
	void *user;
};

struct reload {
	const char *path;
	json_t *running; // the configuration in force; NULL: it came from no regular file
	struct reload_hooks hooks;
	uv_poll_t poll;
	uv_work_t work;
	int listener;
	int client;
	bool is_listening;
	bool has_warned; // in `systemctl status`
	struct error err; // of the last reload
	char pending[ERROR_TEXT_BYTES / 2]; // its fields that need a restart
};

// Records the configuration in force by reading `path`, which is borrowed. Call it right after the program has read the
// file.
void reload_init(struct reload *r, const char *path);

// Starts listening for reload requests. A failure is logged, and the program then runs without reloads.
void reload_start(struct reload *r, uv_loop_t *loop, const struct reload_hooks *hooks);
// Stops listening for reload requests. It is safe without an earlier reload_start.
void reload_stop(struct reload *r);
// Frees the recorded configuration. Call it after the loop has ended.
void reload_fini(struct reload *r);

// Asks the program that runs with this file to reload, prints its answer, and returns the exit status. If no program
// listens, that is only a warning.
int reload_request(const char *program, const char *path);

// Returns true if two JSON objects differ in this field. Either object may lack the field, or be NULL.
bool reload_field_differs(const json_t *a, const json_t *b, const char *field);
