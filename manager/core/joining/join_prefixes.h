// The prefixes from which a host's VMs take their addresses. No two hosts share one.
//
// A host asks for its first prefixes when it joins, and the record of its join keeps those. The token or the host's
// earlier grant must cover them. Its node_info has the others: an operator has added them, or it has taken them over
// from the host that it replaces.
#pragma once

#include "common/model/objects/store.h"

// Lists all prefixes that the managers know of a host, and returns their number.
uint32_t join_prefixes_of_host(const struct store *s, const struct node_info *host,
                               struct ip_prefix ret_prefixes[LIMIT_VM_PREFIXES]);

// Checks the prefixes that a put of this host would add to it.
NODISCARD int join_prefixes_check_added(const struct store *s, const struct node_info *host, struct error *err);

// Records in a new token the prefixes of the host that it replaces. If that host is removed already, an earlier token
// may still know them.
void join_prefixes_note_replaced(const struct store *s, struct token *token);

// Checks the prefixes that a joining host asks for, adds those of the host that it replaces to its put in `changes`,
// and appends its grant if that changes. It returns ERR_NO_MEMORY without setting a message in *err.
NODISCARD int join_prefixes_grant(const struct store *s, const struct token *token, const struct join *j,
                                  struct change_list *changes, struct error *err);
