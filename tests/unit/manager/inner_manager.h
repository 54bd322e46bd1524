// A manager in the process of a test, which plays its Raft: the test says when a read barrier comes, and when a command is
// committed. Everything else of manager/io is the real one, and is asked by its API.
//
// Takes the place of manager/raft/replica.h, whose archive is left out of the link.
#pragma once

#include "common/io/os/clock.h"
#include "manager/io/server/server.h"
#include "tests/unit/manager/cluster.h"

struct inner_manager {
	uv_loop_t loop; // of the manager and of all who ask it
	struct server *server;
	struct cluster cluster; // of this one: for cluster_link and test_node_begin
	struct manager_link *operator_link;
};

void inner_manager_begin(struct inner_manager *m); // leads, and has made its cluster (version 1)
void inner_manager_end(struct inner_manager *m);

// From now on read barriers, or commands, wait until they are no longer held.
void inner_manager_hold_read_barriers(bool holds);
void inner_manager_hold_commands(bool holds);

// It loses its office, or takes it over. Nobody else is heard of.
void inner_manager_lead(bool leads);

// A command in the text of objects.h is committed before those that are held. It must be accepted.
void inner_manager_commit(struct inner_manager *m, const char *text);

// The manager's clock goes ahead by so much; timers of its loop do not.
void inner_manager_pass_ms(uint64_t ms);

uint64_t inner_manager_n_yields(void); // how often long work has let Raft run

// What came of a request.
struct inner_answer {
	uint32_t n; // 0: nothing yet
	struct error err; // code 0: a reply
	struct message reply; // without what it owned
};

void inner_manager_ask(struct inner_manager *m, const struct message *request, struct inner_answer *ret_answer);

// Runs the manager and a node on a loop of its own until the condition holds. A node whose loop does not run is one that hangs.
#define RUN_BOTH_UNTIL(m, other, condition)         \
	do {                                            \
		struct wait wait_;                          \
		wait_begin(&wait_, &(m)->loop, #condition); \
		while (!(condition)) {                      \
			clock_sleep(1);                         \
			uv_run(&(m)->loop, UV_RUN_NOWAIT);      \
			uv_run(other, UV_RUN_NOWAIT);           \
		}                                           \
		wait_end(&wait_);                           \
	} while (0)

// Returns when the manager has taken in all that was sent to it before, and has said all that it has to say.
void inner_manager_settle(struct inner_manager *m);
