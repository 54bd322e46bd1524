// The new backends whose first probe has no result yet, as the leader follows them.
//
// The state machine marks a backend that joins serving ones, and the health view replaces or deletes that mark when the
// agent reports. This module does the rest:
//
//   a slow probe   A new backend without a mark gets one after FIRST_PROBE_SLOW_US, if another has passed by then
//                  and can take its clients. Quick probes thus cost the log nothing.
//   no report      An agent repeats no result. If a backend leaves and returns before the agent has seen that, no report
//                  comes. Its failure would be in the health view still, so the mark goes when the probe is overdue.
//   waiting        `--wait` ends when the nodes know the results of a change's first probes.
//
// Soft state of one leadership. The next leader needs none of it, because each agent's whole report replaces its marks.
// Pure. Cost: O(log n) for each result, and at most FIRST_PROBES_PER_STEP backends in a step.
#pragma once

#include "common/base/mono.h"
#include "manager/core/health/health_view.h"

constexpr uint64_t FIRST_PROBE_SLOW_US = 200000;
constexpr uint64_t FIRST_PROBE_OVERDUE_US = 2000000; // after the probe's timeout
constexpr uint32_t FIRST_PROBES_PER_STEP = 1024;

// All 0 at first.
struct first_probes {
	struct paged_array backends; // by the keys of their marks
	struct paged_array commands; // that have added them, by version
	uint32_t next_idx; // of the backend at which the next step begins
};

void first_probes_fini(struct first_probes *f);

// Follows the backends that a command has added or started. If out of memory, it returns ERR_NO_MEMORY, and the others
// depend on their agents' reports alone.
NODISCARD int first_probes_on_command(struct first_probes *f, const struct apply_result *result);

void first_probes_on_report(struct first_probes *f, const struct health_report *report);

// Forgets the backends whose result the state has, and appends the marks to put or delete until `changes` has `max`.
// Call it only while no command with marks is under way. Returns 0 or ERR_NO_MEMORY.
NODISCARD int first_probes_step(struct first_probes *f, const struct health_view *view, const struct store *store,
                                struct mono_time now, uint32_t max, struct change_list *changes);

// Returns the version that has the first probes' results of the command at `version`, or UINT64_MAX while one is missing.
uint64_t first_probes_settled_version(const struct first_probes *f, uint64_t version);
