// Turns health reports and lost connections into marks.
#pragma once

#include "manager/core/health/first_probes.h"
#include "manager/core/health/health_view.h"
#include "manager/core/health/host_watch.h"
#include "manager/io/service.h"

// The leader's work on health: what is marked. Everything in it is of one leadership, but for the counters.
struct health_service {
	struct host_watch hosts;
	struct health_view view;
	struct first_probes first_probes;
	bool is_proposed; // a command with marks is under way
	struct mono_time next; // no command with marks before
	struct mono_time begun; // this leadership
	struct mono_time subscribed; // the last agent
	struct mono_time crowd_begun; // connections wait for their turn since,
	struct mono_time crowd_seen; // and did then
	uv_timer_t wake;
	uv_timer_t ask_pause; // runs while muxes are not to be asked again
	uint64_t n_reports; // counters
	uint64_t n_marks; // proposed: put or taken away
	uint64_t n_failed; // commands
	uint64_t n_path_asks; // to muxes
	uint64_t n_path_reports; // from muxes
};

// Passes an agent's health report to the health view. It closes the agent's connection if out of memory.
void health_service_on_report(struct node *node, const struct health_report *report);

extern const struct service health_service_hooks;
