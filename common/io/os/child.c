#include "common/io/os/child.h"

#include <signal.h>
#include <string.h>
#include <uv.h>

#include "common/base/memory.h"
#include "common/base/text.h"

struct stream {
	uv_pipe_t pipe;
	char *text;
	size_t n;
	size_t max;
	bool is_cut;
};

struct child {
	uv_loop_t loop;
	uv_process_t process;
	uv_timer_t timer;
	struct stream out;
	struct stream errors;
	bool is_late;
	int status;
	char buffer[65536];
};

static void on_alloc(uv_handle_t *handle, size_t n, uv_buf_t *ret_buf)
{
	struct child *c = handle->loop->data;
	*ret_buf = uv_buf_init(c->buffer, sizeof c->buffer);
}

static void on_read(uv_stream_t *pipe, ssize_t n, const uv_buf_t *buf)
{
	struct stream *s = pipe->data;
	if (n < 0)
		uv_read_stop(pipe);
	s->is_cut |= n > (ssize_t)(s->max - s->n);
	for (ssize_t i = 0; i < n && s->n < s->max; i++)
		s->text[s->n++] = (char)(buf->base[i] != '\0' ? buf->base[i] : ' ');
}

static void on_ended(uv_process_t *process, int64_t status, int signal_number)
{
	struct child *c = process->loop->data;
	c->status = signal_number == 0 ? (int)status : -1;
}

static void on_timeout(uv_timer_t *timer)
{
	struct child *c = timer->loop->data;
	c->is_late = true;
	uv_stop(timer->loop);
}

static void close_handle(uv_handle_t *handle, void *user)
{
	uv_close(handle, nullptr);
}

// Drops an incomplete last line, because it might end in half a secret, which no redaction would recognise.
static void keep_whole_lines(struct stream *s)
{
	while (s->n > 0 && s->text[s->n - 1] != '\n')
		s->n--;
	s->text[s->n] = '\0';
}

// Runs the program until it ends, times out or prints too much. Returns 0, or the error code of libuv.
static int run_process(struct child *c, const char *file, const char *const *argv, uint32_t timeout_ms)
{
	struct stream *streams[] = { &c->out, &c->errors };
	uv_stdio_container_t stdio[3] = { { .flags = UV_IGNORE } };
	const uv_process_options_t options = {
		.file = file, .args = (char **)(uintptr_t)argv, .stdio_count = 3, .stdio = stdio, .exit_cb = on_ended
	};
	int code = uv_loop_init(&c->loop);
	if (code != 0)
		return code;
	c->loop.data = c;
	for (int i = 0; i < 2; i++) {
		uv_pipe_init(&c->loop, &streams[i]->pipe, 0);
		streams[i]->pipe.data = streams[i];
		stdio[i + 1] =
			(uv_stdio_container_t){ UV_CREATE_PIPE | UV_WRITABLE_PIPE, { (uv_stream_t *)&streams[i]->pipe } };
	}
	code = uv_spawn(&c->loop, &c->process, &options);
	for (int i = 0; code == 0 && i < 2; i++)
		uv_read_start(stdio[i + 1].data.stream, on_alloc, on_read);
	uv_timer_init(&c->loop, &c->timer);
	uv_timer_start(&c->timer, on_timeout, timeout_ms, 0);
	uv_unref((uv_handle_t *)&c->timer);
	while (!c->is_late && !c->out.is_cut && uv_loop_alive(&c->loop))
		uv_run(&c->loop, UV_RUN_ONCE);
	if (uv_is_active((uv_handle_t *)&c->process)) // it is not waited for: it may hang in the kernel
		uv_process_kill(&c->process, SIGKILL);
	uv_walk(&c->loop, close_handle, nullptr);
	uv_run(&c->loop, UV_RUN_DEFAULT);
	uv_loop_close(&c->loop);
	return code;
}

int child_run(const char *const *argv, size_t max_bytes, uint32_t timeout_ms, struct child_output *out,
              struct error *err)
{
	char in_sbin[64];
	*out = (struct child_output){ .text = memory_array(max_bytes + 1, 1), .status = -1 };
	if (out->text == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	struct child c = { .out = { .text = out->text, .max = max_bytes },
		               .errors = { .text = out->complaint, .max = sizeof out->complaint - 1 },
		               .status = -1 };
	int code = run_process(&c, argv[0], argv, timeout_ms);
	if (code == UV_ENOENT && text_format(in_sbin, sizeof in_sbin, "/usr/sbin/%s", argv[0]))
		code = run_process(&c, in_sbin, argv, timeout_ms);
	if (code == UV_ENOENT)
		return error_set(err, ERR_NOT_FOUND, "%s is not installed", argv[0]);
	if (code != 0)
		return error_set(err, ERR_IO, "cannot run %s: %s", argv[0], uv_strerror(code));
	keep_whole_lines(&c.errors);
	if (c.out.is_cut || c.status < 0)
		keep_whole_lines(&c.out);
	out->n = c.out.n;
	out->status = c.status;
	if (c.out.is_cut)
		return error_set(err, ERR_LIMIT, "cut off at %zu KiB", max_bytes >> 10);
	return c.is_late ? error_set(err, ERR_TIMEOUT, "stopped after %u s", (timeout_ms + 999) / 1000) : 0;
}
