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
#include "common/packet/encap.h"
#include "tests/support/test_pki.h"

enum { ATTEMPT_MS = 100, ATTEMPTS = 200, LOG_TAIL_BYTES = 1000 };

struct word {
	char text[256];
};

static struct word path_of(const struct forwarder *f, const struct world *world, const char *suffix)
{
	struct word path;
	(void)text_format(path.text, sizeof path.text, "%s/%s.%s", world->cluster.dir, f->name, suffix);
	return path;
}

static struct word device_of(const struct forwarder *f, const struct world *world)
{
	struct word device;
	(void)text_format(
		device.text, sizeof device.text,
		"net_memif0,role=server,id=0,bsize=%u,rsize=%u,mac=02:00:00:00:00:02,socket-abstract=no,socket=%s",
		MEMIF_FRAME_BYTES, MEMIF_SLOTS_LOG2, path_of(f, world, "sock").text);
	return device;
}

static _Noreturn void fail(const struct forwarder *f, struct world *world, const char *why)
{
	char tail[LOG_TAIL_BYTES];
	FILE *log = fopen(path_of(f, world, "log").text, "re");
	fprintf(stderr, "wire-bench: %s: %s\n", f->name, why);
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
		fail(f, world, strerror(errno));
	if (f->pid > 0)
		return;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	const int log = open(path_of(f, world, "log").text, O_CREAT | O_APPEND | O_WRONLY | O_CLOEXEC, 0600);
	if (log < 0 || getppid() != parent)
		_exit(1);
	dup2(log, STDOUT_FILENO);
	dup2(log, STDERR_FILENO);
	setenv("RUNTIME_DIRECTORY", world->cluster.dir, 1);
	execvp(argv[0], (char *const *)argv);
	fprintf(stderr, "cannot run %s: %s\n", argv[0], strerror(errno));
	_exit(127);
}

static void connect_wire(struct forwarder *f, struct world *world, uint32_t added_bytes)
{
	const struct world_options *o = &world->options;
	const struct word socket = path_of(f, world, "sock");
	struct error err = { 0 };
	for (uint32_t i = 1; memif_client_connect(&f->memif, socket.text, o->n_workers, ATTEMPT_MS, &err) != 0; i++) {
		if (waitpid(f->pid, NULL, WNOHANG) != 0)
			fail(f, world, "the program has ended");
		if (i == ATTEMPTS)
			fail(f, world, err.text);
	}
	waits_open(&f->waits, f->pid);
	wire_init(&f->wire, &f->memif, &f->waits, o->n_vips, o->n_flows);
	f->wire.added_bytes = added_bytes;
}

// A mux first needs its configuration and its gateway's MAC address.
static void wait_until_forwarding(struct forwarder *f, struct world *world)
{
	struct wire_figures figures;
	for (uint32_t i = 0; i < ATTEMPTS; i++) {
		wire_run(&f->wire, &(struct wire_load){ .pps = 10000, .ms = ATTEMPT_MS }, &figures);
		if (figures.n_forwarded > figures.n_sent * 9 / 10)
			return;
	}
	fail(f, world, "the program forwards nothing");
}

// All muxes share the namespace, so each has its own address, devices and routing table.
static void write_mux_config(const struct forwarder *f, struct world *world, const char *path)
{
	const uint32_t i = world->n_muxes++;
	const struct word tls = path_of(f, world, "tls");
	char identity[64];
	(void)text_format(identity, sizeof identity, "mux/%s", f->name);
	test_pki_write(tls.text, identity);
	FILE *file = fopen(path, "we");
	if (file == NULL)
		fail(f, world, "cannot write the configuration");
	fprintf(file,
	        "{ \"name\": \"%s\", \"address\": \"10.0.0.%u/24\", \"tap\": \"mux%u\", \"gateways\": [\"10.0.0.1\"],\n"
	        "  \"uplink\": { \"device\": \"%s\" }, \"routes\": { \"interface\": \"vip%u\", \"table\": %u },\n"
	        "  \"managers\": [\"%s\"], \"tls\": \"%s\", \"watchdog_ms\": 0, \"workers\": %u",
	        f->name, 31 + i, i, device_of(f, world).text, i, 100 + i, world->cluster.managers[0].api, tls.text,
	        world->options.n_workers);
	if (world->options.is_pinned)
		fprintf(file, ",\n  \"eal\": [\"--no-huge\", \"--no-shconf\", \"-m\", \"64\", \"--lcores\", \"0@0,1@1\"]");
	fprintf(file, " }\n");
	fclose(file);
}

void forwarder_start_mux(struct forwarder *f, struct world *world, const char *name, const char *program)
{
	*f = (struct forwarder){ .name = name };
	const struct word config = path_of(f, world, "json");
	write_mux_config(f, world, config.text);
	spawn(f, world, (const char *[]){ program, "--config", config.text, NULL });
	connect_wire(f, world, ENCAP_BYTES);
	wait_until_forwarding(f, world);
}

void forwarder_start_testpmd(struct forwarder *f, struct world *world)
{
	*f = (struct forwarder){ .name = "testpmd" };
	const struct word device = device_of(f, world);
	char n[16];
	char lcores[64] = "0@0,1@1";
	(void)text_format(n, sizeof n, "%u", world->options.n_workers);
	if (!world->options.is_pinned)
		(void)text_format(lcores, sizeof lcores, "(0-%s)@(0-%ld)", n, sysconf(_SC_NPROCESSORS_ONLN) - 1);
	// It packs its buffers as the mux does. Without a period for statistics, it would end with its standard input.
	// clang-format off
	spawn(f, world, (const char *[]){
		"dpdk-testpmd", "--no-huge", "--no-shconf", "--no-pci", "--no-telemetry", "-m", "256", "--lcores", lcores,
		"--vdev", device.text, "--",
		"--forward-mode=macswap", "--nb-cores", n, "--rxq", n, "--txq", n, "--disable-link-check", "--no-mlockall",
		"--total-num-mbufs=8192", "--mp-alloc=anon", "--no-iova-contig", "--stats-period=3600", NULL });
	// clang-format on
	connect_wire(f, world, 0);
	wait_until_forwarding(f, world);
}

void forwarder_stop(struct forwarder *f)
{
	wire_fini(&f->wire);
	waits_close(&f->waits);
	memif_client_close(&f->memif);
	kill(f->pid, SIGKILL);
	waitpid(f->pid, NULL, 0);
}
