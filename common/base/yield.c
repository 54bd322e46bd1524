#include "common/base/yield.h"

#include <stddef.h>

static thread_local struct {
	void (*handler)(void *user);
	void *user;
	unsigned n_points;
	bool is_yielding;
} thread;

void yield_set_handler(void (*handler)(void *user), void *user)
{
	thread.handler = handler;
	thread.user = user;
}

void yield_point(void)
{
	if (++thread.n_points % YIELD_POINTS != 0 || thread.handler == nullptr || thread.is_yielding)
		return;
	thread.is_yielding = true;
	thread.handler(thread.user);
	thread.is_yielding = false;
}
