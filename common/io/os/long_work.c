#include "common/io/os/long_work.h"

#include <stddef.h>

static thread_local long_work_fn thread_observer;
static thread_local void *thread_user;

void long_work_observe(long_work_fn observer, void *user)
{
	thread_observer = observer;
	thread_user = user;
}

void long_work_begin(void)
{
	if (thread_observer != nullptr)
		thread_observer(true, thread_user);
}

void long_work_end(void)
{
	if (thread_observer != nullptr)
		thread_observer(false, thread_user);
}
