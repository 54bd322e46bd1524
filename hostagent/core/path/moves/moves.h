// An agent's part in the moves of DIPs (docs/guides/moves.md): events and the time go in, calls of `struct moves_io` come out.
//
//   taker: the VM is expected here                          giver: it runs here
//     connects, FETCH ---------------------------------------> all flows, then what changes, every MOVE_PASS_US
//     the VM's first frame: CLAIM ---------------------------> places the DIP at the taker, and forwards
//     places the DIP here <----------------------------------- the last changes, YIELDED
//       or after MOVE_TIMEOUT_US without them
//     reports to the managers: SWITCH                          after MOVE_LINGER_US, when nothing comes: DONE
//
// To place a DIP is to write the switch into the agent's own store, ahead of the managers. Everything else follows from the store, so
// it is saved with it, and moves_merge keeps it until the managers have it, too. A giver is a taker from then on: should the VM resume
// there, its frame claims the DIP back.
// A DIP that arrives without YIELDED has `move.wait` in that store until its flows have come, so a taker that restarts claims them again.
// Threads: the control thread; flows are touched through `run`.
#pragma once

#include "common/model/counters/agent_counters.h"
#include "hostagent/core/path/moves/flow_copy.h"

#define MOVE_TIMEOUT_US 50000u
#define MOVE_PORTION_US 1000u // within a pass but the last, so that other VMs have the workers most of the time
#define MOVE_PASS_US 100000u // also between attempts to connect
#define MOVE_EARLY_US 10000000u // of MOVE_WAIT_EARLY
#define MOVE_CLAIM_US 60000000u // for which a claim is repeated
#define MOVE_STALE_US 200000u // after a DIP has left: frames are from before the VM's pause
#define MOVE_ASK_US 500000u // between requests to the managers
#define MOVE_LEASES_US 500000u // for new leases to reach the worker, before copies are checked against them
#define MOVE_LINGER_US 60000000u
#define MOVE_QUIET_US 5000000u
#define MOVE_COPIES_MAX 3u // that begin anew before the claim, because a flow was denied; one more may follow it
#define MOVE_LOST_MAX 3u // times in a row that muxes do not reach a DIP by its first host, until that is reported
#define MOVES_NEVER UINT64_MAX

typedef void moves_work_fn(struct agent *a, void *arg);

// A link is a connection with another agent. None of these calls back before it returns.
struct moves_io {
	void *(*connect)(const struct node_info *host, void *user); // NULL: not now
	void (*send)(void *link, const uint8_t *bytes, size_t n, void *user);
	bool (*is_busy)(void *link, void *user); // much waits to be sent
	void (*close)(void *link, void *user);
	// Waits until the worker of the DIP, or with ADDR_REF_NONE that of the host, has done it. False: it was not done.
	bool (*run)(struct addr_ref dip, moves_work_fn *work, void *arg, void *user);
	bool (*place)(const struct dip_info *dip,
	              void *user); // into the store and the worker's configuration. False: no memory
	void (*on_arrived)(const struct dip_info *dip, void *user);
	void (*ask)(const struct dip_info *step, void *user); // of the managers; moves_on_answer follows, or nothing
	void *user;
};

struct move;

struct moves {
	const char *host;
	const struct store *store;
	struct addr_handles *handles;
	uint32_t flow_capacity;
	bool network_follows; // it stops sending a DIP's packets to the host that the DIP has left
	struct moves_io io;
	void (*probe_tunnel)(const struct dip_info *dip, const struct ip_addr *host,
	                     void *user); // with io.user; may be NULL
	// All 0 at first:
	uint32_t n;
	uint32_t capacity;
	struct move *list;
	struct {
#define X(name, type, help) uint64_t name;
		MOVE_COUNTERS(X)
#undef X
	} counters;
};

// Closes the links of all moves, and frees their state.
void moves_fini(struct moves *m);

// Corrects the DIPs in an update, so that they keep a switch that is known here but not yet to the managers. Call it
// before the update is applied to the store.
void moves_merge(struct moves *m, struct change_list *changes);

// Brings the list of moves in line with the store. Call it when the store's DIPs have changed and the worker has its
// new configuration. Returns 0 or ERR_NO_MEMORY.
NODISCARD int moves_on_store(struct moves *m, struct mono_time now);

// Schedules the check of copied flows against the leases, which an update has renewed (update_renews_leases). Call it
// after moves_on_store for that update.
void moves_on_leases(struct moves *m, struct mono_time now);
// Returns true if a move still waits for an update that renews the leases.
bool moves_await_leases(const struct moves *m);

// Claims the DIPs that stand by at this interface, because a VM's frame has come from it.
void moves_on_frame(struct moves *m, const char *interface, struct mono_time now);

// Records that a link that io.connect has returned is now open.
void moves_on_open(struct moves *m, void *link);
// Handles one message from the agent `peer`. It closes the link if the message is malformed or refused.
void moves_on_bytes(struct moves *m, void *link, const char *peer, const uint8_t *bytes, size_t n,
                    struct mono_time now);
// Forgets a link that has closed.
void moves_on_close(struct moves *m, void *link);

// What keeps a DIP that is expected here from moving with its connections.
enum move_obstacle {
	MOVE_BLOCKER_NONE,
	MOVE_BLOCKER_REVOKED, // the giver is
	MOVE_BLOCKER_LINK, // the giver has not answered
	MOVE_BLOCKER_FAMILY, // this host has no address that its packets could be forwarded to
	MOVE_BLOCKER_TUNNEL, // no probe of the giver has arrived
};
// Returns the blocker that keeps this DIP from moving here with its connections, or MOVE_BLOCKER_NONE.
enum move_obstacle moves_find_blocker(const struct moves *m, const struct ip_addr *dip);

// Returns true if muxes fail to reach this DIP, which is here, by its first host. That is checked every MOVE_QUIET_US.
bool moves_is_unreached(const struct moves *m, const struct ip_addr *dip);

// Records that the managers have committed a step that io.ask has sent.
void moves_on_answer(struct moves *m, const struct dip_info *step);

// Does the work that is due for each move. Call it after each event above, and again in as many microseconds as it
// returns. Returns MOVES_NEVER if no DIP moves.
uint64_t moves_poll(struct moves *m, struct mono_time now);
