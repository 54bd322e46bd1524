#include "hostagent/core/health/probes/live_rows.h"

#include <string.h>

#include "common/base/memory.h"

static void add_row(struct live_report *report, struct live_row row, const char cause[CAUSE_BYTES])
{
	if (row.is_failing)
		memcpy(row.cause, cause, sizeof row.cause);
	if (report->is_known && report->n < LIVE_ROWS_MAX)
		report->rows[report->n++] = row;
}

void agent_live_report(const struct probes *probes, const struct port_watch *ports, struct live_report *ret_report)
{
	struct live_report report = { .rows = memory_array(LIVE_ROWS_MAX, sizeof *report.rows) };
	report.is_known = report.rows != nullptr;
	for (uint32_t i = 0; i < ports->n; i++) {
		const struct watched_port *port = &ports->ports[i];
		if (port->state != PORT_UNKNOWN)
			add_row(&report, (struct live_row){ .dip = port->dip, .is_failing = port->state == PORT_SHUT },
			        port->cause);
	}
	for (uint32_t i = 0; i < probes->n_endpoints; i++) {
		const struct probe_endpoint *e = &probes->endpoints[i];
		const struct probe_health *health = &probes->targets[e->target].health;
		struct live_row row = { .vip = e->vip, .dip = e->dip, .port = e->port, .protocol = e->protocol };
		row.is_failing = health->verdict == PROBE_UNHEALTHY;
		struct live_row *last = report.n > 0 ? &report.rows[report.n - 1] : nullptr;
		const bool is_further = last != nullptr && last->port == e->port && last->protocol == e->protocol &&
		                        ip_addr_equal(&last->dip, &e->dip) && ip_addr_equal(&last->vip, &e->vip);
		if (is_further && health->verdict == PROBE_HEALTHY) // an address fails only with all its instances
			*last = row;
		else if (!is_further && health->verdict != PROBE_UNKNOWN)
			add_row(&report, row, health->cause);
	}
	*ret_report = report;
}
