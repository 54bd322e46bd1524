// The node's status, for the leader and for managers that have none.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/manager_link_parts.h"

// Adds a counter of the link itself, which the program does not see.
static void add_counter(struct node_status *status, const char *name, uint64_t value)
{
	struct counter *counters = memory_resize(status->counters, status->n_counters + 1, sizeof *counters);
	if (counters == nullptr)
		return;
	status->counters = counters;
	counters[status->n_counters] = (struct counter){ .value = value };
	text_copy(counters[status->n_counters++].name, sizeof counters->name, name);
}

static void add_certificate(struct node_status *status, struct credentials *credentials)
{
	uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	conn_refresh(credentials); // it may have been renewed since the link was made
	const struct certificate *c = credentials_certificate(credentials);
	add_counter(status, LINK_CERTIFICATE_COUNTER, certificate_days_left(c, now_s));
	add_counter(status, LINK_CERTIFICATE_DUE_COUNTER, now_s >= certificate_warn_s(c));
}

void manager_link_describe(const struct manager_link *link, struct node_status *status)
{
	const struct subscribe *self = &link->config.subscribe;
	status->role = self->role;
	text_copy(status->name, sizeof status->name, self->node.name);
	text_copy(status->program_version, sizeof status->program_version, self->program_version);
}

static void fill_status(struct manager_link *l, struct node_status *status, enum status_detail detail)
{
	status->live.is_known = detail == DETAIL_LIVE;
	if (status->live.is_known)
		detail = DETAIL_BRIEF;
	status->detail = detail;
	manager_link_describe(l, status);
	if (l->config.handler.on_status_request != nullptr)
		l->config.handler.on_status_request(status, l->config.user);
	add_counter(status, "stale_refused", l->n_stale);
	add_certificate(status, l->config.credentials);
	add_counter(status, LINK_CLOCK_COUNTER, clock_us(CLOCK_REALTIME));
	node_status_trim(status, detail);
}

void link_report_status(struct manager_link *l, bool may_have_changed)
{
	if (!l->is_up || l->config.subscribe.role != ROLE_AGENT)
		return;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	const uint64_t time_ms = clock_ms(CLOCK_REALTIME);
	if (!may_have_changed && !status_report_is_due(&l->report, now_ms, time_ms))
		return;
	SCOPED(message_fini) struct message m = { .type = MESSAGE_STATUS_REPLY, .status.is_report = true };
	fill_status(l, &m.status, DETAIL_BRIEF);
	if (status_report_take(&l->report, &m.status, now_ms, time_ms) && conn_send(l->conn, &m) != 0)
		l->report = (struct status_report){};
}

void manager_link_report_failures(struct manager_link *link, const struct traffic_failure *items, uint32_t n)
{
	if (!link->is_up)
		return;
	struct failure_report next = link->failures;
	SCOPED(message_fini)
	struct message m = { .type = MESSAGE_STATUS_REPLY, .status.failures = failure_report_select(items, n) };
	if (!m.status.failures.is_known || !failure_report_take(&next, &m.status.failures, clock_ms(CLOCK_MONOTONIC)))
		return;
	fill_status(link, &m.status, DETAIL_BRIEF);
	if (manager_link_send(link, &m) == 0)
		link->failures = next;
}

void link_send_status(struct manager_link *l, struct conn *c, const struct message *request)
{
	SCOPED(message_fini) struct message reply = { .type = MESSAGE_STATUS_REPLY, .request_id = request->request_id };
	memcpy(reply.status.interface, request->interface, sizeof reply.status.interface);
	reply.status.vip_page = request->vip_page;
	reply.status.traffic_ask = request->traffic.page != 0 ? &request->traffic : nullptr;
	reply.status.arrivals_of = request->arrivals_of;
	fill_status(l, &reply.status, request->detail);
	(void)conn_send(c, &reply);
}
