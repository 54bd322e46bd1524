// What it costs a mux to probe the paths to its hosts: all that its programs do for it but for the port's driver and the timer, over a
// minute of virtual time. Each host has addresses of both families, and some get tenants' packets all the time.
//
//   path-probes-bench [--hosts N] [--used N]
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "mux/core/health/path_probes.h"
#include "mux/core/path/host_probe.h"
#include "mux/core/tables/tables_pair.h"
#include "tests/support/packet_builder.h"
#include "tests/support/vip_builder.h"

enum {
	PROBES_MAX = 1000,
	SECONDS = 60,
	FRAME_BYTES = ETH_BYTES + IP6_BYTES + sizeof(struct udp_header) + PATH_MESSAGE_BYTES
};

static struct store store;
static struct tables_pair pair;
static struct mux_worker worker;
static struct path_notes answers;
static struct vip_counters vips;
static uint32_t n_hosts = 10000;
static uint32_t n_used = 300;

// Frames that the hosts send back, made beside the clock.
static struct mux_frame frames[PROBES_MAX];
static uint8_t bytes[PROBES_MAX][FRAME_BYTES];

static uint64_t cpu_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void put(struct change c)
{
	CHECK(store_apply(&store, &c) == 0);
}

static void make_mux(struct addr_handles *handles)
{
	struct mux_settings settings = {
		.mac = TEST_MAC_B, .address = test_ip4("10.255.0.1"), .has_address6 = true, .handles = handles, .mtu = 1600
	};
	const struct tables_change all = { .is_all = true };
	const struct lease_list none = { 0 };
	const struct tables_update update = {
		.store = &store, .change = &all, .leases = &none, .replaces_leases = true, .handles = handles
	};
	uint32_t n_ignored;
	memcpy(settings.address6, test_ip6("2001:db8::ffff"), sizeof settings.address6);
	put((struct change){ .key = { .kind = OBJECT_CLUSTER }, .cluster = { .cluster_id = 1, .hash_seed = 42 } });
	put((struct change){ .key = { .kind = OBJECT_KEYS }, .keys = { .signing = { 3, "the key of tests" } } });
	for (uint32_t i = 0; i < n_hosts; i++) {
		char name[NAME_BYTES];
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(name, sizeof name, "host%05u", i);
		(void)text_format(addr, sizeof addr, "10.0.%u.%u", i / 250, i % 250 + 1);
		struct change host = test_put_node(OBJECT_HOST, name, addr);
		(void)text_format(addr, sizeof addr, "2001:db8::%x", i + 1);
		host.node.addr6 = test_addr(addr);
		host.node.answers_probes = true;
		put(host);
	}
	mux_worker_init(&worker, &settings, &vips, mono_from_us(1000000));
	CHECK(neighbor_table_insert(&worker.neighbors, test_ip4("10.0.0.1")));
	CHECK(neighbor_table_insert6(&worker.neighbors6, test_ip6("fe80::1")));
	worker.neighbors.entries[0].has_mac = worker.neighbors6.entries[0].has_mac = true;
	worker.path_answers = &answers;
	tables_pair_init(&pair);
	CHECK(tables_pair_prepare(&pair, &update, &n_ignored) == 0);
	tables_pair_turn(&pair, &update);
}

// What the host says to a probe that came straight.
static void answer(uint32_t i, const struct path_note *probe, uint32_t second)
{
	const bool is_ip6 = !pin_addr_is_ip4(&probe->addr);
	const struct pin_addr mux =
		is_ip6 ? pin_addr_from_ip6(worker.settings.address6) : pin_addr_from_ip4(worker.settings.address);
	const uint32_t host = (probe->cookie & 0xffffff) / PATH_FAMILIES;
	const struct path_probe p = { .kind = PATH_ANSWER,
		                          .key_id = 3,
		                          .cluster_id = 1,
		                          .stamp_us = probe->stamp_us,
		                          .sender = probe->addr,
		                          .cookie = probe->cookie,
		                          .load = host < n_used ? second : 0 };
	if (is_ip6)
		eth_write_ip6(bytes[i], &TEST_MAC_B, &TEST_MAC_A);
	else
		eth_write_ip4(bytes[i], &TEST_MAC_B, &TEST_MAC_A);
	path_probe_write(&p, pair.live->keys.signing.bytes, &mux, path_probe_packet_bytes(is_ip6), bytes[i] + ETH_BYTES);
	frames[i] = (struct mux_frame){ .data = bytes[i], .len = ETH_BYTES + path_probe_packet_bytes(is_ip6) };
}

int main(int argc, char **argv)
{
	static struct path_note probes[PROBES_MAX];
	static uint8_t frame[HOST_PROBE_FRAME_BYTES];
	struct path_probes paths;
	struct addr_handles *handles = addr_handles_create();
	struct mono_time now = mono_from_us(1000000);
	uint64_t ns = 0;
	uint64_t n_sent = 0;
	uint64_t value;
	for (int i = 1; i + 1 < argc; i += 2) {
		CHECK(text_parse_u64(argv[i + 1], 0, LIMIT_HOSTS, &value));
		*(strcmp(argv[i], "--hosts") == 0 ? &n_hosts : &n_used) = (uint32_t)value;
	}
	make_mux(handles);
	path_probes_init(&paths, true, true, now);
	CHECK(path_probes_update(&paths, &store) == 0);
	for (uint32_t step = 0, n = 0; step < 2 * SECONDS * 10; step++) { // the first half only gets to know them
		const uint64_t before = cpu_ns();
		struct path_note note;
		now = mono_add_us(now, PATH_PROBES_STEP_US);
		for (uint32_t i = 0; i < n; i++)
			mux_pipeline_one(&worker, pair.live, &frames[i]);
		while (path_notes_take(&answers, &note))
			path_probes_on_answer(&paths, &note, now);
		n = path_probes_step(&paths, now, probes, PROBES_MAX);
		for (uint32_t i = 0; i < n; i++)
			CHECK(host_probe_write(&worker, pair.live, &probes[i], frame) > 0);
		if (step >= SECONDS * 10) {
			ns += cpu_ns() - before;
			n_sent += n;
		}
		for (uint32_t i = 0; i < n; i++)
			answer(i, &probes[i], step / 10);
	}
	CHECK(paths.counters.lost == 0 && n_sent > 0);
	printf("%u hosts, %u of them used: %.0f probes a second, %.2f us each, %.3f %% of a core\n", n_hosts, n_used,
	       (double)n_sent / SECONDS, (double)ns / 1000 / (double)n_sent, (double)ns / 1e9 / SECONDS * 100);
	path_probes_fini(&paths);
	tables_pair_fini(&pair);
	store_fini(&store);
	addr_handles_destroy(handles);
	return EXIT_SUCCESS;
}
