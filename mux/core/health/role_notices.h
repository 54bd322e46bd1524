// Decides which role notices the agents get from this mux, and when (docs/internals/passive-backends.md).
//
// The roles follow from the live tables, so they say where the mux really sends its clients. A change goes out in the
// next step. A role is repeated every ROLE_NOTICE_REPEAT_US, unless it is the one that agents assume anyway.
// Pure; the control thread's. Cost: nothing for a VIP without `serve: holder`, `on_failover: close` or a failing probe.
#pragma once

#include "common/base/mono.h"
#include "common/packet/signed/role_notice.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/tables/tables.h"
#include "mux/core/tables/tables_change.h"

#define ROLE_NOTICES_PER_STEP 256

// Do a VIP's clients come to this mux?
enum vip_presence {
	PRESENCE_CEDED, // no, and they will not return by themselves
	PRESENCE_AWAY, // not at the moment
	PRESENCE_SHARED, // some of them, by routes
	PRESENCE_INTERIM, // all of them, but a former holder may get them back after its restart
	PRESENCE_SETTLED, // all of them
};

struct role_source {
	const struct store *store;
	const struct mux_tables *tables;
	const struct avoided *avoided;
	enum vip_presence (*find_presence)(const struct vip_config *vip, const void *user);
	const void *user;
};

struct role_notices {
	struct keyed_array vips;
	uint32_t cursor; // the VIP with which the next step begins
	uint32_t stamp; // of the last step
};

void role_notices_init(struct role_notices *r);
void role_notices_fini(struct role_notices *r);

// Updates the roles of a change's VIPs, once the tables have that change. Fails with ERR_NO_MEMORY, and some VIPs then
// get no notices until their next change.
NODISCARD int role_notices_follow(struct role_notices *r, const struct role_source *from,
                                  const struct tables_change *change);

// Writes the notices that are due, and returns their number. `wall_us` is the real time.
uint32_t role_notices_step(struct role_notices *r, const struct role_source *from, struct mono_time now,
                           uint64_t wall_us, struct path_note ret_notes[ROLE_NOTICES_PER_STEP]);
