#include "tests/pair/os/processes.h"

#include <err.h>
#include <link.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "tests/pair/os/descriptors.h"
#include "tests/pair/os/files.h"
#include "tests/pair/os/interpose.h"

#define RESTART_US (200 * MS_US)
#define COMMAND_US (120 * SECOND_US)

enum { SEGMENTS_MAX = 4, ARGUMENTS_MAX = 32, EXIT_NOT_A_MEMBER = 3 };

struct segment {
	uint8_t *at; // NULL: the thread-local variables
	const void *initial;
	size_t n_initial; // zeroes follow
	size_t n_bytes;
};

struct image {
	void *handle;
	int (*main)(int argc, char **argv);
	uint32_t n_segments;
	struct segment segments[SEGMENTS_MAX];
};

struct server servers[N_SERVERS];
bool is_tracing;

static const char *const names[N_PROGRAMS] = { "manager", "mux", "agent", "anantactl" };
static struct process processes[N_SERVERS][N_PROGRAMS];
static struct image images[N_SERVERS][N_PROGRAMS];

void trace(const char *format, ...)
{
	va_list args;
	if (!is_tracing)
		return;
	dprintf(STDOUT_FILENO, "%8.3f ", (double)world_us / SECOND_US);
	va_start(args, format);
	vdprintf(STDOUT_FILENO, format, args);
	va_end(args);
	dprintf(STDOUT_FILENO, "\n");
}

// ---- Static variables ----

// Undoes RELRO, so that a restart can reset the whole segment. With `-z norelro`, Debian 12's mold can loop forever.
static void make_writable(uint8_t *at, size_t n_bytes)
{
	const size_t into_page = (uintptr_t)at % (size_t)getpagesize();
	CHECK(mprotect(at - into_page, n_bytes + into_page, PROT_READ | PROT_WRITE) == 0);
}

static int save_segments(struct dl_phdr_info *info, size_t size, void *user)
{
	struct image *image = user;
	struct link_map *map;
	CHECK(dlinfo(image->handle, RTLD_DI_LINKMAP, &map) == 0);
	if (info->dlpi_addr != map->l_addr)
		return 0;
	for (const Elf64_Phdr *h = info->dlpi_phdr; h < info->dlpi_phdr + info->dlpi_phnum; h++) {
		const bool is_data = h->p_type == PT_LOAD && (h->p_flags & PF_W) != 0;
		if (!is_data && h->p_type != PT_TLS)
			continue;
		uint8_t *at = (uint8_t *)(info->dlpi_addr + h->p_vaddr); // NOLINT(performance-no-int-to-ptr)
		if (is_data)
			make_writable(at, h->p_memsz);
		void *copy = malloc(h->p_filesz + 1);
		CHECK(copy != NULL && image->n_segments < SEGMENTS_MAX);
		memcpy(copy, at, h->p_filesz);
		image->segments[image->n_segments++] = (struct segment){ is_data ? at : NULL, copy, h->p_filesz, h->p_memsz };
	}
	return 1;
}

// Writes only the pages that differ, since each write after a fork copies a page.
static void reset_segment(const struct segment *s, uint8_t *at)
{
	const size_t page = (size_t)getpagesize();
	for (size_t i = 0; i < s->n_initial; i += page) {
		const size_t n = MIN(page, s->n_initial - i);
		if (memcmp(at + i, (const uint8_t *)s->initial + i, n) != 0)
			memcpy(at + i, (const uint8_t *)s->initial + i, n);
	}
	uint8_t *zeroes = at + s->n_initial;
	const size_t n = s->n_bytes - s->n_initial;
	const size_t n_head = MIN(n, -(uintptr_t)zeroes % page);
	const size_t n_tail = (n - n_head) % page;
	memset(zeroes, 0, n_head);
	madvise(zeroes + n_head, n - n_head - n_tail, MADV_DONTNEED);
	memset(zeroes + n - n_tail, 0, n_tail);
}

static void reset_image(const struct image *image)
{
	for (const struct segment *s = image->segments; s < image->segments + image->n_segments; s++) {
		uint8_t *at = s->at;
		if (at == NULL)
			CHECK(dlinfo(image->handle, RTLD_DI_TLS_DATA, &at) == 0);
		if (at != NULL)
			reset_segment(s, at);
	}
}

// dlopen loads a file only once, so the build makes a copy for each server.
static void load_image(struct image *image, const char *name, const char *server)
{
	char path[PATH_MAX];
	(void)text_format(path, sizeof path, "$ORIGIN/../lib/pair-%s.so.%s", name, server);
	image->handle = dlopen(path, RTLD_NOW);
	if (image->handle == NULL)
		errx(2, "%s", dlerror());
	image->main = dlsym(image->handle, "main");
	dl_iterate_phdr(save_segments, image);
}

void processes_load(void)
{
	(void)uv_default_loop(); // libuv's global descriptors must belong to no process
	for (int s = 0; s < N_SERVERS; s++)
		for (int i = 0; i < N_PROGRAMS; i++) {
			load_image(&images[s][i], names[i], servers[s].name);
			processes[s][i] = (struct process){ .server = &servers[s], .name = names[i], .image = &images[s][i] };
		}
}

struct process *process_of(const struct server *s, enum program program)
{
	return &processes[s - servers][program];
}

// ---- Life ----

static void restart_unit(void *process)
{
	process_start_unit(process, RESTART_US);
}

static void end_process(struct process *p, int status)
{
	p->is_running = false;
	p->status = status;
	p->on_sigterm = NULL;
	descriptors_close_all(p);
	files_close_all(p);
	fiber_wake(p);
	if (p->restarts)
		trace("%s %s exits with %d", p->server->name, p->name, status);
	if (p->restarts && status != EXIT_NOT_A_MEMBER)
		fiber_start(NULL, restart_unit, p);
	fibers_end(p);
}

INTERPOSE(void, _exit, int status)
{
	if (current_process != NULL)
		end_process(current_process, status);
	REAL(_exit)(status);
}

INTERPOSE(void, exit, int status)
{
	if (current_process != NULL)
		end_process(current_process, status);
	REAL(exit)(status);
}

static void run_main(void *process)
{
	struct process *p = process;
	char *argv[ARGUMENTS_MAX] = { (char *)p->name };
	int argc = 1;
	fiber_sleep(p->delay_us);
	for (char *rest = p->arguments; rest != NULL; argc++) {
		CHECK(argc < ARGUMENTS_MAX - 1);
		argv[argc] = strsep(&rest, " ");
	}
	reset_image(p->image);
	optind = 0;
	end_process(p, p->image->main(argc, argv));
}

void process_start_unit(struct process *p, uint64_t delay_us)
{
	(void)text_format(p->arguments, sizeof p->arguments, "--config /etc/ananta/%s.json", p->name);
	p->is_running = true;
	p->restarts = true;
	p->delay_us = delay_us;
	fiber_start(p, run_main, p);
}

void process_kill(struct process *p)
{
	p->restarts = false;
	end_process(p, EXIT_FAILURE);
}

bool process_await(const struct process *p, uint64_t timeout_us)
{
	if (p->is_running)
		fiber_wait(p, world_us + timeout_us);
	return !p->is_running;
}

int process_run_ctl(const struct server *s, const char *arguments, char **ret_output)
{
	struct process *p = process_of(s, PROGRAM_CTL);
	FILE *const out = stdout;
	FILE *const err = stderr;
	char *complaints;
	size_t n[2];
	trace("%s$ anantactl %s", s->name, arguments);
	stdout = open_memstream(ret_output, &n[0]);
	stderr = open_memstream(&complaints, &n[1]);
	CHECK(text_copy(p->arguments, sizeof p->arguments, arguments));
	p->is_running = true;
	fiber_start(p, run_main, p);
	CHECK(process_await(p, COMMAND_US));
	(void)fclose(stdout);
	(void)fclose(stderr);
	stdout = out;
	stderr = err;
	trace("%sexit code %d", complaints, p->status);
	free(complaints);
	return p->status;
}

// ---- SIGTERM ----

INTERPOSE(int, uv_signal_start, uv_signal_t *handle, uv_signal_cb callback, int number)
{
	handle->signal_cb = callback;
	if (number == SIGTERM)
		current_process->on_sigterm = handle;
	return 0;
}

static void deliver_sigterm(uv_async_t *async)
{
	uv_signal_t *handle = current_process->on_sigterm;
	uv_close((uv_handle_t *)async, (uv_close_cb)free);
	if (!uv_is_closing((uv_handle_t *)handle))
		handle->signal_cb(handle, SIGTERM);
}

void process_terminate(struct process *p)
{
	p->restarts = false;
	if (p->on_sigterm == NULL) {
		process_kill(p);
		return;
	}
	uv_async_t *async = malloc(sizeof *async);
	CHECK(async != NULL && uv_async_init(p->on_sigterm->loop, async, deliver_sigterm) == 0);
	uv_async_send(async);
}
