// Counters and events of input that could not be read.
#pragma once

#include "manager/io/service.h"

// What cannot be read, and so was not stored.
enum unreadable_kind {
	UNREADABLE_MESSAGE, // that a peer has sent
	UNREADABLE_COMMAND, // on its way into the log
	UNREADABLE_UPDATE, // says the mux or agent that got it
	UNREADABLE_SNAPSHOT, // of this replica's state
	UNREADABLE_KINDS,
};

// Counts an unreadable input, and raises an event unless one of this kind was raised recently.
void unreadable_note(struct server *s, enum unreadable_kind kind, const char *object, const char *why);

extern const struct service unreadable_hooks;
