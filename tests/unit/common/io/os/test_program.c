// What systemd hears of a program that it has started.
#include "common/io/os/program.h"

#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/support/suite.h"

#define ABSTRACT "@ananta-test-program" // in the network namespace of the test

static int listen_as_systemd(void)
{
	struct sockaddr_un where = { .sun_family = AF_UNIX, .sun_path = "\0ananta-test-program" };
	int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
	socklen_t n = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(ABSTRACT));
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&where, n), 0);
	setenv("NOTIFY_SOCKET", ABSTRACT, 1);
	return fd;
}

static void assert_heard(int fd, const char *text)
{
	char heard[1024] = "";
	ck_assert_int_eq(recv(fd, heard, sizeof heard - 1, MSG_DONTWAIT), (ssize_t)strlen(text));
	ck_assert_str_eq(heard, text);
}

START_TEST(systemd_hears_when_the_program_works)
{
	int fd = listen_as_systemd();
	program_tell_ready();
	assert_heard(fd, "READY=1");
	close(fd);
}
END_TEST

static void on_alarm(int number)
{
	(void)number;
}

// Signals end the wait.
static void begin_alarms(void)
{
	const struct itimerval often = { .it_interval.tv_usec = 1000, .it_value.tv_usec = 1000 };
	signal(SIGALRM, on_alarm);
	ck_assert_int_eq(setitimer(ITIMER_REAL, &often, NULL), 0);
}

START_TEST(systemd_hears_why_a_program_cannot_start)
{
	struct error err = { 0 };
	int fd = listen_as_systemd();
	int code = error_set(&err, ERR_IO, "there is no interface \"eth0\"");
	begin_alarms();
	ck_assert_int_eq(program_fail("test", code, &err), EXIT_FAILURE);
	assert_heard(fd, "STATUS=there is no interface \"eth0\"");
	close(fd);
}
END_TEST

START_TEST(without_systemd_nobody_is_told)
{
	int fd = listen_as_systemd();
	char byte;
	unsetenv("NOTIFY_SOCKET");
	program_tell_ready();
	ck_assert_int_eq(recv(fd, &byte, 1, MSG_DONTWAIT), -1);
	close(fd);
}
END_TEST

SUITE_MAIN("program", systemd_hears_when_the_program_works, systemd_hears_why_a_program_cannot_start,
           without_systemd_nobody_is_told)
