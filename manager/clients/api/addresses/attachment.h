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

// Builds the changes for an attachment and its policy from the arguments. The caller calls attachment_fini even after a
// failure.
// MOVE_STOP reads only "dip", "host" and "vm". A request to an agent needs no "host". With "network" and "tenant", an
// optional "address" in that network takes the place of "dip". With neither, the managers find or choose the VM's
// plain addresses.
NODISCARD int attachment_read(const json_t *args, enum move_step step, struct attachment *ret_attachment,
                              struct error *err);
void attachment_fini(struct attachment *a);

// Returns the fields of the shape MemberChange or PlainChange that follow from the arguments and from the managers'
// answer, `members`.
json_t *attachment_make_member(const json_t *args, const struct member_address members[2]);

// Adds a warning to the result if the VM joins this network under a name that DNS cannot hold.
void attachment_warn_of_name(const struct attachment *a, const char *network, json_t *result);

// Reads the argument "interface", which is a name or an absolute path. Returns ERR_INVALID if it is neither.
NODISCARD int attachment_read_interface(const json_t *args, char ret_interface[NAME_BYTES], struct error *err);

// Returns the parts of a policy that the arguments set, as bits of enum policy_part. The tenant of a private network is
// not among them.
uint8_t attachment_policy_parts(const json_t *args);

// Builds the change that sets a DIP's policy from the arguments. Omitted fields keep their values from `old`, which may
// be NULL. The caller calls change_fini even after a failure.
NODISCARD int attachment_read_policy(const json_t *args, const struct dip_policy *old, struct change *ret_change,
                                     struct error *err);
