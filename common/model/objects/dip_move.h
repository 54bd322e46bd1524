// What a DIP's attachment says of its moves from host to host (docs/guides/moves.md).
//
//   attached on A --PREPARE--> A, other B (incoming) --SWITCH--> B, other A --LEAVE by A--> B, other A without interface --DONE--> B
//
// The other host forwards what comes for the DIP. While it has an interface, a frame of the VM there switches again.
#pragma once

#include "common/base/text.h"
#include "common/model/ip_addr.h"

// What a change asks for, in the name of its `host`. No stored DIP has one.
enum move_step : uint8_t {
	MOVE_NONE,
	MOVE_PREPARE, // the VM is expected at `interface`
	MOVE_SWITCH, // it runs here; `number` orders such claims, and 0 is the next one
	MOVE_LEAVE, // it is not here, and will not come
	MOVE_DONE, // as of `number`, the host needs the DIP's flows no more
	MOVE_DONE_ALL, // and the network does not send it the DIP's packets either
	MOVE_START, // the VM starts at `interface` (manager/core/state/run_rules.h)
	MOVE_STOP, // it has ended here, and keeps its address
	MOVE_LOCATE, // the leader takes a member from its stage of `stage_version` to `locator_stage` (locator_plan.h)
};

// A VM may run on its new host before its flows have come, because one of the two agents is restarting.
enum move_wait : uint8_t {
	MOVE_WAIT_NONE,
	MOVE_WAIT_LATE, // unknown TCP connections are not reset
	MOVE_WAIT_EARLY, // nor does a flow begin that could take the place of one that is still to come
};

// The upper bits of a number name the preparation, the lower ones count its switches.
#define MOVE_SWITCH_BITS 16

struct dip_move {
	uint64_t number; // 0: it was never prepared
	char other_host[NAME_BYTES]; // "": none
	char other_interface[NAME_BYTES]; // "": the VM cannot appear there
	char first_host[NAME_BYTES]; // where the network may still send its packets, if that is not its host; else ""
	// The slots of the outside addresses that the VM had on those two hosts (outside.h). Its
	// connections still use them. A slot means nothing without its host's name.
	uint16_t other_slot;
	uint16_t first_slot;
	struct ip_addr other_locator; // a member's locators on those two hosts; unspecified: it has none there
	struct ip_addr first_locator;
	enum move_wait wait; // only the agent of its host sets it, in its own store
	bool is_incoming; // it has not switched since it was prepared
	enum move_step step;
	bool takes_interface; // of MOVE_START: the interface is this VM's for certain, so other attachments there are stale
	bool may_defer; // of MOVE_START at an agent's socket: the VM ran here before, and may start without a leader
	bool clears_omitted; // of MOVE_START: options end that the last such start named, and this one omits
	bool frees_address; // of MOVE_STOP: the VM is gone for good, so the managers delete its address
	bool may_return; // of MOVE_STOP: the VM has left this host, and may have resumed on the one that it came from
	bool adopts; // of a step with an origin: see vm_origin_may_use
	struct ip_addr network; // only in a command, with any step: see change_names_network
};

static inline bool move_is_start_or_stop(const struct dip_move *m)
{
	return m->step == MOVE_START || m->step == MOVE_STOP;
}

static inline bool move_is_same_preparation(uint64_t a, uint64_t b)
{
	return a != 0 && a >> MOVE_SWITCH_BITS == b >> MOVE_SWITCH_BITS;
}

static inline bool move_is_later_switch(uint64_t a, uint64_t than)
{
	return move_is_same_preparation(a, than) && a > than;
}

struct dip_info;

// Returns true if the DIP is on this host, is expected there, or is forwarded by it.
bool dip_info_involves(const struct dip_info *dip, const char *host);

// Returns true if the DIP involves more than one host, and `host` is one of them.
bool dip_info_moves_with(const struct dip_info *dip, const char *host);

// Returns the interface that the DIP has on this host, or at which it stands by there. Returns "" if there is none.
const char *dip_info_interface_on(const struct dip_info *dip, const char *host);

// Returns the slot of this host's outside address that the VM has left behind with its connections, or 0 if none.
uint16_t dip_info_slot_left_on(const struct dip_info *dip, const char *host);

// Records that the VM runs on `host` as of the switch `number`. `host` must be the DIP's host or its other host.
void dip_info_switch(struct dip_info *dip, const char *host, uint64_t number);
