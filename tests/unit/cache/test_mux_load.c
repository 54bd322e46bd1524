// A mux's filters and its worker under load: on several CPUs, under limits, and with many services.
#include "tests/support/suite.h"

#include "tests/unit/cache/memory.h"
#include "tests/unit/cache/mux_rig.h"

#define VIP "203.0.113.10"
#define CLIENT "198.51.100.7"

static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;

static struct test_frame segment(const char *client, const char *vip, uint8_t flags)
{
	const struct test_tuple t = { .src = client, .dst = vip, .src_port = 40000, .dst_port = 80 };
	return test_tcp(&t, flags, NULL, 60);
}

static void begin(void)
{
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	mux = mux_rig_create(&rig);
	fixture_put_vip(mux, test_letters_vip(VIP, "a"));
	cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, segment(CLIENT, VIP, TCP_ACK));
}

static void end(void)
{
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
}

static void sweep(void)
{
	rig_advance(&rig, CACHE_SWEEP_US);
	mux_cache_update(cache);
}

static void send_on(uint32_t cpu, struct test_frame frame, uint32_t n)
{
	rig.machine.cpu = cpu;
	for (uint32_t i = 0; i < n; i++)
		ck_assert(rig_carries(&rig, frame, 0));
}

START_TEST(each_cpu_counts_and_samples_by_itself_and_the_samples_show_each_clients_share)
{
	begin();
	const struct cache_memory *m = &rig.steering.cache;
	for (uint32_t round = 1; round <= 2; round++) { // the first one has far more samples than slots
		uint64_t n_packets[2] = { 0 };
		uint32_t n_samples = 0;
		send_on(0, segment("198.51.100.8", VIP, TCP_ACK), 1000);
		send_on(1, segment(CLIENT, VIP, TCP_ACK), 3000);
		sweep();
		for (struct sample s; samples_take(&mux_rig_samples, &s); n_samples++)
			n_packets[ip_addr_to_v4(&s.src) == test_ip4(CLIENT)] += s.n;
		ck_assert_uint_le(n_samples, CACHE_SAMPLES);
		ck_assert_uint_eq(n_packets[0] + n_packets[1], 4000);
		ck_assert_double_eq_tol((double)n_packets[1], 3000, 300);
		ck_assert_uint_eq(mux->worker.counters.cached_packets, round * 4000);
		ck_assert_uint_eq(test_cache_counts(m, test_cache_entry(m, CACHE_WRAP), 1)->packets, round * 3000);
	}
	ck_assert_uint_lt(m->cpus[1].n_samples, 3000 + CACHE_SAMPLES);
	end();
}

SUITE_MAIN("mux-load", each_cpu_counts_and_samples_by_itself_and_the_samples_show_each_clients_share)
