#include "common/io/node/state_saver.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"

#define SAVING_PARTS 10

struct state_saver {
	struct state_saver_config config;
	uv_loop_t *loop;
	uv_timer_t timer;
	uv_work_t work;
	bool is_unsaved;
	bool is_writing; // `snapshot` is the other thread's
	bool is_failing;
	bool is_held;
	void (*postponed)(struct state_saver *s); // until it is no longer held
	bool is_ending;
	bool is_timer_closed;
	uint64_t taken_ms;
	uint64_t took_ms; // until that was in the file, without the wait for the disk
	uint64_t cpu_us; // of both threads, for that snapshot
	uint64_t saved_version;
	struct state_snapshot snapshot;
	struct state_snapshot last; // taken at the end, while the other thread still wrote
	bool has_last;
	struct error err; // of the write
};

static int take_snapshot(struct state_saver *s, struct state_snapshot *ret_snapshot)
{
	memset(ret_snapshot, 0, sizeof *ret_snapshot);
	if (s->config.take(ret_snapshot, s->config.user) != 0)
		return error_set(&s->err, ERR_NO_MEMORY, "not enough memory to save the configuration");
	s->is_unsaved = false;
	return 0;
}

static int write_snapshot(struct state_saver *s)
{
	if (s->config.write != NULL)
		return s->config.write(&s->snapshot, s->config.user, &s->err);
	if (s->config.copy.dir != NULL)
		return store_file_write_copy(&s->config.copy, &s->snapshot, &s->err);
	return store_file_write(s->config.dir, &s->snapshot, &s->err);
}

static void end_write(struct state_saver *s, int code)
{
	if (s->config.release != NULL)
		s->config.release(s->config.user);
	if (code == 0)
		s->saved_version = s->snapshot.version;
	state_snapshot_fini(&s->snapshot);
	memset(&s->snapshot, 0, sizeof s->snapshot);
	if (code != 0 && !s->is_failing)
		log_warn("state-not-saved", "text=\"%s\"", s->err.text);
	s->is_failing = code != 0;
	s->is_unsaved |= s->is_failing;
}

static void free_when_done(struct state_saver *s)
{
	if (!s->is_timer_closed || s->is_writing)
		return;
	if (s->config.on_ended != NULL)
		s->config.on_ended(s->config.user);
	memory_free(s);
}

static void on_timer(uv_timer_t *timer);

// Not before every_ms after the last time, and so that no more than one part of SAVING_PARTS of the time goes into it.
static void save_soon(struct state_saver *s)
{
	const uint64_t pause_ms = SAVING_PARTS * s->took_ms;
	const uint64_t every_ms = pause_ms > s->config.every_ms ? pause_ms : s->config.every_ms;
	uint64_t since_ms = uv_now(s->loop) - s->taken_ms;
	uint64_t wait_ms = s->config.delay_ms;
	if (s->taken_ms != 0 && since_ms + wait_ms < every_ms)
		wait_ms = every_ms - since_ms;
	if (!s->is_ending && !s->is_writing && s->postponed == NULL && !uv_is_active((uv_handle_t *)&s->timer))
		uv_timer_start(&s->timer, on_timer, wait_ms, 0);
}

static void on_work(uv_work_t *work)
{
	struct state_saver *s = work->data;
	s->err = (struct error){ 0 };
	const uint64_t began_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	(void)write_snapshot(s);
	s->cpu_us += clock_us(CLOCK_THREAD_CPUTIME_ID) - began_us;
}

static void save_now(struct state_saver *s)
{
	if (!s->is_unsaved)
		return;
	int code = take_snapshot(s, &s->snapshot);
	if (code == 0)
		code = write_snapshot(s);
	end_write(s, code);
}

static void write_last(struct state_saver *s)
{
	if (s->config.on_ended != NULL)
		save_now(s);
	if (!s->has_last)
		return;
	s->snapshot = s->last;
	end_write(s, write_snapshot(s));
}

static void end_save(struct state_saver *s)
{
	const int code = s->err.code;
	s->is_writing = false;
	end_write(s, code);
	if (s->is_ending) {
		write_last(s);
		free_when_done(s);
		return;
	}
	if (code == 0 && s->config.on_saved != NULL)
		s->config.on_saved(s->config.user);
	if (s->is_unsaved)
		save_soon(s);
}

static void unless_held(struct state_saver *s, void (*step)(struct state_saver *s))
{
	s->postponed = s->is_held ? step : NULL;
	if (!s->is_held)
		step(s);
}

static void on_written(uv_work_t *work, int status)
{
	struct state_saver *s = work->data;
	s->took_ms = uv_now(s->loop) - s->taken_ms;
	if (s->took_ms > s->cpu_us / 1000)
		s->took_ms = s->cpu_us / 1000;
	unless_held(s, end_save);
}

static void begin_save(struct state_saver *s)
{
	const uint64_t began_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
	s->taken_ms = uv_now(s->loop);
	if (take_snapshot(s, &s->snapshot) != 0) {
		end_write(s, s->err.code);
		save_soon(s);
		return;
	}
	s->cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - began_us;
	s->is_writing = true;
	s->work.data = s;
	if (uv_queue_work(s->loop, &s->work, on_work, on_written) != 0) { // it never refuses
		s->is_writing = false;
		end_write(s, error_set(&s->err, ERR_NO_MEMORY, "cannot start the thread that saves the configuration"));
	}
}

static void on_timer(uv_timer_t *timer)
{
	unless_held(timer->data, begin_save);
}

void state_saver_hold(struct state_saver *s, bool is_held)
{
	s->is_held = is_held;
	if (s->postponed != NULL)
		unless_held(s, s->postponed);
}

int state_saver_create(uv_loop_t *loop, const struct state_saver_config *config, struct state_saver **ret_saver,
                       struct error *err)
{
	struct state_saver *s = memory_array(1, sizeof *s);
	if (s == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->config = *config;
	s->loop = loop;
	uv_timer_init(loop, &s->timer);
	s->timer.data = s;
	*ret_saver = s;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct state_saver *s = handle->data;
	s->is_timer_closed = true;
	free_when_done(s);
}

// While the other thread writes, what is to be saved now is written after that.
void state_saver_destroy(struct state_saver *s)
{
	if (s == NULL)
		return;
	s->is_ending = true;
	if (!s->is_writing)
		save_now(s);
	else if (s->is_unsaved && s->config.on_ended == NULL)
		s->has_last = take_snapshot(s, &s->last) == 0;
	uv_close((uv_handle_t *)&s->timer, on_closed);
}

void state_saver_on_change(struct state_saver *s)
{
	s->is_unsaved = true;
	save_soon(s);
}

bool state_saver_is_behind(const struct state_saver *s)
{
	return s->is_unsaved || s->is_writing;
}

bool state_saver_is_failing(const struct state_saver *s)
{
	return s->is_failing;
}

uint64_t state_saver_taken_ms(const struct state_saver *s)
{
	return s->taken_ms;
}

uint64_t state_saver_saved_version(const struct state_saver *s)
{
	return s->saved_version;
}
