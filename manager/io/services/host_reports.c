#include "manager/io/services/host_reports.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/rpc/manager_link.h"
#include "manager/core/health/ping_pace.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"

#define SILENT_PINGS 2 // after which a report no longer stands for its host
#define CLOCK_TOLERANCE_US 1000000 // a report that waited in a queue looks like a clock that is behind
#define COUNTERS_MAX 8 // that are kept

struct host_report {
	struct node_status status;
	uint64_t clock_us; // of the host,
	struct mono_time clock_at; // at this time
};

int host_reports_copy(const struct node_status *status, struct node_status *ret_copy)
{
	const uint32_t n_counters = status->n_counters < COUNTERS_MAX ? status->n_counters : COUNTERS_MAX;
	struct node_status copy = {
		.n_counters = n_counters,
		.counters = memory_copy(status->counters, n_counters * sizeof *status->counters),
		.n_troubles = status->n_troubles,
		.troubles = memory_copy(status->troubles, status->n_troubles * sizeof *status->troubles),
		.n_sessions = status->n_sessions,
		.sessions = memory_copy(status->sessions, status->n_sessions * sizeof *status->sessions),
	};
	if (copy.counters == nullptr || copy.troubles == nullptr || copy.sessions == nullptr) {
		node_status_fini(&copy);
		return ERR_NO_MEMORY;
	}
	memcpy(copy.state, status->state, sizeof copy.state);
	memcpy(copy.program_version, status->program_version, sizeof copy.program_version);
	*ret_copy = copy;
	return 0;
}

static void forget_report(struct node *node, const char *why)
{
	if (node->report != nullptr)
		node_status_fini(&node->report->status);
	memory_free(node->report);
	node->report = nullptr;
}

// Any status updates the alarms and the clock. The other fields come only from reports, because the host compares them
// with its last report.
static void on_status(struct node *node, const struct node_status *status)
{
	if (node->report == nullptr && node->role == ROLE_AGENT && status->is_report)
		node->report = memory_array(1, sizeof *node->report);
	struct host_report *r = node->report;
	if (r == nullptr)
		return;
	struct node_status merged = status->is_report ? *status : r->status;
	merged.n_troubles = status->n_troubles;
	merged.troubles = status->troubles;
	if (host_reports_copy(&merged, &merged) != 0) {
		forget_report(node, nullptr);
		return;
	}
	node_status_fini(&r->status);
	r->status = merged;
	const uint64_t clock_us = counter_value(status->counters, status->n_counters, LINK_CLOCK_COUNTER, 0);
	if (clock_us != 0) {
		r->clock_us = clock_us;
		r->clock_at = server_now();
	}
}

const struct node_status *host_reports_lookup(struct node *node)
{
	struct host_report *r = node->report;
	if (r == nullptr || node_silent_ms(node) > SILENT_PINGS * ping_pace_ms(&node->server->machine.state.store))
		return nullptr;
	const uint64_t clock_us = r->clock_us + mono_elapsed_us(r->clock_at, server_now());
	const uint64_t own_us = server_clock_ms() * 1000;
	for (uint32_t i = 0; i < r->status.n_counters; i++)
		if (strcmp(r->status.counters[i].name, LINK_CLOCK_COUNTER) == 0)
			r->status.counters[i].value = clock_us;
	return (clock_us > own_us ? clock_us - own_us : own_us - clock_us) < CLOCK_TOLERANCE_US ? &r->status : nullptr;
}

const struct service host_reports_hooks = {
	.node_status = on_status,
	.node_down = forget_report,
};
