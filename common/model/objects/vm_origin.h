// Which orchestrator's list has attached an address (vm_list.h). The managers keep this with the address, so that it
// survives a move and a reinstalled host, and so that neither an agent nor a lister needs records of its own.
#pragma once

#include <stdint.h>
#include <string.h>

#include "common/base/text.h"

#define ORCHESTRATOR_NAME_BYTES 16

struct vm_origin {
	char orchestrator[ORCHESTRATOR_NAME_BYTES]; // "": an operator or a script has attached the address
	char id[NAME_BYTES]; // the orchestrator's identity of the VM, which outlasts a rename
	uint64_t options_hash; // of the NIC as it was listed at its last start
	uint64_t defined_on; // a hash of the host whose list last showed that the VM is not transient, or 0
};

static inline bool vm_origin_is_set(const struct vm_origin *o)
{
	return o->orchestrator[0] != '\0';
}

static inline bool vm_origin_is_same_vm(const struct vm_origin *a, const struct vm_origin *b)
{
	return vm_origin_is_set(a) && strcmp(a->orchestrator, b->orchestrator) == 0 && strcmp(a->id, b->id) == 0;
}

// Returns true if a request with the origin `asked` may use an address of the same VM name that has the origin `held`.
// A request without an origin may use any. With `adopts`, the name is enough unless another orchestrator has the VM.
static inline bool vm_origin_may_use(const struct vm_origin *asked, const struct vm_origin *held, bool adopts)
{
	if (!vm_origin_is_set(asked) || vm_origin_is_same_vm(asked, held))
		return true;
	return adopts && (!vm_origin_is_set(held) || strcmp(held->orchestrator, asked->orchestrator) == 0);
}
