// The virtual clock of the tests: it jumps when the whole process tree sleeps, and at no other time.
#include "tests/support/suite.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "common/io/os/clock.h"
#include "tests/support/virtual_time/shared_clock.h"
#include "tests/support/virtual_time/virtual_time.h"

enum { LONG_MS = 600000 };

static uint64_t now_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

// Long enough for the timekeeper to look many times.
static void compute(void)
{
	enum { CPU_MS = 30 };
	const uint64_t end_ms = clock_ms(CLOCK_THREAD_CPUTIME_ID) + CPU_MS;
	while (clock_ms(CLOCK_THREAD_CPUTIME_ID) < end_ms)
		continue;
}

static int pipe_fds[2];

static void send_byte(void)
{
	if (write(pipe_fds[1], "", 1) != 1)
		abort();
}

static bool receives_byte_within(int timeout_ms)
{
	char byte;
	return poll(&(struct pollfd){ .fd = pipe_fds[0], .events = POLLIN }, 1, timeout_ms) == 1 &&
	       read(pipe_fds[0], &byte, 1) == 1;
}

static pid_t start_child(void (*run)(void))
{
	const pid_t child = fork();
	if (child == 0) {
		run();
		_exit(0);
	}
	ck_assert_int_gt(child, 0);
	return child;
}

static void reap(pid_t child)
{
	ck_assert_int_eq(waitpid(child, NULL, 0), child);
}

// ---- when the clock moves ----

START_TEST(all_clocks_move_by_exactly_the_time_slept)
{
	struct timeval wall[2];
	const uint64_t began_ns = uv_hrtime();
	const uint64_t began_boot_ms = clock_ms(CLOCK_BOOTTIME);
	const time_t began_s = time(NULL);
	gettimeofday(&wall[0], NULL);
	clock_sleep(LONG_MS);
	ck_assert_uint_eq(sleep(2), 0);
	ck_assert_int_eq(usleep(250000), 0);
	ck_assert_int_eq(poll(NULL, 0, 750), 0);
	gettimeofday(&wall[1], NULL);
	ck_assert_uint_eq(uv_hrtime() - began_ns, 603 * NS_PER_S);
	ck_assert_uint_eq(clock_ms(CLOCK_BOOTTIME) - began_boot_ms, 603000);
	ck_assert_int_eq(time(NULL) - began_s, 603);
	ck_assert_int_eq(wall[1].tv_sec - wall[0].tv_sec, 603);
	ck_assert_int_eq(wall[1].tv_usec, wall[0].tv_usec);
}
END_TEST

static void on_minute(uv_timer_t *timer)
{
	uint64_t *due_ms = timer->data;
	ck_assert_uint_eq(uv_now(timer->loop), *due_ms);
	*due_ms += uv_timer_get_repeat(timer);
}

START_TEST(timers_of_libuv_fire_on_the_millisecond)
{
	uv_loop_t loop;
	uv_loop_init(&loop);
	const uint64_t began_ms = uv_now(&loop);
	uint64_t due_ms = began_ms + 60000;
	uv_timer_t timer = { .data = &due_ms };
	uv_timer_init(&loop, &timer);
	uv_timer_start(&timer, on_minute, 60000, 60000);
	while (due_ms <= began_ms + LONG_MS)
		uv_run(&loop, UV_RUN_ONCE);
	ck_assert_uint_eq(now_ms(), began_ms + LONG_MS);
	uv_close((uv_handle_t *)&timer, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}
END_TEST

START_TEST(a_program_that_the_test_runs_shares_the_clock)
{
	const uint64_t began_ms = now_ms();
	ck_assert_int_eq(system("sleep 200 & sleep 600; wait"), 0);
	ck_assert_uint_eq(now_ms() - began_ms, LONG_MS);
}
END_TEST

static void sleep_long(void)
{
	clock_sleep(LONG_MS);
}

START_TEST(processes_that_are_killed_in_their_sleep_leave_nothing_behind)
{
	const uint64_t began_ms = now_ms();
	for (unsigned i = 0; i < SLEEPERS_MAX + 1; i++) {
		const pid_t child = start_child(sleep_long);
		virtual_time_settle();
		kill(child, SIGKILL);
		reap(child);
	}
	ck_assert_uint_eq(now_ms(), began_ms);
}
END_TEST

static void on_signal(int number)
{
}

static void signal_parent_after_a_second(void)
{
	clock_sleep(1000);
	kill(getppid(), SIGUSR1);
}

START_TEST(a_signal_ends_a_sleep_early)
{
	struct timespec left = { .tv_sec = 10 };
	ck_assert_int_eq(sigaction(SIGUSR1, &(struct sigaction){ .sa_handler = on_signal }, NULL), 0);
	const pid_t child = start_child(signal_parent_after_a_second);
	ck_assert_int_eq(nanosleep(&left, &left), -1);
	ck_assert_int_eq(errno, EINTR);
	ck_assert_int_eq(left.tv_sec, 9);
	reap(child);
}
END_TEST

// ---- when it stands still ----

static void compute_and_send(void)
{
	compute();
	send_byte();
}

static void *compute_in_thread(void *unused)
{
	compute_and_send();
	return NULL;
}

START_TEST(the_clock_waits_for_a_thread_that_computes)
{
	pthread_t thread;
	ck_assert_int_eq(pipe(pipe_fds), 0);
	ck_assert_int_eq(pthread_create(&thread, NULL, compute_in_thread, NULL), 0);
	ck_assert(receives_byte_within(1));
	pthread_join(thread, NULL);
}
END_TEST

static void leave_an_orphan(void)
{
	if (fork() == 0)
		compute_and_send();
}

START_TEST(the_clock_waits_for_an_orphan_that_computes)
{
	ck_assert_int_eq(pipe(pipe_fds), 0);
	reap(start_child(leave_an_orphan));
	ck_assert(receives_byte_within(1));
}
END_TEST

static void stop_and_send(void)
{
	(void)raise(SIGSTOP);
	send_byte();
}

// The timerfd runs on the kernel's clock, so the test sleeps for real while the child is stopped.
START_TEST(the_clock_waits_for_a_stopped_process)
{
	const struct itimerspec pause = { .it_value.tv_nsec = 50000000 };
	ck_assert_int_eq(pipe(pipe_fds), 0);
	const pid_t child = start_child(stop_and_send);
	ck_assert_int_eq(waitpid(child, NULL, WUNTRACED), child);
	struct pollfd ends[] = { { .fd = timerfd_create(CLOCK_MONOTONIC, 0), .events = POLLIN },
		                     { .fd = pipe_fds[0], .events = POLLIN } };
	ck_assert_int_eq(timerfd_settime(ends[0].fd, 0, &pause, NULL), 0);
	ck_assert_int_gt(poll(ends, 2, 1), 0);
	kill(child, SIGCONT);
	ck_assert(receives_byte_within(1));
	reap(child);
}
END_TEST

enum { N_RELAYS = 8, N_LAPS = 2000 };

static int ring[N_RELAYS + 1][2];
static unsigned relay_idx;

static void relay(void)
{
	char byte;
	for (unsigned lap = 0; lap < N_LAPS; lap++)
		if (read(ring[relay_idx][0], &byte, 1) != 1 || write(ring[relay_idx + 1][1], &byte, 1) != 1)
			abort();
}

// Only one process is awake at a time, and each for microseconds: a single pass over them would often find all asleep.
START_TEST(the_clock_waits_for_a_message_that_goes_from_process_to_process)
{
	pid_t relays[N_RELAYS];
	for (unsigned i = 0; i <= N_RELAYS; i++)
		ck_assert_int_eq(pipe(ring[i]), 0);
	for (relay_idx = 0; relay_idx < N_RELAYS; relay_idx++)
		relays[relay_idx] = start_child(relay);
	pipe_fds[0] = ring[N_RELAYS][0];
	pipe_fds[1] = ring[0][1];
	const uint64_t began_ms = now_ms();
	for (unsigned lap = 0; lap < N_LAPS; lap++) {
		send_byte();
		ck_assert(receives_byte_within(1));
	}
	ck_assert_uint_eq(now_ms(), began_ms);
	for (unsigned i = 0; i < N_RELAYS; i++)
		reap(relays[i]);
}
END_TEST

static void connect_on_loopback(int ret_fds[2])
{
	const int on = 1;
	struct sockaddr_in where = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof where;
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert(bind(listener, (struct sockaddr *)&where, size) == 0 && listen(listener, 1) == 0);
	ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&where, &size), 0);
	ret_fds[0] = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(connect(ret_fds[0], (struct sockaddr *)&where, size), 0);
	ret_fds[1] = accept(listener, NULL, NULL);
	for (unsigned i = 0; i < 2; i++)
		ck_assert_int_eq(setsockopt(ret_fds[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
	close(listener);
}

// After some requests and replies the receiver delays its ACKs. A burst of small writes then fills the congestion window.
START_TEST(tcp_holds_nothing_back_while_the_clock_moves)
{
	enum { N_EXCHANGES = 50, N_BURST = 200 };
	int fds[2];
	char bytes[N_BURST] = { 0 };
	connect_on_loopback(fds);
	for (unsigned i = 0; i < 2 * N_EXCHANGES; i++)
		ck_assert(write(fds[i % 2], bytes, 1) == 1 && read(fds[1 - i % 2], bytes, 1) == 1);
	const int epoll_fd = epoll_create1(0);
	struct epoll_event event = { .events = EPOLLIN, .data.fd = fds[1] };
	ck_assert_int_eq(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fds[1], &event), 0);
	for (unsigned i = 0; i < N_BURST; i++)
		ck_assert_int_eq(write(fds[0], bytes, 1), 1);
	for (ssize_t n_read = 0; n_read < N_BURST; n_read += read(fds[1], bytes, sizeof bytes))
		ck_assert_msg(epoll_wait(epoll_fd, &event, 1, 1) == 1, "%zd bytes have come", n_read);
}
END_TEST

// ---- what a test can ask for ----

START_TEST(settling_waits_for_others_and_takes_no_time)
{
	const uint64_t began_ms = now_ms();
	ck_assert_int_eq(pipe(pipe_fds), 0);
	const pid_t child = start_child(compute_and_send);
	virtual_time_settle();
	ck_assert(receives_byte_within(0));
	ck_assert_uint_eq(now_ms(), began_ms);
	reap(child);
}
END_TEST

static void send_after_a_second(void)
{
	clock_sleep(1000);
	send_byte();
}

START_TEST(a_suspended_process_hangs_while_time_goes_on)
{
	ck_assert_int_eq(pipe(pipe_fds), 0);
	const pid_t child = start_child(send_after_a_second);
	virtual_time_suspend(child);
	ck_assert(!receives_byte_within(LONG_MS));
	virtual_time_resume(child);
	ck_assert(receives_byte_within(1));
	reap(child);
}
END_TEST

SUITE_MAIN("virtual_time", all_clocks_move_by_exactly_the_time_slept, timers_of_libuv_fire_on_the_millisecond,
           a_program_that_the_test_runs_shares_the_clock, processes_that_are_killed_in_their_sleep_leave_nothing_behind,
           a_signal_ends_a_sleep_early, the_clock_waits_for_a_thread_that_computes,
           the_clock_waits_for_an_orphan_that_computes, the_clock_waits_for_a_stopped_process,
           the_clock_waits_for_a_message_that_goes_from_process_to_process,
           tcp_holds_nothing_back_while_the_clock_moves, settling_waits_for_others_and_takes_no_time,
           a_suspended_process_hangs_while_time_goes_on)
