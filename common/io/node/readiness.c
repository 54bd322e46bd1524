#include "common/io/node/readiness.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/io/os/file_access.h"
#include "common/io/os/log.h"
#include "common/io/os/new_file.h"
#include "common/io/os/program.h"
#include "common/io/os/scoped.h"

#define FILE_VARIABLE "ANANTA_READY_FILE"
#define DELAY_VARIABLE "ANANTA_READY_DELAYED"
#define POLL_MS 10

void readiness_set_pod(bool is_ready)
{
	const char *path = getenv(FILE_VARIABLE);
	if (path == nullptr || is_ready == readiness_of_pod())
		return;
	if (!is_ready) {
		(void)unlink(path);
		return;
	}
	SCOPED_FD const int fd = new_file_create(path, 0600);
	if (fd < 0)
		log_warn("ready-not-reported", "file=%s text=\"%s\"", path, strerror(errno));
}

bool readiness_of_pod(void)
{
	const char *path = getenv(FILE_VARIABLE);
	return path == nullptr || file_is_accessible(path, F_OK);
}

void readiness_delay_pod(void)
{
	(void)setenv(DELAY_VARIABLE, "1", 1);
}

static void on_delay_over(uv_timer_t *timer)
{
	readiness_set_pod(true);
}

static void on_poll(uv_timer_t *timer)
{
	struct readiness *r = timer->data;
	const unsigned long long waited_ms = uv_now(timer->loop) - r->began_ms;
	const char *awaited = r->check(r->user);
	if (awaited != nullptr && waited_ms < READINESS_TIMEOUT_MS)
		return;
	uv_timer_stop(timer);
	if (awaited == nullptr)
		log_info("ready", "waited_ms=%llu", waited_ms);
	else
		log_warn("ready", "waited_ms=%llu text=\"the program still waits for %s\"", waited_ms, awaited);
	if (getenv(DELAY_VARIABLE) != nullptr)
		uv_timer_start(timer, on_delay_over, READINESS_DELAY_MS, 0);
	else
		readiness_set_pod(true);
	program_tell_ready();
}

void readiness_start(struct readiness *r, uv_loop_t *loop, readiness_check *check, void *user)
{
	uv_update_time(loop);
	*r = (struct readiness){ .began_ms = uv_now(loop), .check = check, .user = user };
	uv_timer_init(loop, &r->timer);
	r->timer.data = r;
	uv_timer_start(&r->timer, on_poll, 0, POLL_MS);
}

void readiness_stop(struct readiness *r)
{
	uv_close((uv_handle_t *)&r->timer, nullptr);
}
