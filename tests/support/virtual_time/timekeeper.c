// Runs a test program on virtual time (virtual_time.h): before main() the process forks, and the parent moves the clock until the child
// ends. The parent itself stays on real time.
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/support/virtual_time/process_tree.h"
#include "tests/support/virtual_time/shared_clock.h"

#define UPTIME_NS (42949668 * NS_PER_S) // 497 days: 32-bit counts of milliseconds wrap five seconds after the start

// While the tree is awake, the timekeeper looks again after a pause that grows by a quarter each time.
enum { PAUSE_MIN_NS = 40000, PAUSE_MAX_NS = 4000000 };

static struct shared_clock *shared;
static struct process_tree tree;
static char tmpdir[] = "/dev/shm/ananta-test-XXXXXX";

[[noreturn]] static void fail(const char *what)
{
	(void)fprintf(stderr, "virtual time: cannot %s: %s\n", what, strerror(errno));
	_exit(EXIT_FAILURE);
}

// ---- the clock ----

static uint64_t earliest_deadline_ns(void)
{
	uint64_t earliest_ns = UINT64_MAX;
	for (unsigned i = 0; i < SLEEPERS_MAX; i++) {
		const uint64_t deadline_ns = shared->sleepers[i].deadline_ns;
		if (deadline_ns > DEADLINE_REACHED && deadline_ns < earliest_ns)
			earliest_ns = deadline_ns;
	}
	return earliest_ns;
}

static void wake_due_sleepers(void)
{
	for (struct sleeper *s = shared->sleepers; s < shared->sleepers + SLEEPERS_MAX; s++) {
		uint64_t deadline_ns = s->deadline_ns;
		if (deadline_ns == DEADLINE_NONE || deadline_ns > shared->now_ns)
			continue;
		if (atomic_compare_exchange_strong(&s->deadline_ns, &deadline_ns, DEADLINE_REACHED))
			(void)tgkill(s->pid, s->tid, SHARED_CLOCK_SIGNAL);
	}
}

static bool is_dead(pid_t tid)
{
	return tid != 0 && kill(tid, 0) != 0 && errno == ESRCH;
}

// A thread that is killed in its sleep cannot release its slot.
static void release_dead_sleepers(void)
{
	for (unsigned i = 0; i < SUSPENDED_MAX; i++) {
		pid_t pid = shared->suspended[i];
		if (is_dead(pid))
			(void)atomic_compare_exchange_strong(&shared->suspended[i], &pid, 0);
	}
	for (struct sleeper *s = shared->sleepers; s < shared->sleepers + SLEEPERS_MAX; s++) {
		const pid_t tid = s->tid;
		if (is_dead(tid) && s->tid == tid) {
			s->deadline_ns = DEADLINE_NONE;
			s->tid = 0;
		}
	}
}

// True if the clock has reached a deadline.
static bool step(void)
{
	if (!process_tree_seems_asleep(&tree))
		return false;
	release_dead_sleepers();
	const uint64_t deadline_ns = earliest_deadline_ns(); // between the passes, where no thread changes its deadline
	if (!process_tree_stayed_asleep(&tree) || deadline_ns == UINT64_MAX)
		return false;
	if (deadline_ns > shared->now_ns)
		shared->now_ns = deadline_ns;
	wake_due_sleepers();
	return true;
}

// Without this hint such a test only fails with libcheck's timeout.
static void warn_if_stalled(bool has_moved)
{
	enum { STALL_S = 60 };
	static time_t since_s;
	const time_t now_s = time(NULL);
	const bool is_stalled = !has_moved && since_s != 0 && now_s - since_s >= STALL_S;
	if (is_stalled)
		(void)fprintf(stderr, "virtual time has stood still for %d s: does a loop poll without sleeping?\n", STALL_S);
	if (has_moved || is_stalled || since_s == 0)
		since_s = now_s;
}

// Returns the test's wait status. `signals` are blocked; all but SIGCHLD are passed on to the test.
static int keep_time(pid_t test, const sigset_t *signals)
{
	(void)prctl(PR_SET_TIMERSLACK, 1);
	for (long pause_ns = PAUSE_MIN_NS;;) {
		const bool has_moved = step();
		warn_if_stalled(has_moved);
		if (has_moved)
			pause_ns = PAUSE_MIN_NS;
		else if (pause_ns < PAUSE_MAX_NS)
			pause_ns += pause_ns / 4;
		const int number = sigtimedwait(signals, NULL, &(struct timespec){ .tv_nsec = pause_ns });
		if (number > 0 && number != SIGCHLD)
			kill(test, number);
		int status;
		for (pid_t ended; number == SIGCHLD && (ended = waitpid(-1, &status, WNOHANG)) > 0;)
			if (ended == test)
				return status;
	}
}

// ---- start and end ----

static void prepend_to_variable(const char *name, const char *value)
{
	const char *old = getenv(name);
	char *both;
	CHECK(asprintf(&both, "%s%s%s", value, old != NULL ? ":" : "", old != NULL ? old : "") > 0);
	setenv(name, both, 1);
	free(both);
}

static void create_clock(void)
{
	char path[64];
	const int fd = memfd_create("virtual-clock", MFD_CLOEXEC);
	if (fd < 0 || ftruncate(fd, sizeof *shared) != 0)
		fail("create the clock");
	shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (shared == MAP_FAILED)
		fail("map the clock");
	shared->timekeeper = getpid();
	shared->now_ns = UPTIME_NS;
	shared->boot_ns = (uint64_t)time(NULL) * NS_PER_S - UPTIME_NS;
	(void)snprintf(path, sizeof path, "/proc/%d/fd/%d", getpid(), fd);
	setenv(SHARED_CLOCK_VARIABLE, path, 1);
	prepend_to_variable("LD_PRELOAD", VIRTUAL_TIME_LIBRARY);
	prepend_to_variable("ASAN_OPTIONS", "verify_asan_link_order=0"); // ASan otherwise insists on being loaded first
}

static int remove_entry(const char *path, const struct stat *facts, int type, struct FTW *where)
{
	(void)remove(path);
	return 0;
}

static void remove_tmpdir(void)
{
	enum { OPEN_DIRS_MAX = 16 };
	if (getenv("ANANTA_KEEP_TMPDIR") != NULL)
		(void)fprintf(stderr, "virtual time: kept %s\n", tmpdir);
	else
		(void)nftw(tmpdir, remove_entry, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS);
}

__attribute__((constructor)) static void start_timekeeper(void)
{
	if (getenv(SHARED_CLOCK_VARIABLE) != NULL)
		return; // a test has started this program, which shares the test's clock
	if (mkdtemp(tmpdir) == NULL)
		fail("create a directory in /dev/shm");
	setenv("TMPDIR", tmpdir, 1);
	create_clock();

	sigset_t signals;
	sigset_t before;
	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigaddset(&signals, SIGHUP);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGTERM);
	sigprocmask(SIG_BLOCK, &signals, &before);
	const pid_t test = prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 ? fork() : -1;
	if (test < 0)
		fail("start the test");
	if (test == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		sigprocmask(SIG_SETMASK, &before, NULL);
		shared_clock_attach();
		return;
	}
	if (!process_tree_init(&tree))
		fail("read children and schedstat in /proc/thread-self");
	const int status = keep_time(test, &signals);
	remove_tmpdir();
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status)); // as a shell reports a signal
}
