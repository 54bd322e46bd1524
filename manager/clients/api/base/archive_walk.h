// Reads the archive of events or ports (manager/audit/archive.h): that of the leader, and those of the other managers
// if the leader's has a gap. Lines come in no order, and each may come from several managers.
#pragma once

#include "manager/audit/archive.h"
#include "manager/clients/api/base/operation.h"

struct archive_walk {
	struct audit_page wanted; // `take` may lower its enough_seq
	uint64_t since_ms; // gaps that end before this time do not matter
	bool (*take)(json_t *line, void *user); // false: out of memory
	void *user;
	// The results:
	struct time_spans gaps; // that every manager has, in no order. UINT64_MAX stands for an open end
	uint64_t trimmed_ms; // all tenants have lost the lines up to this time
	json_t *trimmed; // the same for single tenants, by their names; may be NULL
	uint64_t n_kept; // the most that one manager has counted
};

void archive_walk_fini(struct archive_walk *w);

// Passes the wanted lines to w->take. A manager that does not answer counts as one long gap, so this fails only with
// ERR_NO_MEMORY.
NODISCARD int archive_walk_run(struct archive_walk *w, struct api_call *call);

// Returns the time since which the archive has all lines of this tenant, or of all tenants if that is NULL. It ignores
// what is missing after `until_ms`.
uint64_t archive_walk_complete_since_ms(const struct archive_walk *w, const char *tenant, uint64_t until_ms);

// Returns the time in a field of a line, or 0 if there is none.
uint64_t archive_get_time(const json_t *line, const char *field);
