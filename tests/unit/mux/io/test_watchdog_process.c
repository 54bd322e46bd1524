// The watchdog as a process: a program that plays the mux (this one, started anew) is stopped, hangs, or loses its watchdog.
#include "tests/support/suite.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/netlink/netlink.h"
#include "mux/io/mux_watchdog.h"
#include "tests/support/packet_builder.h"
#include "tests/support/virtual_time/virtual_time.h"
#include "tests/unit/common/dpdk/netns.h"

#define LIMIT_MS "300"
#define LOOPS_OF_A_LIFE 20 // of 50 ms: three times the limit
#define TOO_LONG_MS 20000
#define BFD_CONTROL_BYTES 24
#define BFD_FRAME_BYTES (ETH_BYTES + IP4_BYTES + 8 + BFD_CONTROL_BYTES)

extern char **environ;

// ---- the mux that is played ----
//
// It says "pid of its watchdog" on stdout when that was started, and ends by itself after LOOPS_OF_A_LIFE.

struct played {
	uv_loop_t loop;
	uv_timer_t worker;
	uv_timer_t talk;
	struct watchdog_process *watchdog;
	const char *role;
	int n_loops;
	int told_pid;
};

static void count_worker(const struct watchdog_process *w)
{
	watchdog_counter_increment(&watchdog_process_page(w)->threads[WATCHDOG_WORKER]);
}

static void end_of_life(struct played *p)
{
	watchdog_process_stop(p->watchdog);
	uv_close((uv_handle_t *)&p->worker, NULL);
	uv_close((uv_handle_t *)&p->talk, NULL);
}

static void *count_for_ever(void *watchdog)
{
	for (;;) {
		count_worker(watchdog);
		clock_sleep(10);
	}
	return NULL;
}

// The worker goes on in a thread of its own, and the control thread blocks. If that thread woke up to count, the
// watchdog could find it runnable at every look, and a runnable thread is charged only for its CPU time.
static void block_control_thread(struct played *p)
{
	pthread_t worker;
	if (pthread_create(&worker, NULL, count_for_ever, p->watchdog) != 0)
		exit(EXIT_FAILURE);
	pthread_join(worker, NULL);
}

static struct played *slow_kernel_of;

// Stands in for that of the C library. It waits as the kernel does while another program holds its lock, and the worker goes on.
ssize_t sendto(int fd, const void *buf, size_t n, int flags, __CONST_SOCKADDR_ARG addr, socklen_t addr_len)
{
	for (int i = 0; slow_kernel_of != NULL && i < LOOPS_OF_A_LIFE; i++) {
		count_worker(slow_kernel_of->watchdog);
		clock_sleep(50);
	}
	slow_kernel_of = NULL;
	return syscall(SYS_sendto, fd, buf, n, flags, addr.__sockaddr__, addr_len);
}

static void ask_slow_kernel(struct played *p)
{
	struct netlink *nl;
	struct netlink_link link;
	slow_kernel_of = p;
	if (netlink_open(&nl, NULL) != 0 || netlink_get_link(nl, "lo", &link, NULL) != 0 || slow_kernel_of != NULL)
		exit(EXIT_FAILURE);
	netlink_close(nl);
}

static void on_worker(uv_timer_t *timer)
{
	struct played *p = timer->data;
	p->n_loops++;
	if (strcmp(p->role, "worker-hangs") != 0 || p->n_loops < 3)
		count_worker(p->watchdog);
	if ((strcmp(p->role, "lives") == 0 || strcmp(p->role, "control-hangs") == 0) && p->n_loops == 2)
		ask_slow_kernel(p);
	if (strcmp(p->role, "control-hangs") == 0 && p->n_loops == 3)
		block_control_thread(p);
	if (strcmp(p->role, "lives") == 0 && p->n_loops == LOOPS_OF_A_LIFE)
		end_of_life(p);
}

static int watchdog_pid(void)
{
	char path[64];
	int pid = 0;
	snprintf(path, sizeof path, "/proc/self/task/%d/children", (int)getpid());
	FILE *file = fopen(path, "r");
	if (file == NULL || fscanf(file, "%d", &pid) != 1)
		pid = 0;
	if (file != NULL)
		fclose(file);
	return pid;
}

static void on_talk(uv_timer_t *timer)
{
	struct played *p = timer->data;
	int pid = watchdog_pid();
	if (pid == 0 || pid == p->told_pid)
		return;
	p->told_pid = pid;
	printf("%d\n", pid);
	fflush(stdout);
}

// What BIRD said last to its router: the session is up (RFC 5880 section 4.1).
static void note_session(struct bgp_book *book)
{
	static const uint8_t control[BFD_CONTROL_BYTES] = { 0x20, 3 << 6, 3, BFD_CONTROL_BYTES, 1, 2, 3, 4, 5, 6, 7, 8 };
	struct test_tuple t = { .src = "10.0.0.31", .dst = "10.0.0.1", .src_port = 49152, .dst_port = 3784 };
	struct test_frame f = test_udp(&t, control, sizeof control);
	(void)bgp_book_on_sending(book, test_data(&f), f.len, 0, mono_from_us(1));
}

static int play(const char *role)
{
	static struct played p;
	static struct node_config node;
	p.role = role;
	uv_loop_init(&p.loop);
	uv_timer_init(&p.loop, &p.worker);
	uv_timer_init(&p.loop, &p.talk);
	p.worker.data = p.talk.data = &p;
	const char *uplink = strcmp(role, "has-router") == 0 ? "lo" : "";
	if (watchdog_process_create(&mux_watchdog, "mux1", (uint32_t)atoi(LIMIT_MS), &p.watchdog, NULL) != 0)
		return EXIT_FAILURE;
	strcpy(node.uplink_interface, uplink);
	note_session(session_guard_begin(p.watchdog, &node, &(struct bgp_file_config){ 0 }));
	if (watchdog_process_start(p.watchdog, &p.loop, NULL) != 0)
		return EXIT_FAILURE;
	uv_timer_start(&p.worker, on_worker, 0, 50);
	uv_timer_start(&p.talk, on_talk, 0, 10);
	uv_run(&p.loop, UV_RUN_DEFAULT);
	count_worker(p.watchdog); // workers outlive the loop
	watchdog_process_destroy(p.watchdog);
	return uv_loop_close(&p.loop) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

// ---- the tests' side ----

struct mux {
	pid_t pid;
	int pid_fd;
	FILE *words;
	pid_t watchdog;
	int watchdog_fd;
};

static int fd_of_pid(pid_t pid)
{
	int fd = (int)syscall(SYS_pidfd_open, pid, 0);
	ck_assert_msg(fd >= 0, "process %d: %s", (int)pid, strerror(errno));
	return fd;
}

static void hear_of_watchdog(struct mux *m)
{
	int pid;
	ck_assert_int_eq(fscanf(m->words, "%d", &pid), 1);
	m->watchdog = pid;
	m->watchdog_fd = fd_of_pid(pid);
}

static struct mux start(const char *role)
{
	struct mux m;
	int words[2];
	char *arguments[] = { "mux", (char *)role, NULL };
	posix_spawn_file_actions_t actions;
	ck_assert_int_eq(pipe(words), 0);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, words[1], STDOUT_FILENO);
	posix_spawn_file_actions_addclose(&actions, words[0]);
	posix_spawn_file_actions_addclose(&actions, words[1]);
	ck_assert_int_eq(posix_spawn(&m.pid, "/proc/self/exe", &actions, NULL, arguments, environ), 0);
	posix_spawn_file_actions_destroy(&actions);
	close(words[1]);
	m.words = fdopen(words[0], "r");
	m.pid_fd = fd_of_pid(m.pid);
	hear_of_watchdog(&m);
	return m;
}

static void await_end(int pid_fd, const char *whose)
{
	struct pollfd fd = { .fd = pid_fd, .events = POLLIN };
	ck_assert_msg(poll(&fd, 1, TOO_LONG_MS) == 1, "the %s does not end", whose);
}

static int status_of(struct mux *m)
{
	int status;
	await_end(m->pid_fd, "mux");
	ck_assert_int_eq(waitpid(m->pid, &status, 0), m->pid);
	await_end(m->watchdog_fd, "watchdog");
	fclose(m->words);
	close(m->pid_fd);
	close(m->watchdog_fd);
	return status;
}

static bool was_killed(int status)
{
	return WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
}

START_TEST(a_mux_that_moves_or_waits_for_the_kernel_lives_three_times_as_long_as_the_limit)
{
	struct mux m = start("lives");
	int status = status_of(&m);
	ck_assert_msg(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SUCCESS, "status %#x", status);
}
END_TEST

START_TEST(a_mux_that_is_stopped_is_killed_and_not_before_the_limit)
{
	struct mux m = start("forever");
	const uint64_t began_ms = clock_ms(CLOCK_MONOTONIC);
	virtual_time_suspend(m.pid);
	ck_assert(was_killed(status_of(&m)));
	ck_assert_uint_ge(clock_ms(CLOCK_MONOTONIC) - began_ms, 200);
}
END_TEST

START_TEST(a_mux_whose_worker_hangs_is_killed)
{
	struct mux m = start("worker-hangs");
	ck_assert(was_killed(status_of(&m)));
}
END_TEST

START_TEST(a_mux_whose_control_thread_hangs_is_killed)
{
	struct mux m = start("control-hangs");
	ck_assert(was_killed(status_of(&m)));
}
END_TEST

START_TEST(a_watchdog_that_dies_is_replaced_by_one_that_watches)
{
	struct mux m = start("forever");
	pid_t first = m.watchdog;
	kill(first, SIGKILL);
	await_end(m.watchdog_fd, "watchdog");
	close(m.watchdog_fd);
	hear_of_watchdog(&m);
	ck_assert_int_ne(m.watchdog, first);
	virtual_time_suspend(m.pid);
	ck_assert(was_killed(status_of(&m)));
}
END_TEST

START_TEST(the_watchdog_ends_with_the_mux)
{
	struct mux m = start("forever");
	kill(m.pid, SIGKILL);
	ck_assert(was_killed(status_of(&m)));
}
END_TEST

static bool has_namespace;

START_TEST(routers_hear_at_once_that_a_mux_has_died)
{
	enum { BFD = ETH_BYTES + IP4_BYTES + 8 };
	uint8_t frame[BFD_FRAME_BYTES];
	if (!has_namespace)
		SKIP_TEST("needs root");
	struct pollfd uplink = { .fd = netns_raw_socket("lo"), .events = POLLIN };
	struct mux m = start("has-router");
	ck_assert_int_eq(poll(&uplink, 1, 0), 0);
	kill(m.pid, SIGKILL);
	ck_assert(was_killed(status_of(&m)));
	ck_assert_int_eq(poll(&uplink, 1, TOO_LONG_MS), 1);
	ck_assert_int_eq(recv(uplink.fd, frame, sizeof frame, 0), BFD_FRAME_BYTES);
	ck_assert_uint_eq(load32(frame + ETH_BYTES + 16), test_ip4("10.0.0.1"));
	ck_assert_uint_eq(frame[BFD + 1], 1 << 6); // down
	close(uplink.fd);
}
END_TEST

START_TEST(what_is_sent_to_all_of_a_service_does_not_end_the_watchdog)
{
	struct mux m = start("forever");
	virtual_time_settle(); // the watchdog has got so far as to ignore signals
	kill(m.watchdog, SIGTERM);
	kill(m.watchdog, SIGINT);
	virtual_time_suspend(m.pid); // so that it cannot start another one
	ck_assert(was_killed(status_of(&m)));
}
END_TEST

START_TEST(without_a_mux_there_is_nothing_to_watch)
{
	char *arguments[] = { "mux", WATCHDOG_ARGUMENT, NULL };
	posix_spawn_file_actions_t actions;
	pid_t pid;
	int status;
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
	posix_spawn_file_actions_addopen(&actions, 3, "/dev/null", O_RDONLY, 0);
	ck_assert_int_eq(posix_spawn(&pid, "/proc/self/exe", &actions, NULL, arguments, environ), 0);
	posix_spawn_file_actions_destroy(&actions);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == EXIT_FAILURE);
}
END_TEST

int main(int argc, char **argv)
{
	if (argc == 2 && strcmp(argv[1], WATCHDOG_ARGUMENT) == 0)
		return mux_watchdog_main();
	if (argc == 2)
		return play(argv[1]);
	has_namespace = netns_enter();
	const TTest *const tests[] = { a_mux_that_moves_or_waits_for_the_kernel_lives_three_times_as_long_as_the_limit,
		                           a_mux_that_is_stopped_is_killed_and_not_before_the_limit,
		                           a_mux_whose_worker_hangs_is_killed,
		                           a_mux_whose_control_thread_hangs_is_killed,
		                           a_watchdog_that_dies_is_replaced_by_one_that_watches,
		                           the_watchdog_ends_with_the_mux,
		                           routers_hear_at_once_that_a_mux_has_died,
		                           what_is_sent_to_all_of_a_service_does_not_end_the_watchdog,
		                           without_a_mux_there_is_nothing_to_watch };
	return suite_run("mux watchdog process", tests, sizeof tests / sizeof *tests);
}
