// The product's programs as processes of a server, and systemd's part in their lives.
//
// Each server has its own copy of each program's shared object, and so its own static variables. A start resets them.
#pragma once

#include <uv.h>

#include "tests/pair/os/fibers.h"
#include "tests/pair/os/server.h"

enum program { PROGRAM_MANAGER, PROGRAM_MUX, PROGRAM_AGENT, PROGRAM_CTL, N_PROGRAMS };

struct process {
	struct server *server;
	const char *name;
	struct image *image;
	char arguments[512];
	bool is_running;
	bool restarts;
	uint64_t deaf_until_us; // until then, TCP segments to it get lost
	uint64_t delay_us; // before main()
	int status;
	uv_signal_t *on_sigterm; // NULL: the signal kills it
};

extern bool is_tracing;

// Prints a line with the virtual time, if is_tracing.
__attribute__((format(printf, 1, 2))) void trace(const char *format, ...);

void processes_load(void);
struct process *process_of(const struct server *s, enum program program);

void process_start_unit(struct process *p, uint64_t delay_us);
void process_terminate(struct process *p);
void process_kill(struct process *p);

// False: it still runs after that time.
bool process_await(const struct process *p, uint64_t timeout_us);

// Runs anantactl, and returns its exit code. Blanks separate the arguments. *ret_output is for free().
int process_run_ctl(const struct server *s, const char *arguments, char **ret_output);
