// Turns arguments into the changes of an attachment and a policy. anantactl sends the same changes to an agent's socket.
//
// The arguments fit the rows of these operations. A failure begins with the field. Pure. Fuzz target: tests/fuzz/attachment.
#pragma once

#include "common/model/objects/object.h"
#include "manager/clients/documents/json_values.h"

// The policy is in the same command, so that the VM is never there without its groups.
struct attachment {
	uint32_t n; // 2 with a policy
	struct change changes[2];
};

// For attachment_fini in any case. MOVE_STOP reads only "dip", "host" and "vm". An agent needs no "host".
// With "network" and "tenant", an optional "address" of that network takes the place of "dip".
NODISCARD int attachment_read(const json_t *args, enum move_step step, struct attachment *ret_attachment,
                              struct error *err);
void attachment_fini(struct attachment *a);

// The fields of the shape MemberChange that the arguments and the managers' answer give.
json_t *attachment_make_member(const json_t *args, const struct member_address members[2]);

// Adds a warning to the result if the VM joins this network under a name that DNS cannot hold.
void attachment_warn_of_name(const struct attachment *a, const char *network, json_t *result);

NODISCARD int attachment_read_interface(const json_t *args, char ret_interface[NAME_BYTES], struct error *err);

bool attachment_has_policy(const json_t *args);

// What the arguments leave out stays as in `old`, which may be NULL. For change_fini in any case.
NODISCARD int attachment_read_policy(const json_t *args, const struct dip_policy *old, struct change *ret_change,
                                     struct error *err);
