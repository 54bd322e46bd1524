// The generations of a VIP's endpoints: which DIPs get new connections now, and which did before (docs/internals/connection-survival.md).
//
//   eligible        the DIPs of an endpoint's configuration that are attached with their port open, not drained, not unhealthy for
//                   this endpoint, and on no host that is gone
//   backups         those that are eligible join while their priority serves; otherwise the history lists them as idle
//   instances       an address is a member while any of its instances is chosen, with the sum of their weights. The
//                   history lists its other instances as idle
//   fail open       none is left of these: those that are attached, not drained and whose host is there, unhealthy
//                   as they are; backups only if there is no other
//   fail static     none is left of those either: the present generation stands, but for what is drained, detached, on a host that
//                   no mux reaches, or no longer in the configuration; without one, those that are attached and not drained
//   last resort     if no mux reaches an undrained one: the drained servers that are healthy
//   all drained     of those that are attached: all of them
//   absent          none is attached with its port open: the present generation stands; without one, all
//   refusing        when all that are attached and not drained are unhealthy, or on a host that nobody reaches, or when none is
//                   attached, and the VIP wants it, new connections are refused
//   withdrawn       when no DIP that gets new connections could answer them, in any endpoint, and the VIP wants it, muxes do not
//                   announce the VIP. They still forward its packets by the rules above
//   no DIPs         an endpoint without any refuses new connections; the present generation stands as it is
//   by client       as the endpoint's affinity says
//   weights         those of the configuration, but during a slow start (slow_start.h)
//   generation      begins when the eligible (DIP, weight) set changes, or whether it is by client; an older one is kept until
//                   the agents of its members have reported, and at most for drain_s after it was last the present one
//   repeated set    a set that becomes present again is kept once, in its new place: owner histories come out the same, and
//                   DIPs that flap push nothing out
//   limits          GENERATIONS_MAX of an endpoint, the oldest goes; HISTORY_MEMBERS_MAX of a VIP, the oldest of the endpoint
//                   with the most members goes
//   merged          the members of a generation that goes stay while they may have flows (merged_owners.h)
//   not listed      an endpoint whose only generation is its whole configuration, unless it refuses, is_down or is by
//                   client; one that never had a DIP; a VIP without any other has no history
//   begin anew      an endpoint that was not there before the command, and all of a VIP that was not there all the time
//
// since_ms is exact for the present generation; for an older one it is when the one before it in the list was last present.
// Pure and deterministic. Cost: the VIP's DIPs and the members of its generations. Threads: none of it has state.
#pragma once

#include <stdint.h>

#include "common/model/objects/owner_report.h"
#include "common/model/objects/store.h"
#include "manager/core/state/endpoint_states.h"

// What is known from before a command.
struct generations_before {
	const struct vip_config *config; // NULL: the VIP was not there, or not all the time
	const struct vip_history *history; // NULL: none
	const struct owner_report_list *reports; // that the command brings, of any VIPs; NULL: none
};

// Where the new connections of an endpoint go, and the facts behind it.
struct endpoint_verdict {
	enum endpoint_state state;
	bool is_refusing;
	bool may_answer; // at least one of the DIPs that get new connections
	uint16_t n_dips;
	uint16_t n_fit; // for new connections: nothing is said against them
	uint16_t n_serving_backups; // among n_fit
	uint16_t n_idle_backups; // they would be fit if they were needed
	uint16_t n_drained;
	uint16_t n_unhealthy; // that are not drained
	uint16_t n_gone; // likewise
	uint16_t n_detached;
	uint16_t n_closed; // attached, and the VM's port is closed on its host
};

// It follows from the store alone.
struct endpoint_verdict generations_verdict(const struct store *store, const struct vip_config *vip,
                                            const struct endpoint *e);

// Likewise. Muxes learn it from the history.
bool generations_is_withdrawn(const struct store *store, const struct vip_config *vip);

// What the VIP's history is to be at this time, as the caller's; NULL: none. The store is that after the command. ERR_NO_MEMORY.
// ret_verdicts: as many as the VIP has endpoints.
NODISCARD int generations_next(const struct store *store, const struct vip_config *vip,
                               const struct generations_before *before, uint64_t now_ms,
                               struct vip_history **ret_history, struct endpoint_verdict *ret_verdicts);

// Does the endpoint's configuration say all that its generations do?
bool generations_are_plain(const struct endpoint_history *h, const struct endpoint *config);

// Says, for a warning or an event, which bound may cost the VIP connections within drain_s; NULL: none. `h` may be NULL.
const char *generations_find_bound(const struct vip_history *h);

// When the first generation or merged owner of this history has been kept long enough, or a slow start is due; UINT64_MAX: time changes nothing.
uint64_t generations_expire_ms(const struct vip_history *h, const struct vip_config *vip);

// The same of all histories, by a scan. The state has it at hand: cluster_state_next_expire_ms.
uint64_t generations_next_expire_ms(const struct store *store);
