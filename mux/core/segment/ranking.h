// Works out this mux's priorities and penalties. Its shortfall for a VIP counts first, and then its tenure.
//
// Only a VIP that stays at its holder has a tenure other than FRESH. It decides only where roles.h cannot: beside a mux
// of 0.5.0, which follows the same rules, and beyond VIP_ROLES_MAX.
//
//   FRESH ---- it holds the VIP, and all others stand by -------> ACTIVE
//   FRESH ---- an ACTIVE mux holds it --------------------------> STANDBY
//   any ------ it has held the VIP for RANKING_TENURE_S --------> ACTIVE
//   ACTIVE, FRESH -- it has not held the VIP for so long -------> STANDBY
//   any ------ it loses a backend while its agent answers ------> FAILED
//   FAILED --- it holds the VIP, and can serve it again --------> STANDBY
//
// Nothing is saved, so a new process is FRESH. Pure. Cost: a pass over the slots after each change, and one a second.
#pragma once

#include "mux/core/segment/claims.h"

#define RANKING_TENURE_S 15

// Updates this mux's priorities, tenures and penalties, and passes them to the election. Call it before each
// claims_follow. Returns the time at which it is due again.
struct mono_time ranking_step(struct claims *c, struct election *e, struct mono_time now);
