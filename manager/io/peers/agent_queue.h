// The agents that a change concerns, from the change until they have acknowledged it. The leader does no work for the others.
//
//   resting --a topic of its host changed--> queued --its turn--> sent --acknowledged--> resting
//
// A resting agent has all that concerns it up to the version of the fanout. Its pings tell it that version, as a bookmark.
#pragma once

#include <sys/queue.h>

#include "manager/io/service.h"

TAILQ_HEAD(agent_list, node);

// An agent's part of the queue.
struct agent_place {
	struct agent_list *list; // NULL: it rests
	TAILQ_ENTRY(node) link;
	bool awaits_floor;
	TAILQ_ENTRY(node) floor_link;
	uint64_t bookmark; // the last one that was sent
};

// These two ignore muxes, which are looked at in each turn.
void agent_queue_wake(struct node *node); // it gets what is due soon
void agent_queue_on_served(struct node *node); // it was sent what was due, if anything

// The agent must reach this version even if it is not concerned: it waits for the version of its own command.
void agent_queue_ask_version(struct node *node, uint64_t version);

void agent_queue_count_update(struct node *node, bool is_snapshot);

// The version that a ping may tell the node; 0: none.
uint64_t agent_queue_take_bookmark(struct node *node);

// False: every connected agent has acknowledged what concerns it up to this version.
bool agent_queue_is_anyone_late(const struct server *s, uint64_t version);

extern const struct service agent_queue_hooks;
