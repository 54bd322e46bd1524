#include "tests/pair/os/fibers.h"

#include <errno.h>
#include <setjmp.h>
#include <stddef.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "common/base/check.h"
#include "tests/pair/os/processes.h"

enum { FIBERS_MAX = 96, STACK_BYTES = 8 << 20 };

struct fiber {
	uint64_t due_us; // NEVER also if it is unused
	const void *channel;
	bool is_used;
	struct process *process;
	struct context *context;
};

// swapcontext makes a system call, so a ucontext only takes the fiber to its stack.
struct context {
	void (*run)(void *arg);
	void *arg;
	void *stack;
	jmp_buf registers;
};

uint64_t world_us = 100 * SECOND_US;
struct process *current_process;

static struct context contexts[FIBERS_MAX];
static struct fiber fibers[FIBERS_MAX] = { { .is_used = true, .context = contexts } };
static struct fiber *end = fibers + 1;
static struct fiber *current = fibers;

static bool is_paused(const struct fiber *f)
{
	return f->process != NULL && f->process->server->is_paused;
}

static struct fiber *find_earliest(void)
{
	struct fiber *next = fibers;
	for (struct fiber *f = fibers + 1; f < end; f++)
		if (f->due_us <= next->due_us && !is_paused(f)) // main() comes last, and so sees the end of each instant
			next = f;
	CHECK(next->due_us != NEVER);
	return next;
}

static void run_fiber(void);

static void enter_stack(struct context *c)
{
	static ucontext_t start;
	c->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
	CHECK(c->stack != MAP_FAILED && getcontext(&start) == 0);
	start.uc_stack = (stack_t){ .ss_sp = c->stack, .ss_size = STACK_BYTES };
	makecontext(&start, run_fiber, 0);
	setcontext(&start);
}

static void switch_fiber(void)
{
	if (_setjmp(current->context->registers) != 0)
		return;
	current = find_earliest();
	current_process = current->process;
	if (current->due_us > world_us) // else its server was paused
		world_us = current->due_us;
	if (current != fibers && current->context->stack == NULL)
		enter_stack(current->context);
	_longjmp(current->context->registers, 1);
}

static void release_fiber(struct fiber *f)
{
	*f = (struct fiber){ .due_us = NEVER, .context = f->context };
	fiber_wake(f);
}

// A fiber that has returned keeps its stack for the next one.
static void run_fiber(void)
{
	for (;;) {
		current->context->run(current->context->arg);
		release_fiber(current);
		switch_fiber();
	}
}

struct fiber *fiber_start(struct process *p, void (*run)(void *arg), void *arg)
{
	struct fiber *f = fibers;
	while (f->is_used)
		CHECK(++f < fibers + FIBERS_MAX);
	if (f == end)
		end++;
	*f = (struct fiber){ .due_us = world_us, .is_used = true, .process = p, .context = &contexts[f - fibers] };
	f->context->run = run;
	f->context->arg = arg;
	return f;
}

void fiber_join(const struct fiber *f)
{
	if (f->process == current_process)
		fiber_wait(f, NEVER);
}

bool fiber_wait(const void *channel, uint64_t deadline_us)
{
	const int cause = errno;
	if (deadline_us <= world_us)
		return false;
	current->channel = channel;
	current->due_us = deadline_us;
	switch_fiber();
	current->channel = NULL;
	errno = cause;
	return true;
}

void fiber_wake(const void *channel)
{
	for (struct fiber *f = fibers; f < end; f++)
		if (f->channel == channel)
			f->due_us = world_us;
}

void fiber_sleep(uint64_t us)
{
	fiber_wait(NULL, world_us + us);
}

void fibers_end(const struct process *p)
{
	for (struct fiber *f = fibers; f < end; f++) {
		if (f->process != p)
			continue;
		if (f != current && f->context->stack != NULL)
			munmap(f->context->stack, STACK_BYTES);
		f->context->stack = NULL;
		release_fiber(f);
	}
	if (!current->is_used)
		switch_fiber();
}
