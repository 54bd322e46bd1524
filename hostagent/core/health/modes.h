// Decides the mode of each local backend, from the muxes' notices and its health (docs/internals/passive-backends.md).
//
// Notices are soft state. Without any, a backend is active, unless the mux of its own server has fallen silent.
// Notices name addresses. The agent chooses among the instances of an address (docs/internals/priorities.md).
// Pure; the control thread's.
#pragma once

#include "common/base/mono.h"
#include "common/packet/addr_handles.h"
#include "hostagent/core/config/config_change.h"
#include "hostagent/core/health/passive.h"

#define MODES_SERVING_US 1500000u // for which BACKEND_ROLE_SERVING holds, and a fence
#define MODES_SILENCE_US 2000000u // after which the own mux counts as stopped
#define MODES_NOTICE_US 3000000u // for which other roles hold. A standby whose mux stops thus stays one without a gap
#define MODES_USERS 2 // enough to know whether another mux remains when one leaves

struct mode_user {
	uint32_t mux_tag;
	struct mono_time until;
};

// The part of an entry that outlasts changes of the configuration.
struct mode_state {
	struct mono_time since;
	struct mode_user users[MODES_USERS]; // the muxes that give it new connections
	struct mode_user fencers[MODES_USERS]; // those that give them to another priority
	struct mono_time until[BACKEND_ROLES]; // of the other roles
	enum backend_mode mode;
	struct mono_time changed; // when it got that mode
	uint16_t share; // as in the workers' table
};

// An address has an entry, which is followed by one for each of its instances.
struct mode_entry {
	struct role_subject subject;
	uint16_t instance_port; // 0: it is the address's entry
	uint16_t weight; // of an instance
	uint8_t priority; // of an instance; else priorities_of_address
	struct ip_addr dip;
	bool stays_at_holder;
	bool closes_on_failover;
	bool may_be_fenced; // priorities_are_fenced
	bool is_machine;
	bool assigns_address; // the machine has the VIP on an interface while the backend is active
	bool is_out; // the leader gives it no new connections
	struct mode_state state;
};

struct modes_handler {
	bool (*is_unhealthy)(const struct mode_entry *e, void *user);
	void (*on_change)(const struct mode_entry *e, enum backend_mode before, void *user);
	void *user;
};

// All 0 at first.
struct modes {
	uint32_t n;
	uint32_t capacity;
	struct mode_entry *items; // by subject and instance
	bool needs_own_mux; // the host has a mux, and the site has another one
	bool has_changed; // the workers' table is out of date; the caller clears it
	struct mono_time started; // since when notices can arrive; the caller sets it
	struct mono_time own_mux_heard;
};

void modes_fini(struct modes *m);

// Returns true if the VIPs of this change call for modes_configure. `store` has the change already.
bool modes_are_concerned(const struct store *store, const struct config_change *change);

// Rebuilds the list of the host's backends from the store. Known backends inherit their state. If out of memory, it
// returns ERR_NO_MEMORY and changes nothing.
NODISCARD int modes_configure(struct modes *m, const struct store *store, const char *host, struct mono_time now);

// Records a mux's fresh notice about a backend's role. The mode changes in modes_evaluate.
void modes_on_notice(struct modes *m, const struct heard_notice *heard, struct mono_time now);

// Chooses each backend's mode anew, and calls handler->on_change for each one that changes.
void modes_evaluate(struct modes *m, const struct modes_handler *handler, struct mono_time now);

enum address_need { ADDRESS_UNWANTED, ADDRESS_MAY_STAY, ADDRESS_WANTED };

// Returns whether the machine needs this backend's VIP on an interface. The address outlasts a restart, and the start
// of a failover that closes connections, since their resets must reach the sockets.
enum address_need modes_address_need(const struct mode_entry *e, struct mono_time now);

// Builds the workers' table of the backends that are not active. The caller frees the table's items. Returns 0 or
// ERR_NO_MEMORY.
NODISCARD int modes_make_table(const struct modes *m, struct addr_handles *handles, struct passive_table *ret_table);
