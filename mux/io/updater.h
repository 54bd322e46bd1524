// Takes a mux's store and tables through one update after the other, without a long loop iteration on the control
// thread.
//
//   control thread   parts --> store, in slices --> slots, withdraw --.       .--> publish, announce --.          .--> on_done
//   another thread                 or the saved file --^              '-- build                        '-- catch up
//
// While it is busy the control thread may read the store, the slots and the live tables, but not the set of SNAT maps. The store may then
// be ahead of the tables, or half updated; its version is that of the live tables. A few leases alone are applied at once.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/wire/message.h"
#include "mux/core/health/avoidance.h"
#include "mux/core/tables/staged_update.h"
#include "mux/dpdk/workers.h"
#include "mux/io/last_state.h"
#include "mux/io/vip_announcer.h"

#define UPDATER_SLICE 1024 // objects or leases in one loop iteration

struct updater_parts { // borrowed
	struct workers *workers;
	struct addr_handles *handles;
	struct vip_announcer *announcer;
	const struct segment_speaker *speaker;
	void (*on_slots)(void *user); // they were assigned; no worker counts for the new VIPs yet
	void (*on_published)(const struct tables_change *change, void *user);
	void (*on_done)(int code, void *user); // after a failure, the next update must be a snapshot
	void *user;
};

struct updater;
typedef int (*updater_step_fn)(struct updater *u);

struct updater {
	struct updater_parts parts;
	struct store store;
	struct tables_pair tables; // `live` is what the workers use
	struct snat_maps snat_totals; // a copy of tables.snat after the last update, of which only the numbers may be read
	struct avoidance avoidance; // the tables follow from it, too, so it must not change while the updater is busy
	uint64_t lease_version;
	bool is_busy;
	bool is_broken; // the last update failed, so the store may be half updated
	bool is_stopping;
	// Of the present update:
	struct staged_update staged;
	struct update update; // without its changes
	bool is_local; // it changes nothing in the store, and follows `avoidance`
	const struct last_state *file; // that it comes from; NULL: from the leader
	struct store loaded; // from that file
	uint64_t saved_ms; // likewise
	updater_step_fn job; // on the other thread
	int job_code;
	updater_step_fn next;
	uv_work_t work;
	uv_idle_t turn; // the owner closes it with uv_close when the updater is not busy, and may use its `data`
};

// Initialises an updater with an empty store. `u` must be all 0.
void updater_init(struct updater *u, uv_loop_t *loop, const struct updater_parts *parts);
// Takes the tables away from the workers, and frees them and the store.
void updater_fini(struct updater *u);

// Takes the changes of an update's next part. The updater must not be busy. Fails with ERR_NO_MEMORY.
NODISCARD int updater_add_part(struct updater *u, struct update *part);

// Forgets the parts of an update that broke off.
void updater_drop_parts(struct updater *u);

// Applies the collected parts and the leases of `whole`, and takes ownership of those leases. on_done follows, perhaps
// before this function returns.
void updater_apply(struct updater *u, struct update *whole);

// Returns true if the present update is more than a change of leases. The result is valid until on_done returns.
static inline bool updater_has_objects(const struct updater *u)
{
	return u->staged.is_snapshot || u->staged.n_kept > 0 || u->update.replaces_leases;
}

// Starts to apply the state that an earlier process saved. on_done gets ERR_NOT_FOUND if nothing can be used.
void updater_load(struct updater *u, const struct last_state *file);

// Takes the hosts' reports and the outcome of the probes, unless an update is under way or coming in. Returns true if
// the tables are out of date, so that updater_avoid is due.
bool updater_follow_probes(struct updater *u, struct path_probes *paths, bool has_leader, struct mono_time now);
// Starts a local update that brings the tables in line with `avoidance`, and deletes expired marks.
void updater_avoid(struct updater *u, struct mono_time now);

// Prepares the updater for the mux's stop. An update that is under way runs to its end, but does not use the announcer,
// and calls no callback but on_done.
void updater_stop(struct updater *u);
