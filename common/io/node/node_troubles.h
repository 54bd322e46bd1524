// A mux's or an agent's troubles (common/model/trouble.h), kept, logged, and told to the leader when they change: unasked, as a status without
// counters. A program adds them to each status that it is asked for, too, by node_troubles_fill.
// Threads: the control thread.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "common/model/trouble.h"

struct node_troubles {
	struct troubles list;
	struct manager_link *const *link; // where the link to the leader will be; borrowed
};

// Also for a trouble that is known: only what has changed is logged and told.
void node_trouble_begin(struct node_troubles *t, enum trouble_type type, const char *object, const char *cause_format,
                        ...) __attribute__((format(printf, 4, 5)));
void node_trouble_end(struct node_troubles *t, enum trouble_type type, const char *object);

// Ends the troubles of this type whose object is not in the list.
void node_troubles_end_others(struct node_troubles *t, enum trouble_type type, char objects[][NAME_BYTES], uint32_t n);

// Begins or ends certificate-unusable, so that a bad renewal shows while the old certificate is still valid.
void node_trouble_check_certificate(struct node_troubles *t);

// Into the status's memory; none when memory is short.
void node_troubles_fill(const struct node_troubles *t, struct node_status *status);

// The link to a leader has come: one that knows of none is told those that there are. (It asks a node of which it knows some.)
void node_troubles_on_link_up(const struct node_troubles *t);
