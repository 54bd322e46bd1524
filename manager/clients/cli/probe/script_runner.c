#include "manager/clients/cli/probe/script_runner.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/trusted_path.h"

static void begin_run(uv_timer_t *timer);

static void append_to_line(struct script_runner *r, const char *bytes, ssize_t n)
{
	for (ssize_t i = 0; i < n && !r->has_line && r->n_line + 1 < sizeof r->line; i++) {
		if (bytes[i] == '\n' || bytes[i] == '\r')
			r->has_line = r->n_line > 0;
		else if (bytes[i] >= ' ' && bytes[i] <= '~')
			r->line[r->n_line++] = bytes[i];
		else
			r->line[r->n_line++] = '?';
	}
	r->line[r->n_line] = '\0';
}

// Keeps the first line of the script's output. Later lines are read too, so that the script never blocks on its output.
static void on_output(uv_poll_t *poll, int status, int events)
{
	struct script_runner *r = poll->data;
	char bytes[4096];
	const ssize_t n = read(r->output_fd, bytes, sizeof bytes);
	if (n == 0)
		uv_poll_stop(poll);
	append_to_line(r, bytes, n);
}

void script_runner_kill(const struct script_runner *r)
{
	if (uv_is_active((const uv_handle_t *)&r->process))
		(void)kill(-r->process.pid, SIGKILL);
}

// Kills the script and reports a failure. A script that hangs in the kernel outlives the signal, and the next run does
// not start until that script has ended.
static void on_timeout(uv_timer_t *timer)
{
	struct script_runner *r = timer->data;
	char reason[SCRIPT_REASON_BYTES];
	r->is_late = true;
	script_runner_kill(r);
	text_format(reason, sizeof reason, "no result in %llu ms", (unsigned long long)r->timeout_ms);
	r->on_result(SCRIPT_FAILS, reason, r->user);
}

static void on_closed(uv_handle_t *process)
{
	struct script_runner *r = process->data;
	uv_timer_start(&r->timer, begin_run, r->interval_ms, 0);
}

static void end_run(struct script_runner *r)
{
	uv_timer_stop(&r->timer);
	uv_close((uv_handle_t *)&r->output, nullptr);
	close(r->output_fd);
	uv_close((uv_handle_t *)&r->process, on_closed);
}

static void on_script_exit(uv_process_t *process, int64_t code, int signal_number)
{
	struct script_runner *r = process->data;
	enum script_status status = SCRIPT_FAILS;
	(void)kill(-process->pid, SIGKILL);
	on_output(&r->output, 0, 0);
	end_run(r);
	if (signal_number == 0 && code == 0)
		status = SCRIPT_PASSES;
	else if (code == SCRIPT_EXIT_STANDBY)
		status = SCRIPT_STANDS_BY;
	if (signal_number != 0)
		text_format(r->line, sizeof r->line, "killed by signal %d", signal_number);
	else if (r->n_line == 0)
		text_format(r->line, sizeof r->line, "exit code %d", (int)code);
	if (!r->is_late)
		r->on_result(status, r->line, r->user);
}

// Starts the script with its output on the pipe. Takes ownership of both ends of the pipe.
static void spawn_script(struct script_runner *r, const uv_file ends[2])
{
	const uv_stdio_container_t output = { .flags = UV_INHERIT_FD, .data.fd = ends[1] };
	uv_stdio_container_t stdio[] = { { .flags = UV_IGNORE }, output, output };
	char *args[] = { (char *)(uintptr_t)r->path, nullptr };
	const uv_process_options_t options = { .exit_cb = on_script_exit,
		                                   .file = r->path,
		                                   .args = args,
		                                   .flags = UV_PROCESS_DETACHED,
		                                   .stdio_count = 3,
		                                   .stdio = stdio };
	r->is_late = false;
	r->output_fd = ends[0];
	uv_poll_init(r->timer.loop, &r->output, r->output_fd);
	uv_poll_start(&r->output, UV_READABLE, on_output);
	uv_timer_start(&r->timer, on_timeout, r->timeout_ms, 0);
	const int code = uv_spawn(r->timer.loop, &r->process, &options);
	close(ends[1]);
	if (code == 0)
		return;
	end_run(r);
	text_format(r->line, sizeof r->line, "cannot run: %s", uv_strerror(code));
	r->on_result(SCRIPT_FAILS, r->line, r->user);
}

// Returns the reason why the script must not run, or NULL if it may. The script may be replaced at any time, and a
// replacement must not give anybody another user's rights.
static const char *check_script(const char *path, struct error *err)
{
	struct stat file;
	const int way = trusted_path_check(path, err); // first, so that nobody can change the file's path after its check
	if (stat(path, &file) != 0)
		return uv_strerror(-errno);
	if ((file.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return "others may write the script";
	if (file.st_uid != 0 && file.st_uid != geteuid())
		return "another user owns the script";
	return way != 0 ? err->text : nullptr;
}

static void begin_run(uv_timer_t *timer)
{
	struct script_runner *r = timer->data;
	struct error err = {};
	uv_file ends[2];
	const char *problem = check_script(r->path, &err);
	r->has_line = false;
	r->n_line = 0;
	if (problem == nullptr && uv_pipe(ends, UV_NONBLOCK_PIPE, 0) != 0)
		problem = "too many open files";
	if (problem == nullptr) {
		spawn_script(r, ends);
		return;
	}
	append_to_line(r, problem, (ssize_t)strlen(problem)); // it may name a directory that another user has named
	r->on_result(SCRIPT_FAILS, r->line, r->user);
	uv_timer_start(timer, begin_run, r->interval_ms, 0);
}

void script_runner_start(struct script_runner *r, uv_loop_t *loop)
{
	r->timer.data = r;
	r->process.data = r;
	r->output.data = r;
	uv_timer_init(loop, &r->timer);
	uv_timer_start(&r->timer, begin_run, 0, 0);
}
