// When a program is reported as ready.
#include "common/io/node/readiness.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/suite.h"

static uv_loop_t loop;

static const char *check_start(void *complete_ms)
{
	ck_assert(!readiness_of_pod());
	return uv_now(&loop) < *(uint64_t *)complete_ms ? "the test" : NULL;
}

// Returns the whole seconds until the report.
static uint64_t run_start(uint64_t start_ms)
{
	char folder[] = "/tmp/readiness.XXXXXX";
	char file[64];
	struct readiness r;
	ck_assert_ptr_nonnull(mkdtemp(folder));
	snprintf(file, sizeof file, "%s/ready", folder);
	setenv("ANANTA_READY_FILE", file, 1);
	uv_loop_init(&loop);
	const uint64_t began_ms = uv_now(&loop);
	uint64_t complete_ms = began_ms + start_ms;
	readiness_start(&r, &loop, check_start, &complete_ms);
	uv_run(&loop, UV_RUN_DEFAULT);
	const uint64_t waited_ms = uv_now(&loop) - began_ms;
	ck_assert(readiness_of_pod());
	readiness_stop(&r);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	readiness_set_pod(false);
	ck_assert_int_eq(rmdir(folder), 0);
	return waited_ms / 1000;
}

START_TEST(a_pod_that_takes_over_is_ready_five_seconds_later)
{
	readiness_delay_pod();
	ck_assert_uint_eq(run_start(3000), 8);
	unsetenv("ANANTA_READY_DELAYED");
}
END_TEST

START_TEST(a_program_is_ready_when_its_start_is_complete)
{
	ck_assert_uint_eq(run_start(2000), 2);
}
END_TEST

START_TEST(a_start_that_does_not_complete_is_reported_at_the_timeout)
{
	ck_assert_uint_eq(run_start(UINT32_MAX), READINESS_TIMEOUT_MS / 1000);
}
END_TEST

SUITE_MAIN("readiness", a_pod_that_takes_over_is_ready_five_seconds_later,
           a_program_is_ready_when_its_start_is_complete, a_start_that_does_not_complete_is_reported_at_the_timeout)
