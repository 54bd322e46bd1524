#include "mux/core/routes/announcement.h"

static bool is_draining(const struct announcement *a)
{
	return a->is_marked || a->is_stopping;
}

enum node_state announcement_state(const struct announcement *a)
{
	if (a->is_withdrawn)
		return NODE_WITHDRAWN;
	if (!a->has_config || a->awaits_gateway)
		return NODE_NO_CONFIG;
	if (a->is_last_resort && (a->is_fenced || a->is_marked) && !a->is_locked_out && !a->is_stopping)
		return NODE_DRAINING;
	if (a->is_fenced)
		return NODE_FENCED;
	if (!is_draining(a) && a->has_no_gateway)
		return NODE_NO_GATEWAY;
	if (!is_draining(a))
		return a->is_isolated ? NODE_ISOLATED : NODE_ANNOUNCING;
	return a->is_quiet ? NODE_DRAINED : NODE_DRAINING;
}

static void begin(struct announcement *a, uint64_t n_packets, struct mono_time now)
{
	a->is_quiet = false;
	a->began = now;
	a->moved = now;
	a->n_packets = n_packets;
}

void announcement_on_config(struct announcement *a, bool is_marked, uint64_t n_packets, struct mono_time now)
{
	bool was_draining = is_draining(a);
	bool is_first = !a->has_config;
	a->has_config = true;
	a->is_marked = is_marked;
	if (is_draining(a) && !was_draining)
		begin(a, n_packets, now);
	if (is_draining(a) && is_first)
		a->is_quiet = true; // nothing was announced
}

void announcement_stop(struct announcement *a, uint64_t n_packets, struct mono_time now)
{
	if (!is_draining(a))
		begin(a, n_packets, now);
	a->is_stopping = true;
}

void announcement_step(struct announcement *a, uint64_t n_packets, struct mono_time now)
{
	if (!is_draining(a) || a->is_quiet)
		return;
	if (n_packets != a->n_packets)
		a->moved = now;
	a->n_packets = n_packets;
	a->is_quiet = mono_elapsed_us(a->began, now) >= DRAIN_LEAST_US && mono_elapsed_us(a->moved, now) >= DRAIN_QUIET_US;
}

void announcement_set_alone(struct announcement *a, bool is_alone, struct mono_time now)
{
	if (!is_alone)
		a->alone_since = mono_from_us(0);
	else if (a->alone_since.us == 0)
		a->alone_since = now;
	a->is_last_resort = is_alone && mono_elapsed_us(a->alone_since, now) >= LAST_RESORT_US;
}
