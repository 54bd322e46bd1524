// An agent's report of a backend's *moved flows*: those in buckets that the backend does not own any more
// (docs/internals/connection-survival.md#how-long-an-owner-stays).
//
// A report replaces the backend's part in the generations that had ended when the agent planned its scan. The agent
// repeats it until its own copy of the history shows it, so a report that is lost, or a new leader, costs only time.
// Threads: none of it has state.
#pragma once

#include "common/model/history.h"

constexpr uint32_t OWNER_REPORTS_MAX = 64; // in a message of an agent

struct owner_report {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port; // of the endpoint
	uint8_t protocol;
	bool has_forgotten; // an established connection of the DIP has expired within drain_s, and may still be open
	struct bucket_set buckets;
};

struct owner_report_list {
	uint32_t n;
	uint32_t capacity;
	struct owner_report *items;
};

// The result of one scan of an agent's flows.
struct owner_reports {
	uint64_t version; // of the state that had the generations which the reports know
	uint32_t age_ms; // since the scan began
	struct owner_report_list list;
};

// Appends a copy of the report. Returns ERR_NO_MEMORY, and leaves the list as it was, if out of memory.
NODISCARD int owner_report_list_append(struct owner_report_list *list, const struct owner_report *report);
void owner_report_list_fini(struct owner_report_list *list);

// Returns when the last generation ended that had the DIP as a member, and that no report has replaced. Only
// generations that had ended by `by_ms` count. Returns 0 if there is none.
uint64_t owner_report_find_unreported(const struct endpoint_history *h, const struct ip_addr *dip, uint64_t by_ms);

// Returns true if the report is worth an entry in the log. It must replace a part in a generation, place a merged
// owner, or halve its buckets. So a change costs a few entries, however many connections end after it. `size` is the
// present vip_history_size, and a report that does not fit is not useful.
bool owner_report_is_useful(const struct endpoint_history *h, uint32_t size, const struct owner_report *report);
