// An orchestrator's statement "these are this host's VMs now", and the agent's answer (docs/reference/vm-list.md).
// hostagent/core/config/vm_plan.h decides what follows from a list.
#pragma once

#include "common/base/error.h"
#include "common/model/objects/object.h"

#define VM_LIST_MAX 4096
#define VM_LIST_NICS_MAX 256 // of one VM. A NIC with several named addresses counts once for each

enum listed_state : uint8_t {
	LISTED_UNKNOWN, // the lister could not tell, so nothing changes
	LISTED_STARTING, // the orchestrator waits for the answer, so this cannot be stale
	LISTED_RUNNING,
	LISTED_INCOMING, // by a live migration
	LISTED_STOPPED,
	LISTED_ABSENT, // it is not on this host, and may be on another
	LISTED_DELETED,
};

// A worse result replaces a better one.
enum listed_result : uint8_t {
	LISTED_UNCHANGED,
	LISTED_CHANGED,
	LISTED_DEFERRED, // the agent has accepted it without a leader
	LISTED_PENDING, // it needs a leader, so the lister must send it again
	LISTED_REFUSED,
};

// One named address of a NIC, or all addresses that the managers choose for it.
struct listed_nic {
	struct dip_info start; // as in a START, but without a host. It has no interface while the NIC is unplugged
	struct dip_policy policy; // all 0: the list names none
	bool has_interface; // not sent: the agent has seen that the interface exists
};

struct listed_vm {
	char id[NAME_BYTES];
	char name[NAME_BYTES]; // may be "" unless the VM has NICs
	enum listed_state state;
	bool is_transient; // the orchestrator has no definition of it, so it will not confirm a deletion
	bool has_all_nics; // the VM has no other NICs, so their addresses can be freed
	uint32_t n_nics;
	struct listed_nic *nics;
	char text[ERROR_TEXT_BYTES]; // why it cannot be attached; in an answer, this may also be a warning
	// Only in an answer:
	enum listed_result result;
	uint32_t n_addresses;
	struct ip_addr *addresses; // as the VM knows them, while it runs here
};

struct vm_list {
	char orchestrator[ORCHESTRATOR_NAME_BYTES];
	bool is_complete; // the orchestrator's other VMs are absent
	bool adopts; // the orchestrator knows its VMs by name, so it takes over those that were attached by hand
	uint32_t n_vms;
	struct listed_vm *vms;
	// Only in an answer:
	uint64_t version;
	uint32_t schema; // of the site; 0: no leader has answered
	uint32_t n_absent;
	struct listed_vm *absent; // those that a complete list has omitted, and that still have addresses on this host
};

static inline bool listed_state_runs(enum listed_state state)
{
	return state == LISTED_STARTING || state == LISTED_RUNNING || state == LISTED_INCOMING;
}
