// Answers to requests for ports, in order with the updates.
#pragma once

#include "manager/io/service.h"

struct snat_outcome;
void snat_answers_on_outcome(struct server *s, const struct snat_outcome *outcome, uint64_t lease_version,
                             struct mono_time asked);
void snat_answers_refuse(struct node *node, const struct snat_op *request, const struct error *err);
void snat_answers_release(struct server *s); // those that the floor has reached, to their peers
void snat_answers_flush(struct node *node); // those whose leases have been sent before
void snat_answers_forget_node(struct node *node);
void snat_answers_clear(struct server *s);
