// The raw system calls of libuv and libraft, and calls that would change the model's own process.
#include <linux/aio_abi.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/pair/os/interpose.h"

// The kernel's AIO contexts do not survive a fork. libraft has one write in flight on each.
static long submit_write(struct io_event *context, const struct iocb *request)
{
	const struct iovec *parts = (const struct iovec *)request->aio_buf; // NOLINT(performance-no-int-to-ptr)
	CHECK(request->aio_lio_opcode == IOCB_CMD_PWRITEV && context->obj == 0);
	*context = (struct io_event){ .data = request->aio_data, .obj = (uintptr_t)request };
	context->res = pwritev((int)request->aio_fildes, parts, (int)request->aio_nbytes, request->aio_offset);
	if ((request->aio_flags & IOCB_FLAG_RESFD) != 0)
		eventfd_write((int)request->aio_resfd, 1);
	return 1;
}

static long take_completion(struct io_event *context, struct io_event *ret_event)
{
	*ret_event = *context;
	context->obj = 0;
	return ret_event->obj != 0;
}

INTERPOSE(long, syscall, long number, void *a, void *b, void *c, void *d)
{
	switch (number) {
	case SYS_close: return close((int)(intptr_t)a);
	case SYS_sched_getaffinity: return REAL(syscall)(number, a, b, c);
	case SYS_getrandom: return getrandom(a, (size_t)b, 0);
	case SYS_io_setup: *(void **)b = calloc(1, sizeof(struct io_event)); return 0;
	case SYS_io_destroy: free(a); return 0;
	case SYS_io_submit: return submit_write(a, *(struct iocb **)c);
	case SYS_io_getevents: return take_completion(a, d);
	default: return fail_with(ENOSYS);
	}
}

INTERPOSE(int, getpid, void)
{
	return 1000;
}

INTERPOSE(int, setpriority, void)
{
	return 0;
}
INTERPOSE_ALIAS(mallopt, setpriority);
INTERPOSE_ALIAS(malloc_trim, setpriority);
INTERPOSE_ALIAS(setsockopt, setpriority);
INTERPOSE_ALIAS(flock, setpriority); // a parent's lock would outlast the end of a program in its child

INTERPOSE(int, kill, void)
{
	return fail_with(EPERM);
}
