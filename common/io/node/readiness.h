// Reports a mux or an agent as ready once its start is complete: to systemd, and to a pod's probe.
//
// A program never fails for lack of managers or routers, so each wait has a timeout, and the whole has one, too.
// Threads: the control thread.
#pragma once

#include <uv.h>

#define READINESS_TIMEOUT_MS 20000 // systemd, `init` and `join` wait longer
#define READINESS_DELAY_MS 5000

// Names what the program still waits for. NULL: nothing.
typedef const char *readiness_check(void *user);

struct readiness {
	uv_timer_t timer;
	uint64_t began_ms;
	readiness_check *check;
	void *user;
};

// Polls `check`, and reports the program as ready once it waits for nothing, or after READINESS_TIMEOUT_MS.
void readiness_start(struct readiness *r, uv_loop_t *loop, readiness_check *check, void *user);
void readiness_stop(struct readiness *r);

// Creates or removes the file that ANANTA_READY_FILE names, which exists once a pod's container is ready. Does nothing
// without that variable.
void readiness_set_pod(bool is_ready);
// Returns true if the file that ANANTA_READY_FILE names exists, or if that variable is not set.
bool readiness_of_pod(void);

// Makes the programs that this process starts from now on create the ready file READINESS_DELAY_MS after their start is
// complete. In a rollout, this lets a node get new connections again before the next one pauses.
void readiness_delay_pod(void);
