// Answers the leader's requests for connections (common/model/objects/connection.h).
//
// Each tick of a timer has a worker read slices of its flow table for LISTER_TICK_US, and the requests take turns. So
// they cost a bounded part of one worker's time, however many there are. Without a request the timer is stopped.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/wire/message.h"
#include "hostagent/dpdk/data_plane.h"

#define LISTER_TICK_MS 1
#define LISTER_TICK_US 250 // the slice that passes it is the tick's last
#define LISTER_REQUESTS_MAX 32

struct connection_lister {
	// The owner sets these, initializes the timer and closes it:
	uv_timer_t timer; // comes first; its data is the owner's
	struct data_plane *dp;
	struct ip_addr hairpins[2]; // as in struct connection_scan
	int (*send)(const struct message *m, void *user); // to the leader
	void *user;
	// All 0 at first:
	uint32_t n;
	uint32_t next; // whose turn it is
	struct list_job *jobs[LISTER_REQUESTS_MAX];
};

// Begins a list, and sends it when it is complete.
void connection_lister_begin(struct connection_lister *l, const struct connections_request *request);
// Drops the request with this id, or all requests if it is 0.
void connection_lister_cancel(struct connection_lister *l, uint64_t id);
