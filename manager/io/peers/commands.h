// Proposes commands to Raft, and answers when they are applied.
#pragma once

#include "manager/io/service.h"

// Receives the result (machine_result) of a peer's command.
typedef void (*command_fn)(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result);
// Proposes a command to Raft on behalf of the peer. `on_done` gets the result, unless the peer is gone by then.
// Returns 0, or an error that says why the command was not proposed.
NODISCARD int commands_propose(struct peer *p, uint64_t request_id, const struct change_list *changes,
                               const struct snat_op_list *ops, const struct command_terms *terms, command_fn on_done,
                               struct error *err);
// Proposes a command that the leader has written for the peer, and answers the peer with its result. The command keeps
// its own author, so the peer's rights do not apply.
NODISCARD int commands_propose_as(struct peer *p, uint64_t request_id, const struct state_command *command,
                                  struct error *err);
// Handles a peer's command: checks it, proposes it or makes a dry run, and answers with the result or the refusal.
void commands_on_request(struct peer *p, uint64_t request_id, const struct change_list *changes,
                         const struct snat_op_list *ops, const struct command_terms *terms);
// Sends the peer the result or the error of its command. It can serve as a command_fn.
void commands_answer(struct peer *p, uint64_t request_id, const struct error *err, uint64_t result);
// Audits the refusal of a command, and sends the peer the error.
void commands_refuse(struct peer *p, uint64_t request_id, const struct change_list *changes, const struct error *err);

// Proposes a command of the server itself, stamped with the time. Otherwise it behaves like replica_propose.
NODISCARD int server_propose(struct server *s, const struct state_command *command, replica_result_fn on_done,
                             void *user, struct error *err);
// Returns the site's time, in milliseconds since 1970.
uint64_t server_clock_ms(void);
// Returns the time with which commands are stamped, in milliseconds since 1970. It is the site's time, but never before
// the state's time.
uint64_t server_state_ms(struct server *s);
// Returns how far that time lies ahead of the site's time.
uint64_t server_state_ahead_ms(struct server *s);

extern const struct service commands_hooks;
