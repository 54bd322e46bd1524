// Why something has failed, more exactly than its code says. The reason's row decides the HTTP status, the exit code
// and whether to retry, so a sentence can be reworded freely. An error without a reason has the row of its code.
//
// The words go over the wire and never change. A program treats a word that it does not know as no reason.
#pragma once

#include "common/base/error.h"

enum retry {
	RETRY_NEVER,
	RETRY_LATER, // the same request may succeed after a pause
	RETRY_AFRESH, // somebody else was faster: read again, and redo the change
};

// X(name, word, code, HTTP status, exit code, retry). A reason whose code is ERR_OK goes with any code.
#define REASONS(X)                                                                                              \
	/* The arguments are wrong, whatever the cluster holds. */                                                  \
	X(BAD_REQUEST, "bad-request", ERR_OK, 400, 2, RETRY_NEVER)                                                  \
	/* An object, or the whole configuration, is no longer at the version to which a command is bound. */       \
	X(OBJECT_CHANGED, "object-changed", ERR_CONFLICT, 409, 1, RETRY_AFRESH)                                     \
	X(CONFIG_CHANGED, "config-changed", ERR_CONFLICT, 409, 1, RETRY_AFRESH)                                     \
	/* The same, where the caller has named that version. */                                                    \
	X(PRECONDITION, "precondition", ERR_CONFLICT, 412, 1, RETRY_NEVER)                                          \
	/* A queue is full, or the caller has used up its share. */                                                 \
	X(BUSY, "busy", ERR_LIMIT, 429, 1, RETRY_LATER)                                                             \
	/* A machine wants to replace a host whose agent still answers. */                                          \
	X(HOST_ALIVE, "host-alive", ERR_CONFLICT, 409, 1, RETRY_LATER)                                              \
	/* The certificate is that of a node which was removed from the cluster. */                                 \
	X(NODE_REMOVED, "node-removed", ERR_DENIED, 403, 1, RETRY_NEVER)                                            \
	/* The certificate is revoked, or a later one has taken its place. */                                       \
	X(REVOKED, "revoked", ERR_DENIED, 403, 1, RETRY_NEVER)                                                      \
	/* A follower answers, but does not know the caller's token yet. */                                         \
	X(TOKEN_UNVERIFIED, "token-unverified", ERR_UNAVAILABLE, 503, 3, RETRY_LATER)                               \
	/* A manager is running, but refuses the client's connection, because a limit of connections is reached. */ \
	X(CONNECTION_LIMIT, "connection-limit", ERR_UNAVAILABLE, 503, 3, RETRY_LATER)                               \
	/* The kernel could not open a connection. */                                                               \
	X(PORT_CLOSED, "port-closed", ERR_UNAVAILABLE, 503, 3, RETRY_LATER)                                         \
	X(NO_ROUTE, "no-route", ERR_UNAVAILABLE, 503, 3, RETRY_LATER)

enum reason {
	REASON_NONE,
#define X(name, ...) REASON_##name,
	REASONS(X)
#undef X
		N_REASONS
};

struct reason_row {
	const char *word;
	enum error_code code;
	uint16_t http_status;
	uint8_t exit_code; // of anantactl
	enum retry retry;
};

// Sets the error as error_set does, but from a reason, which determines the code. Returns that code.
int error_because(struct error *err, enum reason reason, const char *format, ...) __attribute__((format(printf, 3, 4)));

// Returns the error's reason, or REASON_NONE if it has none or if its code was changed after the reason was set.
enum reason error_reason(const struct error *err);

// Returns the row of the error's reason, or else the row of its code. Never returns NULL.
const struct reason_row *error_row(const struct error *err);
enum reason reason_parse(const char *word);

// ---- options ----

// A sentence that advises an option spells it as anantactl does, and the error says which it is. The HTTP API then
// shows its own name for it. X(name, in anantactl and on the wire, in the HTTP API)
#define ERROR_OPTIONS(X)                      \
	X(TAKE_OVER, "--take-over", "take_over")  \
	X(PRUNE, "--prune", "prune")              \
	X(SELECTOR, "--selector", "the selector") \
	X(DIP, "--dip", "`dip`")                  \
	X(VIP, "--vip", "`vip`")                  \
	X(OUTSIDE, "--outside", "`outside`")      \
	X(ADDRESS, "--address", "`address`")      \
	X(POOL, "--pool", "`pool`")               \
	X(PORT, "--port", "`port`")               \
	X(PRIVATE, "--private", "`private`")      \
	X(PROBE, "--probe", "`probe`")            \
	X(REPLACE, "--replace", "`replace`")      \
	X(ENDPOINT, "--endpoint", "`endpoint`")

enum error_option {
	ERROR_OPTION_NONE,
#define X(name, ...) ERROR_OPTION_##name,
	ERROR_OPTIONS(X)
#undef X
		N_ERROR_OPTIONS
};

// Sets the error as error_set does, and records which option its message names. Returns `code`.
int error_advise(struct error *err, enum error_code code, enum error_option option, const char *format, ...)
	__attribute__((format(printf, 4, 5)));

// Returns the option as anantactl spells it, or "" for ERROR_OPTION_NONE.
const char *error_option_word(enum error_option option);
enum error_option error_option_parse(const char *word);
// Replaces the option in the error's message with its name in the HTTP API.
void error_spell_for_http(struct error *err);
