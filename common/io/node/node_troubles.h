// Keeps and logs a mux's or an agent's troubles (common/model/trouble.h), and reports them to the leader when they
// change: unasked, as a status without counters. A program also adds them to each requested status, with
// node_troubles_fill.
// Threads: the control thread.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "common/model/trouble.h"

struct node_troubles {
	struct troubles list;
	struct manager_link *const *link; // where the link to the leader will be; borrowed
};

// Raises a trouble, or updates one that is already known. Only a change is logged and reported to the leader.
void node_trouble_begin(struct node_troubles *t, enum trouble_type type, const char *object, const char *cause_format,
                        ...) __attribute__((format(printf, 4, 5)));
void node_trouble_end(struct node_troubles *t, enum trouble_type type, const char *object);

// Ends the troubles of this type whose object is not in the list.
void node_troubles_end_others(struct node_troubles *t, enum trouble_type type, char objects[][NAME_BYTES], uint32_t n);

// Raises or ends the trouble certificate-unusable, so that a bad renewal shows while the old certificate is still
// valid.
void node_trouble_check_certificate(struct node_troubles *t);

// Copies the troubles into the status, which owns the copy. If out of memory, the status gets none.
void node_troubles_fill(const struct node_troubles *t, struct node_status *status);

// Reports the present troubles, if there are any, to a leader that has just been connected and may know of none. A
// leader that knows of earlier troubles asks the node itself.
void node_troubles_on_link_up(const struct node_troubles *t);
