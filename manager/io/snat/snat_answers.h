// Answers to requests for ports, in order with the updates.
#pragma once

#include "manager/io/service.h"

struct snat_outcome;
// Handles the outcome of a request for ports. A refusal is sent at once, and a grant waits until the floor has reached
// `lease_version`.
void snat_answers_on_outcome(struct server *s, const struct snat_outcome *outcome, uint64_t lease_version,
                             struct mono_time asked);
// Sends the agent an error in answer to its request for ports.
void snat_answers_refuse(struct node *node, const struct snat_op *request, const struct error *err);
// Moves the answers that the floor has reached to the queues of their agents.
void snat_answers_release(struct server *s);
// Sends the agent those of its queued answers whose leases have been sent before.
void snat_answers_flush(struct node *node);
// Drops the answers that are queued for this agent.
void snat_answers_forget_node(struct node *node);
// Drops the answers that wait for the floor.
void snat_answers_clear(struct server *s);
