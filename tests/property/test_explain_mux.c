// What a mux says of a packet when it is asked, and what it does with it: 10,000 random packets of both families, to VIPs with access lists, limits,
// histories, pins, leased ports and endpoints that refuse. (tests/sim does the same with muxes and agents together.)
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/packet/sample_packet.h"
#include "mux/core/path/explain/mux_explain.h"
#include "mux/core/tables/family.h"
#include "tests/unit/mux/fixture.h"

enum { N_WORLDS = 20, N_VIPS = 6, N_PACKETS = 500, N_PINNED = 2000 };

static unsigned seed;
static struct fixture *f;
static struct gate *gate;
static struct mux_explainer *explainer;
static struct ip_addr vips[N_VIPS];
static uint32_t n_seen[EXPLAIN_OWN + 1];
static uint32_t n_pinned;

static unsigned pick(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

// ---- the configuration ----

static void add_rule(struct vip_config *v, struct endpoint *e)
{
	struct access_rule *rule = &e->access[e->n_access++];
	const bool is_ip6 = !ip_addr_is_v4(&v->vip);
	char text[IP_PREFIX_TEXT_BYTES];
	(void)text_format(text, sizeof text, is_ip6 ? "2001:db8:c::%u/%u" : "198.51.100.%u/%u", pick(4) * 2,
	                  is_ip6 ? 127 : 31);
	ck_assert_int_eq(ip_prefix_parse(text, &rule->prefix, NULL), 0);
	rule->allows = pick(2) == 0;
}

static void put_vip(uint32_t i)
{
	struct vip_config *v = i % 2 == 0 ? test_random_vip(&seed, i) : test_random_vip6(&seed, i);
	vips[i] = v->vip;
	for (uint32_t k = 0; k < v->n_endpoints && pick(2) == 0; k++) {
		memory_free(v->endpoints[k].access);
		v->endpoints[k].access = memory_array(1, sizeof(struct access_rule));
		v->endpoints[k].n_access = 0;
		add_rule(v, &v->endpoints[k]);
	}
	if (pick(3) == 0)
		v->limits = (struct vip_limits){ .pps = 1 + pick(100), .syn_per_s = 1 + pick(20) };
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	struct vip_history *h = i % 2 == 0 ? test_random_history(&seed, v) : NULL;
	fixture_put_vip(f, v);
	if (h != NULL)
		fixture_put_history(f, h);
}

// ---- packets ----

static struct explain_query random_query(void)
{
	static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_TCP, IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_ICMP, 47 };
	const struct ip_addr *vip = &vips[pick(N_VIPS)];
	const struct vip_config *v = store_lookup_vip(&f->store, vip);
	struct explain_query q = { .dst = *vip,
		                       .src_port = (uint16_t)(40000 + pick(64)),
		                       .dst_port = (uint16_t)(pick(2) == 0 ? 80 + pick(4) : 1024 + pick(64)),
		                       .protocol = protocols[pick(sizeof protocols)],
		                       .is_first = pick(2) == 0 };
	char text[IP_ADDR_TEXT_BYTES];
	(void)text_format(text, sizeof text, ip_addr_is_v4(vip) ? "198.51.100.%u" : "2001:db8:c::%u", pick(8));
	q.src = test_addr(text);
	if (v->n_endpoints > 0 && pick(4) != 0) {
		const struct endpoint *e = &v->endpoints[pick(v->n_endpoints)];
		q.dst_port = e->port;
		q.protocol = e->protocol == IP_PROTO_ANY ? 47 : e->protocol;
	}
	return q;
}

static struct test_frame frame_of(const struct explain_query *q)
{
	struct test_frame frame = { .offset = TEST_HEADROOM };
	const bool is_ip6 = !ip_addr_is_v4(&q->dst);
	const struct sample_packet s = { q->src.bytes,    q->dst.bytes, q->src_port,
		                             q->dst_port,     q->protocol,  q->is_first ? TCP_SYN : TCP_ACK,
		                             .is_ip6 = is_ip6 };
	const struct eth_header eth = { MUX_MAC, GATEWAY_MAC, be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4) };
	memcpy(test_data(&frame), &eth, sizeof eth);
	frame.len = ETH_BYTES + sample_packet_write(test_data(&frame) + ETH_BYTES, &s);
	const char *wrong = "";
	ck_assert_msg(test_checksums_ok(test_data(&frame), frame.len, &wrong), "%s", wrong);
	return frame;
}

// Some flows are pinned, to a DIP that may be of another endpoint.
static void pin(const struct explain_query *q)
{
	struct test_frame frame = frame_of(q);
	const struct vip_config *v = store_lookup_vip(&f->store, &q->dst);
	struct parsed p = { 0 };
	family_parse_again(test_data(&frame), frame.len, &p);
	const struct endpoint *e = vip_config_lookup_endpoint(v, q->protocol, q->dst_port);
	e = e == NULL || pick(4) == 0 ? &v->endpoints[pick(v->n_endpoints)] : e;
	if (e->n_dips == 0)
		return;
	const struct addr_ref dip = family_give_handle(f->handles, &e->dips[pick(e->n_dips)].dip);
	(void)pins_insert(&f->pins, family_hash(test_data(&frame), &p, &f->tables->hash), dip, (uint16_t)pick(8));
}

static void compare(const struct explain_query *q, const struct explain_answer *a)
{
	struct test_frame frame = frame_of(q);
	struct mux_frame m = { .data = test_data(&frame), .len = frame.len };
	enum drop_reason reason =
		gate_is_open(gate, f->tables) ? DROP_NONE : gate_ask(gate, &f->worker, f->tables, m.data, m.len);
	if (reason == DROP_NONE) {
		mux_pipeline_one(&f->worker, f->tables, &m);
		reason = m.verdict == MUX_DROP ? (enum drop_reason)m.reason : DROP_NONE;
	}
	n_seen[a->verdict]++;
	n_pinned += a->is_pinned;
	if (reason != DROP_NONE) {
		ck_assert_msg(a->verdict == EXPLAIN_DROPPED, "dropped (%s), but was explained as %u", drop_reason_name(reason),
		              a->verdict);
		ck_assert_str_eq(a->reason, drop_reason_name(reason));
		return;
	}
	ck_assert_int_ne(a->verdict, EXPLAIN_DROPPED);
	if (a->verdict != EXPLAIN_SENT)
		return;
	ck_assert_uint_eq(a->outer.n_packet, m.len - ETH_BYTES);
	ck_assert_mem_eq(a->outer.packet, m.data + ETH_BYTES, a->outer.n_packet);
}

START_TEST(what_a_mux_says_of_a_packet_is_what_it_does)
{
	seed = test_seed();
	for (uint32_t world = 0; world < N_WORLDS; world++) {
		f = fixture_create(MUX_ADDRESS);
		gate = memory_array(1, sizeof *gate);
		explainer = memory_aligned(64, sizeof *explainer);
		gate_init(gate, 0, f->worker.now);
		for (uint32_t i = 0; i < N_VIPS; i++)
			put_vip(i);
		for (uint32_t i = 0; i < N_PINNED; i++) {
			const struct explain_query q = random_query();
			pin(&q);
		}
		for (uint32_t i = 0; i < N_PACKETS; i++) {
			const struct explain_query q = random_query();
			struct explain_answer answer;
			const struct mux_counters before = f->worker.counters;
			f->worker.now = mono_add_us(f->worker.now, pick(50000));
			mux_explain(explainer, &f->worker, gate, f->tables, &q, &answer);
			ck_assert_mem_eq(&before, &f->worker.counters, sizeof before);
			compare(&q, &answer);
		}
		memory_free(explainer);
		memory_free(gate);
		fixture_destroy(f);
	}
	printf("dropped %u, sent %u (by a pin %u), answered %u\n", n_seen[EXPLAIN_DROPPED], n_seen[EXPLAIN_SENT], n_pinned,
	       n_seen[EXPLAIN_ANSWERED]);
	ck_assert_uint_gt(n_seen[EXPLAIN_DROPPED], 500);
	ck_assert_uint_gt(n_seen[EXPLAIN_SENT], 1000);
	ck_assert_uint_gt(n_seen[EXPLAIN_ANSWERED], 100);
	ck_assert_uint_gt(n_pinned, 0);
}
END_TEST

START_TEST(shares_are_those_of_all_ports)
{
	f = fixture_create(MUX_ADDRESS);
	fixture_put_vip(f, test_letters_vip("203.0.113.10", "a b c d"));
	const struct explain_query q = { .dst = test_addr("203.0.113.10"), .dst_port = 80, .protocol = IP_PROTO_TCP };
	struct explain_answer answer = { 0 };
	mux_explain_shares(f->tables, &q, &answer);
	uint32_t n = 0;
	ck_assert_uint_eq(answer.n_dips, 4);
	for (uint32_t i = 0; i < answer.n_dips; i++) {
		n += answer.dips[i].n_buckets;
		ck_assert(i == 0 || answer.dips[i].n_buckets <= answer.dips[i - 1].n_buckets);
	}
	ck_assert_uint_eq(n, vip_lookup(f->tables, test_ref4("203.0.113.10"), be16_from(80), IP_PROTO_TCP)->n_buckets);
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("property-explain-mux", what_a_mux_says_of_a_packet_is_what_it_does, shares_are_those_of_all_ports)
