// The C library's clocks and timed waits, on virtual time. Sanitizers call clock_gettime while they start, and uninstrumented programs
// load this library too, so it is built without sanitizers and allocates nothing.
#include "tests/support/virtual_time/virtual_time.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/support/virtual_time/shared_clock.h"

#define NS_PER_MS 1000000ULL
#define NS_PER_US 1000ULL
#define FOREVER UINT64_MAX
#define THREAD_LOCAL thread_local __attribute__((tls_model("initial-exec"))) // which never allocates

// How often a sleeping thread checks, in real time, that somebody is left to wake it.
static const struct timespec orphan_check = { .tv_sec = 2 };

static struct shared_clock *shared; // NULL: real time
static const struct machine_clock *machine; // NULL: none
static THREAD_LOCAL volatile sig_atomic_t is_signalled;

static void on_signal(int number)
{
	is_signalled = true;
}

static void *map_file(const char *path, size_t size)
{
	const int fd = open(path, O_RDWR | O_CLOEXEC);
	void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	CHECK(memory != MAP_FAILED);
	close(fd);
	return memory;
}

__attribute__((constructor)) void shared_clock_attach(void)
{
	const char *path = getenv(SHARED_CLOCK_VARIABLE);
	if (path == NULL)
		return;
	const char *machine_path = getenv(MACHINE_CLOCK_VARIABLE);
	if (machine_path != NULL)
		machine = map_file(machine_path, sizeof *machine);
	CHECK(sigaction(SHARED_CLOCK_SIGNAL, &(struct sigaction){ .sa_handler = on_signal }, NULL) == 0);
	shared = map_file(path, sizeof *shared);
}

// ---- waiting ----

static void exit_if_orphaned(void)
{
	if (kill(shared->timekeeper, 0) != 0 && errno == ESRCH)
		_exit(EXIT_FAILURE);
}

static struct sleeper *sleeper_claim(uint64_t deadline_ns)
{
	const pid_t tid = gettid();
	for (struct sleeper *s = shared->sleepers;; s++) {
		pid_t nobody = 0;
		CHECK(s < shared->sleepers + SLEEPERS_MAX);
		if (atomic_compare_exchange_strong(&s->tid, &nobody, tid)) {
			s->pid = getpid();
			s->deadline_ns = deadline_ns;
			return s;
		}
	}
}

static void sleeper_release(struct sleeper *s)
{
	s->deadline_ns = DEADLINE_NONE;
	s->tid = 0;
}

static void wait_while_suspended(void)
{
	for (unsigned i = 0; i < SUSPENDED_MAX; i++)
		while (shared->suspended[i] != 0 && shared->suspended[i] == getpid()) {
			syscall(SYS_futex, &shared->suspended[i], FUTEX_WAIT, getpid(), &orphan_check);
			exit_if_orphaned();
		}
}

// All waits end here. Returns as ppoll does, which SIGSTOP and SIGCONT do not interrupt.
//
// The timekeeper's signal stays blocked outside of ppoll, so it is never lost and interrupts no other call. One that comes after a
// descriptor has ended the wait is ignored by the next wait.
static int wait_until(struct pollfd *fds, nfds_t n_fds, uint64_t deadline_ns, const sigset_t *mask)
{
	sigset_t wake;
	sigset_t during;
	sigemptyset(&wake);
	sigaddset(&wake, SHARED_CLOCK_SIGNAL);
	pthread_sigmask(SIG_BLOCK, &wake, &during);
	if (mask != NULL)
		during = *mask;
	sigdelset(&during, SHARED_CLOCK_SIGNAL);

	struct sleeper *s = sleeper_claim(deadline_ns);
	int n_ready = 0;
	while (n_ready == 0 && s->deadline_ns != DEADLINE_REACHED) {
		is_signalled = false;
		n_ready = ppoll(fds, n_fds, &orphan_check, &during);
		if (n_ready == 0)
			exit_if_orphaned();
		else if (n_ready < 0 && errno == EINTR && (is_signalled || s->deadline_ns == DEADLINE_REACHED))
			n_ready = 0; // ThreadSanitizer may delay the handler that sets is_signalled
	}
	const int cause = errno;
	sleeper_release(s);
	wait_while_suspended();
	errno = cause;
	return n_ready;
}

static uint64_t deadline_after_ms(int timeout_ms)
{
	return timeout_ms < 0 ? FOREVER : shared->now_ns + (uint64_t)timeout_ms * NS_PER_MS;
}

static struct timespec timespec_of(uint64_t ns)
{
	return (struct timespec){ .tv_sec = (time_t)(ns / NS_PER_S), .tv_nsec = (long)(ns % NS_PER_S) };
}

void virtual_time_settle(void)
{
	CHECK(shared != NULL);
	while (wait_until(NULL, 0, shared->now_ns, NULL) != 0)
		continue;
}

static _Atomic pid_t *find_suspended(pid_t pid)
{
	unsigned i = 0;
	while (shared->suspended[i] != pid)
		CHECK(++i < SUSPENDED_MAX);
	return &shared->suspended[i];
}

void virtual_time_suspend(pid_t pid)
{
	virtual_time_settle();
	*find_suspended(0) = pid;
}

void virtual_time_resume(pid_t pid)
{
	_Atomic pid_t *slot = find_suspended(pid);
	*slot = 0;
	syscall(SYS_futex, slot, FUTEX_WAKE, INT_MAX);
}

// ---- TCP without the kernel's timers ----
//
// On loopback, data is with its receiver when write() returns, unless the sender paces it or waits for a delayed ACK. Both would hold it
// back for real milliseconds while every thread sleeps.

enum { READERS_MAX = 1024 }; // as many events as libuv asks for

static THREAD_LOCAL int readers[READERS_MAX]; // the descriptors that were reported as readable since the last wait
static THREAD_LOCAL int n_readers;

static void remember_readers(const struct epoll_event *events, int n)
{
	for (int i = 0; i < n && n_readers < READERS_MAX; i++)
		if ((events[i].events & EPOLLIN) != 0)
			readers[n_readers++] = events[i].data.fd;
}

// The call fails, harmlessly, for descriptors that are not TCP sockets.
static void flush_delayed_acks(void)
{
	const int on = 1;
	while (n_readers > 0)
		(void)setsockopt(readers[--n_readers], IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

// The C library names its parameters with reserved identifiers.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)

// Reno does not pace, unlike BBR, and every kernel has it. Accepted sockets inherit it.
int socket(int domain, int type, int protocol)
{
	static const char reno[] = "reno";
	const int fd = (int)syscall(SYS_socket, domain, type, protocol);
	const bool is_tcp =
		(domain == AF_INET || domain == AF_INET6) && (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_STREAM;
	if (shared != NULL && fd >= 0 && is_tcp)
		CHECK(setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, reno, sizeof reno - 1) == 0);
	return fd;
}

// ---- clocks ----

int clock_gettime(clockid_t id, struct timespec *t)
{
	const bool is_wall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE;
	const bool is_monotonic =
		id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_MONOTONIC_RAW || id == CLOCK_BOOTTIME;
	if (shared == NULL || !(is_wall || is_monotonic))
		return (int)syscall(SYS_clock_gettime, id, t);
	*t = timespec_of(shared->now_ns + (is_wall ? shared->boot_ns : 0));
	if (machine != NULL && (is_wall || id == CLOCK_BOOTTIME))
		t->tv_sec += machine->skipped_s;
	if (machine != NULL && is_wall)
		t->tv_sec += machine->error_s;
	return 0;
}

int gettimeofday(struct timeval *restrict tv, void *restrict zone)
{
	struct timespec t;
	clock_gettime(CLOCK_REALTIME, &t);
	*tv = (struct timeval){ .tv_sec = t.tv_sec, .tv_usec = t.tv_nsec / (long)NS_PER_US };
	return 0;
}

time_t time(time_t *ret_s)
{
	struct timespec t;
	clock_gettime(CLOCK_REALTIME, &t);
	if (ret_s != NULL)
		*ret_s = t.tv_sec;
	return t.tv_sec;
}

// ---- timed waits ----

int epoll_pwait(int epoll_fd, struct epoll_event *events, int n_max, int timeout_ms, const sigset_t *mask)
{
	if (shared == NULL)
		return (int)syscall(SYS_epoll_pwait, epoll_fd, events, n_max, timeout_ms, mask, _NSIG / CHAR_BIT);
	const uint64_t deadline_ns = deadline_after_ms(timeout_ms);
	flush_delayed_acks();
	for (bool is_over = timeout_ms == 0;;) {
		const int n = (int)syscall(SYS_epoll_pwait, epoll_fd, events, n_max, 0, NULL, 0);
		remember_readers(events, n);
		if (n != 0 || is_over)
			return n;
		const int n_ready = wait_until(&(struct pollfd){ .fd = epoll_fd, .events = POLLIN }, 1, deadline_ns, mask);
		if (n_ready < 0)
			return n_ready;
		is_over = n_ready == 0;
	}
}

int epoll_wait(int epoll_fd, struct epoll_event *events, int n_max, int timeout_ms)
{
	return epoll_pwait(epoll_fd, events, n_max, timeout_ms, NULL);
}

// arm64 has only ppoll.
static int real_poll(struct pollfd *fds, nfds_t n_fds, int timeout_ms)
{
	struct timespec timeout = { timeout_ms / 1000, timeout_ms % 1000 * 1000000L };
	return (int)syscall(SYS_ppoll, fds, n_fds, timeout_ms < 0 ? NULL : &timeout, NULL, 0);
}

int poll(struct pollfd *fds, nfds_t n_fds, int timeout_ms)
{
	if (shared == NULL)
		return real_poll(fds, n_fds, timeout_ms);
	if (timeout_ms != 0)
		flush_delayed_acks();
	const int n =
		timeout_ms == 0 ? real_poll(fds, n_fds, 0) : wait_until(fds, n_fds, deadline_after_ms(timeout_ms), NULL);
	for (nfds_t i = 0; n > 0 && i < n_fds && n_readers < READERS_MAX; i++)
		if ((fds[i].revents & POLLIN) != 0)
			readers[n_readers++] = fds[i].fd;
	return n;
}

int nanosleep(const struct timespec *duration, struct timespec *ret_left)
{
	if (shared == NULL)
		return (int)syscall(SYS_nanosleep, duration, ret_left);
	const uint64_t deadline_ns = shared->now_ns + (uint64_t)duration->tv_sec * NS_PER_S + (uint64_t)duration->tv_nsec;
	const int code = wait_until(NULL, 0, deadline_ns, NULL);
	const uint64_t now_ns = shared->now_ns;
	if (code != 0 && ret_left != NULL)
		*ret_left = timespec_of(deadline_ns > now_ns ? deadline_ns - now_ns : 0);
	return code;
}

int usleep(useconds_t us)
{
	const struct timespec duration = timespec_of(us * NS_PER_US);
	return nanosleep(&duration, NULL);
}

unsigned sleep(unsigned s)
{
	struct timespec left = { .tv_sec = s };
	return nanosleep(&left, &left) == 0 ? 0 : (unsigned)left.tv_sec;
}

// NOLINTEND(readability-inconsistent-declaration-parameter-name)
