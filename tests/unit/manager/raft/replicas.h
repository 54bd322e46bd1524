// A group of replicas of a small state machine in one process, on one loop, with real sockets and files.
#pragma once

#include "tests/support/suite.h"

#include <stdint.h>
#include <uv.h>

#include "manager/raft/replica.h"

enum { N = 3, N_MAX = 6, WAIT_MS = 20000 }; // N begin; others come later

// The machine: a running sum and a count; adding 13 is refused, 14 cannot be read.
struct machine {
	uint64_t n_applied;
	uint64_t sum;
	bool leads;
	uint64_t proven; // the newest read barrier that came
	uint64_t frozen[2]; // n_applied and sum
	uint32_t n_frozen; // ever
	uv_sem_t *gate; // each check of a snapshot passes it; NULL: none
	bool is_busy;
	void (*work)(void); // runs in the middle of the next command; NULL: nothing
};

struct test_replica {
	struct credentials *credentials;
	struct replica *replica;
	struct machine machine;
	char dir[96];
	char address[32];
	bool is_stopped;
};

struct outcome {
	bool is_done;
	int code;
	uint64_t version;
};

extern uv_loop_t loop;
extern uv_timer_t deadline;
extern char top[]; // the folder of all
extern struct test_replica members[N_MAX];
extern uint32_t snapshot_threshold; // of those that start from now on
extern uint64_t unreadable_sum; // snapshots whose sum is this one, or more, cannot be read
extern uint32_t n_bad_snapshots;

void begin(void);
void end(void);
struct replica_member member_of(unsigned i);
struct replica_config config_of(unsigned i);
void start(unsigned i);
void start_alone(unsigned i);
void stop(unsigned i);
struct test_replica *leader(void);
bool all_have_applied(uint64_t n);
bool has_forgotten(const struct test_replica *m,
                   uint64_t index); // a stored snapshot has replaced this entry of its log

void on_result(const struct error *err, uint64_t version, void *user); // of a struct outcome
struct outcome propose(struct test_replica *m, uint64_t value);

void on_deadline(uv_timer_t *timer); // its data is the text of what was waited for

// Runs the loop until the condition holds; the timer ends the test when it never does.
#define RUN_UNTIL(condition)                                \
	do {                                                    \
		deadline.data = #condition;                         \
		uv_timer_start(&deadline, on_deadline, WAIT_MS, 0); \
		while (!(condition))                                \
			uv_run(&loop, UV_RUN_ONCE);                     \
		uv_timer_stop(&deadline);                           \
	} while (0)
