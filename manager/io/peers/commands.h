// Proposes commands to Raft, and answers when they are applied.
#pragma once

#include "manager/io/service.h"

// A command's result (machine_result) comes to `on_done` unless the peer is gone by then. 0, or err says why it was not proposed.
typedef void (*command_fn)(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result);
NODISCARD int commands_propose(struct peer *p, uint64_t request_id, const struct change_list *changes,
                               const struct snat_op_list *ops, const struct command_terms *terms, command_fn on_done,
                               struct error *err);
// For a command that the leader has written for the peer. It keeps its own author, so the peer's rights do not apply.
NODISCARD int commands_propose_as(struct peer *p, uint64_t request_id, const struct state_command *command,
                                  struct error *err);
void commands_on_request(struct peer *p, uint64_t request_id, const struct change_list *changes,
                         const struct snat_op_list *ops, const struct command_terms *terms);
void commands_answer(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result); // a command_fn
void commands_refuse(struct peer *p, uint64_t request_id, const struct change_list *changes, const struct error *err);

// Proposes a command, stamped with the time, for the server itself. As replica_propose.
NODISCARD int server_propose(struct server *s, const struct state_command *command, replica_result_fn on_done,
                             void *user, struct error *err);
uint64_t server_clock_ms(void); // the site's time, in milliseconds since 1970
uint64_t server_state_ms(struct server *s); // likewise, as commands are stamped with: never before the state's time

extern const struct service commands_hooks;
