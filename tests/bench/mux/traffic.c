#include "tests/bench/mux/traffic.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "tests/support/packet_builder.h"

// ---- kinds ----

static const struct test_tuple any4 = {
	.src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 40000, .dst_port = 80
};
static const struct test_tuple any6 = {
	.src = "2001:db8:c::7", .dst = "2001:db8:5::1", .src_port = 40000, .dst_port = 80
};

// Over IPv4 frames of 60 bytes, with the FCS 64; those of TCP over IPv6 are longer as they are.
enum { SMALL_TCP_BYTES = 6, SMALL_UDP_BYTES = 18 };

static struct traffic_kind *add(struct bench_traffic *t, const struct test_frame *f, uint32_t n_chances)
{
	struct traffic_kind *k = &t->kinds[t->n_kinds];
	CHECK(t->n_kinds < TRAFFIC_KINDS_MAX);
	k->is_ip6 = test_is_ip6(f);
	k->has_ports = true;
	k->len = f->len;
	memcpy(k->head, f->buf + f->offset, TRAFFIC_HEAD_BYTES);
	for (uint32_t i = 0, at = 0; i < n_chances; at++) {
		CHECK(at < TRAFFIC_CHANCES);
		if (t->by_chance[at] != UINT8_MAX)
			continue;
		t->by_chance[at] = (uint8_t)t->n_kinds;
		i++;
	}
	t->n_kinds++;
	return k;
}

static void add_tcp(struct bench_traffic *t, bool is_ip6, uint8_t flags, uint32_t n_payload, uint32_t n_chances)
{
	struct test_frame f = test_tcp(is_ip6 ? &any6 : &any4, flags, NULL, n_payload);
	(void)add(t, &f, n_chances);
}

static void add_udp(struct bench_traffic *t, bool is_ip6, uint32_t n_payload, uint32_t n_chances)
{
	struct test_frame f = test_udp(is_ip6 ? &any6 : &any4, NULL, n_payload);
	(void)add(t, &f, n_chances);
}

static void add_snat_reply(struct bench_traffic *t, bool is_ip6, uint32_t n_payload, uint32_t n_chances)
{
	struct test_frame f = test_tcp(is_ip6 ? &any6 : &any4, TCP_ACK, NULL, n_payload);
	add(t, &f, n_chances)->is_leased = true;
}

static void add_echo(struct bench_traffic *t, bool is_ip6, uint32_t n_chances)
{
	struct test_frame f =
		test_icmp(is_ip6 ? &any6 : &any4, is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 1, 1, NULL, SMALL_UDP_BYTES);
	add(t, &f, n_chances)->has_ports = false;
}

// A data offset below the TCP header.
static void add_garbage(struct bench_traffic *t, bool is_ip6, uint32_t n_chances)
{
	struct test_frame f = test_tcp(is_ip6 ? &any6 : &any4, TCP_ACK, NULL, SMALL_TCP_BYTES);
	test_data(&f)[is_ip6 ? 66 : 46] = 0x10;
	(void)add(t, &f, n_chances);
}

// As at an edge: most packets are small or full, one of eight is of IPv6, one of six answers a connection from inside.
static void add_mixed(struct bench_traffic *t)
{
	add_tcp(t, false, TCP_ACK, SMALL_TCP_BYTES, 22);
	add_tcp(t, false, TCP_SYN, SMALL_TCP_BYTES, 3);
	add_tcp(t, false, TCP_ACK, 536, 6);
	add_tcp(t, false, TCP_ACK, 1460, 7);
	add_udp(t, false, SMALL_UDP_BYTES, 4);
	add_udp(t, false, 1200, 4);
	add_snat_reply(t, false, 1460, 8);
	add_tcp(t, true, TCP_ACK, 0, 4);
	add_tcp(t, true, TCP_ACK, 1440, 2);
	add_snat_reply(t, true, 1440, 2);
	add_echo(t, false, 1);
	add_garbage(t, false, 1);
}

// The kinds of one family at the site, in the order of add_site.
enum { KIND_ACK, KIND_FULL, KIND_SYN, KIND_SMALL_UDP, KIND_LARGE_UDP, KINDS_OF_FAMILY };

static void add_site(struct bench_traffic *t)
{
	t->is_site = true;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		add_tcp(t, is_ip6, TCP_ACK, SMALL_TCP_BYTES, 0);
		add_tcp(t, is_ip6, TCP_ACK, 1440, 0);
		add_tcp(t, is_ip6, TCP_SYN, SMALL_TCP_BYTES, 0);
		add_udp(t, is_ip6, SMALL_UDP_BYTES, 0);
		add_udp(t, is_ip6, 1200, 0);
	}
}

static void add_kinds(struct bench_traffic *t, enum bench_path path, bool is_ip6)
{
	const uint32_t n_tcp = is_ip6 ? 0 : SMALL_TCP_BYTES;
	switch (path) {
	case PATH_INBOUND:
	case PATH_HISTORY:
	case PATH_GUARDED:
	case PATH_OVERLOADED:
	case PATH_VM:
	case PATH_STRAY: add_tcp(t, is_ip6, TCP_ACK, n_tcp, TRAFFIC_CHANCES); break;
	case PATH_SYN: add_tcp(t, is_ip6, TCP_SYN, n_tcp, TRAFFIC_CHANCES); break;
	case PATH_SNAT_REPLY: add_snat_reply(t, is_ip6, n_tcp, TRAFFIC_CHANCES); break;
	case PATH_UDP: add_udp(t, is_ip6, SMALL_UDP_BYTES, TRAFFIC_CHANCES); break;
	case PATH_ICMP_ECHO: add_echo(t, is_ip6, TRAFFIC_CHANCES); break;
	case PATH_GARBAGE: add_garbage(t, is_ip6, TRAFFIC_CHANCES); break;
	case PATH_MIXED: add_mixed(t); break;
	case PATH_SITE: add_site(t); break;
	}
}

void traffic_init(struct bench_traffic *t, const struct bench_options *o, enum bench_path path, uint64_t seed)
{
	memset(t, 0, sizeof *t);
	memset(t->by_chance, UINT8_MAX, sizeof t->by_chance);
	t->options = o;
	t->random = seed;
	zipf_init(&t->zipf, o->n_endpoints, o->zipf);
	add_kinds(t, path, o->is_ip6);
}

// ---- flows ----

static uint64_t draw(void *arg)
{
	struct bench_traffic *t = arg;
	t->random += 0x9e3779b97f4a7c15ULL;
	return hash_mix64(t->random);
}

static struct ip_addr client_at(uint64_t r, bool is_ip6)
{
	if (!is_ip6)
		return ip_addr_from_v4(be32_from(0x20000000u | ((uint32_t)r & 0x1fffffffu)));
	struct ip_addr a = bench_ip6(0xc, 0);
	store64(a.bytes + 8, hash_mix64(r));
	return a;
}

struct traffic_flow traffic_flow_at(const struct bench_options *o, const struct traffic_kind *k, uint32_t i)
{
	const uint64_t r = hash_mix64((i + 1) * 0x9e3779b97f4a7c15ULL);
	const uint32_t endpoint = i % o->n_endpoints;
	const uint32_t in_range = endpoint < o->n_ranges ? (uint32_t)((r >> 40) % BENCH_RANGE_PORTS) : 0;
	const uint32_t port = k->is_leased ? BENCH_FIRST_LEASED_PORT + (uint32_t)((r >> 40) % o->n_ports)
	                                   : BENCH_ENDPOINT_PORT + endpoint / o->n_vips + in_range;
	return (struct traffic_flow){ .src = client_at(r, k->is_ip6),
		                          .dst = bench_vip(endpoint % o->n_vips, k->is_ip6),
		                          .src_port = be16_from((uint16_t)(1024 + (r >> 32) % 64000)),
		                          .dst_port = be16_from((uint16_t)port) };
}

// Popular endpoints do not lie side by side. 7,919 is a prime, so that each has one rank, but where their number is a multiple of it.
static uint32_t draw_flow(struct bench_traffic *t)
{
	const struct bench_options *o = t->options;
	const uint32_t n_flows = o->n_flows == 0 ? UINT32_MAX : o->n_flows;
	if (o->zipf == 0)
		return hash_reduce(draw(t), n_flows);
	const uint32_t endpoint = (uint32_t)((uint64_t)zipf_draw(&t->zipf, draw, t) * 7919 % o->n_endpoints);
	const uint32_t n_each = n_flows / o->n_endpoints;
	return endpoint + o->n_endpoints * hash_reduce(draw(t), n_each == 0 ? 1 : n_each);
}

struct site_flow traffic_draw_site_flow(struct bench_traffic *t)
{
	return site_flow_at(&t->zipf, hash_reduce(draw(t), t->options->n_flows));
}

// ---- packets ----

static const struct traffic_kind *draw_site_packet(struct bench_traffic *t, struct traffic_flow *ret_flow)
{
	const struct site_flow f = traffic_draw_site_flow(t);
	const struct traffic_kind *kinds = t->kinds + (ip_addr_is_v4(&f.client) ? 0 : KINDS_OF_FAMILY);
	const uint64_t chance = hash_mix64(~t->random) % 16;
	*ret_flow = (struct traffic_flow){ f.client, f.vip.addr, be16_from(f.client_port), be16_from(f.port) };
	t->n_denied += f.is_denied;
	if (f.protocol == IP_PROTO_UDP)
		return &kinds[chance < 8 ? KIND_SMALL_UDP : KIND_LARGE_UDP];
	if (chance == 0 && !f.is_old && !f.is_snat_reply)
		return &kinds[KIND_SYN];
	return &kinds[chance < 10 ? KIND_ACK : KIND_FULL];
}

static const struct traffic_kind *draw_packet(struct bench_traffic *t, struct traffic_flow *ret_flow)
{
	const uint64_t chance = t->n_kinds == 1 ? 0 : draw(t) % TRAFFIC_CHANCES;
	const struct traffic_kind *k = &t->kinds[t->by_chance[chance]];
	*ret_flow = traffic_flow_at(t->options, k, draw_flow(t));
	return k;
}

uint32_t traffic_write(struct bench_traffic *t, uint8_t *frame)
{
	struct traffic_flow flow;
	const struct traffic_kind *k = t->is_site ? draw_site_packet(t, &flow) : draw_packet(t, &flow);
	memcpy(frame, k->head, TRAFFIC_HEAD_BYTES);
	uint8_t *ports = frame + (k->is_ip6 ? ETH_BYTES + IP6_BYTES : ETH_BYTES + IP4_BYTES);
	if (k->is_ip6) {
		memcpy(ports - 32, &flow.src, sizeof flow.src);
		memcpy(ports - 16, &flow.dst, sizeof flow.dst);
	} else {
		store32(ports - 8, ip_addr_to_v4(&flow.src));
		store32(ports - 4, ip_addr_to_v4(&flow.dst));
	}
	if (k->has_ports) {
		store16(ports, flow.src_port);
		store16(ports + 2, flow.dst_port);
	}
	return k->len;
}
