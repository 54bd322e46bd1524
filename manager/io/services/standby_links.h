// The manager's ends of the nodes' standby links (common/io/rpc/manager_link_standby.c).
//
//   registered --> standing by --this manager leads--> invited --Subscribe--> a subscription like any other
//
// A new leader invites muxes first, then agents whose VMs wait for ports, then the other agents. At most
// STANDBY_WINDOW are on their way to a subscription at a time, so the loop keeps time for other work. Without a leader,
// the manager of a small site also asks nodes for their status on these links (copy_reads.h).
#pragma once

#include "manager/io/service.h"

#define STANDBY_WINDOW 256
#define STANDBY_ANSWER_MS 250 // an invited node that stays silent for so long leaves the window

extern const struct service standby_links_hooks;

// Answers a node's registration for a standby link or for status requests. Returns false for any other message.
bool standby_links_on_registration(struct peer *p, const struct message *m);

// Sends the next invitations if this manager leads. Call it in each loop iteration in which the leadership is sure.
void standby_links_invite(struct server *s);

// Returns the peer on which this node gives its status, or NULL if there is none.
struct peer *standby_links_lookup_status(const struct server *s, enum node_role role, const char *name);
