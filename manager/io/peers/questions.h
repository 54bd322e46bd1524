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

bool questions_is_one(const struct message *m);
bool questions_hold(struct peer *p, struct message *m); // true: its turn comes; false: it may be taken now
void questions_add(struct server *s, struct held_message *h); // takes it; its turn comes

// Takes what the message owns. NULL: there is no room, and the peer was told.
struct held_message *held_message_create(struct peer *p, struct message *m);
void held_message_destroy(struct held_message *h);
uint32_t questions_n_waiting(const struct server *s);

extern const struct service questions_hooks;
