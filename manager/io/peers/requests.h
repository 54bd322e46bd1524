// Routes a message by its row in server/message_table.c: who may send it, what it waits for, and who takes it.
#pragma once

#include "manager/io/service.h"

#define TO(role) (1u << (role))

enum {
	TO_NOBODY = 0,
	TO_NODES = TO(IDENTITY_MUX) | TO(IDENTITY_AGENT),
	TO_READERS = TO(IDENTITY_MANAGER) | TO(IDENTITY_OPERATOR) | TO(IDENTITY_VIEWER),
	TO_TENANTS = TO_READERS | TO(IDENTITY_TENANT),
	TO_CLIENTS = TO_TENANTS | TO(IDENTITY_PLACER),
	TO_ALL = TO_NODES | TO_CLIENTS | TO(IDENTITY_GATEWAY),
};

// What holds for each message of a type.
struct message_rules {
	unsigned roles; // that may send it: a bit for each identity_role
	uint32_t verbs; // a tenant's grant needs one of these; 0: the handler or the state decides
	bool needs_leader; // only the leader can answer
	bool is_in_copy; // unless there is none, and the request accepts a copy (copy_reads.h)
	bool is_report; // counts for what a node may report in a second
	enum node_role from; // only such a subscriber may send it; ROLE_NONE: anybody
	bool is_for_expired; // a node whose certificate waits to be renewed may send it
	bool omits_schema; // a client of 0.7.0 sends it without naming the schema that it knows
	bool is_query; // waits for its turn (questions.c)
	// One of these takes it. With neither, a manager does not expect it.
	void (*take)(struct peer *p, struct message *m);
	void (*take_of_node)(struct node *node, struct message *m); // ignored unless the sender is subscribed
};

const struct message_rules *message_rules_of(enum message_type type);

// Returns true if this manager has no leader and answers this kind of request from its own copy of the state.
bool server_answers_from_copy(const struct peer *p, const struct message *m);

// Answers a request that needs the leader with a redirect. The reader of a copy gets an error instead, and keeps its
// connection.
void server_refer_to_leader(struct peer *p, const struct message *m);

// Refuses a message, redirects its sender to the leader, queues it or handles it, according to the rules of its type.
void server_route_message(struct peer *p, struct message *m);

// Passes a message to the handler of its type, after the last checks of its sender.
void server_take_message(struct peer *p, struct message *m);
