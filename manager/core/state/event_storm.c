#include "manager/core/state/event_storm.h"

#include <stdcountof.h>

#include "common/model/conditions/conditions.h"
#include "common/model/schema.h"

enum { LARGE_SITE_HOSTS = 10000 }; // until a site is finalized, only a larger one has summaries by default

static const enum event_type of_hosts[] = { EVENT_HOST_GONE, EVENT_HOST_SILENT, EVENT_HOST_DEAD, EVENT_HOST_REACHED,
	                                        EVENT_HOST_BACK };
static const enum event_type of_vms[] = {
	EVENT_DIP_UNHEALTHY, EVENT_DIP_HEALTHY,        EVENT_PORT_CLOSED,          EVENT_PORT_OPEN,
	EVENT_ALL_DOWN,      EVENT_ALL_DOWN_OVER,      EVENT_FAIL_STATIC_ENDPOINT, EVENT_FAIL_STATIC_ENDPOINT_OVER,
	EVENT_ALL_ABSENT,    EVENT_ALL_ABSENT_OVER,    EVENT_VIP_WITHDRAWN,        EVENT_VIP_WITHDRAWN_OVER,
	EVENT_BACKUPS_SERVE, EVENT_BACKUPS_SERVE_OVER,
};

bool event_storm_is_enabled(const struct store *store)
{
	if (store->settings.event_summaries == SUMMARIES_DEFAULT)
		return store->schema >= SCHEMA_EXPLICIT || store->hosts.n > LARGE_SITE_HOSTS;
	return store->settings.event_summaries == SUMMARIES_ON;
}

static bool is_storm(const struct event_ring *r, uint64_t now_ms)
{
	return event_ring_count_recent(r, event_words[EVENT_EVENT_STORM], now_ms, EVENT_STORM_MS) > 0;
}

void event_storm_begin_if_due(struct event_ring *r, const struct store *store, const struct change_list *undo,
                              uint64_t now_ms)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < undo->n; i++)
		n += undo->items[i].key.kind == OBJECT_HOST_GONE;
	if (n == 0 || !event_storm_is_enabled(store) || is_storm(r, now_ms))
		return;
	for (size_t i = 0; i < countof(of_hosts); i++)
		n += event_ring_count_recent(r, event_words[of_hosts[i]], now_ms, EVENT_STORM_WINDOW_MS);
	if (n <= EVENT_STORM_HOSTS)
		return;
	const struct cluster_event e =
		event_make(EVENT_EVENT_STORM, "hosts",
	               "hosts changed their state %u times in a minute, so events of health are summarised", n);
	event_ring_append(r, &e, now_ms);
}

static bool is_about_health(const struct cluster_event *e)
{
	for (size_t i = 0; i < countof(of_hosts); i++)
		if (event_is(e, of_hosts[i]))
			return true;
	for (size_t i = 0; i < countof(of_vms); i++)
		if (event_is(e, of_vms[i]))
			return true;
	return false;
}

bool event_storm_omits(const struct event_ring *r, const struct store *store, const struct cluster_event *e,
                       uint64_t now_ms)
{
	if (!event_storm_is_enabled(store) || !is_about_health(e) || !is_storm(r, now_ms))
		return false;
	return event_ring_count_recent(r, e->what, now_ms, EVENT_STORM_WINDOW_MS) >= EVENT_STORM_EXAMPLES;
}
