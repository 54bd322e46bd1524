// What managers of different versions must come to from the same commands (tests/support/contract.h): the same ports for the same DIP, the
// same bytes of the whole state, and so the same digest, by which `anantactl cluster status --digest` compares them.
#include "tests/support/contract.h"

#include <stdio.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

static const struct {
	const char *command;
	uint64_t digest; // of the state after it
} rows[] = {
	{ "cluster 7 ; manager 4 10.0.0.14:7400 10.0.0.14:7401", 0xc5e1ac17967d31d3ull },
	{ "mux mux1 10.0.0.31 2001:db8::31 ; mux mux2 10.0.0.32 ; host host1 10.0.0.21 ; host host2 10.0.0.22",
	  0x476dc847b58edd70ull },
	{ "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02 "
	  "via=2001:db8:1::12",
	  0x0a5022813e15f9c5ull },
	{ "dip 2001:db8:1::8 host2 vm8 if8 02:00:00:00:00:08", 0xf43516f967833abaull },
	{ "author operator/alice ; vip 203.0.113.10 shop drain_s=60 web tcp 80 10.1.1.11:8080*2 10.1.1.12:8080",
	  0x8729757335827d07ull },
	{ "vip 2001:db8:f::10 shop web tcp 80 [2001:db8:1::8]:8080*2", 0x13a3b836b7f7130dull },
	{ "vip 203.0.113.10 shop drain_s=60 web tcp 80 10.1.1.12:8080*2 10.1.1.11:8080",
	  0xbd140c714874c7fbull }, // begins a generation
	{ "vip 203.0.113.20 out snat size=16 first=2048 prealloc=0 max=64 idle=60 10.1.1.11 10.1.1.12",
	  0xf6f202aaba104e3eull },
	{ "request 10.1.1.11 7 16 ; request 10.1.1.12 8 32", 0x04ca713678f42570ull },
	{ "drain 10.1.1.12 ; gone host2 cause=silent ; muxdrain mux1 ; event mux-up mux1", 0x1e9b13c3eaf60a36ull },
	{ "revoke 10.1.1.12", 0xf5a098c4b80d78d9ull },
};

static uint64_t digest_of(const struct cluster_state *s)
{
	struct state_snapshot all;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(cluster_state_get_snapshot(s, &all), 0);
	ck_assert_int_eq(snapshot_encode(&all, &bytes, &n), 0);
	const uint64_t digest = hash_bytes(bytes, n, 0); // as manager/io/server/image_streams.c says it
	state_snapshot_fini(&all);
	struct store store;
	store_init(&store);
	ck_assert_int_eq(snapshot_decode_store(bytes, n, &store, &all, NULL), 0);
	ck_assert(store_equal(&store, &s->store));
	memory_free(bytes);
	ck_assert_int_eq(snapshot_encode_store(&store, &all, &bytes, &n), 0);
	ck_assert_uint_eq(hash_bytes(bytes, n, 0), digest);
	store_fini(&store);
	state_snapshot_fini(&all);
	memory_free(bytes);
	return digest;
}

START_TEST(the_state_after_each_command)
{
	struct cluster_state s;
	ck_assert_int_eq(cluster_state_init(&s), 0);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		(void)must_apply_at(&s, TEST_TIME_MS + i * 1000, rows[i].command, NULL);
		ck_assert_answer(rows[i].command, digest_of(&s), rows[i].digest);
	}
	cluster_state_fini(&s);
}
END_TEST

// First the ranges that nobody had, in their scrambled order.
START_TEST(ports_are_leased_in_the_same_order)
{
	static const struct {
		const char *vip;
		uint32_t range_size;
		uint64_t seed;
		const char *first_ports;
	} pools[] = {
		{ "203.0.113.20", 8, 42,
		  "3608 21008 38512 1136 6800 49272 45256 28216 61216 7264 30688 6440 51384 52104 35064 48912" },
		{ "203.0.113.20", 64, 0x123456789abcdef0ull,
		  "47744 13888 56832 48320 10560 60544 28096 15360 2624 30400 4992 45120 28160 256 58688 23424" },
		{ "2001:db8::20", 1024, 42,
		  "46080 51200 14336 22528 27648 5120 44032 49152 57344 52224 29696 3072 63488 6144 59392 54272" },
	};
	for (size_t i = 0; i < sizeof pools / sizeof *pools; i++) {
		const struct ip_addr vip = addr_of(pools[i].vip);
		const struct ip_addr dip = addr_of("10.1.1.11");
		const struct snat_now now = { .ms = TEST_TIME_MS, .quarantine_ms = 60000 };
		struct snat_pool *pool;
		char ports[256] = "";
		ck_assert_int_eq(snat_pool_create(&vip, pools[i].range_size, pools[i].seed, &pool), 0);
		struct snat_holder *holder = snat_pool_insert_holder(pool, &dip);
		for (uint32_t k = 0; k < 16; k++) {
			struct lease lease;
			ck_assert_int_eq(snat_pool_grant(pool, holder, 1, now, 1, &lease), 0);
			const size_t at = strlen(ports);
			snprintf(ports + at, sizeof ports - at, at == 0 ? "%u" : " %u", lease.first_port);
		}
		ck_assert_answer_text(pools[i].vip, ports, pools[i].first_ports);
		snat_pool_unref(pool);
	}
}
END_TEST

SUITE_MAIN("manager contract", the_state_after_each_command, ports_are_leased_in_the_same_order)
