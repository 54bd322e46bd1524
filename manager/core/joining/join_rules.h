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

// Appends a change with a copy of the join. ERR_NO_MEMORY.
NODISCARD int join_append(struct change_list *changes, const struct join *j);

// Turns the first change into the record to be kept, and appends what follows from it. Managers, muxes and hosts have yet to pass their
// ordinary rules. *ret_roles are those that the machine gets.
NODISCARD int join_rules_expand(const struct join_facts *f, struct change_list *changes, uint32_t *ret_roles,
                                struct error *err);

// The recorded join that this one repeats with the same keys, or NULL.
const struct join *join_rules_find_earlier(const struct store *s, const struct join *j);

// Does the machine run the program that has this identity?
bool join_rules_is_member(const struct store *s, const struct join_machine *m, const struct identity *who);

// Of the join's roles, those that a member still lacks or has brought a key for.
uint32_t join_rules_missing_roles(const struct store *s, const struct join *j);

// Does this change remove a role of a recorded join? *ret_delete then deletes the record.
bool join_rules_find_ended(const struct store *s, const struct change *c, struct change *ret_delete);
