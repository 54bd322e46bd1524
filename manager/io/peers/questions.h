// The queue of queries, which are answered in slices.
#pragma once

#include "manager/io/service.h"

#define SERVER_QUESTIONS_MAX 1024 // that wait

// A message that was not taken yet.
struct held_message {
	struct held_message *next;
	struct peer *peer;
	uint64_t read_barrier; // of leadership that it waits for
	bool is_question;
	struct account *account; // in which it has a slot; NULL: it is no request
	struct message message;
};

// Returns true if the message is a query that must wait in the queue.
bool questions_is_one(const struct message *m);
// Queues the message if it is a query, or refuses it if there is no room. Returns false if it is not a query, so that
// the caller may handle it now.
bool questions_hold(struct peer *p, struct message *m);
// Appends a held query to the queue, which takes ownership of it.
void questions_add(struct server *s, struct held_message *h);

// Creates a held message, and moves the contents of *m into it.
// Returns NULL if there is no room, after sending the peer an error.
struct held_message *held_message_create(struct peer *p, struct message *m);
void held_message_destroy(struct held_message *h);
// Returns the number of held messages, in the queue of queries or at a read barrier.
uint32_t questions_n_waiting(const struct server *s);

extern const struct service questions_hooks;
