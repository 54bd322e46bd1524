// Finds events: among those of the replicated state, and in the archive as far as the state has lost some.
#pragma once

#include "common/model/networks/network.h"
#include "manager/clients/api/base/operation.h"

struct event_filter {
	const char *object; // NULL: any
	const json_t *addresses; // of the VM or server that `object` names; may be NULL
	char vip[MEMBER_TEXT_BYTES]; // "": any
	uint64_t since_ms;
};

// Reads the filter from the arguments of events.list, whose strings it borrows. It leaves since_ms at 0.
struct event_filter event_filter_read(const json_t *args);

struct event_search {
	struct event_filter filter;
	uint64_t after; // a seq
	uint64_t n_wanted; // at least so many are found, if they exist
	bool wants_newest; // else the oldest
};

// Turns the events of the leader's reply into those that the search wants, and lowers its n_lost by the events that the
// archive has. It appends a sentence to `warnings` for each time whose events may be missing. Fails with ERR_NO_MEMORY.
NODISCARD int event_search_run(const struct event_search *search, struct api_call *call, struct message *reply,
                               json_t *warnings);
