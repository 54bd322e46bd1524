// Which DIPs this mux avoids, and until when. It needs no manager: the mux's own probes say which hosts are lost, and
// agents report the rest along with their pins (docs/internals/failover.md).
//
//            probes are lost for a while            one is answered                AVOIDANCE_RETURN_US
//   WHOLE -------------------------------> LOST --------------------> RETURNING ---------------------> WHOLE
//
//   a while    for TCP a third of health.host_gone_ms, and PATH_PROBES_MISSED probes. For other protocols all of it,
//              and with a leader AVOIDANCE_RESTART_US more, since the leader knows whether the agent is restarting.
//              For resets AVOIDANCE_GIVE_UP_US. If the setting is 0, the mux avoids no host.
//
// A host whose filters echo the probes is lost only for TCP endpoints without sessions (backend_has_sessions).
// Among a few servers, a new mux also keeps TCP away from those that have not answered its first probe within a step.
// Nothing is saved. A new process finds everything out again within a second.
// Memory: AVOIDANCE_HOSTS_MAX hosts and their DIPs, and at most one report for each DIP of each endpoint.
// Pure. Threads: one at a time. It must not change while tables are built from `avoided`.
#pragma once

#include "mux/core/health/path_probes.h"
#include "mux/core/tables/backends.h"

#define AVOIDANCE_RETURN_US 2000000u // by then the host has reported its failing probes and its stand-in flows
#define AVOIDANCE_RESTART_US 3000000u
#define AVOIDANCE_GIVE_UP_US 15000000u // a server that is back within this time keeps its connections
#define AVOIDANCE_HEALTH_US 3500000u // how long a report holds. Agents repeat this kind twice a second,
#define AVOIDANCE_STANDS_IN_US 30000000u // and this one in each pass over their flows
#define AVOIDANCE_HOSTS_MAX 1024

struct avoidance {
	struct avoided avoided;
	struct keyed_array hosts;
	struct keyed_array due_vips; // whose reports have changed, or whose DIPs may have come to this server or left it
	uint64_t reports_expire_us; // none does so earlier
	uint64_t leader_changed_us; // when the leader came or went; 0: before the first step
	bool is_stale; // `avoided.dips` does not follow from `hosts` any more
};

void avoidance_init(struct avoidance *a);
void avoidance_fini(struct avoidance *a);

// Records a host's report about a backend. Ignores it unless the DIP is or was one of that endpoint's.
void avoidance_on_report(struct avoidance *a, const struct store *store, const struct path_note *report,
                         struct mono_time now);

// Follows an update of the store, in which DIPs may have moved to other hosts.
void avoidance_on_change(struct avoidance *a, const struct store *store, const struct tables_change *change);

// Records whether this mux is active for one of avoided.holder_vips. Changes nothing if out of memory.
void avoidance_set_active(struct avoidance *a, struct holder_vip *held, bool is_active);

// Records whether this mux is cut off from its segment.
void avoidance_set_cut_off(struct avoidance *a, bool is_cut_off);

// Updates the hosts' states from the probes, and expires old reports. Call it after each path_probes_step. Returns true
// if avoidance_collect is due.
bool avoidance_step(struct avoidance *a, const struct store *store, struct path_probes *paths, bool has_leader,
                    struct mono_time now);

// Adds the VIPs whose tables may be out of date to the change. After a host's loss or return, it passes over all DIPs
// and all VIPs. Fails with ERR_NO_MEMORY, and all tables must then be rebuilt.
NODISCARD int avoidance_collect(struct avoidance *a, const struct store *store, struct tables_change *change);

// Returns the mark of a black-holed or diverted VIP if there has been no leader for the mark's whole duration, or NULL
// if there is no such mark. A leader takes a flooded VIP away only for a time, and would have lifted the mark.
const struct object_key *avoidance_find_expired_mark(const struct avoidance *a, const struct store *store,
                                                     struct mono_time now);

// Returns the number of backends that are reported with this fact.
uint32_t avoidance_count_reports(const struct avoidance *a, enum backend_fact fact);
