// Compares an orchestrator's list with the addresses that this host has, and plans the steps that make them agree.
//
//   stop    an address whose VM or NIC does not run here. Absence never does more
//   free    an address whose VM is deleted, or whose NIC the VM no longer has
//   start   a NIC that runs here, unless it is attached as it is listed
//   prepare a NIC that is on its way here
//
// The plan depends on no earlier list, so the next list mends whatever has failed. It touches only the addresses of the
// list's orchestrator, and those that the list adopts. The managers still check each step.
// Pure. Cost: the listed NICs times the host's addresses.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/objects/vm_list.h"

#define VM_PLAN_OMITTED UINT32_MAX

struct vm_facts {
	const char *host;
	const struct store *store; // the host's addresses, and the networks that they are in
	uint32_t schema; // of the leader that has sent the store; 0: it is the agent's own, which lacks stopped VMs
	const struct change_list *deferred; // deferred.h
};

struct vm_step {
	uint32_t vm_idx; // in the list, or VM_PLAN_OMITTED
	struct dip_info dip;
	const struct dip_policy *policy; // of a start or a preparation; borrowed from the list. May be nullptr
	bool needs_attached_vm; // skip it if an earlier step of its VM has not succeeded
};

struct vm_plan {
	uint32_t n;
	uint32_t capacity;
	struct vm_step *steps; // in the order in which they must be taken
};

// Plans the steps for a list. It also fills in the list's `absent`, and the results that need no step. The caller calls
// vm_plan_fini even after a failure. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int vm_plan_make(const struct vm_facts *facts, struct vm_list *list, struct vm_plan *ret_plan);
void vm_plan_fini(struct vm_plan *plan);

// Appends the changes of a step to an empty command. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int vm_step_make_command(const struct vm_step *step, struct change_list *command);

// Records in its VM what a step has come to: `result`, and with it the error or a warning as `text`, which may be "".
// Returns true if the step has changed instead, and must be taken again.
bool vm_step_take_answer(struct vm_step *step, struct vm_list *list, int code, enum listed_result result,
                         const char *text);

// Returns true if the step must be skipped, because an earlier one has failed.
static inline bool vm_step_is_void(const struct vm_step *step, const struct vm_list *list)
{
	return step->needs_attached_vm && list->vms[step->vm_idx].result > LISTED_CHANGED;
}

// Fills in the addresses of the listed VMs that the store shows on this host. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int vm_plan_fill_addresses(const struct vm_facts *facts, struct vm_list *list);
