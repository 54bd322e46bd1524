// A site whose log is being recorded. Callers draft a command and submit it. The state machine of this build decides
// the outcome, and a refusal is recorded like any other result.
#pragma once

#include "tests/replay/recording.h"

#define OPERATOR "operator/alice"
#define LEADER "" // the author of the managers' own commands

struct site {
	struct machine machine;
	struct state_command draft;
	FILE *log;
	char name[NAME_BYTES];
	uint64_t index; // of the last step
	uint64_t now_ms;
	bool skips_digests; // while the state is very large
};

static inline const struct store *site_store(const struct site *s)
{
	return &s->machine.state.store;
}

static inline uint32_t site_schema(const struct site *s)
{
	return s->machine.state.store.schema;
}

// Creates a log with this name in the working directory, for a site that has no entry yet.
[[gnu::format(printf, 1, 2)]] struct site *site_create(const char *name_format, ...);

// Records a last restart with the digests of the final state, and frees the site.
void site_destroy(struct site *s);

// Frees a large site without that restart, where only the results of its entries matter.
void site_abandon(struct site *s);

// Adds changes, operations and terms to the draft, in the notation of tests/unit/manager/objects.h.
[[gnu::format(printf, 2, 3)]] void site_draft(struct site *s, const char *format, ...);

// Adds a change to the draft, which takes ownership of it.
void site_add(struct site *s, struct change c);

// Returns the change that was added last.
struct change *site_last(struct site *s);

// Proposes the draft a second after the last entry, and returns its result. Like a leader, it keeps a command out of
// the log if it cannot read it back.
int site_submit(struct site *s, const char *author);

// These two add to the draft, and submit it.
[[gnu::format(printf, 3, 4)]] int site_say(struct site *s, const char *author, const char *format, ...);
int site_put(struct site *s, const char *author, struct change c);

void site_raise(struct site *s, uint32_t schema);

// Records STEP_RESTART or STEP_INSTALL.
void site_restart(struct site *s, enum step_kind kind);

// Records an entry that no program can read, as 0.1.0 could write them.
void site_put_unreadable(struct site *s);

// Restores a backup of `source` in several parts.
void site_restore(struct site *s, struct site *source);
