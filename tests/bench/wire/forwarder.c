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

static struct word path_of(const struct forwarder *f, const struct world *world, const char *suffix)
{
	struct word path;
	(void)text_format(path.text, sizeof path.text, "%s/forwarder%u.%s", world->cluster.dir, f->idx, suffix);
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

static struct word word_of(uint32_t number)
{
	struct word word;
	(void)text_format(word.text, sizeof word.text, "%u", number);
	return word;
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

static void connect_wire(struct forwarder *f, struct world *world, bool is_ovs)
{
	const struct world_options *o = &world->options;
	const struct word socket = path_of(f, world, "sock");
	struct error err = { 0 };
	for (uint32_t i = 1; memif_client_connect(&f->memif, socket.text, o->n_workers, is_ovs, ATTEMPT_MS, &err) != 0;
	     i++) {
		if (waitpid(f->pid, NULL, WNOHANG) != 0)
			fail(f, world, "the program has ended");
		if (i == ATTEMPTS)
			fail(f, world, err.text);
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
	fail(f, world, "the program forwards nothing");
}

// This also fills the caches of OVS.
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
		fail(f, world, fault);
	const struct spread spread = verifier_spread(&v);
	fprintf(stderr, "%s: adds %u bytes, and sends %u flows to %u of %u DIPs. The busiest has %.2f times its share\n",
	        f->name, f->wire.added_bytes, f->n_flows, spread.n_used, n_dips,
	        (double)spread.n_most * n_dips / f->n_flows);
	verifier_fini(&v);
}

// All muxes share the namespace, so each has its own address, devices and routing table.
static void write_mux_config(const struct forwarder *f, struct world *world, const char *path)
{
	const uint32_t i = f->idx;
	const struct word tls = path_of(f, world, "tls");
	char identity[64];
	(void)text_format(identity, sizeof identity, "mux/mux%u", i);
	test_pki_write(tls.text, identity);
	FILE *file = fopen(path, "we");
	if (file == NULL)
		fail(f, world, "cannot write the configuration");
	fprintf(file,
	        "{ \"name\": \"mux%u\", \"address\": \"10.0.0.%u/24\", \"tap\": \"mux%u\", \"gateways\": [\"10.0.0.1\"],\n"
	        "  \"uplink\": { \"device\": \"%s\" }, \"routes\": { \"interface\": \"vip%u\", \"table\": %u },\n"
	        "  \"managers\": [\"%s\"], \"tls\": \"%s\", \"watchdog_ms\": 0, \"workers\": %u",
	        i, 31 + i, i, device_of(f, world).text, i, 100 + i, world->cluster.managers[0].api, tls.text,
	        world->options.n_workers);
	fprintf(file, ",\n  \"eal\": [\"%s\", \"--no-shconf\", \"-m\", \"%u\", \"--lcores\", \"%s\"] }\n",
	        memory_option(world), 64 * world->options.n_workers, lcores_of(world).text);
	fclose(file);
}

void forwarder_start_mux(struct forwarder *f, struct world *world, const char *program)
{
	f->idx = world->n_forwarders++;
	const struct word config = path_of(f, world, "json");
	write_mux_config(f, world, config.text);
	spawn(f, world, (const char *[]){ program, "--config", config.text, NULL });
	connect_wire(f, world, false);
	wait_until_balancing(f, world);
}

void forwarder_start_ovs(struct forwarder *f, struct world *world, const char *settings)
{
	const struct world_options *o = &world->options;
	f->idx = world->n_forwarders++;
	spawn(f, world,
	      (const char *[]){ "unshare", "--net", OVS_SCRIPT, path_of(f, world, "ovs").text, device_of(f, world).text,
	                        memory_option(world), word_of(o->n_workers).text, word_of(o->n_vips).text,
	                        word_of(o->n_dips).text, settings, NULL });
	connect_wire(f, world, true);
	wait_until_balancing(f, world);
}

void forwarder_start_testpmd(struct forwarder *f, struct world *world)
{
	f->idx = world->n_forwarders++;
	const struct word n = word_of(world->options.n_workers);
	const char *allocation = world->options.has_hugepages ? "--mp-alloc=native" : "--mp-alloc=anon";
	// It packs its buffers as the mux does. Without a period for statistics, it would end with its standard input.
	// clang-format off
	spawn(f, world, (const char *[]){
		"dpdk-testpmd", memory_option(world), "--no-shconf", "--no-pci", "--no-telemetry", "-m", "256",
		"--lcores", lcores_of(world).text, "--vdev", device_of(f, world).text, "--",
		"--forward-mode=macswap", "--nb-cores", n.text, "--rxq", n.text, "--txq", n.text, "--disable-link-check",
		"--no-mlockall", "--total-num-mbufs=8192", allocation, "--stats-period=3600",
		world->options.has_hugepages ? NULL : "--no-iova-contig", NULL });
	// clang-format on
	connect_wire(f, world, false);
	wait_until_forwarding(f, world, NULL);
}

void forwarder_stop(struct forwarder *f)
{
	wire_fini(&f->wire);
	waits_close(&f->waits);
	memif_client_close(&f->memif);
	kill(f->pid, SIGKILL);
	waitpid(f->pid, NULL, 0);
}
