// What every mux and every agent of a cluster must compute alike, whatever their versions (tests/support/contract.h): the hash of a
// flow, its bucket, whose bucket that is, and whose it was.
#include "tests/support/contract.h"

#include <stdio.h>

#include "common/base/memory.h"
#include "common/model/flow_hash.h"
#include "common/model/history.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

START_TEST(hashes_of_bytes_and_words)
{
	static const struct {
		const char *bytes;
		size_t n;
		uint64_t seed;
		uint64_t hash;
	} rows[] = {
		{ "", 0, 0, 0 },
		{ "a", 1, 0, 0x0e6740f6c17a9ce0ull },
		{ "a", 1, 1, 0x84729f6e33a6e256ull },
		{ "ananta-1", 8, 42, 0xf083cb6e3d3ac287ull },
		{ "two words and a rest", 20, 42, 0xc9b9e017b7fd280cull },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_answer(rows[i].bytes, hash_bytes(rows[i].bytes, rows[i].n, rows[i].seed), rows[i].hash);
	ck_assert_answer("mix of 1", hash_mix64(1), 0xb456bcfc34c2cb2cull);
	ck_assert_answer("mix", hash_mix64(0x0123456789abcdefull), 0x87cbfbfe89022ceaull);
}
END_TEST

struct flow_answer {
	const char *src;
	const char *dst;
	uint16_t src_port;
	uint16_t dst_port;
	uint8_t protocol;
	uint64_t seed;
	uint64_t hash;
	uint32_t buckets[3]; // of tables of 1009, 1009 << 4 and 1009 << 9 buckets
};

static uint64_t hash_of(const struct flow_answer *f)
{
	const struct ip_addr src = test_addr(f->src);
	const struct ip_addr dst = test_addr(f->dst);
	const be16 src_port = be16_from(f->src_port);
	const be16 dst_port = be16_from(f->dst_port);
	const struct flow_hash_key plain = flow_hash_key_of(f->seed, false);
	if (!ip_addr_is_v4(&src))
		return flow_hash_ip6(src.bytes, dst.bytes, src_port, dst_port, f->protocol, &plain);
	return flow_hash_v4(ip_addr_to_v4(&src), ip_addr_to_v4(&dst), src_port, dst_port, f->protocol, f->seed);
}

START_TEST(hashes_and_buckets_of_flows)
{
	static const struct flow_answer rows[] = {
		{ "198.51.100.7", "203.0.113.10", 40000, 80, 6, 42, 0xf53ce60d63f4d7e0ull, { 966, 15465, 494890 } },
		{ "198.51.100.7", "203.0.113.10", 40001, 80, 6, 42, 0xa1036fccabac402aull, { 634, 10153, 324925 } },
		{ "198.51.100.7", "203.0.113.10", 40000, 80, 17, 42, 0x6998ff0ed93c7e2aull, { 416, 6659, 213096 } },
		{ "203.0.113.10", "198.51.100.7", 80, 40000, 6, 42, 0xf70eb53f06539049ull, { 973, 15580, 498561 } },
		{ "198.51.100.7",
		  "203.0.113.10",
		  40000,
		  80,
		  6,
		  0x123456789abcdef0ull,
		  0x8160f462a73f6072ull,
		  { 509, 8158, 261086 } },
		{ "198.51.100.7", "203.0.113.10", 0, 0, 47, 42, 0x7705e350038fc481ull, { 469, 7505, 240188 } },
		{ "2001:db8:9::7", "2001:db8::10", 40000, 443, 6, 42, 0x03e0f40365486c3aull, { 15, 244, 7827 } },
		{ "2001:db8:9::7", "2001:db8::10", 40001, 443, 6, 42, 0x7f537e944b221f8aull, { 501, 8029, 256944 } },
		{ "2001:db8:9::7", "2001:db8::10", 40000, 443, 17, 42, 0xe549b730a7fa912cull, { 903, 14459, 462703 } },
		{ "2001:db8::10", "2001:db8:9::7", 443, 40000, 6, 42, 0xa466214827775ea5ull, { 647, 10367, 331757 } },
		{ "2001:db8:9::7",
		  "2001:db8::10",
		  40000,
		  443,
		  6,
		  0x123456789abcdef0ull,
		  0xd64c17993c79166aull,
		  { 844, 13514, 432451 } },
		{ "2001:db8:9:1:2:3:4:5", "2001:db8::10", 0, 0, 50, 42, 0xe6153ded3255b813ull, { 906, 14509, 464307 } },
		// of all flows of a client, with client affinity
		{ "198.51.100.7", "203.0.113.10", 0, 0, 0, 42, 0x928af03d59ad21faull, { 577, 9241, 295723 } },
		{ "2001:db8:9::7", "2001:db8::10", 0, 0, 0, 42, 0x0f9de7570f7f8480ull, { 61, 984, 31514 } },
	};
	static const uint32_t sizes[3] = { 1009, 1009 << 4, 1009 << 9 };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char what[32];
		snprintf(what, sizeof what, "flow %zu", i);
		const uint64_t hash = hash_of(&rows[i]);
		ck_assert_answer(what, hash, rows[i].hash);
		for (uint32_t k = 0; k < 3; k++)
			ck_assert_answer(what, flow_bucket(hash, sizes[k]), rows[i].buckets[k]);
	}
}
END_TEST

// ---- Maglev ----

START_TEST(table_sizes)
{
	static const uint32_t rows[][2] = { { 1, 1009 },         { 10, 1009 },        { 11, 1009 << 2 },
		                                { 40, 1009 << 2 },   { 41, 1009 << 4 },   { 161, 1009 << 4 },
		                                { 162, 1009 << 6 },  { 645, 1009 << 6 },  { 646, 1009 << 8 },
		                                { 2583, 1009 << 8 }, { 2584, 1009 << 9 }, { 4096, 1009 << 9 } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_uint_eq(maglev_table_size(rows[i][0]), rows[i][1]);
}
END_TEST

enum weights { EQUAL, RISING, ONE_IS_HEAVY };

static uint16_t weight_of(enum weights weights, uint32_t i)
{
	if (weights == RISING)
		return (uint16_t)(1 + i % 7);
	return weights == ONE_IS_HEAVY && i == 0 ? 100 : 1;
}

// n DIPs from 10.1.0.1 or 2001:db8:1::1 on, beginning behind the first `skip`.
static struct maglev_member *make_members(uint32_t n, uint32_t skip, bool is_ip6, enum weights weights)
{
	struct maglev_member *members = memory_array(n, sizeof *members);
	ck_assert_ptr_nonnull(members);
	for (uint32_t i = 0; i < n; i++) {
		const uint32_t number = 1 + skip + i;
		members[i].dip = is_ip6 ? test_addr("2001:db8:1::") : ip_addr_from_v4(be32_from(0x0a010000u + number));
		if (is_ip6)
			store32(members[i].dip.bytes + 12, be32_from(number));
		members[i].weight = weight_of(weights, i);
	}
	return members;
}

START_TEST(whole_maglev_tables)
{
	static const struct {
		uint32_t n;
		bool is_ip6;
		enum weights weights;
		uint64_t digest;
	} rows[] = {
		{ 1, false, EQUAL, 0xb103efe9f72b196dull },         { 2, false, EQUAL, 0x1961cfaf1734fe1dull },
		{ 3, false, RISING, 0x37f9494554f7cfecull },        { 10, false, EQUAL, 0x71f98f04e657d1a5ull },
		{ 10, true, EQUAL, 0xc5ec8f092ae2ed25ull },         { 11, false, EQUAL, 0x5a9dd52e2ba399fcull },
		{ 40, false, ONE_IS_HEAVY, 0xff357b8e7767a2caull }, { 100, true, RISING, 0xd4640d2755f1dcfdull },
		{ 600, false, RISING, 0x637ed58ba240c690ull },      { 1000, false, EQUAL, 0xcf4dbbbf61f48a21ull },
		{ 4096, false, EQUAL, 0x3880fb90bb250391ull },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char what[64];
		snprintf(what, sizeof what, "table %zu, of %u DIPs", i, rows[i].n);
		const uint32_t n_slots = maglev_table_size(rows[i].n);
		struct maglev_member *members = make_members(rows[i].n, 0, rows[i].is_ip6, rows[i].weights);
		uint16_t *slots = memory_array(n_slots, sizeof *slots);
		ck_assert_int_eq(maglev_build(members, rows[i].n, slots, n_slots), 0);
		ck_assert_answer(what, contract_digest(slots, n_slots * sizeof *slots), rows[i].digest);
		memory_free(slots);
		memory_free(members);
	}
}
END_TEST

// ---- earlier owners ----

// Version 0.1 knows the first four owners of a bucket, which hosts compare (hostagent/core/chain/chain.c).
static uint64_t digest_of_first(const struct owner_history *o)
{
	enum { N_FIRST = 4 };
	uint16_t(*first)[N_FIRST] = memory_array(o->n_buckets, sizeof *first);
	for (uint32_t b = 0; b < o->n_buckets; b++)
		memcpy(first[b], o->owners[b], sizeof *first);
	uint64_t digest = contract_digest(first, o->n_buckets * sizeof *first);
	memory_free(first);
	return digest;
}

// Generations of 1 to 12 DIPs, of which some went and came again: tables of two sizes.
START_TEST(owners_of_buckets_over_generations)
{
	static const struct {
		uint32_t n;
		uint32_t skip;
	} generations[] = { { 5, 0 }, { 12, 0 }, { 11, 1 }, { 3, 4 }, { 6, 2 } };
	struct generation g[5];
	const struct endpoint_history history = { .port = 80, .protocol = 6, .n_generations = 5, .generations = g };
	struct ip_addr gone[] = { test_addr("10.1.0.4"), test_addr("10.1.0.9") };
	struct vip_history vip = { .vip = test_addr("203.0.113.10"), .gone = gone };
	static const uint64_t digests[3] = { 0x6364915d484ef7c7ull, 0x2eab614cf41a1900ull,
		                                 0x055189a6b2ba7d38ull }; // with the first n that are gone
	static const uint64_t whole_digests[3] = { 0x5ab8019a5e309f5full, 0x2ea3330659b36fe7ull, 0x7c0a7207b7ff4a27ull };
	for (uint32_t i = 0; i < 5; i++)
		g[i] = (struct generation){ .since_ms = i + 1,
			                        .n_members = generations[i].n,
			                        .members = make_members(generations[i].n, generations[i].skip, false, EQUAL) };
	for (vip.n_gone = 0; vip.n_gone <= 2; vip.n_gone++) {
		struct owner_history owners;
		char what[32];
		snprintf(what, sizeof what, "%u gone", vip.n_gone);
		ck_assert_int_eq(owner_history_build(&vip, &history, &owners), 0);
		ck_assert_uint_eq(owners.n_buckets, 1009 << 2);
		ck_assert_answer(what, digest_of_first(&owners), digests[vip.n_gone]);
		ck_assert_answer(what, contract_digest(owners.owners, owners.n_buckets * sizeof *owners.owners),
		                 whole_digests[vip.n_gone]);
		owner_history_fini(&owners);
	}
	for (uint32_t i = 0; i < 5; i++)
		memory_free(g[i].members);
}
END_TEST

START_TEST(the_keyed_hash_of_ipv6)
{
	const struct ip_addr src = test_addr("2001:db8:9::7");
	const struct ip_addr dst = test_addr("2001:db8::10");
	ck_assert_answer("seed 42", flow_hash_v6(src.bytes, dst.bytes, be16_from(40000), be16_from(443), 6, 42),
	                 0x37a2cd7dd6bdd08bull);
	ck_assert_answer("a client", flow_hash_v6(src.bytes, dst.bytes, 0, 0, 0, 0x123456789abcdef0ull),
	                 0xc0834f8533172276ull);
}
END_TEST

static uint32_t n_buckets_of_prefixes(uint64_t identifier, const struct flow_hash_key *key)
{
	bool is_used[256] = { false };
	struct ip_addr src = test_addr("2001:db8:ffff::");
	const struct ip_addr dst = test_addr("2001:db8::10");
	uint32_t n = 0;
	memcpy(src.bytes + 8, &identifier, sizeof identifier);
	for (uint32_t i = 0; i < 8192; i++) {
		src.bytes[6] = (uint8_t)(i >> 8);
		src.bytes[7] = (uint8_t)i;
		const uint32_t bucket = flow_bucket(flow_hash_ip6(src.bytes, dst.bytes, 0x1111, 0x5000, 6, key), 256);
		n += !is_used[bucket];
		is_used[bucket] = true;
	}
	return n;
}

START_TEST(no_public_identifier_cancels_the_keyed_hash)
{
	const uint64_t weak[] = { 0xa0761d6478bd642full, ~0xa0761d6478bd642full };
	for (uint64_t seed = 1; seed <= 8; seed++) {
		const struct flow_hash_key plain = flow_hash_key_of(hash_mix64(seed), false);
		const struct flow_hash_key keyed = flow_hash_key_of(hash_mix64(seed), true);
		for (size_t i = 0; i < 2; i++) {
			ck_assert_uint_eq(n_buckets_of_prefixes(weak[i], &plain), 1);
			ck_assert_uint_eq(n_buckets_of_prefixes(weak[i], &keyed), 256);
		}
	}
}
END_TEST

SUITE_MAIN("model contract", hashes_of_bytes_and_words, hashes_and_buckets_of_flows, the_keyed_hash_of_ipv6,
           no_public_identifier_cancels_the_keyed_hash, table_sizes, whole_maglev_tables,
           owners_of_buckets_over_generations)
