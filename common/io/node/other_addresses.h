// The addresses that a node's machine has beside the node's own, such as that of a login NIC. The node reports them to
// the leader, and the agents count them as infrastructure (walls.other_addresses).
#pragma once

#include "common/model/objects/object.h"

// Sets node->other_addresses to the first LIMIT_OTHER_ADDRESSES of them, omitting those of the node's tap. Returns
// false, and changes nothing, if the kernel cannot be asked.
bool other_addresses_read(const char *tap, struct node_info *node);
