// A context tells anantactl where the managers and the operator's certificate are, when no option or variable does:
//
//   { "managers": ["192.0.2.11:7400"], "tls": "/etc/ananta/operator-tls" }
//
// The user's context comes before the machine's. A machine without a manager has a context without "tls".
#pragma once

#include <jansson.h>

#include "common/tls/credentials.h"
#include "manager/clients/rpc/client.h"

#define CONTEXT_MACHINE_DIR "/etc/ananta"
#define CONTEXT_FILE "context.json"
#define CONTEXT_MANAGERS_BYTES (REPLICAS_MAX * ENDPOINT_TEXT_BYTES)

struct context {
	char dir[CREDENTIALS_DIR_BYTES]; // holds the file; "": there is no context
	char managers[CONTEXT_MANAGERS_BYTES]; // as --managers takes them
	char tls[CREDENTIALS_DIR_BYTES];
};

// Writes $XDG_CONFIG_HOME/ananta or ~/.config/ananta into `buf`, which has CREDENTIALS_DIR_BYTES. Returns false if the
// user has no home directory.
bool context_user_dir(char *buf);

// Reads the user's context, or else the machine's. It succeeds with an empty context if there is no file.
NODISCARD int context_find(struct context *ret_context, struct error *err);
// Reads the context in `dir`. It succeeds with an empty context if there is no file.
NODISCARD int context_read(const char *dir, struct context *ret_context, struct error *err);

NODISCARD int context_write(const struct context *c, struct error *err);

// Writes the document to a file that everybody may read, and replaces an existing one atomically. It frees the
// document.
NODISCARD int context_write_json(const char *dir, const char *name, json_t *document, struct error *err);

struct json_reader;
void context_read_managers(struct json_reader *r, struct context *c);
json_t *context_managers_json(const struct context *c);
void context_add_manager(struct context *c, const char *api);

// Checks that this user can use the context's certificate. If not, it returns ERR_DENIED with a message that says how
// to get one.
NODISCARD int context_check_access(const struct context *c, struct error *err);

// Saves the cluster's present managers in the context, so that it outlives those that it began with. Failures are ignored.
void context_refresh(const struct context *c, struct client *client);
