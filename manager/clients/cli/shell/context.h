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

// $XDG_CONFIG_HOME/ananta or ~/.config/ananta, into CREDENTIALS_DIR_BYTES. False: the user has no home.
bool context_user_dir(char *buf);

// Both succeed with an empty context if there is no file.
NODISCARD int context_find(struct context *ret_context, struct error *err);
NODISCARD int context_read(const char *dir, struct context *ret_context, struct error *err);

NODISCARD int context_write(const struct context *c, struct error *err);

// Replaces a file that everybody may read, whole or not at all. Frees the document.
NODISCARD int context_write_json(const char *dir, const char *name, json_t *document, struct error *err);

struct json_reader;
void context_read_managers(struct json_reader *r, struct context *c);
json_t *context_managers_json(const struct context *c);
void context_add_manager(struct context *c, const char *api);

// ERR_DENIED if this user cannot use the context's certificate. The sentence says how to get one.
NODISCARD int context_check_access(const struct context *c, struct error *err);

// Saves the cluster's present managers in the context, so that it outlives those that it began with. Failures are ignored.
void context_refresh(const struct context *c, struct client *client);
