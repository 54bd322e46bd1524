#include "common/io/node/watchdog_process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "common/io/os/periodic.h"
#include "common/io/os/system_calls.h"

#define PAGE_FD 3 // in the watchdog
#define LIFE_FD 4 // the end of a pipe: at its end the program is dead
#define RESTART_MS 100
#define FAST_TICK_MS 40 // of the control thread, with frequent looks. A mux wakes for its hellos that often

[[gnu::nonstring]] static const char page_magic[8] = "ananta-w";

struct watchdog_process {
	const struct watchdog_program *program;
	struct watchdog_page *page;
	int page_fd;
	int life_fds[2]; // to read, for the watchdog; to write, which only the program holds
	bool is_started;
	bool is_ending;
	uv_process_t process;
	bool has_process; // the handle is open
	uv_timer_t turns;
	uv_timer_t restart;
};

uint32_t watchdog_process_read_limit(struct json_reader *r, uint32_t default_ms)
{
	uint64_t ms = default_ms;
	json_reader_u64_or(r, "watchdog_ms", 0, WATCHDOG_MS_MAX, &ms);
	if (ms > 0 && ms < WATCHDOG_MS_MIN)
		json_reader_fail(r, "watchdog_ms", "must be 0 (off) or at least %d", WATCHDOG_MS_MIN);
	return (uint32_t)ms;
}

void watchdog_process_destroy(struct watchdog_process *w)
{
	if (w == NULL)
		return;
	if (w->page != NULL)
		munmap(w->page, w->program->page_bytes);
	if (w->page_fd >= 0)
		close(w->page_fd);
	for (int i = 0; i < 2; i++)
		if (w->life_fds[i] >= 0)
			close(w->life_fds[i]);
	memory_free(w);
}

static int map_page(struct watchdog_process *w, struct error *err)
{
	w->page_fd = memfd_create("watchdog", MFD_CLOEXEC);
	if (w->page_fd < 0 || ftruncate(w->page_fd, (off_t)w->program->page_bytes) != 0)
		return error_set(err, ERR_IO, "watchdog: not enough memory to share: %s", strerror(errno));
	void *page = mmap(NULL, w->program->page_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, w->page_fd, 0);
	if (page == MAP_FAILED)
		return error_set(err, ERR_IO, "watchdog: not enough memory to share: %s", strerror(errno));
	w->page = page;
	if (pipe2(w->life_fds, O_CLOEXEC) != 0)
		return error_set(err, ERR_IO, "watchdog: no pipe: %s", strerror(errno));
	return 0;
}

int watchdog_process_create(const struct watchdog_program *program, const char *name, uint32_t limit_ms,
                            struct watchdog_process **ret_watchdog, struct error *err)
{
	struct watchdog_process *w = memory_array(1, sizeof *w);
	if (w == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	w->program = program;
	w->page_fd = w->life_fds[0] = w->life_fds[1] = -1;
	int code = map_page(w, err);
	if (code != 0) {
		watchdog_process_destroy(w);
		return code;
	}
	memcpy(w->page->magic, page_magic, sizeof page_magic);
	(void)text_copy(w->page->name, sizeof w->page->name, name);
	w->page->limit_ms = limit_ms;
	w->page->pid = (int32_t)getpid();
	w->page->n_workers = 1;
	*ret_watchdog = w;
	return 0;
}

struct watchdog_page *watchdog_process_page(const struct watchdog_process *w)
{
	return w->page;
}

// ---- in the program ----

static void on_turn(uv_timer_t *timer)
{
	const struct watchdog_process *w = timer->data;
	const uint32_t look_us = watchdog_look_us(w->page->limit_ms);
	watchdog_counter_increment(&w->page->threads[WATCHDOG_CONTROL]);
	periodic_schedule(timer, on_turn, look_us == WATCHDOG_LOOK_US ? FAST_TICK_MS : look_us / 1000);
}

// The end of long work counts as a turn.
static void on_long_work(bool begins, void *user)
{
	struct watchdog_page *page = user;
	if (begins) {
		atomic_fetch_add_explicit(&page->long_works, 1, memory_order_relaxed);
		return;
	}
	watchdog_counter_increment(&page->threads[WATCHDOG_CONTROL]);
	atomic_fetch_sub_explicit(&page->long_works, 1, memory_order_release);
}

static void on_process_closed(uv_handle_t *handle)
{
	struct watchdog_process *w = handle->data;
	w->has_process = false;
}

static void on_restart(uv_timer_t *timer);

static void on_exit_of_watchdog(uv_process_t *process, int64_t status, int number)
{
	struct watchdog_process *w = process->data;
	uv_close((uv_handle_t *)process, on_process_closed);
	if (w->is_ending)
		return;
	log_warn("watchdog-ended", "status=%d signal=%d restart_ms=%d", (int)status, number, RESTART_MS);
	uv_timer_start(&w->restart, on_restart, RESTART_MS, 0);
}

// /proc/self/exe is this very program, also when another one was installed in its place meanwhile.
static int spawn(struct watchdog_process *w)
{
	char *arguments[] = { (char *)w->program->process_name, WATCHDOG_ARGUMENT, NULL };
	uv_stdio_container_t files[LIFE_FD + 1] = { { .flags = UV_IGNORE },
		                                        { .flags = UV_IGNORE },
		                                        { .flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO },
		                                        { .flags = UV_INHERIT_FD, .data.fd = w->page_fd },
		                                        { .flags = UV_INHERIT_FD, .data.fd = w->life_fds[0] } };
	uv_process_options_t options = { .file = "/proc/self/exe",
		                             .args = arguments,
		                             .exit_cb = on_exit_of_watchdog,
		                             .stdio = files,
		                             .stdio_count = LIFE_FD + 1 };
	w->process.data = w;
	w->has_process = true;
	int code = uv_spawn(w->turns.loop, &w->process, &options);
	if (code != 0)
		uv_close((uv_handle_t *)&w->process, on_process_closed);
	return code;
}

static void on_restart(uv_timer_t *timer)
{
	struct watchdog_process *w = timer->data;
	int code = w->has_process ? UV_EAGAIN : spawn(w);
	if (code == 0) {
		log_info("watchdog-restarted", "pid=%d", w->process.pid);
		return;
	}
	log_error("watchdog-failed", "text=\"%s\" retry_ms=%d", uv_strerror(code), RESTART_MS);
	uv_timer_start(timer, on_restart, RESTART_MS, 0);
}

int watchdog_process_start(struct watchdog_process *w, uv_loop_t *loop, struct error *err)
{
	uv_timer_init(loop, &w->turns);
	uv_timer_init(loop, &w->restart);
	w->turns.data = w->restart.data = w;
	w->is_started = true;
	watchdog_counter_adopt(&w->page->threads[WATCHDOG_CONTROL]);
	long_work_observe(on_long_work, w->page);
	uv_timer_start(&w->turns, on_turn, 0, 0);
	int code = spawn(w);
	return code == 0 ? 0 : error_set(err, ERR_IO, "watchdog: did not start: %s", uv_strerror(code));
}

void watchdog_process_stop(struct watchdog_process *w)
{
	if (w == NULL || !w->is_started)
		return;
	w->is_ending = true;
	long_work_observe(NULL, NULL);
	if (w->has_process && !uv_is_closing((uv_handle_t *)&w->process))
		uv_process_kill(&w->process, SIGKILL);
	uv_close((uv_handle_t *)&w->turns, NULL);
	uv_close((uv_handle_t *)&w->restart, NULL);
}

// ---- in the watchdog ----

static struct mono_time now_of_clock(void)
{
	return mono_from_us(clock_us(CLOCK_MONOTONIC));
}

// Fields 3, 14 and 15 of a thread's stat in proc(5). If they cannot be read, the thread counts as blocked.
static void read_scheduling(const struct watchdog_page *page, uint32_t thread, struct watchdog_sight *s)
{
	char text[1024];
	const int32_t id = atomic_load_explicit(&page->threads[thread].thread_id, memory_order_relaxed);
	(void)text_format(text, sizeof text, "/proc/%d/task/%d/stat", page->pid, id);
	const int fd = open(text, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	const ssize_t n = read(fd, text, sizeof text - 1);
	close(fd);
	text[n > 0 ? n : 0] = '\0';
	char *at = strrchr(text, ')'); // the end of the thread's name, which may contain anything
	if (at == NULL || strncmp(at, ") R ", 4) != 0)
		return;
	at += 3;
	uint64_t ticks = 0;
	for (int field = 4; field <= 15; field++) {
		const uint64_t value = strtoull(at, &at, 10);
		if (field >= 14)
			ticks += value;
	}
	s->is_runnable[thread] = true;
	s->cpu_us[thread] = ticks * 1000000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

static struct watchdog_sight sight_of(const struct watchdog_page *page, const struct watchdog *w)
{
	struct watchdog_sight s = { .n_workers = page->n_workers };
	s.is_in_long_work = atomic_load_explicit(&page->long_works, memory_order_acquire) > 0; // before what its end counts
	for (uint32_t i = 0; i < WATCHDOG_WORKER + page->n_workers; i++) {
		s.turns[i] = atomic_load_explicit(&page->threads[i].n, memory_order_relaxed);
		if (s.turns[i] == w->turns[i] && watchdog_suspects(w, i))
			read_scheduling(page, i, &s);
	}
	return s;
}

static const struct watchdog_page *find_page(size_t n_bytes)
{
	struct stat st;
	if (fstat(PAGE_FD, &st) != 0 || st.st_size != (off_t)n_bytes)
		return NULL;
	const struct watchdog_page *page = mmap(NULL, n_bytes, PROT_READ, MAP_SHARED, PAGE_FD, 0);
	if (page == MAP_FAILED || memcmp(page->magic, page_magic, sizeof page_magic) != 0)
		return NULL;
	return page;
}

// It is not when its child is somebody else's; before that the pipe has come to its end.
static bool is_program_there(const struct watchdog_page *page)
{
	return getppid() == page->pid;
}

const struct watchdog_page *watchdog_process_attach(const struct watchdog_program *program)
{
	const struct watchdog_page *page = find_page(program->page_bytes);
	if (page == NULL) {
		fprintf(stderr, "%s: " WATCHDOG_ARGUMENT " is internal: the program uses it to start its watchdog\n",
		        program_invocation_short_name);
		return NULL;
	}
	signal(SIGTERM, SIG_IGN);
	signal(SIGINT, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	prctl(PR_SET_NAME, program->process_name);
	closefrom(LIFE_FD + 1); // the program's ports and devices go with the program alone
	return page;
}

// Until the next look is due, or the program is dead: then true.
static bool await_death(const struct watchdog_page *page, watchdog_task *task, void *user)
{
	struct pollfd life = { .fd = LIFE_FD, .events = POLLIN };
	for (uint64_t left_ms = watchdog_look_us(page->limit_ms) / 1000; left_ms > 0;) {
		uint64_t wait_ms = task != NULL ? task(now_of_clock(), user) / 1000 + 1 : left_ms;
		if (wait_ms > left_ms)
			wait_ms = left_ms;
		const int n = poll(&life, 1, (int)wait_ms);
		if (n < 0 && errno != EINTR)
			system_calls_fail("poll");
		if (n > 0 || !is_program_there(page))
			return true;
		left_ms -= wait_ms;
	}
	return false;
}

static uint64_t longest_still_us(const struct watchdog_page *page, const struct watchdog *w)
{
	uint64_t longest = 0;
	for (uint32_t i = 0; i < page->n_workers; i++)
		if (w->still_us[WATCHDOG_WORKER + i] > longest)
			longest = w->still_us[WATCHDOG_WORKER + i];
	return longest;
}

static void kill_program(const struct watchdog_program *program, const struct watchdog_page *page,
                         const struct watchdog *w, enum watchdog_verdict verdict)
{
	const bool is_worker = verdict == WATCHDOG_WORKER_HANGS;
	const uint64_t still_us = is_worker ? longest_still_us(page, w) : w->still_us[WATCHDOG_CONTROL];
	log_error("watchdog-kills", "%s=%s pid=%d thread=%s still_ms=%llu limit_ms=%u text=\"%s\"", program->node_key,
	          page->name, page->pid, is_worker ? "worker" : "control", (unsigned long long)(still_us / 1000),
	          page->limit_ms, program->kill_text);
	if (is_program_there(page) && kill(page->pid, SIGKILL) != 0 && errno != ESRCH)
		system_calls_fail("kill");
}

void watchdog_process_watch(const struct watchdog_program *program, const struct watchdog_page *page,
                            watchdog_task *task, void *user)
{
	struct watchdog w = { 0 };
	bool has_killed = false;
	struct watchdog_sight sight = sight_of(page, &w);
	watchdog_init(&w, page->limit_ms, &sight, now_of_clock());
	while (!await_death(page, task, user)) {
		sight = sight_of(page, &w);
		enum watchdog_verdict verdict = watchdog_look(&w, &sight, now_of_clock());
		if (verdict != WATCHDOG_MOVES && !has_killed)
			kill_program(program, page, &w, verdict);
		has_killed = has_killed || verdict != WATCHDOG_MOVES;
	}
}
