// Reads the audit records of all managers. Each has all changes, and the refusals and readings that it has seen itself.
//
// Records come in no order, and a change comes once from each manager (manager/audit/audit_key.h).
#pragma once

#include "manager/clients/api/base/operation.h"

struct audit_walk {
	struct audit_page wanted; // `take` may lower its `last`
	const char *what; // NULL: any
	const char *object; // likewise
	int (*take)(const char *key, const char *line, json_t *record, void *user, struct error *err);
	void *user;
	json_t *warnings; // the caller's list, for sentences about missing managers and damaged lines
	uint32_t n_asked; // managers, without former ones
	uint32_t n_answers;
	uint64_t until_ms; // UINT64_MAX: the walk has no end
	json_t *marks; // the caller's object, which gets the mark of uncertain_time.h
};

// Sets the walk's filters from the arguments "since", "until", "who", "what" and "object". The walk borrows their
// strings. The text of an ERR_INVALID begins with the argument's name.
NODISCARD int audit_walk_select(struct audit_walk *w, const json_t *args, struct error *err);

// Reads the selected audit records from every manager, and passes each one to w->take. Fails if w->take fails or the
// caller is refused. A manager that does not answer only causes a warning.
NODISCARD int audit_walk_run(struct audit_walk *w, const struct client_config *managers, struct error *err);
