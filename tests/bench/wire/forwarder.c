#include "tests/bench/wire/forwarder.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/text.h"
#include "tests/support/test_pki.h"

enum { ATTEMPT_MS = 100, ATTEMPTS = 200, LOG_TAIL_BYTES = 1000 };

struct word {
	char text[256];
};

static struct word path_of(const struct world *world, const char *suffix)
{
	struct word path;
	(void)text_format(path.text, sizeof path.text, "%s/mux.%s", world->cluster.dir, suffix);
	return path;
}

static struct word device_of(const struct world *world)
{
	struct word device;
	(void)text_format(
		device.text, sizeof device.text,
		"net_memif0,role=server,id=0,bsize=%u,rsize=%u,mac=02:00:00:00:00:02,socket-abstract=no,socket=%s",
		MEMIF_FRAME_BYTES, MEMIF_SLOTS_LOG2, path_of(world, "sock").text);
	return device;
}

static const char *memory_option(const struct world *world)
{
	return world->options.has_hugepages ? "--in-memory" : "--no-huge";
}

static struct word lcores_of(const struct world *world)
{
	const uint32_t n = world->options.n_workers;
	struct word lcores;
	if (world->options.is_pinned)
		(void)text_format(lcores.text, sizeof lcores.text, "0-%u", n);
	else
		(void)text_format(lcores.text, sizeof lcores.text, "(0-%u)@(0-%ld)", n, sysconf(_SC_NPROCESSORS_ONLN) - 1);
	return lcores;
}

[[noreturn]] static void fail(struct world *world, const char *why)
{
	char tail[LOG_TAIL_BYTES];
	FILE *log = fopen(path_of(world, "log").text, "re");
	fprintf(stderr, "wire-bench: mux: %s\n", why);
	if (log != NULL) {
		(void)fseek(log, -LOG_TAIL_BYTES, SEEK_END); // a shorter log is read from its start
		fwrite(tail, 1, fread(tail, 1, sizeof tail, log), stderr);
		fclose(log);
	}
	world_end(world);
	exit(1);
}

static void spawn(struct forwarder *f, struct world *world, const char *const *argv)
{
	const pid_t parent = getpid();
	f->pid = fork();
	if (f->pid < 0)
		fail(world, strerror(errno));
	if (f->pid > 0)
		return;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	const int log = open(path_of(world, "log").text, O_CREAT | O_APPEND | O_WRONLY | O_CLOEXEC, 0600);
	if (log < 0 || getppid() != parent)
		_exit(1);
	dup2(log, STDOUT_FILENO);
	dup2(log, STDERR_FILENO);
	setenv("RUNTIME_DIRECTORY", world->cluster.dir, 1);
	execvp(argv[0], (char *const *)argv);
	fprintf(stderr, "cannot run %s: %s\n", argv[0], strerror(errno));
	_exit(127);
}

static void connect_wire(struct forwarder *f, struct world *world)
{
	const struct world_options *o = &world->options;
	const struct word socket = path_of(world, "sock");
	struct error err = { 0 };
	for (uint32_t i = 1; memif_client_connect(&f->memif, socket.text, o->n_workers, ATTEMPT_MS, &err) != 0; i++) {
		if (waitpid(f->pid, NULL, WNOHANG) != 0)
			fail(world, "the program has ended");
		if (i == ATTEMPTS)
			fail(world, err.text);
	}
	wire_init(&f->wire, &f->memif, &f->waits, (struct flows){ .n = f->n_flows, .n_vips = o->n_vips });
}

// A mux first needs its configuration and its gateway's MAC address.
static void wait_until_forwarding(struct forwarder *f, struct world *world, struct verifier *verifier)
{
	struct wire_figures figures;
	for (uint32_t i = 0; i < ATTEMPTS; i++) {
		wire_run(&f->wire, &(struct wire_load){ .pps = 10000, .ms = ATTEMPT_MS, .verifier = verifier }, &figures);
		if (figures.n_forwarded > figures.n_sent * 9 / 10) {
			waits_open(&f->waits, f->pid); // the workers exist by now
			return;
		}
	}
	fail(world, "the program forwards nothing");
}

static void wait_until_balancing(struct forwarder *f, struct world *world)
{
	const uint32_t n_dips = world->options.n_dips;
	struct verifier v;
	struct wire_figures figures;
	verifier_init(&v, f->wire.flows, n_dips);
	wait_until_forwarding(f, world, &v);
	for (uint32_t i = 0; i < ATTEMPTS && !verifier_is_done(&v); i++)
		wire_run(&f->wire, &(struct wire_load){ .ms = ATTEMPT_MS, .is_windowed = true, .verifier = &v }, &figures);
	const char *fault = verifier_fault(&v);
	if (fault != NULL)
		fail(world, fault);
	const struct spread spread = verifier_spread(&v);
	fprintf(stderr, "mux: adds %u bytes, and sends %u flows to %u of %u DIPs. The busiest has %.2f times its share\n",
	        f->wire.added_bytes, f->n_flows, spread.n_used, n_dips, (double)spread.n_most * n_dips / f->n_flows);
	verifier_fini(&v);
}

static void write_mux_config(struct world *world, const char *path)
{
	const struct word tls = path_of(world, "tls");
	test_pki_write(tls.text, "mux/mux0");
	FILE *file = fopen(path, "we");
	if (file == NULL)
		fail(world, "cannot write the configuration");
	fprintf(file,
	        "{ \"name\": \"mux0\", \"address\": \"10.0.0.31/24\", \"tap\": \"mux0\", \"gateways\": [\"10.0.0.1\"],\n"
	        "  \"uplink\": { \"device\": \"%s\" }, \"routes\": { \"interface\": \"vip0\", \"table\": 100 },\n"
	        "  \"managers\": [\"%s\"], \"tls\": \"%s\", \"watchdog_ms\": 0, \"workers\": %u",
	        device_of(world).text, world->cluster.managers[0].api, tls.text, world->options.n_workers);
	fprintf(file, ",\n  \"eal\": [\"%s\", \"--no-shconf\", \"-m\", \"%u\", \"--lcores\", \"%s\"] }\n",
	        memory_option(world), 64 * world->options.n_workers, lcores_of(world).text);
	fclose(file);
}

void forwarder_start(struct forwarder *f, struct world *world, const char *program)
{
	const struct word config = path_of(world, "json");
	write_mux_config(world, config.text);
	spawn(f, world, (const char *[]){ program, "--config", config.text, NULL });
	connect_wire(f, world);
	wait_until_balancing(f, world);
}

void forwarder_stop(struct forwarder *f)
{
	wire_fini(&f->wire);
	waits_close(&f->waits);
	memif_client_close(&f->memif);
	kill(f->pid, SIGKILL);
	waitpid(f->pid, NULL, 0);
}
