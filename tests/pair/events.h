// The events that can happen to a server, and the facts that the operator knows from them.
#pragma once

#include "tests/pair/os/server.h"

enum event_kind {
	SERVICE_STOPS,
	SERVICE_STARTS,
	POWER_GOES,
	POWER_RETURNS,
	LINK_GOES,
	LINK_RETURNS,
	PAUSE,
	RESUME,
	DRAIN,
	SKEW,
	UNDRAIN,
	REBOOT,
	ROLLBACK,
	N_EVENT_KINDS
};

enum { N_EVENTS = N_EVENT_KINDS * N_SERVERS, EVENT_NAME_BYTES = 16 };

struct pair_event {
	enum event_kind kind;
	struct server *server;
};

struct server_record {
	bool is_drained;
	bool is_behind; // it was rolled back, and has not met a server with the newer data since
	bool was_behind; // before the last events_settle
	bool was_interrupted; // another event came while it was catching up, so its manager may have no log
	bool has_missed_order; // it was drained or undrained while it was away, and learns that when it returns
	uint32_t n_events; // since the last check
	bool had_service; // at any time since the last check
	uint64_t cut_us; // when its link last went, or when it was last paused
	uint64_t outage_us; // for how long, if it has returned since the last check
	uint64_t away_us; // the sum of these outages
};

const struct server_record *events_record(const struct server *s);

bool events_is_whole(void); // both servers are connected

// Has a rollback left it open who is drained?
bool events_are_drains_uncertain(void);

// May the managers lack changes that a server has? That takes a rollback, and a drain or the other server's rollback.
bool events_may_split(void);

struct pair_event event_at(int index); // below N_EVENTS
const char *event_format(struct pair_event e, char buf[EVENT_NAME_BYTES]); // as in "stop1"
bool event_is_possible(struct pair_event e);
void event_apply(struct pair_event e);

// Lets all timers of the product run out.
void events_settle(void);
// Records whether a whole site has turned out to be split, so that a server that was rolled back is still behind.
void events_note_split(bool is_split);
void events_reset_counts(void);
