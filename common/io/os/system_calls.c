#include "common/io/os/system_calls.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/io/os/log.h"

#define CALL(call)                          \
	{                                       \
		.name = #call, .number = SYS_##call \
	}
#define ADVICE "allow it in the service's SystemCallFilter or the container's seccomp profile"

int system_calls_check(struct error *err)
{
	static const struct {
		const char *name;
		long number;
	} calls[] = {
		CALL(bind),
		CALL(clock_nanosleep),
		CALL(connect),
		CALL(epoll_ctl),
		CALL(flock),
		CALL(ftruncate),
		CALL(getrandom),
		CALL(getsockname),
		CALL(getsockopt),
		CALL(madvise),
		CALL(memfd_create),
		CALL(pipe2),
		CALL(recvfrom),
		CALL(recvmmsg),
		CALL(recvmsg),
		CALL(sched_getaffinity),
		CALL(sched_setaffinity),
		CALL(sendmmsg),
		CALL(sendto),
		CALL(setsockopt),
		CALL(timerfd_create),
		CALL(timerfd_settime),
	};
	// With these arguments no call has an effect, and the kernel itself returns neither of the two errors.
	for (size_t i = 0; i < countof(calls); i++)
		if (syscall(calls[i].number, -1L, 0L, 0L, 0L, 0L, 0L) < 0 && (errno == EPERM || errno == ENOSYS))
			return error_set(err, ERR_IO, "the system call %s fails: %s; " ADVICE, calls[i].name, strerror(errno));
	return 0;
}

void system_calls_fail(const char *call)
{
	log_error("system-call-failed", "text=\"the system call %s fails: %s; " ADVICE "\"", call, strerror(errno));
	_exit(EXIT_FAILURE);
}
