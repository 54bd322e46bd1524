// Runs a check script again and again, one run at a time, and turns each outcome into an HTTP status with a reason.
// A run ends when the script exits or its time is over. Its whole process group is killed then.
#pragma once

#include <uv.h>

#define SCRIPT_EXIT_STANDBY 110 // unused by shells, curl, systemctl and sysexits.h
#define SCRIPT_REASON_BYTES 128

enum script_status { SCRIPT_PASSES = 200, SCRIPT_FAILS = 500, SCRIPT_STANDS_BY = 503 };

struct script_runner {
	// The caller sets these, and zeroes the rest:
	const char *path;
	uint64_t interval_ms; // between the end of a run and the start of the next
	uint64_t timeout_ms;
	void (*on_result)(enum script_status status, const char *reason, void *user); // the reason is printable ASCII
	void *user;

	uv_timer_t timer;
	uv_process_t process;
	uv_poll_t output;
	int output_fd;
	bool is_late;
	bool has_line;
	size_t n_line;
	char line[SCRIPT_REASON_BYTES]; // the first one of the output that is not empty
};

// Starts running the script on the loop. The runs repeat until the program ends.
void script_runner_start(struct script_runner *r, uv_loop_t *loop);

// Kills the run that is under way, if any.
void script_runner_kill(const struct script_runner *r);
