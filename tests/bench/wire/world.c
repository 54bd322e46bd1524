#include "tests/bench/wire/world.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/io/netlink/netlink.h"

#define VIP_TEXT_BYTES (64 + 24 * 1000)

static void die(const char *what, const char *why)
{
	fprintf(stderr, "wire-bench: %s: %s\n", what, why);
	exit(1);
}

// ---- the namespace ----

static void enter_namespace(void)
{
	struct netlink *nl;
	struct netlink_link lo;
	struct error err = { 0 };
	if (unshare(CLONE_NEWNET) != 0)
		die("a network namespace of its own", "root is needed");
	if (netlink_open(&nl, &err) != 0 || netlink_get_link(nl, "lo", &lo, &err) != 0 ||
	    netlink_set_up(nl, lo.index, true, &err) != 0)
		die("the loopback interface", err.text);
	netlink_close(nl);
}

// ---- VIPs ----

// `turn` changes which DIPs they are: each is another one's in the next turn.
static void configure_vip(struct world *w, uint32_t vip, uint32_t turn)
{
	static char text[VIP_TEXT_BYTES];
	size_t n = (size_t)snprintf(text, sizeof text, "vip 203.0.113.%u bench web tcp 80", vip);
	for (uint32_t i = 0; i < w->options.n_dips; i++) {
		const uint32_t dip = i + (i == 0 ? turn % 2 * w->options.n_dips : 0);
		n += (size_t)snprintf(text + n, sizeof text - n, " 10.1.%u.%u:8080", dip / 250, 1 + dip % 250);
	}
	(void)cluster_must(&w->cluster, text);
}

// ---- life ----

// On a busy machine, the scheduler would otherwise let the generator share a worker's CPU.
static void pin_generator(void)
{
	cpu_set_t cpus;
	CPU_ZERO(&cpus);
	CPU_SET(0, &cpus);
	if (sched_setaffinity(0, sizeof cpus, &cpus) != 0)
		die("CPU 0", strerror(errno));
}

void world_begin(struct world *w, const struct world_options *options)
{
	memset(w, 0, sizeof *w);
	w->options = *options;
	enter_namespace();
	cluster_begin(&w->cluster, 1);
	(void)cluster_leader(&w->cluster);
	for (uint32_t i = 0; i < options->n_vips; i++)
		configure_vip(w, i, 0);
	if (options->is_pinned)
		pin_generator();
}

void world_end(struct world *w)
{
	cluster_end(&w->cluster);
}

// ---- changes ----

static void *change(void *arg)
{
	struct world *w = arg;
	const struct timespec pause = { .tv_nsec = 1000000000 / w->changes_per_s - 1 };
	while (atomic_load_explicit(&w->is_changing, memory_order_relaxed)) {
		configure_vip(w, w->n_changes % w->options.n_vips, w->n_changes / w->options.n_vips + 1);
		w->n_changes++;
		nanosleep(&pause, NULL);
	}
	return NULL;
}

void world_begin_changes(struct world *w, uint32_t per_s)
{
	w->changes_per_s = per_s;
	if (per_s == 0)
		return;
	atomic_store(&w->is_changing, true);
	if (pthread_create(&w->changer, NULL, change, w) != 0)
		die("changes", "no thread");
}

void world_end_changes(struct world *w)
{
	if (!atomic_exchange(&w->is_changing, false))
		return;
	pthread_join(w->changer, NULL);
}
