#include "manager/io/service.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/io/certificate_watch.h"
#include "manager/io/commands.h"
#include "manager/io/history_bounds.h"
#include "manager/io/history_watch.h"
#include "manager/io/nodes/agent_queue.h"
#include "manager/io/nodes/host_reports.h"
#include "manager/io/nodes/mux_events.h"
#include "manager/io/nodes/seekers.h"
#include "manager/io/nodes/subscriptions.h"
#include "manager/io/nodes/trouble_events.h"
#include "manager/io/questions.h"
#include "manager/io/read_barriers.h"
#include "manager/io/refusals.h"
#include "manager/io/services/backup_service.h"
#include "manager/io/services/capture_service.h"
#include "manager/io/services/event_service.h"
#include "manager/io/services/explain_service.h"
#include "manager/io/services/health_service.h"
#include "manager/io/services/keys_service.h"
#include "manager/io/services/leases_query.h"
#include "manager/io/services/members_service.h"
#include "manager/io/services/nodes_query.h"
#include "manager/io/services/overload_service.h"
#include "manager/io/services/path_service.h"
#include "manager/io/services/snat_service.h"
#include "manager/io/services/state_query.h"
#include "manager/io/services/snat_watch.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/streams/streams.h"
#include "manager/io/trust/admission.h"
#include "manager/io/trust/audit_service.h"
#include "manager/io/trust/renewal_service.h"
#include "manager/io/trust/shares.h"
#include "manager/io/trust/sightings.h"
#include "manager/io/unreadable.h"

#define TICK_MS 500

// Hooks run in this order. Subscriptions end before the services that follow nodes do. Shares come last, since others hold their accounts.
const struct service *const services[] = {
	&read_barriers_hooks,
	&certificate_watch_hooks,
	&nodes_query_hooks,
	&host_reports_hooks,
	&state_query_hooks,
	&explain_service_hooks,
	&capture_service_hooks,
	&seekers_hooks,
	&subscriptions_hooks,
	&snat_service_hooks,
	&snat_watch_hooks,
	&leases_query_hooks,
	&agent_queue_hooks, // after the lease floor has risen, and before waits are judged
	&health_service_hooks,
	&event_service_hooks,
	&wait_service_hooks,
	&members_service_hooks,
	&history_watch_hooks,
	&history_bounds_hooks,
	&keys_service_hooks,
	&mux_events_hooks,
	&path_service_hooks,
	&overload_service_hooks,
	&trouble_events_hooks,
	&commands_hooks,
	&backup_service_hooks,
	&streams_hooks,
	&questions_hooks,
	&refusals_hooks,
	&unreadable_hooks,
	&admission_hooks,
	&renewal_service_hooks,
	&audit_service_hooks,
	&sightings_hooks,
	&shares_hooks,
	// The end.
	NULL,
};

static void **state_of(struct server *s, const struct service *service)
{
	return (void **)((char *)s + service->offset);
}

int services_init(struct server *s)
{
	for (const struct service *const *row = services; *row != NULL; row++) {
		if ((*row)->size == 0)
			continue;
		void **state = state_of(s, *row);
		*state = memory_array(1, (*row)->size);
		if (*state == NULL || ((*row)->init != NULL && (*row)->init(s) != 0))
			return ERR_NO_MEMORY;
	}
	return 0;
}

void services_fini(struct server *s)
{
	for (const struct service *const *row = services; *row != NULL; row++) {
		if ((*row)->size == 0 || *state_of(s, *row) == NULL)
			continue;
		if ((*row)->fini != NULL)
			(*row)->fini(s);
		memory_free(*state_of(s, *row));
	}
}

void server_add_timer(struct server *s, uv_timer_t *timer)
{
	CHECK(s->n_timers < SERVER_TIMERS_MAX);
	uv_timer_init(s->loop, timer);
	timer->data = s;
	s->timers[s->n_timers++] = timer;
	s->n_open++;
}

static void on_tick(uv_timer_t *timer)
{
	SERVICES_CALL(tick, timer->data);
}

static void on_second(uv_timer_t *timer)
{
	if (server_is_serving(timer->data))
		SERVICES_CALL(second, timer->data);
}

void services_start(struct server *s)
{
	server_add_timer(s, &s->second);
	server_add_timer(s, &s->tick);
	uv_timer_start(&s->second, on_second, 1000, 1000);
	uv_timer_start(&s->tick, on_tick, TICK_MS, TICK_MS);
	turn_meter_init(&s->turns, s->loop);
	s->turns.handle.data = s;
	s->n_open++;
	SERVICES_CALL(start, s);
}

static void on_closed(uv_handle_t *handle)
{
	server_release(handle->data);
}

void services_stop(struct server *s)
{
	SERVICES_CALL(stop, s);
	uv_close((uv_handle_t *)&s->turns.handle, on_closed);
	for (uint32_t i = 0; i < s->n_timers; i++)
		uv_close((uv_handle_t *)s->timers[i], on_closed);
}
