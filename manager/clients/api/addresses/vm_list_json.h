// An orchestrator's list of VMs and the agent's answer, as JSON (docs/reference/vm-list.md).
// Pure. Fuzz target: tests/fuzz/vm_list.
#pragma once

#include "manager/clients/documents/json_values.h"

#define VM_LIST_TEXT_MAX_BYTES (16u << 20)

// Reads a list into the empty VM_LIST_REQUEST `request`, which the caller finishes even after a failure. A fault in one
// VM becomes that VM's `text`, and never stops it. Any other fault gives ERR_INVALID, with the field's path.
NODISCARD int vm_list_json_read(json_t *root, struct message *request, struct error *err);

json_t *vm_list_json_make_answer(const struct vm_list *answer);

const char *vm_list_json_name_result(enum listed_result result);
