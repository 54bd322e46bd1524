// What a token admits. The leader checks the secret and proposes a command with one change, an OBJECT_JOIN. Each replica expands it
// into the token's use and the machine's manager, mux and host, which take effect together or not at all. The log's order therefore
// decides every race for a use, a name, an address or a manager's number.
//
// The join stays in the state until one of its roles is removed, so there are no more joins than nodes and managers.
#pragma once

#include "manager/core/joining/join_facts.h"

#define JOIN_MANAGERS_WANTED 3

static inline bool changes_are_join(const struct change_list *changes)
{
	return changes->n > 0 && changes->items[0].key.kind == OBJECT_JOIN && !changes->items[0].is_delete;
}

// Appends a change with a copy of the join. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int join_append(struct change_list *changes, const struct join *j);

// Turns the first change, a join, into the record to be stored, and appends the changes that follow from it. The
// appended managers, muxes and hosts have yet to pass their ordinary rules. Sets *ret_roles to the roles that the
// machine gets.
NODISCARD int join_rules_expand(const struct join_facts *f, struct change_list *changes, uint32_t *ret_roles,
                                struct error *err);

// Returns the recorded join that `j` repeats with the same keys, or NULL if there is none.
const struct join *join_rules_find_earlier(const struct store *s, const struct join *j);

// Returns true if the cluster lists the program with identity `who` at this machine's addresses.
bool join_rules_is_member(const struct store *s, const struct join_machine *m, const struct identity *who);

// Returns true if the join only gives a machine its second address family: it brings no key, and names all nodes of the
// machine, each of which has one or both of its addresses. Such a join keeps the nodes, and changes their addresses.
bool join_rules_adds_address(const struct store *s, const struct join *j);

// Returns those of the join's roles that the member still lacks or has brought a key for.
uint32_t join_rules_missing_roles(const struct store *s, const struct join *j);

// Returns true if the change removes a role of a recorded join. *ret_delete is then the deletion of that record.
bool join_rules_find_ended(const struct store *s, const struct change *c, struct change *ret_delete);
